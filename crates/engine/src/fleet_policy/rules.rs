//! The rules of a fleet policy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{CapacityType, ClusterId, NanoDollars, Protections, ResourceName, UnixNanos};

use super::incidents::{Exclusion, Incident};
use crate::model::commitments::Commitment;
use crate::model::measure::Measure;

/// Limits or floors. A measure without an entry is not bounded.
pub type Bounds = BTreeMap<Measure, i64>;

/// A token bucket of the machines with pods that a cluster may lose to preemption. Its state is the time at which it
/// was, or would have been, empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PreemptionRate {
    /// The size of the bucket.
    pub machines: u32,
    /// The time in which an empty bucket fills.
    pub per: Duration,
}

impl PreemptionRate {
    /// At most `machines` at once, refilled over `per`.
    #[must_use]
    pub fn new(machines: u32, per: Duration) -> Self {
        Self { machines, per }
    }

    /// The machines that may be preempted at `now`. Without `empty_at` the bucket is full.
    #[must_use]
    pub fn available(self, empty_at: Option<UnixNanos>, now: UnixNanos) -> u32 {
        let filled = |at| now.since(at).as_nanos() * u128::from(self.machines) / self.per.as_nanos().max(1);
        empty_at.and_then(|at| u32::try_from(filled(at)).ok()).unwrap_or(u32::MAX).min(self.machines)
    }

    /// The state after one preemption at `now`.
    #[must_use]
    pub(crate) fn after_one(self, empty_at: Option<UnixNanos>, now: UnixNanos) -> UnixNanos {
        let full = UnixNanos(now.0.saturating_sub(i64::try_from(self.per.as_nanos()).unwrap_or(i64::MAX)));
        empty_at.map_or(full, |at| at.max(full)).after(self.per / self.machines.max(1))
    }
}

/// The rules of one cluster. The default has the effect of no policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterRules {
    /// No acquisition takes the cluster above these.
    pub limits: Bounds,
    /// No preemption takes the cluster below these, and below them it is served first.
    pub floor: Bounds,
    /// Between clusters, its priorities count as at most this.
    pub max_priority: Option<i32>,
    /// How fast it may lose machines with pods.
    pub preemption_rate: Option<PreemptionRate>,
    /// Its machines with pinned pods are never preempted.
    pub spare_pinned: bool,
    /// The protections of its nodes that preemption ignores.
    pub ignored_protections: Protections,
    /// Clusters with the same group may get each other's hosts with their disks.
    pub trust_group: Option<Arc<str>>,
    /// It acquires only machines of these types.
    pub capacity_types: Option<Vec<CapacityType>>,
    /// A replacement may pass a limit by one machine, unless a limit holds back a pod.
    pub surge: bool,
    /// What each of its on-demand and spot nodes costs in an hour besides its machine. Limits do not count it.
    pub node_cost: NanoDollars,
}

impl Default for ClusterRules {
    fn default() -> Self {
        Self {
            limits: Bounds::new(),
            floor: Bounds::new(),
            max_priority: None,
            preemption_rate: None,
            spare_pinned: false,
            ignored_protections: Protections::NONE,
            trust_group: None,
            capacity_types: None,
            surge: true,
            node_cost: NanoDollars::ZERO,
        }
    }
}

impl ClusterRules {
    /// What a priority of this cluster counts as between clusters.
    #[must_use]
    pub fn capped(&self, priority: i32) -> i32 {
        self.max_priority.map_or(priority, |ceiling| priority.min(ceiling))
    }

    /// Whether the cluster may acquire machines of a type.
    #[must_use]
    pub fn allows(&self, capacity_type: CapacityType) -> bool {
        self.capacity_types.as_ref().is_none_or(|types| types.contains(&capacity_type))
    }
}

/// The policy of one shard. The default has the effect of none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FleetPolicy {
    /// No purchase takes the shard's hosts that are launched on request above these.
    pub fleet_limits: Bounds,
    /// The rules of clusters without an entry.
    pub defaults: Arc<ClusterRules>,
    /// The complete rules of the other clusters.
    pub clusters: BTreeMap<ClusterId, Arc<ClusterRules>>,
    /// The shard's part of what the fleet has prepaid, in the order in which it applies.
    pub commitments: Arc<[Commitment]>,
    /// What is not acquired for now.
    pub exclusions: Vec<Exclusion>,
    /// While one applies to a cluster, none of its nodes is removed or preempted.
    pub freezes: Vec<Incident>,
}

impl FleetPolicy {
    /// The rules of a cluster.
    #[must_use]
    pub fn rules(&self, cluster: &ClusterId) -> &Arc<ClusterRules> {
        self.clusters.get(cluster).unwrap_or(&self.defaults)
    }

    /// The exclusions that hold for a cluster at `now`, each with its position.
    pub fn exclusions_of<'p>(
        &'p self,
        cluster: &ClusterId,
        now: UnixNanos,
    ) -> impl Iterator<Item = (usize, &'p Exclusion)> {
        self.exclusions.iter().enumerate().filter(move |(_, one)| one.incident.applies(cluster, now))
    }

    /// The end of a cluster's freeze, if it has one at `now`.
    #[must_use]
    pub fn frozen_until(&self, cluster: &ClusterId, now: UnixNanos) -> Option<UnixNanos> {
        self.freezes.iter().filter(|one| one.applies(cluster, now)).map(|one| one.until).max()
    }

    /// The first time after `now` at which one of its rules ends.
    #[must_use]
    pub fn next_end(&self, now: UnixNanos) -> Option<UnixNanos> {
        let incidents = self.exclusions.iter().map(|one| &one.incident).chain(&self.freezes);
        let ends = incidents.map(|one| one.until).chain(self.commitments.iter().filter_map(|one| one.until));
        ends.filter(|end| *end > now).min()
    }

    /// Whether a disk that one of two clusters has used may reach the other.
    #[must_use]
    pub fn trusts(&self, one: &str, other: &str) -> bool {
        let group = |cluster: &str| &self.clusters.get(cluster).unwrap_or(&self.defaults).trust_group;
        one == other || (group(one).is_some() && group(one) == group(other))
    }

    /// Whether all clusters, known or not, are in one trust group.
    #[must_use]
    pub fn trusts_all(&self) -> bool {
        let group = &self.defaults.trust_group;
        group.is_some() && self.clusters.values().all(|rules| rules.trust_group == *group)
    }

    /// The resources that its limits, floors and commitments name.
    #[must_use]
    pub fn resources(&self) -> BTreeSet<&ResourceName> {
        let rules = self.clusters.values().chain([&self.defaults]);
        let bounds = rules.flat_map(|rules| [&rules.limits, &rules.floor]).chain([&self.fleet_limits]);
        let measures = bounds.flat_map(Bounds::keys).chain(self.commitments.iter().map(|one| &one.measure));
        measures
            .filter_map(|measure| if let Measure::Resource(name) = measure { Some(name) } else { None })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_refills_evenly_and_never_holds_more_than_its_size() {
        let (rate, minute) =
            (PreemptionRate::new(5, Duration::from_mins(10)), |n: i64| UnixNanos(60_000_000_000 * n));
        assert_eq!(
            [0, 1, 2, 9, 10, 999].map(|n| rate.available(Some(minute(0)), minute(n))),
            [0, 0, 1, 4, 5, 5]
        );
        let after = Some((0..5).fold(minute(0), |state, _| rate.after_one(Some(state), minute(999))));
        assert_eq!([999, 1001].map(|n| rate.available(after, minute(n))), [0, 1]);
        assert_eq!(PreemptionRate::new(0, Duration::from_secs(1)).available(None, minute(1)), 0);
    }
}
