//! What happened in one run, and the difference between two.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_engine::fleet_policy::is_elastic;
use bigfleet_engine::{Action, ActionKind, Decisions, Engine, UnmetReason, Unserved};
use bigfleet_types::{
    CapacityType, ClusterId, Machine, MachineState, NanoDollars, NeedKey, Resources, UnixNanos,
};
use schemars::JsonSchema;
use serde::Serialize;

use crate::operator::Waiting;

const ESTIMATED: &str = "the shard does not know which pod runs on which node, so the free room on existing nodes is \
                         estimated from each cluster's total requests";

/// Cluster, instance type, zone, capacity type and named provider.
type Group = (Option<ClusterId>, Arc<str>, Arc<str>, CapacityType, Option<Arc<str>>);
/// Machines, and their price in nano-dollars an hour.
type Sums = BTreeMap<Group, (i64, i128)>;

/// What happened in one run.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    lost: Sums,
    bought: Sums,
    released: Sums,
    /// The billed machines at rest.
    fleet: Sums,
    /// What commitments and node costs add to their list prices, in nano-dollars an hour.
    policy_change: i128,
    /// A note on each commitment whose price is missing or implausible.
    price_problems: Vec<String>,
    /// The part of each commitment that is used.
    pub(crate) commitment_uses: Vec<f64>,
    /// The billed machines that are in a cluster.
    pub(crate) bound: Vec<Arc<Machine>>,
    /// Machines by the victim's and the preemptor's cluster and priority.
    preempted: BTreeMap<(String, Option<i32>, String, i32), i64>,
    unmet: BTreeMap<Unmet, Demand>,
    /// The pods that the operators have found no node for.
    pub(crate) waiting: Vec<(ClusterId, Waiting)>,
    /// Whether pods were placed beside the estimated ones of the export.
    pub(crate) is_estimated: bool,
}

/// Identifies unmet demand in both runs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Unmet {
    Row(NeedKey),
    /// Pods for which no machine is requested, by cluster, priority and reason.
    Unlisted(ClusterId, i32, Arc<str>),
}

fn add(sums: &mut Sums, cluster: Option<&ClusterId>, machine: &Machine) {
    let group = (
        cluster.cloned(),
        machine.instance_type.clone(),
        machine.zone.clone(),
        machine.capacity_type,
        machine.labels.get(bigfleet_types::keys::PROVIDER).cloned(),
    );
    let (machines, price) = sums.entry(group).or_default();
    *machines += 1;
    *price += i128::from(machine.price.nano());
}

pub(crate) fn dollars(nano: i128) -> f64 {
    let amount = NanoDollars::from_nano(i64::try_from(nano.abs()).unwrap_or(i64::MAX)).dollars();
    if nano < 0 { -amount } else { amount }
}

impl Outcome {
    pub(crate) fn lost(&mut self, machine: &Machine) {
        if machine.state != MachineState::Speculative {
            add(&mut self.lost, machine.cluster.as_ref(), machine);
        }
    }

    /// `priority` is that of the machine's pods.
    pub(crate) fn acted(&mut self, action: &Action, machine: &Machine, priority: Option<i32>) {
        match (action.kind, &action.cluster, &action.need_key) {
            (ActionKind::Provision, cluster, _) => add(&mut self.bought, cluster.as_ref(), machine),
            (ActionKind::Delete, ..) => add(&mut self.released, None, machine),
            (ActionKind::Preempt, Some(victim), Some(need)) => {
                // A node without pods reports the lowest priority.
                let priority = priority.filter(|priority| *priority != i32::MIN);
                let key = (victim.to_string(), priority, need.cluster.to_string(), action.preemptor_priority);
                *self.preempted.entry(key).or_default() += 1;
            }
            _ => {}
        }
    }

    pub(crate) fn finish(
        mut self,
        machines: impl Iterator<Item = Arc<Machine>>,
        last: &Decisions,
        (engine, now): (&Engine, UnixNanos),
    ) -> Self {
        let (packings, pricing) = (&last.packings, engine.pricing(now));
        let waste =
            pricing.iter().flat_map(|all| all.coverage.uses()).map(|one| i128::from(one.waste.nano()));
        self.policy_change = waste.sum();
        let uses = pricing.iter().flat_map(|all| all.coverage.uses());
        for one in uses.filter(|one| !one.commitment.has_expired(now)) {
            self.commitment_uses.push(one.used as f64 / one.commitment.amount.max(1) as f64);
            self.price_problems.extend(one.check.problem(one.commitment).map(|why| {
                format!(
                    "the machines of the commitment {} count at list prices, because {why}",
                    one.commitment.name
                )
            }));
        }
        for machine in machines.filter(|machine| machine.state != MachineState::Speculative) {
            add(&mut self.fleet, machine.cluster.as_ref(), &machine);
            let billed = pricing.as_ref().map_or(machine.price, |all| all.coverage.billed(&machine));
            let node = engine
                .fleet_policy()
                .zip(machine.cluster.as_ref())
                .filter(|_| is_elastic(machine.capacity_type));
            let node_cost = node.map_or(0, |(policy, cluster)| policy.rules(cluster).node_cost.nano());
            self.policy_change += i128::from(billed.nano() - machine.price.nano()) + i128::from(node_cost);
            self.bound.extend(machine.cluster.is_some().then_some(machine));
        }
        for verdict in last.verdicts.unordered().filter(|verdict| !verdict.satisfied) {
            let packing = packings
                .binary_search_by(|packing| packing.key.cmp(&verdict.key))
                .ok()
                .map(|at| &packings[at]);
            let units = Vec::from_iter(
                packing.iter().flat_map(|packing| &packing.units).filter(|unit| unit.unserved > 0),
            );
            let requests = units
                .iter()
                .map(|unit| unit.unit.resources.scale(i64::try_from(unit.unserved).unwrap_or(i64::MAX)));
            let missing: Resources =
                requests.reduce(|sum, more| sum.add(&more)).unwrap_or_else(|| verdict.residual.clone());
            let reason = match last.restraints.get(&verdict.key) {
                Some(restraint) => restraint.to_string(),
                None => reason(verdict.reason, units.first().and_then(|unit| unit.reason)).to_owned(),
            };
            let demand = Demand {
                cluster: verdict.key.cluster.to_string(),
                priority: verdict.need.profile.priority(),
                missing: missing.to_strings(),
                pods: packing.map(|_| units.iter().map(|unit| unit.unserved).sum()),
                reason,
            };
            self.unmet.insert(Unmet::Row(verdict.key.clone()), demand);
        }
        let mut unlisted: BTreeMap<_, (u64, Resources)> = BTreeMap::new();
        for (cluster, Waiting { spec, unlisted: some, .. }) in &self.waiting {
            let Some((pods, reason)) = some else { continue };
            let (all, missing) =
                unlisted.entry((cluster.clone(), spec.priority, reason.clone())).or_default();
            *all += pods;
            *missing = missing.add(&spec.requests.scale(i64::try_from(*pods).unwrap_or(i64::MAX)));
        }
        for ((cluster, priority, reason), (pods, missing)) in unlisted {
            let (missing, pods) = (missing.to_strings(), Some(pods));
            let demand =
                Demand { cluster: cluster.to_string(), priority, missing, pods, reason: reason.to_string() };
            self.unmet.insert(Unmet::Unlisted(cluster, priority, reason), demand);
        }
        self
    }

    /// One note for each added workload that has pods without a node.
    fn notes(&self) -> impl Iterator<Item = String> {
        let mut named: BTreeMap<_, (u64, &Waiting)> = BTreeMap::new();
        for (cluster, waiting) in self.waiting.iter().filter(|(_, waiting)| !waiting.name.is_empty()) {
            named.entry((cluster, &waiting.name)).or_insert((0, waiting)).0 += waiting.pods;
        }
        let note = |(pods, waiting): (u64, &Waiting)| {
            let count = if pods == 1 { "1 pod gets".to_owned() } else { format!("{pods} pods get") };
            format!("{}: {count} no node. {}", waiting.name, waiting.why())
        };
        named.into_values().map(note).chain(self.is_estimated.then(|| ESTIMATED.to_owned()))
    }

    /// Of the machines at rest, in nano-dollars an hour.
    pub(crate) fn price(&self) -> i128 {
        self.fleet.values().map(|(_, price)| price).sum::<i128>() + self.policy_change
    }

    fn totals(&self) -> Totals {
        let count = |sums: &Sums| sums.values().map(|(machines, _)| machines).sum();
        Totals {
            dollars_per_hour: dollars(self.price()),
            machines: count(&self.fleet),
            bought: count(&self.bought),
            preempted: self.preempted.values().sum(),
            unmet_needs: self.unmet.len(),
        }
    }
}

fn reason(reason: UnmetReason, of_pods: Option<Unserved>) -> &'static str {
    match (of_pods, reason) {
        (Some(Unserved::TooLarge), _) => "the pods are too large for every matching machine",
        (Some(Unserved::NoMatchingMachine), _) | (None, UnmetReason::NoMatchingSupply) => {
            "no machine of the fleet could serve it"
        }
        (Some(Unserved::NoDomain), _) | (None, UnmetReason::TopologyUnsatisfiable) => {
            "no single domain can hold it"
        }
        _ => "every machine that would fit is in use and cannot be preempted",
    }
}

/// The fleet at rest, and what was done to get there.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "WhatIfTotals")]
pub struct Totals {
    /// At declared prices, with the commitments and node costs of the fleet policy.
    pub dollars_per_hour: f64,
    /// Without Speculative slots.
    pub machines: i64,
    /// Machines created.
    pub bought: i64,
    /// Machines taken from one cluster for a higher priority in another.
    pub preempted: i64,
    /// Needs that lack machines.
    pub unmet_needs: usize,
}

/// How many more machines of one kind there are with the changes than without; negative for fewer.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "WhatIfMachines")]
pub struct Machines {
    /// Null for machines that serve no cluster.
    pub cluster: Option<String>,
    /// Their provider, unless that is the unnamed one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// Their type.
    pub instance_type: String,
    /// Their zone.
    pub zone: String,
    /// Such as `spot`.
    pub capacity_type: String,
    /// The difference in their number.
    pub machines: i64,
    /// The difference in their price.
    pub dollars_per_hour: f64,
}

/// Machines that a cluster loses to a higher priority because of the changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "WhatIfPreemption")]
pub struct Preemption {
    /// The cluster that loses them.
    pub cluster: String,
    /// The priority that they served, if that is known.
    pub priority: Option<i32>,
    /// The cluster that gets them.
    pub by_cluster: String,
    /// The priority that they serve there.
    pub by_priority: i32,
    /// How many.
    pub machines: i64,
}

/// A Need that lacks machines at rest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "WhatIfDemand")]
pub struct Demand {
    /// Its cluster.
    pub cluster: String,
    /// Its priority.
    pub priority: i32,
    /// Kubernetes quantities by resource name.
    pub missing: BTreeMap<String, String>,
    /// The pods without a machine; null for a cluster that sends only totals.
    pub pods: Option<u64>,
    /// Why, in words.
    pub reason: String,
}

/// The difference that the changes make, once the fleet has come to rest.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Prediction {
    /// Without the changes. It differs from the present if the shard still has work to do.
    pub without: Totals,
    /// With the changes.
    pub with: Totals,
    /// `with` less `without`, in dollars an hour.
    pub dollars_per_hour_change: f64,
    /// Machines that the changes take away.
    pub lost: Vec<Machines>,
    /// Machines created.
    pub bought: Vec<Machines>,
    /// Machines given back to the provider.
    pub released: Vec<Machines>,
    /// The machines at rest.
    pub fleet: Vec<Machines>,
    /// Preemptions that happen only with the changes.
    pub preempted: Vec<Preemption>,
    /// Needs that lack machines with the changes, and lack none or another amount without.
    pub unmet: Vec<Demand>,
    /// Needs that lack machines only without the changes.
    pub met: Vec<Demand>,
    /// What was left out or estimated.
    pub notes: Vec<String>,
}

fn difference(without: &Sums, with: &Sums) -> Vec<Machines> {
    let groups: BTreeSet<&Group> = without.keys().chain(with.keys()).collect();
    let row = |group: &Group| {
        let [(before, old), (after, new)] =
            [without, with].map(|sums| sums.get(group).copied().unwrap_or_default());
        let (cluster, instance_type, zone, capacity_type, provider) = group;
        ((before, old) != (after, new)).then(|| Machines {
            cluster: cluster.as_ref().map(ToString::to_string),
            instance_type: instance_type.to_string(),
            zone: zone.to_string(),
            provider: provider.as_deref().map(str::to_owned),
            capacity_type: capacity_type.to_string(),
            machines: after - before,
            dollars_per_hour: dollars(new - old),
        })
    };
    groups.into_iter().filter_map(row).collect()
}

impl Prediction {
    pub(crate) fn new(without: &Outcome, with: &Outcome, mut notes: Vec<String>) -> Self {
        notes.extend(with.notes());
        notes.extend(with.price_problems.iter().cloned());
        let preempted = with.preempted.iter().filter_map(|(key, machines)| {
            let machines = machines - without.preempted.get(key).unwrap_or(&0);
            let (cluster, priority, by_cluster, by_priority) = key.clone();
            (machines > 0).then_some(Preemption { cluster, priority, by_cluster, by_priority, machines })
        });
        let unmet = with.unmet.iter().filter(|(key, demand)| without.unmet.get(key) != Some(demand));
        let met = without.unmet.iter().filter(|(key, _)| !with.unmet.contains_key(key));
        Self {
            without: without.totals(),
            with: with.totals(),
            dollars_per_hour_change: dollars(with.price() - without.price()),
            lost: difference(&without.lost, &with.lost),
            bought: difference(&without.bought, &with.bought),
            released: difference(&without.released, &with.released),
            fleet: difference(&without.fleet, &with.fleet),
            preempted: preempted.collect(),
            unmet: unmet.map(|(_, demand)| demand.clone()).collect(),
            met: met.map(|(_, demand)| demand.clone()).collect(),
            notes,
        }
    }
}
