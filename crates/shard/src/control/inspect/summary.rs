//! Summarises the shard's supply and shortfalls, from which the coordinator plans transfers.

use std::collections::BTreeMap;

use bigfleet_engine::Unserved;
use bigfleet_proto::v1alpha1::{self as wire, PoolCount, ShardSummary};
use bigfleet_proto::validate::saturating_count;
use bigfleet_types::{Fingerprint, MachineState, NeedKey, Resources};

use crate::cause::Cause;
use crate::control::handler::handler;
use crate::control::state::inventory::record::offering_of;
use crate::control::state::shortfalls::ProfileDeficit;
use crate::control::state::{
    BufferedEngine, Context, CycleResults, Demand, Inventory, Ownership, Provider, Sessions, ShortfallTracker,
};
use crate::ownership::quota_region;

/// The most pools, instance types and zones in a summary.
const MAX_ENTRIES: usize = 2048;

/// The largest counts, with the others summed under `other`.
fn bounded(counts: BTreeMap<String, i32>) -> BTreeMap<String, i32> {
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let mut kept = BTreeMap::new();
    for (at, (name, count)) in counts.into_iter().enumerate() {
        *kept.entry(if at + 1 < MAX_ENTRIES { name } else { "other".to_owned() }).or_default() += count;
    }
    kept
}

handler! {
    /// Reads supply and shortfalls for the coordinator.
    struct SummaryView {
        reads {
            ctx: Context,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            sessions: Sessions,
            provider: Provider,
            demand: Demand,
            shortfalls: ShortfallTracker,
            results: CycleResults,
        }
    }
}

impl SummaryView<'_> {
    /// Takes time proportional to the number of machine classes, not of machines.
    pub(crate) fn summary(&self) -> ShardSummary {
        let (mut types, mut zones, mut pools) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for (_, class) in self.inventory.capacity_counts().from(0).filter(|(_, class)| class.members > 0) {
            let sample = &class.sample;
            *types.entry(sample.instance_type.to_string()).or_default() += saturating_count(class.members);
            *zones.entry(sample.zone.to_string()).or_default() += saturating_count(class.members);
            let region = quota_region(sample).unwrap_or("");
            let (pool, allocatable) = pools.entry((offering_of(sample), region)).or_insert_with(|| {
                let pool = PoolCount {
                    instance_type: sample.instance_type.to_string(),
                    zone: sample.zone.to_string(),
                    capacity_type: wire::CapacityType::from(sample.capacity_type).into(),
                    region: region.to_owned(),
                    ..PoolCount::default()
                };
                (pool, sample.capacity())
            });
            if allocatable.covers(sample.capacity()) {
                *allocatable = sample.capacity();
            }
            // Free machines outside this shard's domains are borrowed and cannot be lent.
            if self.ownership.state.assignment.covers(sample) {
                pool.idle += saturating_count(class.idle.values().sum::<u32>());
                pool.speculative += saturating_count(class.speculative.values().sum::<u32>());
            }
            if let Some((lowest, _)) = class.configured.first_key_value() {
                pool.lowest_priority =
                    if pool.preemptible == 0 { *lowest } else { pool.lowest_priority.min(*lowest) };
                pool.preemptible += saturating_count(class.configured.values().sum::<u32>());
            }
        }
        let pools =
            pools.into_values().filter(|(pool, _)| pool.idle + pool.speculative + pool.preemptible > 0);
        let pool = |(pool, allocatable): (_, &Resources)| PoolCount {
            allocatable: Some(allocatable.into()),
            ..pool
        };
        let gauges = self.inventory.gauges();
        ShardSummary {
            total_machines: saturating_count(self.inventory.len()),
            free_machines: saturating_count(
                gauges.in_state(MachineState::Idle) + gauges.in_state(MachineState::Speculative),
            ),
            per_instance_type_counts: bounded(types),
            per_zone_counts: bounded(zones),
            provider_address: self.ownership.settings.provider_addr.clone(),
            pools: pools.take(MAX_ENTRIES).map(pool).collect(),
        }
    }

    /// Implements `Control::is_coordinator_report_due`.
    pub(crate) fn is_coordinator_report_due(&self) -> bool {
        let (ownership, reporting) = (self.ownership, &self.ownership.reporting);
        let has_shortfalls = self.shortfalls.shortfalls().any(|(key, _)| self.lacks_only_machines(key));
        reporting.reported != (ownership.durable.0, has_shortfalls)
            || (reporting.has_new_acks && ownership.version == ownership.durable.0)
    }

    /// The shortfalls that another shard's machines could fix, each with the minimum size of such a machine.
    pub(crate) fn shortfalls_to_escalate(&self) -> Vec<(ProfileDeficit, Resources)> {
        let smallest = self.smallest_unserved_pods();
        let with_unit = |entry: ProfileDeficit| {
            let unit =
                smallest.get(&entry.need.profile.fingerprint()).unwrap_or(&entry.need.min_unit).clone();
            (entry, unit)
        };
        self.shortfalls.report_of(|key| self.lacks_only_machines(key)).into_iter().map(with_unit).collect()
    }

    /// Whether a machine that arrived for the Need could join its cluster now.
    fn lacks_only_machines(&self, key: &NeedKey) -> bool {
        !self.provider.is_halted(self.ctx)
            && self.provider.outage.is_none()
            && !self.sessions.lacks_operator(self.ctx, &key.cluster)
            && !self.demand.is_replacement(key)
            && self.results.obstacle(key).is_none_or(|obstacle| {
                matches!(
                    obstacle.cause,
                    Cause::CreatesFailing
                        | Cause::OutOfStock
                        | Cause::SilentClusterProtected
                        | Cause::QuotaExhausted
                        | Cause::NoDomains
                )
            })
    }

    /// The smallest unserved pod of each profile, with node overhead. A larger one could rule out every
    /// machine.
    fn smallest_unserved_pods(&self) -> BTreeMap<Fingerprint, Resources> {
        let mut smallest: BTreeMap<Fingerprint, Resources> = BTreeMap::new();
        for packing in self.engine.decided().packings().iter() {
            let extension = self.demand.pending().get(&packing.key);
            let Some(demand) = extension.and_then(|extension| extension.demand.as_ref()) else { continue };
            let unserved = packing
                .units
                .iter()
                .filter(|unit| unit.reason.is_some_and(|why| why != Unserved::TooExpensive));
            for size in unserved.map(|unit| unit.unit.resources.add(&demand.overhead)) {
                let known = smallest.entry(packing.key.fingerprint).or_insert_with(|| size.clone());
                if known.covers(&size) {
                    *known = size;
                }
            }
        }
        smallest
    }
}
