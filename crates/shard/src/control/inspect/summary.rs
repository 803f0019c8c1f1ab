//! Summarises the shard's supply and shortfalls, from which the coordinator plans transfers.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_engine::Unserved;
use bigfleet_engine::fleet_policy::{Bounds, Measure, Restraint, Tally, is_elastic};
use bigfleet_proto::v1alpha1::{self as wire, PoolCount, ShardSummary};
use bigfleet_proto::validate::saturating_count;
use bigfleet_types::{
    CapacityType, ClusterId, Fingerprint, Machine, MachineState, NeedKey, Resources, provider,
};
use itertools::Itertools as _;

use crate::cause::Cause;
use crate::control::cycle::obstacles::is_limit;
use crate::control::handler::handler;
use crate::control::state::inventory::record::{offering_of, provider_of};
use crate::control::state::ownership::reporting::Escalation;
use crate::control::state::shortfalls::ProfileDeficit;
use crate::control::state::{
    BufferedEngine, Context, CycleResults, Demand, Inventory, Ownership, Placement, Providers, Sessions,
    ShortfallTracker,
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
            placement: Placement,
            sessions: Sessions,
            providers: Providers,
            demand: Demand,
            shortfalls: ShortfallTracker,
            results: CycleResults,
        }
    }
}

impl SummaryView<'_> {
    /// Takes time proportional to the number of machine classes and of reported nodes.
    pub(crate) fn summary(&self) -> ShardSummary {
        let (mut types, mut zones, mut pools) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for (_, class) in self.inventory.capacity_counts().from(0).filter(|(_, class)| class.members > 0) {
            let sample = &class.sample;
            *types.entry(sample.instance_type.to_string()).or_default() += saturating_count(class.members);
            *zones.entry(sample.zone.to_string()).or_default() += saturating_count(class.members);
            // Dedicated machines are never lent.
            if !sample.can_join(None) {
                continue;
            }
            let region = quota_region(sample).unwrap_or("");
            let (pool, allocatable, priorities) =
                pools.entry((offering_of(sample), region)).or_insert_with(|| {
                    let pool = PoolCount {
                        instance_type: sample.instance_type.to_string(),
                        zone: sample.zone.to_string(),
                        capacity_type: wire::CapacityType::from(sample.capacity_type).into(),
                        region: region.to_owned(),
                        provider: provider_of(sample).as_deref().unwrap_or_default().to_owned(),
                        ..PoolCount::default()
                    };
                    (pool, sample.capacity(), BTreeMap::<i32, i64>::new())
                });
            if allocatable.covers(sample.capacity()) {
                *allocatable = sample.capacity();
            }
            // Free machines outside this shard's domains are borrowed and cannot be lent.
            if self.ownership.state.assignment.covers(sample) {
                pool.idle += saturating_count(class.idle.values().sum::<u32>());
                pool.speculative += saturating_count(class.speculative.values().sum::<u32>());
            }
            for (priority, count) in &class.configured {
                *priorities.entry(*priority).or_default() += i64::from(*count);
                pool.preemptible += saturating_count(*count);
            }
        }
        let stamped =
            BTreeSet::from_iter(pools.values().flat_map(|(.., priorities)| priorities.keys().copied()));
        for (machine, before, now) in self.changed_priorities(&stamped) {
            if let Some((.., priorities)) =
                pools.get_mut(&(offering_of(machine), quota_region(machine).unwrap_or("")))
            {
                *priorities.entry(before).or_default() -= 1;
                *priorities.entry(now).or_default() += 1;
            }
        }
        let pools =
            pools.into_values().filter(|(pool, ..)| pool.idle + pool.speculative + pool.preemptible > 0);
        let pool = |(pool, allocatable, priorities): (_, &Resources, BTreeMap<i32, i64>)| PoolCount {
            allocatable: Some(allocatable.into()),
            lowest_priority: priorities
                .into_iter()
                .find(|(_, count)| *count > 0)
                .map_or(0, |(lowest, _)| lowest),
            ..pool
        };
        let named = self.providers.all.iter().filter(|one| &*one.name != provider::DEFAULT);
        let named = named.map(|one| wire::ProviderEntry {
            name: one.name.to_string(),
            address: one.address.clone(),
            region: String::new(),
        });
        let gauges = self.inventory.gauges();
        ShardSummary {
            total_machines: saturating_count(self.inventory.len()),
            free_machines: saturating_count(
                gauges.in_state(MachineState::Idle) + gauges.in_state(MachineState::Speculative),
            ),
            per_instance_type_counts: bounded(types),
            per_zone_counts: bounded(zones),
            provider_address: self.ownership.settings.provider_addr.clone(),
            providers: named.collect(),
            pools: pools.take(MAX_ENTRIES).map(pool).collect(),
        }
    }

    /// The machines that may be lent and whose pods have another priority than the machine was bound for, with both.
    /// `stamped` has every priority that a machine was bound for.
    fn changed_priorities<'s>(
        &'s self,
        stamped: &'s BTreeSet<i32>,
    ) -> impl Iterator<Item = (&'s Machine, i32, i32)> {
        self.placement.reports.applied.iter().flat_map(move |(cluster, report)| {
            let rules = self.ctx.fleet_policy.rules(cluster);
            let in_use = report.nodes.iter().filter(|(_, usage)| usage.priority > i32::MIN);
            in_use.filter_map(move |(id, usage)| {
                let now = rules.map_or(usage.priority, |rules| rules.capped(usage.priority));
                // A fleet with one priority needs no lookups.
                let machine = stamped.iter().any(|one| *one != now).then(|| self.inventory.machine(id))??;
                let before = machine.attribution.priority.unwrap_or(0);
                (before != now && machine.state == MachineState::Configured && machine.can_join(None))
                    .then_some((machine, before, now))
            })
        })
    }

    /// Implements `Control::is_coordinator_report_due`.
    pub(crate) fn is_coordinator_report_due(&self) -> bool {
        let (ownership, reporting) = (self.ownership, &self.ownership.reporting);
        reporting.reported != (ownership.durable.0, self.has_shortfalls())
            || reporting.has_news
            || (reporting.has_new_acks && ownership.version == ownership.durable.0)
    }

    pub(crate) fn has_shortfalls(&self) -> bool {
        self.shortfalls.shortfalls().any(|(key, _)| self.lacks_only_machines(key))
    }

    /// The shortfalls that another shard's machines could fix.
    pub(crate) fn shortfalls_to_escalate(&self) -> Vec<Escalation> {
        let (smallest, policy) = (self.smallest_unserved_pods(), &self.ctx.fleet_policy);
        // A cluster that may not take every machine has entries of its own.
        let entries = self.shortfalls.report_by(|key, need| {
            let (rules, priority) = (policy.rules(&key.cluster), need.profile.priority());
            let is_restricted = rules
                .is_some_and(|rules| !rules.limits.is_empty() || rules.capacity_types.is_some())
                || self.providers.access.clusters.contains_key(&key.cluster);
            let priority = rules.map_or(priority, |rules| rules.capped(priority));
            self.lacks_only_machines(key).then_some((priority, is_restricted.then_some(&key.cluster)))
        });
        let entries_of = entries.iter().filter_map(|(_, cluster, _)| *cluster).counts();
        let escalation = |(priority, cluster, entry): (i32, Option<&ClusterId>, ProfileDeficit)| Escalation {
            unit: smallest.get(&entry.need.profile.fingerprint()).unwrap_or(&entry.need.min_unit).clone(),
            priority,
            providers: cluster
                .filter(|_| self.providers.are_several())
                .map_or(Vec::new(), |cluster| self.usable_providers(cluster).map(str::to_owned).collect()),
            capacity_types: self.usable_capacity_types(cluster, &entry.deficit),
            max_machines: cluster.and_then(|cluster| {
                Some(saturating_count(
                    self.room_of(cluster, &entry.deficit)?.div_ceil(entries_of[cluster] as u64),
                ))
            }),
            entry,
        };
        let has_room = |one: &Escalation| {
            one.max_machines != Some(0) && one.capacity_types.as_ref().is_none_or(|types| !types.is_empty())
        };
        entries.into_iter().map(escalation).filter(has_room).collect()
    }

    /// The capacity types that are worth borrowing. `None`: all. A shard that has used up its share of the fleet's
    /// limits would return an on-demand or spot slot unused, and ask again.
    fn usable_capacity_types(
        &self,
        cluster: Option<&ClusterId>,
        deficit: &Resources,
    ) -> Option<Vec<CapacityType>> {
        let policy = self.ctx.fleet_policy.in_force.as_ref()?;
        let allowed = cluster.and_then(|cluster| policy.rules(cluster).capacity_types.clone());
        let fleet =
            self.inventory.usage().and_then(|usage| room(&policy.fleet_limits, usage.fleet(), deficit));
        if fleet != Some(0) {
            return allowed;
        }
        let mut types = allowed.unwrap_or_else(|| vec![CapacityType::BareMetal, CapacityType::Reserved]);
        types.retain(|one| !is_elastic(*one));
        Some(types)
    }

    /// How many more machines a cluster's limits allow. `None`: any number.
    fn room_of(&self, cluster: &ClusterId, deficit: &Resources) -> Option<u64> {
        room(
            &self.ctx.fleet_policy.rules(cluster)?.limits,
            &self.inventory.usage()?.cluster(cluster).all,
            deficit,
        )
    }

    /// The providers whose machines could join the cluster now.
    fn usable_providers(&self, cluster: &ClusterId) -> impl Iterator<Item = &str> {
        let access = self.providers.access.clusters.get(cluster);
        let working =
            self.providers.all.iter().filter(|one| !one.is_halted(self.ctx) && one.outage.is_none());
        working
            .filter(move |one| {
                access.is_none_or(|access| !access.excluded.contains(&(one.name.clone(), None)))
            })
            .map(|one| &*one.name)
    }

    /// Whether a machine that arrived for the Need could join its cluster now.
    fn lacks_only_machines(&self, key: &NeedKey) -> bool {
        self.usable_providers(&key.cluster).next().is_some()
            && !self.sessions.lacks_operator(self.ctx, &key.cluster)
            && !self.demand.is_replacement(key)
            && !self.engine.last().restraints.get(key).is_some_and(is_limit)
            && self.results.obstacle(key).is_none_or(|obstacle| {
                matches!(self.engine.last().restraints.get(key), Some(Restraint::Provider(_)))
                    || matches!(
                        obstacle.cause,
                        Cause::CreatesFailing
                            | Cause::OutOfStock
                            | Cause::SilentClusterProtected
                            | Cause::QuotaExhausted
                            | Cause::NoDomains
                            | Cause::PolicyLimit
                    )
            })
    }

    /// The smallest unserved pod of each profile, with node overhead. A larger one could rule out every
    /// machine.
    fn smallest_unserved_pods(&self) -> BTreeMap<Fingerprint, Resources> {
        let mut smallest: BTreeMap<Fingerprint, Resources> = BTreeMap::new();
        for packing in self.engine.last().packings.iter() {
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

/// How many more machines some limits allow, if they are like those that are `held`. `None`: any number.
fn room(limits: &Bounds, held: &Tally, deficit: &Resources) -> Option<u64> {
    let machines = held.get(&Measure::Machines);
    let room = |(measure, limit): (&Measure, &i64)| {
        let (used, left) = (held.get(measure), limit.saturating_sub(held.get(measure)).max(0));
        match measure {
            Measure::Machines => Some(left),
            Measure::Resource(name) if used == 0 && deficit.get(name.as_str()) == 0 => None,
            // The first machine shows what one counts.
            _ if used == 0 => Some(left.min(1)),
            _ => Some(left / (used / machines.max(1)).max(1)),
        }
    };
    limits.iter().filter_map(room).min().map(i64::unsigned_abs)
}
