//! Finds the nodes on which other pods leave no room for a DaemonSet's pod, and the fewest that must move for it.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{Resources, UnixNanos};

use super::too_small::{daemon_requests, waiting_daemons};
use crate::objects::Uid;
use crate::placement::model::cluster::{ByNode, Cluster, INDEXED, NodeState, PodState};
use crate::placement::model::matching::ports_conflict;
use crate::placement::model::templates::PODS;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Crowded {
    /// The namespace and name of the pod that waits.
    daemon: String,
    /// Empty while the pods that make room are terminating.
    pub(super) displaced: Vec<Uid>,
}

impl fmt::Display for Crowded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the node's other pods leave no room for the DaemonSet's pod {}", self.daemon)
    }
}

/// Only pods that have waited for `after` count, because the scheduler may preempt for them. A node that was crowded `before`
/// stays so while it is cordoned, so that no other pod takes the room.
pub(super) fn find(
    now: UnixNanos,
    cluster: &Cluster,
    after: Duration,
    before: &ByNode<Crowded>,
) -> ByNode<Crowded> {
    let of_node = |(name, waiting): (Arc<str>, Vec<&PodState>)| {
        let (node, object) = cluster.node(&name)?;
        let displaced = displaced(cluster, node, &waiting)?;
        let is_crowded =
            if object.unschedulable { before.contains_key(&name) } else { !displaced.is_empty() };
        is_crowded.then(|| (name, Crowded { daemon: waiting[0].display(), displaced }))
    };
    let waiting = waiting_daemons(cluster, |pod, _| now.since(pod.since) >= after);
    waiting.into_iter().filter_map(of_node).collect()
}

/// `None` if moving pods would not help, or if the DaemonSets would take over half of the node, as after a typing error.
fn displaced(cluster: &Cluster, node: &NodeState, waiting: &[&PodState]) -> Option<Vec<Uid>> {
    let names = || INDEXED.into_iter().chain([PODS]);
    let covers =
        |room: &Resources, wanted: &Resources| names().all(|name| room.get(name) >= wanted.get(name));
    let has_port =
        |pod: &&PodState| cluster.pods_on(node).all(|other| !ports_conflict(&pod.pod.spec, &other.pod.spec));
    if !covers(&node.status.allocatable, &daemon_requests(cluster, node, waiting).scale(2))
        || !waiting.iter().all(has_port)
    {
        return None;
    }
    let add = |sum: Resources, pod: &PodState| sum.add(&pod.template.size);
    let running = || cluster.pods_on(node).filter(|pod| pod.pod.deletion.is_none() || pod.is_stuck);
    let wanted = running().chain(waiting.iter().copied()).fold(Resources::EMPTY, add);
    let mut lacking = wanted.saturating_sub(&node.status.allocatable);
    let mut pods = Vec::from_iter(running().filter(|pod| pod.must_leave() && !pod.pod.spec.fills_gaps()));
    let mut displaced = Vec::new();
    while let Some(name) = names().find(|name| lacking.get(name) > 0) {
        pods.sort_by_key(|pod| (pod.template.size.get(name), &pod.pod.name));
        let enough = pods.iter().position(|pod| covers(&pod.template.size, &lacking));
        let pod = pods.remove(enough.or(pods.len().checked_sub(1))?);
        lacking = lacking.saturating_sub(&pod.template.size);
        displaced.push(pod.pod.uid.clone());
    }
    Some(displaced)
}
