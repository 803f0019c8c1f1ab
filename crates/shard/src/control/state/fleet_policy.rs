//! The fleet policy in force, and the file that it came from.

use std::sync::Arc;

use bigfleet_engine::fleet_policy::{ClusterRules, FleetPolicy};
use bigfleet_proto::v1alpha1::PolicyStatus;
use bigfleet_types::ClusterId;

#[derive(Debug, Default)]
pub(crate) struct PolicyState {
    pub(crate) in_force: Option<Arc<FleetPolicy>>,
    /// Whether any of its limits counts dollars. A machine without a price would pass that.
    pub(crate) limits_dollars: bool,
    /// The fields of the status that describe the file.
    pub(crate) file: PolicyStatus,
}

impl PolicyState {
    /// `None` without a policy.
    pub(crate) fn rules(&self, cluster: &ClusterId) -> Option<&ClusterRules> {
        Some(self.in_force.as_ref()?.rules(cluster))
    }
}
