//! Gauges over the inventory, updated incrementally on every change.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{
    CapacityType, ClusterId, Machine, MachineState, NanoDollars, PenaltyBucket, ResourceName, StampedPenalty,
    provider,
};

use crate::control::state::inventory::record::{Named, Offering, Record, provider_of};
use crate::convert::dollars;
use crate::metrics::Metrics;
use crate::published::Bills;

/// Label values of penalty buckets; index 0 is a machine or row without one.
pub(crate) const BUCKETS: [&str; 28] = [
    "unspecified",
    "0",
    "0.5",
    "1",
    "2",
    "4",
    "8",
    "16",
    "32",
    "64",
    "128",
    "256",
    "512",
    "1024",
    "2048",
    "4096",
    "8192",
    "16384",
    "32768",
    "65536",
    "131072",
    "262144",
    "524288",
    "1048576",
    "2097152",
    "4194304",
    "8388608",
    "pinned",
];

type GaugeKey = (MachineState, CapacityType, usize);

/// Counts and sums over the records of one provider.
#[derive(Debug, Clone, Default)]
pub(crate) struct ProviderTotals {
    pub(crate) machines: i64,
    pub(crate) by_state: BTreeMap<MachineState, i64>,
    /// Those with a cluster.
    pub(crate) bound: i64,
    /// Those that have or are getting a host.
    pub(crate) billed: i64,
    /// Of the billed ones, in nano-dollars an hour.
    pub(crate) price: i128,
}

const UNIVERSAL: [&str; 2] = ["cpu", "memory"];

/// Counts and sums over all records.
#[derive(Debug, Default)]
pub(crate) struct InventoryGauges {
    pub(crate) machines: BTreeMap<GaugeKey, i64>,
    pub(crate) price: BTreeMap<(MachineState, CapacityType), i128>,
    /// The number and the price of the billed machines, by cluster.
    billed: BTreeMap<Option<ClusterId>, (i64, i128)>,
    providers: BTreeMap<Named, ProviderTotals>,
    risk: BTreeMap<CapacityType, i128>,
    failed: BTreeMap<&'static str, i64>,
    stuck: BTreeMap<&'static str, i64>,
    unattributed: i64,
    cooling: i64,
    awaiting_repair: i64,
    failed_hosts: i64,
    /// The machines whose provider no longer reports their price: their number and the last price of one of them.
    pub(crate) stale_prices: BTreeMap<Offering, (i64, NanoDollars)>,
    /// The machines that have never had a price: their number and one of them.
    pub(crate) unpriced: BTreeMap<Offering, (i64, Arc<Machine>)>,
    /// How many machines have each resource, apart from those that all have.
    resources: BTreeMap<ResourceName, i64>,
    changed: bool,
}

fn bucket(penalty: Option<StampedPenalty>) -> usize {
    let Some(penalty) = penalty else { return 0 };
    let fits = |bucket: &PenaltyBucket| StampedPenalty::from(*bucket) >= penalty;
    usize::from(PenaltyBucket::all().find(fits).unwrap_or(PenaltyBucket::PINNED).number())
}

/// Counts a record under its offering, which keeps the `sample` of its first one.
fn count_with_sample<T>(counts: &mut BTreeMap<Offering, (i64, T)>, record: &Record, sample: T, sign: i64) {
    let (machines, _) = counts.entry(record.offering()).or_insert((0, sample));
    *machines += sign;
    if *machines == 0 {
        counts.remove(&record.offering());
    }
}

impl InventoryGauges {
    /// Adds (`sign` 1) or takes away (`sign` -1) a record.
    pub(crate) fn count(&mut self, record: &Record, sign: i64) {
        let machine = &record.machine;
        let (state, capacity) = (machine.state, machine.capacity_type);
        let penalty = machine.attribution.interruption;
        let weight = i128::from(sign);
        *self.machines.entry((state, capacity, bucket(penalty))).or_default() += sign;
        // Until the provider accepts a Create, the machine is still only a slot there.
        let is_charged = record.is_billed() && machine.incurs_cost();
        let priced_as = if is_charged { state } else { MachineState::Speculative };
        *self.price.entry((priced_as, capacity)).or_default() += weight * i128::from(machine.price.nano());
        let totals = self.providers.entry(provider_of(machine)).or_default();
        totals.machines += sign;
        *totals.by_state.entry(state).or_default() += sign;
        totals.bound += sign * i64::from(machine.cluster.is_some());
        if record.is_billed() {
            let cost = if is_charged { weight * i128::from(machine.price.nano()) } else { 0 };
            totals.billed += sign;
            totals.price += cost;
            let (machines, price) = self.billed.entry(machine.cluster.clone()).or_default();
            *machines += sign;
            *price += cost;
            if *machines == 0 {
                self.billed.remove(&machine.cluster);
            }
        }
        if let (true, Some(StampedPenalty::Finite(dollars))) = (state.is_bound(), penalty) {
            let probability = i128::from(machine.interruption_probability.nano());
            let risk = i128::from(dollars.nano()) * probability / 1_000_000_000;
            *self.risk.entry(capacity).or_default() += weight * risk;
        }
        if state == MachineState::Failed {
            // A provider keeps the reference of a host that has ended, as after an interruption.
            self.failed_hosts +=
                sign * i64::from(machine.host.is_some() && !machine.last_error.starts_with("host gone"));
            *self
                .failed
                .entry(record.extra().failed_from.map_or("unknown", MachineState::name))
                .or_default() += sign;
        }
        if record.extra().stuck {
            *self.stuck.entry(state.name()).or_default() += sign;
        }
        if state.is_bound() && machine.attribution.is_empty() {
            self.unattributed += sign;
        }
        if record.extra().cooldown_until.is_some() {
            self.cooling += sign;
        }
        if record.extra().node_failed && state == MachineState::Idle {
            self.awaiting_repair += sign;
        }
        for (name, _) in machine.capacity().iter().filter(|(name, _)| !UNIVERSAL.contains(&name.as_str())) {
            *self.resources.entry(name.clone()).or_default() += sign;
        }
        if record.extra().has_stale_price {
            count_with_sample(&mut self.stale_prices, record, machine.price, sign);
        }
        if record.is_unpriced() {
            count_with_sample(&mut self.unpriced, record, machine.clone(), sign);
        }
        self.changed = true;
    }

    pub(crate) fn has_resource(&self, name: &ResourceName) -> bool {
        UNIVERSAL.contains(&name.as_str()) || self.resources.get(name).is_some_and(|machines| *machines > 0)
    }

    /// The number of a cluster's machines in any state, and their price in nano-dollars an hour.
    pub(crate) fn of_cluster(&self, cluster: &ClusterId) -> (i64, i128) {
        self.billed.get(&Some(cluster.clone())).copied().unwrap_or_default()
    }

    /// The clusters that have machines, and how many.
    pub(crate) fn clusters(&self) -> impl Iterator<Item = (&ClusterId, i64)> {
        self.billed.iter().filter_map(|(cluster, (machines, _))| Some((cluster.as_ref()?, *machines)))
    }

    pub(crate) fn cluster_count(&self) -> usize {
        self.billed.len() - usize::from(self.billed.contains_key(&None))
    }

    pub(crate) fn of_provider(&self, name: &str) -> ProviderTotals {
        self.providers.get(&(name != provider::DEFAULT).then(|| name.into())).cloned().unwrap_or_default()
    }

    pub(crate) fn bills(&self) -> Bills {
        let clusters = self.billed.iter().filter_map(|(id, (_, price))| Some((id.clone()?, dollars(*price))));
        Bills {
            clusters: clusters.collect(),
            idle: dollars(self.billed.get(&None).map_or(0, |(_, price)| *price)),
            commitments: Vec::new(),
        }
    }

    /// Machines in a state.
    pub(crate) fn in_state(&self, state: MachineState) -> usize {
        let cells = self.machines.iter().filter(|((s, _, _), _)| *s == state);
        cells.map(|(_, n)| usize::try_from(*n).unwrap_or(0)).sum()
    }

    /// Idle machines whose node failed.
    pub(crate) fn awaiting_repair(&self) -> i64 {
        self.awaiting_repair
    }

    /// Failed machines that hold a host.
    pub(crate) fn failed_hosts(&self) -> i64 {
        self.failed_hosts
    }

    /// Machines in a cooldown.
    pub(crate) fn cooling(&self) -> i64 {
        self.cooling
    }

    /// Writes the gauges; cells that emptied are written as zero.
    pub(crate) fn publish(&mut self, metrics: &Metrics) {
        if !std::mem::take(&mut self.changed) {
            return;
        }
        for ((state, capacity, bucket), count) in &self.machines {
            let labels = [
                ("state", state.name()),
                ("capacity_type", capacity.name()),
                ("interruption_penalty_bucket", BUCKETS[*bucket]),
            ];
            metrics.inventory_machines.get_or_create(&labels).set(*count);
        }
        for ((state, capacity), nano) in &self.price {
            let labels = [("state", state.name()), ("capacity_type", capacity.name())];
            metrics.capacity_dollars_per_hour.get_or_create(&labels).set(dollars(*nano));
        }
        for (capacity, nano) in &self.risk {
            let labels = [("capacity_type", capacity.name())];
            metrics.expected_interruption_dollars_per_hour.get_or_create(&labels).set(dollars(*nano));
        }
        for (cause, count) in &self.failed {
            metrics.failed_machines.get_or_create(&[("cause", *cause)]).set(*count);
        }
        for (state, count) in &self.stuck {
            metrics.stuck_transitions.get_or_create(&[("state", *state)]).set(*count);
        }
        metrics.unattributed_bound_machines.set(self.unattributed);
    }
}
