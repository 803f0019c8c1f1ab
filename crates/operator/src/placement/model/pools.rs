//! The cluster's pools, each with the machines of the shard's catalogue that meet its requirements.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bigfleet_catalogue::karpenter::{TENANCY, WITH_EFA};
use bigfleet_proto::validate::rollup::{MAX_CATALOGUE_KEYS, MAX_POOLS};
use bigfleet_types::{PenaltyBucket, Resources, UnixNanos, attributes, keys, pool};
use hashbrown::HashMap;

use super::io::{Config, PoolMode};
use super::karpenter::Karpenter;
use super::matching::{Taint, holds, parse_taints};
use super::objects::Labels;
use super::policy::DisruptionPolicy;
use super::pool::{
    Accelerators, CapacityPool, Pool, REVISION, SIZE, describe, implied_value, is_machine_key,
};
use super::prices::Prices;
use super::supply::Supply;
use super::zones::Zones;
use crate::node_taints::NodeTaints;
use crate::objects::{Node, NodeCondition};

/// The cache of estimates is emptied at this size.
const MAX_ESTIMATES: usize = 10_000;
/// The same for the lists of matching kinds, each of which may have the whole catalogue.
const MAX_MATCHING: usize = 16;
/// How long after the creation of a renamed pool a deployment tool may take to delete the old one.
const RENAME_WITHIN: Duration = Duration::from_secs(30);

/// Why a pool buys nothing: the reason of its Ready condition, and the message.
pub(crate) type Problem = (&'static str, String);

/// What some pods would cost in a pool in an hour, in billionths of a dollar, or why they cannot run there.
type Estimate = Result<i128, String>;
/// The pods' conditions, the requests of one, their penalty and their number.
type Demand = (Vec<NodeCondition>, Resources, PenaltyBucket, u64);

/// The caches of [`PoolState::estimate`].
#[derive(Debug, Default)]
struct Estimates {
    by_demand: HashMap<Demand, Estimate>,
    /// The kinds that meet some conditions. Most pods have the same few.
    matching: HashMap<Vec<NodeCondition>, Prices>,
}

/// A valid pool, and what the catalogue says about it.
#[derive(Debug, Default)]
pub(crate) struct PoolState {
    pub(crate) spec: Arc<Pool>,
    pub(crate) kinds: Prices,
    /// Its requirements in the form that a row can have.
    pub(crate) conditions: Vec<NodeCondition>,
    /// The keys of its requirements that no machine declares. As in Karpenter, the pool gives its nodes a value.
    pub(crate) chosen_keys: BTreeSet<String>,
    /// With [`Accelerators::LastResort`], the conditions that exclude its accelerator and metal types, if it has any.
    pub(crate) ordinary: Vec<NodeCondition>,
    pub(crate) problem: Option<Problem>,
    /// Behind a mutex, because the public `Core` is `Sync`.
    estimates: Mutex<Estimates>,
}

impl PoolState {
    /// `of_launch` are labels whose value the pool chooses for each launch, although they describe the machine.
    fn new(spec: Pool, catalogue: &Prices, zones: &Zones, of_launch: &[&str]) -> Self {
        let on_machines = spec.requirements.iter().filter(|one| !spec.labels.contains_key(&one.key));
        let is_undeclared = |key: &str| {
            of_launch.contains(&key)
                || (!is_machine_key(key) && catalogue.values(key).iter().all(Option::is_none))
        };
        let (chosen, on_machines): (Vec<_>, Vec<_>) = on_machines.partition(|one| is_undeclared(&one.key));
        let (mut kinds, mut problem) = (catalogue.clone(), None);
        for one in &on_machines {
            let before = kinds.listed();
            kinds = kinds.meeting(std::slice::from_ref(one), zones);
            if kinds.listed() == 0 && before > 0 {
                let others = if before < catalogue.listed() { " and the requirements before it" } else { "" };
                problem = Some(("NoMatchingMachine", format!("no machine meets {}{others}", describe(one))));
            }
        }
        let chosen_keys = chosen
            .into_iter()
            .map(|one| &*one.key)
            .chain(of_launch.iter().copied())
            .map(str::to_owned)
            .collect();
        let conditions = on_machines.into_iter().map(|one| for_row(one, catalogue)).collect();
        let mut this =
            Self { spec: Arc::new(spec), kinds, conditions, chosen_keys, problem, ..Self::default() };
        if this.spec.accelerators == Accelerators::LastResort {
            this.ordinary = ordinary(&this.kinds);
        }
        if catalogue.listed() == 0 {
            this.problem =
                Some(("NoMatchingMachine", "the shard's providers have listed no machine".to_owned()));
        } else if this.problem.is_none() {
            this.problem = this.check_min_values(&this.kinds, zones).err().map(|why| ("MinValues", why));
        }
        this
    }

    fn check_min_values(&self, kinds: &Prices, zones: &Zones) -> Result<(), String> {
        for (key, least) in self.spec.min_values.iter().filter(|(key, _)| !self.sets(key)) {
            let is_allowed = |value: &&str| {
                let mut own = self.spec.requirements.iter().filter(|one| one.key == *key);
                own.all(|one| holds(one, Some(value)) || holds(one, Some(zones.node_name(value))))
            };
            let found = kinds.values(key).into_iter().flatten().filter(is_allowed).count();
            if found < *least {
                return Err(format!("its machines have {found} values of {key}, and minValues is {least}"));
            }
        }
        Ok(())
    }

    /// Whether the pool decides the value of a label, and not the machine.
    pub(crate) fn sets(&self, key: &str) -> bool {
        self.spec.labels.contains_key(key) || self.chosen_keys.contains(key)
    }

    /// Whether a machine's labels and its node meet the requirements. `derived` are attributes that neither has yet.
    pub(crate) fn is_met_by(&self, machine: &Labels, node: &Node, derived: &Labels) -> bool {
        self.spec.requirements.iter().filter(|one| !self.spec.labels.contains_key(&one.key)).all(|one| {
            let mut values =
                [machine, &node.labels, derived].into_iter().filter_map(|labels| labels.get(&one.key));
            // The provider may have another name for the zone.
            let first = values.next().map(String::as_str).or(implied_value(&one.key));
            holds(one, first) || (one.operator == "In" && values.any(|value| holds(one, Some(value))))
        })
    }

    /// Whether one of its nodes has an earlier template, or no longer meets the requirements.
    pub(crate) fn is_drifted(&self, machine: &Labels, node: &Node) -> bool {
        // A node that is being adopted still has the revision of its last pool.
        let is_labelled = node.labels.get(keys::POOL).is_none_or(|name| **name == *self.spec.name);
        let revision = node.labels.get(REVISION).filter(|_| is_labelled);
        revision.is_some_and(|revision| {
            *revision != self.spec.revision || !self.is_met_by(machine, node, &Labels::new())
        })
    }

    /// Whether pods cannot make it grow without bound. A limit on a device does not count the machines without one.
    fn is_limited(&self) -> bool {
        let counts_all =
            |name: &str| [pool::NODES, pool::DOLLARS].contains(&name) || self.kinds.all_have_resource(name);
        self.spec.is_static || self.spec.limits.iter().any(|limit| counts_all(&limit.name))
    }

    /// Repeated plans ask the same, and each answer reads all of the pool's kinds.
    pub(crate) fn estimate(&self, demand: Demand, zones: &Zones) -> Estimate {
        let mut estimates = self.estimates.lock().unwrap_or_else(PoisonError::into_inner);
        let Estimates { by_demand, matching } = &mut *estimates;
        if by_demand.len() >= MAX_ESTIMATES {
            by_demand.clear();
        }
        if matching.len() >= MAX_MATCHING {
            matching.clear();
        }
        let estimate = |(conditions, size, penalty, pods): &Demand| {
            let matching =
                matching.entry(conditions.clone()).or_insert_with(|| self.kinds.meeting(conditions, zones));
            if matching.listed() == 0 {
                let conditions = Vec::from_iter(conditions.iter().map(describe));
                return Err(format!("none of its machines has {}", conditions.join(" and ")));
            }
            let cost = matching.total_cost(size, *penalty, *pods);
            let cost = cost.ok_or_else(|| format!("none of its matching machines holds {size}"))?;
            if !self.spec.min_values.is_empty() {
                self.check_min_values(&matching.holding(size), zones)?;
            }
            Ok(cost)
        };
        by_demand.entry(demand).or_insert_with_key(estimate).clone()
    }
}

fn ordinary(kinds: &Prices) -> Vec<NodeCondition> {
    let excluding = |key: &str, is_special: fn(&str) -> bool| {
        let values = kinds.values(key).into_iter().flatten().filter(|value| is_special(value));
        let values = Vec::from_iter(values.map(str::to_owned));
        (!values.is_empty()).then(|| NodeCondition {
            key: key.to_owned(),
            operator: "NotIn".to_owned(),
            values,
        })
    };
    let accelerators = excluding(attributes::ACCELERATOR, |value| value == "true");
    accelerators.into_iter().chain(excluding(SIZE, |size| size.contains("metal"))).collect()
}

/// Rows have neither `Gt` and `Lt` nor implied values, so such a requirement lists the catalogue's values.
fn for_row(one: &NodeCondition, catalogue: &Prices) -> NodeCondition {
    let implied = implied_value(&one.key);
    if implied.is_none() && !matches!(&*one.operator, "Gt" | "Lt") {
        return one.clone();
    }
    let (is_negated, values) = (holds(one, implied), catalogue.values(&one.key).into_iter().flatten());
    let values = values.filter(|value| holds(one, Some(value)) != is_negated).map(str::to_owned).collect();
    NodeCondition {
        key: one.key.clone(),
        operator: if is_negated { "NotIn" } else { "In" }.to_owned(),
        values,
    }
}

#[derive(Debug, Default)]
pub(crate) struct Pools {
    pub(crate) objects: BTreeMap<String, CapacityPool>,
    /// The last valid spec of each pool in JSON, which is the one in force. It is stored.
    pub(crate) valid_specs: BTreeMap<String, String>,
    /// The pools that have just been created, and when each is no longer taken for a renamed one.
    new_until: BTreeMap<String, UnixNanos>,
    /// The new pools that have the spec of an older one. They buy nothing while that may still be deleted.
    awaiting_rename: BTreeSet<String>,
    pub(crate) karpenter: Karpenter,
    /// Whether the cluster has had a pool. It is stored, so that deleting the last one lifts no restriction.
    pub(crate) were_used: bool,
    /// Whether [`Self::refresh`] has work to do.
    pub(crate) changed: bool,
    /// Those with a spec in force: the highest weight first, then by name.
    pub(crate) valid: Vec<PoolState>,
    /// What is wrong with the specs of some pools, by name. One with an earlier valid spec is in `valid` too.
    pub(crate) invalid: BTreeMap<String, String>,
    /// The NodePools that Karpenter tries for a pod, in its order.
    pub(crate) of_karpenter: Vec<PoolState>,
    /// The labels that the catalogue must have; empty without pools.
    pub(crate) catalogue_keys: BTreeSet<String>,
    /// The nodes that make up their pool's minimum.
    pub(crate) minimum: BTreeSet<Arc<str>>,
    node_taints: NodeTaints,
    without_pool: Arc<DisruptionPolicy>,
    of_deleted_pool: DisruptionPolicy,
    of_unknown_pool: DisruptionPolicy,
}

impl Pools {
    /// Records that a pool was created while this process was planning.
    pub(crate) fn created(&mut self, now: UnixNanos, name: &str) {
        self.new_until.insert(name.to_owned(), now.after(RENAME_WITHIN));
    }

    /// Parses the pools again, if they, the settings or the catalogue have changed. Returns whether it did.
    pub(crate) fn refresh(
        &mut self,
        now: UnixNanos,
        config: &Config,
        supply: &Supply,
        zones: &Zones,
    ) -> bool {
        self.new_until.retain(|_, until| now < *until);
        self.changed |= self.awaiting_rename.iter().any(|name| !self.new_until.contains_key(name));
        if !std::mem::take(&mut self.changed) {
            return false;
        }
        self.were_used = self.are_in_use(config);
        self.node_taints = config.node_taints.clone();
        self.without_pool = config.disruption.clone();
        self.of_deleted_pool = config.disruption.for_orphans();
        self.of_unknown_pool = config.disruption.for_unknown_pool();
        let (mut valid, is_on) = (self.specs_in_force(&config.disruption), self.were_used);
        let foreign = if is_on { self.karpenter.refresh(config, &mut valid) } else { Vec::new() };
        self.catalogue_keys =
            if is_on { catalogue_keys(&mut valid, &foreign, &mut self.invalid) } else { BTreeSet::new() };
        let state = |spec: Pool| {
            let is_ec2 = self.karpenter.taken(&spec.name).is_some_and(|pool| pool.view().class().is_ec2());
            PoolState::new(spec, &supply.prices, zones, if is_ec2 { &[TENANCY, WITH_EFA] } else { &[] })
        };
        (self.valid, self.of_karpenter) =
            (valid.into_iter().map(state).collect(), foreign.into_iter().map(state).collect());
        self.hold_renamed_pools();
        for pool in self.valid.iter_mut().filter(|_| supply.supports_placement == Some(false)) {
            pool.problem = Some(("ShardTooOld", "the shard does not support pools; upgrade it".to_owned()));
        }
        true
    }

    /// Parses each pool's spec, or its last valid one, and records what is wrong. The highest weight comes first.
    fn specs_in_force(&mut self, base: &DisruptionPolicy) -> Vec<Pool> {
        self.invalid.clear();
        self.valid_specs.retain(|name, _| self.objects.contains_key(name));
        let mut in_force = Vec::new();
        for (name, object) in self.objects.iter().filter(|_| self.were_used) {
            if in_force.len() >= MAX_POOLS {
                self.invalid.insert(name.clone(), format!("{MAX_POOLS} pools are the most"));
                continue;
            }
            match Pool::parse(object, base) {
                Ok(pool) => {
                    self.valid_specs.insert(name.clone(), object.spec.clone());
                    in_force.push(pool);
                }
                Err(mut why) => {
                    let earlier = self.valid_specs.get(name).map(|spec| object.with_spec(spec));
                    if let Some(pool) = earlier.and_then(|earlier| Pool::parse(&earlier, base).ok()) {
                        why.push_str("; the last valid spec stays in force");
                        in_force.push(pool);
                    }
                    self.invalid.insert(name.clone(), why);
                }
            }
        }
        in_force.sort_by_key(|pool| Reverse(pool.weight));
        in_force
    }

    /// A rename may create the new pool before it deletes the old one. The limits and the minimum would then apply twice.
    fn hold_renamed_pools(&mut self) {
        self.awaiting_rename.clear();
        for pool in self.valid.iter_mut().filter(|pool| pool.problem.is_none()) {
            let name = &*pool.spec.name;
            let until = self.new_until.get(name);
            if until.is_none() || (pool.spec.limits.is_empty() && pool.spec.min_nodes == 0) {
                continue;
            }
            let own = self.valid_specs.get(name);
            let mut older = self.valid_specs.iter().filter(|(other, _)| self.new_until.get(*other) < until);
            if let Some((other, _)) = older.find(|(_, spec)| Some(*spec) == own) {
                let why = format!(
                    "it has the spec of the pool {other}, so it buys nothing until that is deleted, or for {} s",
                    RENAME_WITHIN.as_secs()
                );
                self.awaiting_rename.insert(name.to_owned());
                pool.problem = Some(("MayBeRenamed", why));
            }
        }
    }

    /// Whether a pool does not exist.
    pub(crate) fn is_deleted(&self, name: &str) -> bool {
        !self.objects.contains_key(name)
    }

    /// Whether pods get machines only through pools, and no pool can grow without bound.
    pub(crate) fn are_limited(&self) -> bool {
        self.were_used && self.valid.iter().all(PoolState::is_limited)
    }

    pub(crate) fn are_in_use(&self, config: &Config) -> bool {
        match config.pools {
            PoolMode::Auto => {
                self.were_used || !self.objects.is_empty() || self.karpenter.has_takeover(config)
            }
            PoolMode::Required => true,
            PoolMode::Off => false,
        }
    }

    /// Whether the shard has yet to send the catalogue that the pools need.
    pub(crate) fn await_catalogue(&self, supply: &Supply) -> bool {
        self.were_used
            && supply.supports_placement != Some(false)
            && !supply.prices.has_keys(&self.catalogue_keys)
    }

    pub(crate) fn get(&self, name: Option<&str>) -> Option<&PoolState> {
        let name = name?;
        self.valid.iter().find(|pool| &*pool.spec.name == name)
    }

    /// A copy with nothing but the specs that are in force.
    pub(crate) fn specs_only(&self) -> Self {
        let valid =
            self.valid.iter().map(|pool| PoolState { spec: pool.spec.clone(), ..PoolState::default() });
        Self { valid: valid.collect(), were_used: self.were_used, ..Self::default() }
    }

    /// Whether some pool is preferred to another.
    pub(crate) fn have_weights(&self) -> bool {
        self.valid.first().map(|pool| pool.spec.weight) != self.valid.last().map(|pool| pool.spec.weight)
    }

    /// The disruption settings of a machine in this pool, or in none.
    pub(crate) fn policy(&self, pool: Option<&str>) -> &DisruptionPolicy {
        let Some(name) = pool.filter(|_| self.were_used) else { return &self.without_pool };
        match self.get(pool) {
            Some(pool) => &pool.spec.policy,
            None if self.is_deleted(name) => &self.of_deleted_pool,
            None => &self.of_unknown_pool,
        }
    }

    /// The taints of `--node-taints` that are known to last, each with the label of the machines that get it. Only a pool
    /// can declare a start-up taint, so without pools one for all nodes may be such a taint, and a node has to show that.
    pub(crate) fn flag_taints(&self) -> impl Iterator<Item = (Taint, Option<&(String, String)>)> {
        self.node_taints.entries().filter(|(_, label)| self.were_used || label.is_some())
    }

    /// The taints that a pool, `--node-taints` and its provider declare for a machine with these labels.
    pub(crate) fn declared_taints(&self, pool: Option<&str>, labels: &Labels) -> Vec<Taint> {
        let pool = self.get(pool).map(|pool| &pool.spec);
        let has = |(key, value): &(String, String)| {
            pool.and_then(|pool| pool.labels.get(key)).or(labels.get(key)) == Some(value)
        };
        let of_flag = self.flag_taints().filter(|(_, label)| label.is_none_or(has)).map(|(taint, _)| taint);
        let of_provider = parse_taints(labels.get(keys::TAINTS).map_or("", String::as_str));
        pool.into_iter()
            .flat_map(|pool| pool.taints.iter().cloned())
            .chain(of_flag)
            .chain(of_provider)
            .collect()
    }
}

/// The keys that pools select by, and while there is room those that they set. A pool whose keys do not fit is moved to
/// `invalid`.
fn catalogue_keys(
    valid: &mut Vec<Pool>,
    foreign: &[Pool],
    invalid: &mut BTreeMap<String, String>,
) -> BTreeSet<String> {
    let mut keys = BTreeSet::from([attributes::ARCH, attributes::ACCELERATOR].map(str::to_owned));
    if valid.iter().any(|pool| pool.accelerators == Accelerators::LastResort) {
        keys.insert(SIZE.to_owned());
    }
    let required = |pool: &Pool| {
        BTreeSet::from_iter(
            pool.requirements
                .iter()
                .map(|one| one.key.clone())
                .filter(|key| !keys::OF_FIELDS.contains(&&**key)),
        )
    };
    valid.retain(|pool| {
        let all = &keys | &required(pool);
        let fits = all.len() <= MAX_CATALOGUE_KEYS;
        if fits {
            keys = all;
        } else {
            let why = format!("all pools together may select by at most {MAX_CATALOGUE_KEYS} labels");
            invalid.insert(pool.name.to_string(), why);
        }
        fits
    });
    let set = valid.iter().flat_map(|pool| pool.labels.keys().cloned()).filter(|key| !is_machine_key(key));
    for key in foreign.iter().flat_map(required).chain(set) {
        keys.extend((keys.len() < MAX_CATALOGUE_KEYS).then_some(key));
    }
    keys
}
