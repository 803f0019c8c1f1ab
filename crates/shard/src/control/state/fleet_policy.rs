//! The fleet policy in force, and the file that it came from.

use std::sync::Arc;

use bigfleet_engine::fleet_policy::{ClusterRules, FleetPolicy};
use bigfleet_proto::v1alpha1::PolicyStatus;
use bigfleet_types::{ClusterId, UnixNanos};

#[derive(Debug, Default)]
pub(crate) struct PolicyState {
    pub(crate) in_force: Option<Arc<FleetPolicy>>,
    /// Whether any of its limits counts dollars. A machine without a price would pass that.
    pub(crate) limits_dollars: bool,
    /// Caches [`FleetPolicy::trusts_all`].
    pub(crate) trusts_all: bool,
    /// When the next of its rules ends.
    pub(crate) next_end: Option<UnixNanos>,
    /// The fields of the status that describe the file.
    pub(crate) file: PolicyStatus,
}

impl PolicyState {
    /// Whether a disk that one of two clusters has used may reach the other.
    pub(crate) fn trusts(&self, one: &ClusterId, other: &ClusterId) -> bool {
        one == other
            || self.in_force.as_ref().is_some_and(|policy| policy.trusts(one.as_str(), other.as_str()))
    }

    pub(crate) fn frozen_until(&self, cluster: &ClusterId, now: UnixNanos) -> Option<UnixNanos> {
        self.in_force.as_ref()?.frozen_until(cluster, now)
    }

    /// `None` without a policy.
    pub(crate) fn rules(&self, cluster: &ClusterId) -> Option<&ClusterRules> {
        Some(self.in_force.as_ref()?.rules(cluster))
    }
}
