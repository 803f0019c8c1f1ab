//! The inputs of every scale-down decision.

use bigfleet_types::{NanoDollars, PenaltyBucket, UnixNanos};

use super::due::Due;
use crate::placement::model::cluster::{ByNode, Cluster, NodeState};
use crate::placement::model::instance_types::InstanceTypes;
use crate::placement::model::io::Config;
use crate::placement::model::machines::Machines;
use crate::placement::model::outages::MassFailure;
use crate::placement::model::requests::{Importance, Penalties};
use crate::placement::model::reservations::Held;

/// The state of the cluster after the scale-up half of a plan.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DisruptionContext<'a> {
    pub(crate) now: UnixNanos,
    pub(crate) config: &'a Config,
    pub(crate) cluster: &'a Cluster,
    pub(crate) machines: &'a Machines,
    /// The highest priority and penalties of the pending and booked pods that are expected on each node.
    pub(crate) assigned: &'a ByNode<Importance>,
    pub(crate) mass_failure: MassFailure,
    pub(crate) due: &'a Due,
    pub(crate) held: &'a Held,
    pub(crate) types: &'a InstanceTypes,
    pub(crate) ignores_preferences: bool,
}

impl DisruptionContext<'_> {
    /// Whether so many nodes are unready or unhealthy that none is replaced or merged.
    pub(super) fn is_mass_failure(&self) -> bool {
        self.mass_failure != MassFailure::None || self.due.is_mass_failure
    }

    /// Whether moving a node's pods must keep their soft spread and preferred anti-affinity.
    pub(super) fn keeps_preferences(&self, node: &NodeState) -> bool {
        !self.ignores_preferences && self.due.reason(&node.name).is_none()
    }

    /// The highest penalties of a node's pods.
    pub(super) fn penalties(&self, node: &NodeState) -> Penalties {
        let pods = self.cluster.workload_pods(node);
        pods.fold(Penalties::NONE, |highest, pod| highest.max(self.cluster.requests.penalties(&pod.pod)))
    }

    /// The hourly effective cost, or `None` if the node is unmanaged or its cost is unknown or infinite.
    pub(super) fn cost(&self, node: &str, penalty: PenaltyBucket) -> Option<NanoDollars> {
        self.machines.of_node(node)?.1.effective_cost(penalty)
    }

    /// Whether a managed node has no workload or assigned pods. Moving pods there would prevent its own
    /// removal.
    pub(super) fn is_unused(&self, node: &NodeState) -> bool {
        self.machines.of_node(&node.name).is_some()
            && !self.assigned.contains_key(&node.name)
            && !self.cluster.has_workload(node)
    }
}
