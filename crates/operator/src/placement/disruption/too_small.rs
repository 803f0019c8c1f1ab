//! Finds the nodes that were bought too small for their DaemonSets.
//!
//! Only the first node of a type shows how much of it is allocatable, and the scheduler may give that node workload pods
//! anyway. No priority helps a DaemonSet's pod that would not fit on the empty node.

use std::time::Duration;

use bigfleet_types::Resources;

use crate::placement::model::cluster::{ByNode, Cluster, NodeState, PodState};
use crate::placement::model::daemon_sets::Shortage;
use crate::placement::model::machines::Machines;

/// Only pods that were created within `new_for` of their node count, and no node that was taken over. A DaemonSet that
/// is added or mistyped later must not replace the nodes of a running cluster.
pub(super) fn find(cluster: &Cluster, machines: &Machines, new_for: Duration) -> ByNode<Shortage> {
    let waiting = waiting_daemons(cluster, |pod, node| {
        let was_bought = machines.of_node(&node.name).is_some_and(|(_, machine)| machine.has_own_node(node));
        was_bought && pod.pod.created.since(node.status.created) < new_for
    });
    let of_node = |(name, pods): (_, Vec<_>)| {
        let node = cluster.nodes.get(&name)?;
        let shortage = Shortage::of(&daemon_requests(cluster, node, &pods), &node.status.allocatable)?;
        Some((name, shortage))
    };
    waiting.into_iter().filter_map(of_node).collect()
}

/// The Unschedulable pods of DaemonSets that `counts` accepts, by their node.
pub(super) fn waiting_daemons(
    cluster: &Cluster,
    counts: impl Fn(&PodState, &NodeState) -> bool,
) -> ByNode<Vec<&PodState>> {
    let mut waiting: ByNode<Vec<&PodState>> = ByNode::new();
    for pod in cluster.pending_pods().filter(|pod| pod.template.is_per_node() && pod.pod.unschedulable) {
        let node = pod.pod.nominated.as_deref().and_then(|name| cluster.node(name));
        if let Some((node, _)) = node.filter(|(node, _)| counts(pod, node)) {
            waiting.entry(node.name.clone()).or_default().push(pod);
        }
    }
    waiting
}

/// What a node's DaemonSet and static pods request once the `waiting` ones run.
pub(super) fn daemon_requests(cluster: &Cluster, node: &NodeState, waiting: &[&PodState]) -> Resources {
    // A rollout with a surge has two pods of one set on the node for a while.
    let stays = |pod: &&PodState| {
        pod.template.is_per_node()
            && pod.pod.deletion.is_none()
            && waiting.iter().all(|other| other.workload() != pod.workload())
    };
    let pods = cluster.pods_on(node).filter(stays).chain(waiting.iter().copied());
    pods.fold(Resources::EMPTY, |sum, pod| sum.add(&pod.template.size))
}
