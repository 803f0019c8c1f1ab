//! The rules that protect a pod or a node from scale-down.

use bigfleet_types::{UnixNanos, keys};

use crate::io::Node;
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::matching::selects;

/// Until this time, in RFC 3339, a node that has pods is not scaled down. Set after a scale-down failed.
pub(super) const KEEP_UNTIL: &str = "bigfleet.lucy.sh/keep-until";
const NODE_ANNOTATIONS: [&str; 2] =
    ["karpenter.sh/do-not-disrupt", "cluster-autoscaler.kubernetes.io/scale-down-disabled"];

/// Why a node must stay even if it is empty or dead.
pub(super) fn of_node(node: &Node) -> Option<String> {
    let annotated =
        NODE_ANNOTATIONS.iter().find(|key| node.annotations.get(**key).is_some_and(|value| value == "true"));
    if let Some(key) = annotated {
        Some(format!("the node has the annotation {key}"))
    } else if crate::node_labels::is_control_plane(node) {
        Some("it is a control plane node".to_owned())
    } else {
        (node.unschedulable && !crate::node_annotations::is_our_cordon(node))
            .then(|| "someone else cordoned the node".to_owned())
    }
}

/// The time in a node's [`KEEP_UNTIL`] annotation.
pub(super) fn kept_until(node: &Node) -> Option<UnixNanos> {
    crate::node_annotations::parse_time(node.annotations.get(KEEP_UNTIL)?)
}

/// Why one of a node's pods must not be evicted.
pub(super) fn of_pods(cluster: &Cluster, node: &NodeState) -> Option<String> {
    let mut running = cluster.workload_pods(node).filter(|pod| pod.pod.deletion.is_none());
    running.find_map(|pod| Some(format!("pod {} {}", pod.display(), of_pod(cluster, pod)?)))
}

fn of_pod(cluster: &Cluster, pod: &PodState) -> Option<&'static str> {
    let spec = &pod.pod.spec;
    match spec.safe_to_evict {
        _ if cluster.requests.penalties(&pod.pod).is_pinned() => Some("is pinned by its penalty"),
        Some(false) => Some("is annotated as not safe to evict"),
        Some(true) => None,
        None if spec.owner.is_none() => Some("has no controller that would recreate it"),
        None => pod.template.owner_is("Job").then_some("belongs to a running Job"),
    }
}

/// Why one of a node's pods would lose its place in a topology spread: the scheduler would give it to a pod
/// that is already pending.
pub(super) fn of_spread(cluster: &Cluster, node: &NodeState) -> Option<String> {
    cluster.workload_pods(node).find_map(|pod| {
        let spec = &pod.pod.spec;
        let rival =
            spec.spread.iter().filter(|spread| spread.topology_key != keys::HOSTNAME).find_map(|spread| {
                cluster.pending_pods().find(|other| {
                    let other = &other.pod;
                    other.unschedulable
                        && other.spec.namespace == spec.namespace
                        && other.spec.spread.contains(spread)
                })
            })?;
        Some(format!("the Pending pod {} would take the place of pod {}", rival.display(), pod.display()))
    })
}

/// Why a disruption budget would refuse the eviction of one of a node's pods now.
pub(super) fn of_budgets(cluster: &Cluster, node: &NodeState) -> Option<String> {
    cluster.workload_pods(node).filter(|pod| pod.pod.deletion.is_none()).find_map(|pod| {
        let budgets = cluster.budgets.get(&pod.pod.spec.namespace)?;
        let mut covering =
            budgets.iter().filter(|(_, budget)| selects(budget.selector.as_ref(), &pod.pod.spec.labels));
        match (covering.next()?, covering.next()) {
            // The API server evicts no pod that has two budgets.
            (_, Some(_)) => Some(format!("pod {} has more than one PodDisruptionBudget", pod.display())),
            ((name, budget), None) => (budget.disruptions_allowed == 0).then(|| {
                format!("the PodDisruptionBudget {name} allows no eviction of pod {}", pod.display())
            }),
        }
    })
}
