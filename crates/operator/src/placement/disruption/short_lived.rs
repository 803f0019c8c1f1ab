//! Keeps lasting pods off the nodes of pods that end by themselves. The scheduler prefers the emptiest node, so services
//! would flow onto the large node of a Job, and be evicted when the Job has ended.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{Resources, UnixNanos};

use super::context::DisruptionContext;
use crate::placement::model::cluster::{ByNode, Cluster, INDEXED, NodeState, PodState};

/// A pod that has run for this long is expected to go on, so the room beside it is worth using.
const SHORT_LIFE: Duration = Duration::from_hours(1);
/// How long a node that such pods have left is still avoided, so that it is removed before it fills up.
const AVOIDED_AFTER: Duration = Duration::from_mins(10);
/// How long a workflow's controller may take to create the pod of its next step.
const NEXT_STEP_WITHIN: Duration = Duration::from_secs(15);

/// Whether the pods of some kind make up most of what a node's pods request.
fn has_mostly(cluster: &Cluster, node: &NodeState, is_of_kind: impl Fn(&PodState) -> bool) -> bool {
    let sum = |sum: Resources, pod: &PodState| sum.add(&pod.template.size);
    let own = cluster.workload_pods(node).filter(|pod| is_of_kind(pod)).fold(Resources::EMPTY, sum);
    !own.is_empty() && {
        let all = cluster.workload_pods(node).fold(Resources::EMPTY, sum);
        INDEXED.iter().any(|name| 2 * own.get(name) > all.get(name))
    }
}

fn is_short_lived(now: UnixNanos, pod: &PodState) -> bool {
    pod.pod.spec.may_end_soon() && pod.pod.started.is_none_or(|at| now.since(at) < SHORT_LIFE)
}

#[derive(Debug, Default)]
pub(super) struct ShortLived {
    /// When each node last had mostly such pods, or `None` if it has them now.
    nodes: ByNode<Option<UnixNanos>>,
    /// When such a pod last appeared on one of them.
    last_arrival: UnixNanos,
    /// Whether such pods have left any node. Until then, a protected pod may as well be a service.
    has_seen_an_end: bool,
}

impl ShortLived {
    /// Looks at a node whose object or pods have changed.
    pub(super) fn observe(&mut self, now: UnixNanos, cluster: &Cluster, name: &Arc<str>) {
        let Some((node, _)) = cluster.node(name) else {
            self.nodes.remove(name);
            return;
        };
        self.has_seen_an_end |=
            self.occupy(name) && !cluster.workload_pods(node).any(|pod| pod.pod.spec.may_end_soon());
        let is_mostly_free = || INDEXED.iter().all(|name| node.free.get(name) > node.used.get(name));
        if has_mostly(cluster, node, |pod| is_short_lived(now, pod)) {
            self.nodes.insert(name.clone(), None);
            let pods = cluster.workload_pods(node).filter(|pod| pod.pod.spec.may_end_soon());
            self.last_arrival = pods.map(|pod| pod.since).fold(self.last_arrival, Ord::max);
        } else if let Some(left) = self.nodes.remove(name).map(|left| left.unwrap_or(now))
            && now.since(left) < AVOIDED_AFTER
            && is_mostly_free()
        {
            self.nodes.insert(name.clone(), Some(left));
        }
    }

    /// Looks at the known nodes again, because pods stop being short-lived with time alone.
    pub(super) fn refresh(&mut self, now: UnixNanos, cluster: &Cluster) {
        Vec::from_iter(self.nodes.keys().cloned()).iter().for_each(|name| self.observe(now, cluster, name));
    }

    /// The nodes that have mostly such pods, or have had them recently.
    pub(super) fn nodes(&self) -> impl Iterator<Item = &Arc<str>> {
        self.nodes.keys()
    }

    /// Whether a node is one of [`Self::nodes`]. It would soon be removed, unless other pods move there.
    pub(super) fn contains(&self, node: &str) -> bool {
        self.nodes.contains_key(node)
    }

    /// Whether the room on a node is known to go away soon.
    pub(super) fn has_passing_room(&self, cluster: &Cluster, node: &NodeState) -> bool {
        self.contains(&node.name)
            && (self.has_seen_an_end || has_mostly(cluster, node, |pod| pod.pod.spec.runs_to_completion()))
    }

    pub(super) fn occupy_any(&self) -> bool {
        self.nodes.values().any(Option::is_none)
    }

    /// From when a node that such pods have left goes without the shard's waiting time, once it is empty. While more of them
    /// keep arriving, it waits like any other.
    pub(super) fn releases_at(&self, context: DisruptionContext<'_>, node: &NodeState) -> Option<UnixNanos> {
        let left = (*self.nodes.get(&node.name)?).filter(|_| node.jobs.recurring(context.now).is_none())?;
        Some(left.after(NEXT_STEP_WITHIN).max(self.last_arrival.after(context.config.replace_after)))
    }

    /// Whether a node would be too large, or empty, without its short-lived pods.
    pub(super) fn occupy(&self, node: &str) -> bool {
        self.nodes.get(node) == Some(&None)
    }

    /// Whether such pods have recently left a node.
    pub(super) fn have_left(&self, node: &str) -> bool {
        matches!(self.nodes.get(node), Some(Some(_)))
    }
}
