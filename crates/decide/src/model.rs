//! The content of a `bigfleet.decide/v1` file.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_engine::fleet_policy::{FleetPolicy, ProviderAccess};
use bigfleet_engine::{Engine, Event, Facts, Policy, Snapshot};
use bigfleet_types::placement::{NodeReport, UnitDemand};
use bigfleet_types::{ClusterId, Machine, Need, NeedKey, UnixNanos};

use crate::cap::ReclaimCap;

/// Everything that a decision depends on. Ids are distinct.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Input {
    /// The time of the decision.
    pub now: UnixNanos,
    /// The machines and the shard's facts about them, in file order.
    pub fleet: Vec<(Machine, Facts)>,
    /// The rows of every cluster that sent a roll-up, in the order of the file; an unknown arrival is 0.
    pub demand: Vec<(ClusterId, Vec<Need>)>,
    /// The clusters whose machines may be reclaimed.
    pub ready: BTreeSet<ClusterId>,
    /// The engine's idle holds, grace periods, delays and victim weights.
    pub policy: Policy,
    /// The limit on Reclaims per cluster, or `None` for no limit.
    pub reclaim_cap: Option<ReclaimCap>,
}

/// The units, node reports and fleet policy of a file. Empty for a file with plain rows only and no fleet policy.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Placement {
    /// The units of each row that has them.
    pub units: BTreeMap<NeedKey, Arc<UnitDemand>>,
    /// The node report of each cluster that has one.
    pub reports: BTreeMap<ClusterId, Arc<NodeReport>>,
    /// The fleet policy, with the shard's share of the fleet's limits.
    pub fleet_policy: Option<Arc<FleetPolicy>>,
    /// Which providers each cluster may take machines from.
    pub provider_access: Arc<ProviderAccess>,
}

impl Placement {
    /// Copies the units, node reports and fleet policy from an engine's snapshot.
    #[must_use]
    pub fn of(content: &Snapshot) -> Self {
        let fleet_policy = content.fleet_policy().cloned();
        Self {
            units: content.units().clone(),
            reports: content.reports().clone(),
            fleet_policy,
            provider_access: content.provider_access(),
        }
    }

    /// Replaces a cluster's demand in `engine` with `rows` and their units. Rows with equal keys are merged.
    pub fn apply_demand(&self, engine: &mut Engine, cluster: &ClusterId, rows: &[Need], at: UnixNanos) {
        // This removes old rows and sets the arrival times, which the update with units below keeps.
        engine.apply(Event::Demand { cluster: cluster.clone(), rows: rows.to_vec(), at });
        if self.units.is_empty() {
            return;
        }
        let mut merged: BTreeMap<NeedKey, Need> = BTreeMap::new();
        for (key, row) in
            rows.iter().map(|row| (row.key(cluster), row)).filter(|(key, _)| self.units.contains_key(key))
        {
            let add = |sum: &mut Need| {
                sum.aggregate = sum.aggregate.add(&row.aggregate);
                sum.min_unit = sum.min_unit.max(&row.min_unit);
            };
            merged.entry(key).and_modify(add).or_insert_with(|| Need { arrival: None, ..row.clone() });
        }
        let changed = merged.into_iter().map(|(key, need)| (Arc::new(need), self.units.get(&key).cloned()));
        engine.apply(Event::DemandChanged {
            cluster: cluster.clone(),
            changed: changed.collect(),
            removed: Vec::new(),
            at,
        });
    }
}
