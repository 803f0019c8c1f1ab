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
    let mut waiting: ByNode<Vec<&PodState>> = ByNode::new();
    for pod in cluster.pending_pods().filter(|pod| pod.template.is_per_node() && pod.pod.unschedulable) {
        let Some((node, _)) = pod.pod.nominated.as_deref().and_then(|name| cluster.node(name)) else {
            continue;
        };
        let was_bought = machines.of_node(&node.name).is_some_and(|(_, machine)| machine.has_own_node(node));
        if was_bought && pod.pod.created.since(node.status.created) < new_for {
            waiting.entry(node.name.clone()).or_default().push(pod);
        }
    }
    let of_node = |(name, pods): (_, Vec<_>)| {
        let shortage = shortage(cluster, cluster.nodes.get(&name)?, &pods)?;
        Some((name, shortage))
    };
    waiting.into_iter().filter_map(of_node).collect()
}

fn shortage(cluster: &Cluster, node: &NodeState, waiting: &[&PodState]) -> Option<Shortage> {
    // A rollout with a surge has two pods of one set on the node for a while.
    let stays = |pod: &&PodState| {
        pod.template.is_per_node()
            && pod.pod.deletion.is_none()
            && waiting.iter().all(|other| other.workload() != pod.workload())
    };
    let pods = cluster.pods_on(node).filter(stays).chain(waiting.iter().copied());
    let total = pods.fold(Resources::EMPTY, |sum, pod| sum.add(&pod.template.size));
    Shortage::of(&total, &node.status.allocatable)
}
