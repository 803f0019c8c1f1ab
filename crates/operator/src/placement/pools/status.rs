//! What each pool uses, for the shard's limits and for the pool's status.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::{PoolUsage, pool_usage};
use bigfleet_proto::validate::rollup::{MAX_POOL_SPEC_BYTES, MAX_POOLS, MAX_REASON_BYTES};
use bigfleet_types::{NanoDollars, Resources, UnixNanos, pool};

use crate::node_annotations::print_time;
use crate::node_labels::node_pool;
use crate::placement::model::cluster::Cluster;
use crate::placement::model::io::{Effect, PoolStats};
use crate::placement::model::machines::{Health, Machine, Machines};
use crate::placement::model::pool::{CapacityPool, PoolCondition, PoolStatus};
use crate::placement::model::pools::{PoolState, Pools, Problem};
use crate::placement::model::supply::Supply;

/// The least time between two writes of one pool's status.
const WRITE_EVERY: Duration = Duration::from_secs(5);

/// The sums over a pool's machines that have joined.
#[derive(Debug, Default)]
struct Totals {
    nodes: usize,
    drifted: usize,
    /// At list prices, which its limit counts.
    nano_dollars: i64,
    /// With the shares of commitments.
    billed: i64,
    resources: Resources,
}

impl Totals {
    fn limits<'a>(&'a self, pool: Option<&'a PoolState>) -> impl Iterator<Item = pool::Limit> {
        pool.into_iter().flat_map(|pool| &pool.spec.limits).map(|limit| {
            let used = match &*limit.name {
                pool::NODES => i64::try_from(self.nodes).unwrap_or(i64::MAX),
                pool::DOLLARS => self.nano_dollars,
                resource => self.resources.get(resource),
            };
            pool::Limit::new(&limit.name, limit.limit, used)
        })
    }
}

#[derive(Debug, Default)]
pub(crate) struct Statuses {
    totals: BTreeMap<Arc<str>, Totals>,
    /// The machines whose pool nobody knows: their provider has lost its record, and their Node is gone. They count against
    /// the limits of every pool.
    unknown: Totals,
    /// When the status of each pool was last written.
    written: BTreeMap<String, UnixNanos>,
    /// Whether some pool's status is not what it should be.
    pub(crate) is_behind: bool,
}

fn problem(pools: &Pools, name: &str) -> Option<Problem> {
    match (pools.get(Some(name)), pools.invalid.get(name)) {
        (_, Some(why)) => Some(("InvalidSpec", why.clone())),
        (Some(pool), None) => pool.problem.clone(),
        (None, None) => Some(("PoolsOff", "the operator runs with --pools=off".to_owned())),
    }
}

impl Statuses {
    /// Counts the machines that are in the node report.
    pub(crate) fn count(&mut self, pools: &Pools, cluster: &Cluster, machines: &Machines) {
        (self.totals, self.unknown) = Default::default();
        let joined = |one: &&Machine| one.health != Health::Joining;
        for machine in machines.all.values().take_while(|_| pools.were_used).filter(joined) {
            let node = machine.node.as_deref().and_then(|name| cluster.node(name));
            let totals = match &machine.pool {
                Some(name) => self.totals.entry(name.clone()).or_default(),
                None if node.is_none() => &mut self.unknown,
                None => continue,
            };
            totals.nodes += 1;
            totals.drifted += usize::from(
                pools
                    .get(machine.pool.as_deref())
                    .zip(node)
                    .is_some_and(|(pool, (_, node))| pool.is_drifted(&machine.labels, node)),
            );
            totals.nano_dollars =
                totals.nano_dollars.saturating_add(machine.list_price().map_or(0, NanoDollars::nano));
            let billed = machine.list_price().map_or(0, |list| machine.adjustment.billed(list).nano());
            totals.billed = totals.billed.saturating_add(billed);
            // The limits of a NodePool count capacity, and other pools count what is allocatable.
            let of_karpenter = node.filter(|(_, object)| node_pool(object).is_some());
            let capacity = of_karpenter.map(|(node, _)| machine.resources.max(&node.status.capacity));
            totals.resources = totals.resources.add(capacity.as_ref().unwrap_or(&machine.resources));
        }
    }

    pub(crate) fn stats(&self, pools: &Pools, cluster: &Cluster) -> BTreeMap<String, PoolStats> {
        let of_pool = |pool: &PoolState| {
            let (name, none) = (&*pool.spec.name, Totals::default());
            let totals = self.totals.get(name).unwrap_or(&none);
            let stats = PoolStats {
                nodes: totals.nodes as u64,
                drifted_nodes: totals.drifted as u64,
                price: NanoDollars::from_nano(totals.billed),
                resources: totals.resources.clone(),
                limits: totals.limits(Some(pool)).collect(),
                evictions: cluster.activity.get(name).map_or(0, |activity| activity.evictions),
            };
            (name.to_owned(), stats)
        };
        pools.valid.iter().filter(|pool| !pool.spec.name.is_empty()).map(of_pool).collect()
    }

    /// Whether a pool's limits may leave room for this many more machines, which hold `size` together. The shard decides,
    /// because it also counts the machines that are coming.
    pub(crate) fn has_room(&self, pool: &PoolState, machines: usize, size: &Resources) -> bool {
        let none = Totals::default();
        self.totals.get(&pool.spec.name).unwrap_or(&none).limits(Some(pool)).all(|limit| {
            let needed = match &*limit.name {
                pool::NODES => i64::try_from(machines).unwrap_or(i64::MAX),
                pool::DOLLARS => 0,
                resource => size.get(resource),
            };
            needed <= limit.limit - limit.used
        })
    }

    /// The pools for the node report.
    pub(crate) fn usage(&self, pools: &Pools, supply: &Supply) -> Vec<PoolUsage> {
        let unused = pools.invalid.keys().map(String::as_str).filter(|name| pools.get(Some(name)).is_none());
        let names = pools.valid.iter().map(|pool| &*pool.spec.name).chain(unused);
        let usage = |name: &str| {
            let none = Totals::default();
            let limits = self.totals.get(name).unwrap_or(&none).limits(pools.get(Some(name)));
            let limits = limits.zip(self.unknown.limits(pools.get(Some(name)))).map(|(one, unknown)| {
                pool_usage::Limit {
                    name: one.name.to_string(),
                    limit: one.limit,
                    used: one.used.saturating_add(unknown.used),
                }
            });
            let problem = problem(pools, name).or_else(|| unknown_resource(pools.get(Some(name))?, supply));
            let (_, mut problem) = problem.filter(|_| !pools.await_catalogue(supply)).unwrap_or_default();
            problem.truncate(problem.floor_char_boundary(MAX_REASON_BYTES));
            let spec = pools.get(Some(name)).and(pools.valid_specs.get(name));
            let spec = spec.filter(|spec| spec.len() <= MAX_POOL_SPEC_BYTES).cloned().unwrap_or_default();
            let drifted_nodes =
                self.totals.get(name).map_or(0, |totals| u32::try_from(totals.drifted).unwrap_or(u32::MAX));
            PoolUsage { name: name.to_owned(), limits: limits.collect(), problem, spec, drifted_nodes }
        };
        names.filter(|name| !name.is_empty()).take(MAX_POOLS).map(usage).collect()
    }

    /// Writes the statuses that have changed. `waits` says why pools lack nodes of their minimum.
    pub(crate) fn write(
        &mut self,
        now: UnixNanos,
        (pools, supply): (&Pools, &Supply),
        waits: &BTreeMap<Arc<str>, String>,
        effects: &mut Vec<Effect>,
    ) {
        self.written.retain(|_, at| now.since(*at) < WRITE_EVERY);
        self.is_behind = false;
        for object in pools.objects.values() {
            let pool = pools.get(Some(&object.name));
            // Without the catalogue nothing is known that the stored status does not say.
            if pool.is_some() && pools.await_catalogue(supply) {
                continue;
            }
            let mut conditions = vec![("Ready", problem(pools, &object.name))];
            conditions.extend(
                pool.filter(|pool| !pool.spec.limits.is_empty())
                    .map(|pool| ("LimitsApply", unknown_resource(pool, supply))),
            );
            let lack = waits.get(&*object.name).map(|why| ("TooFewNodes", why.clone()));
            conditions.extend(
                pool.filter(|pool| pool.spec.min_nodes > 0 && pool.problem.is_none())
                    .map(|_| ("HasMinimum", lack)),
            );
            let released =
                pools.karpenter.released.get(&object.name).map(|why| ("KarpenterBuys", why.clone()));
            conditions.extend(pools.karpenter.is_gated(&object.name).then_some(("Held", released)));
            let status = self.status(now, (object, pool), conditions);
            self.is_behind |= status != object.status;
            if status != object.status && !self.written.contains_key(&object.name) {
                let is_new =
                    |one: &&PoolCondition| one.status == "False" && !object.status.conditions.contains(one);
                for one in status
                    .conditions
                    .iter()
                    .filter(is_new)
                    .filter(|one| !["HasMinimum", "Held"].contains(&&*one.kind))
                {
                    tracing::warn!(pool = object.name, condition = one.kind, "{}", one.message);
                }
                self.written.insert(object.name.clone(), now);
                effects.push(Effect::SetPoolStatus(object.name.clone(), Box::new(status)));
            }
        }
    }

    fn status(
        &self,
        now: UnixNanos,
        (object, pool): (&CapacityPool, Option<&PoolState>),
        conditions: Vec<(&str, Option<Problem>)>,
    ) -> PoolStatus {
        let none = Totals::default();
        let totals = self.totals.get(&*object.name).unwrap_or(&none);
        let condition = |(kind, problem): (&str, Option<Problem>)| {
            let status = if problem.is_none() { "True" } else { "False" };
            let (reason, message) = problem.unwrap_or((kind, String::new()));
            let known = object.status.conditions.iter().find(|one| one.kind == kind && one.status == status);
            let second = || print_time(UnixNanos(now.0 - now.0.rem_euclid(1_000_000_000)));
            let last_transition_time = known.map_or_else(second, |one| one.last_transition_time.clone());
            PoolCondition {
                kind: kind.to_owned(),
                status: status.to_owned(),
                reason: reason.to_owned(),
                message,
                last_transition_time,
            }
        };
        PoolStatus {
            observed_generation: object.generation,
            nodes: totals.nodes,
            drifted_nodes: totals.drifted,
            resources: totals.resources.to_strings(),
            limits: Vec::from_iter(totals.limits(pool).map(|limit| limit.to_string())).join(", "),
            dollars_per_hour: format!("{:.2}", NanoDollars::from_nano(totals.billed).dollars()),
            conditions: conditions.into_iter().map(condition).collect(),
        }
    }
}

fn unknown_resource(pool: &PoolState, supply: &Supply) -> Option<Problem> {
    // A pool without machines has a condition of its own.
    let mut names = pool.spec.limits.iter().filter(|_| pool.kinds.listed() > 0).map(|limit| &*limit.name);
    let name = names
        .find(|name| ![pool::NODES, pool::DOLLARS].contains(name) && !supply.prices.has_resource(name))?;
    Some((
        "UnknownResource",
        format!("no machine declares {name}, so its limit has no effect; check the spelling"),
    ))
}
