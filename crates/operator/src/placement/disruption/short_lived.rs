//! Keeps lasting pods off the nodes of pods that end by themselves. The scheduler prefers the emptiest node, so services
//! would flow onto the large node of a Job, and be evicted when the Job has ended.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{Resources, UnixNanos};

use super::context::DisruptionContext;
use super::record::Disruptions;
use crate::placement::model::cluster::{ByNode, Cluster, INDEXED, NodeState, PodState};
use crate::placement::model::io::SHORT_LIVED_TAINT;

/// A pod that has run for this long is expected to go on, so the room beside it is worth using.
const SHORT_LIFE: Duration = Duration::from_hours(1);
/// How long a node that such pods have left is still avoided, so that it is removed before it fills up.
const AVOIDED_AFTER: Duration = Duration::from_mins(10);

/// Whether short-lived pods make up most of what a node's pods request.
fn has_mostly_short_lived_pods(now: UnixNanos, cluster: &Cluster, node: &NodeState) -> bool {
    let is_short_lived = |pod: &&PodState| {
        pod.pod.spec.may_end_soon() && pod.pod.started.is_none_or(|at| now.since(at) < SHORT_LIFE)
    };
    let sum = |sum: Resources, pod: &PodState| sum.add(&pod.template.size);
    let own = cluster.workload_pods(node).filter(is_short_lived).fold(Resources::EMPTY, sum);
    !own.is_empty() && {
        let all = cluster.workload_pods(node).fold(Resources::EMPTY, sum);
        INDEXED.iter().any(|name| 2 * own.get(name) > all.get(name))
    }
}

#[derive(Debug, Default)]
pub(super) struct ShortLived {
    /// When each node last had mostly such pods, or `None` if it has them now.
    nodes: ByNode<Option<UnixNanos>>,
    /// The nodes that have the taint.
    tainted: BTreeSet<Arc<str>>,
}

impl ShortLived {
    /// Looks at a node whose object or pods have changed.
    pub(super) fn observe(&mut self, now: UnixNanos, cluster: &Cluster, name: &Arc<str>) {
        let Some((node, object)) = cluster.node(name) else {
            self.nodes.remove(name);
            self.tainted.remove(name);
            return;
        };
        if object.taints.iter().any(|taint| taint.0 == SHORT_LIVED_TAINT) {
            self.tainted.insert(name.clone());
        } else {
            self.tainted.remove(name);
        }
        let is_mostly_free = || INDEXED.iter().all(|name| node.free.get(name) > node.used.get(name));
        if has_mostly_short_lived_pods(now, cluster, node) {
            self.nodes.insert(name.clone(), None);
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

    /// Whether any node has mostly such pods, or has had them recently.
    pub(super) fn exist(&self) -> bool {
        !self.nodes.is_empty()
    }

    /// Whether a node would be too large, or empty, without its short-lived pods.
    pub(super) fn occupy(&self, node: &str) -> bool {
        self.nodes.get(node) == Some(&None)
    }

    /// Whether such pods have recently left a node.
    pub(super) fn have_left(&self, node: &str) -> bool {
        matches!(self.nodes.get(node), Some(Some(_)))
    }

    /// The nodes whose taint must be added or removed, each with whether it should have it.
    ///
    /// The scheduler prefers the nodes with the fewest such taints. So the `candidates` for removal get this one too, or they
    /// would be as good a place as the node of a Job.
    pub(super) fn taint_changes<'a>(
        &'a self,
        context: DisruptionContext<'_>,
        disruptions: &Disruptions,
        candidates: impl Iterator<Item = &'a Arc<str>>,
    ) -> BTreeMap<&'a Arc<str>, bool> {
        let is_avoided = |name: &&Arc<str>| {
            context.machines.of_node(name).is_some()
                && context.due.left_alone(name).is_none()
                && !context.table().is_destination(name)
                && !disruptions.is_target(name)
        };
        let mut wanted = BTreeSet::from_iter(self.nodes.keys().filter(is_avoided));
        if !wanted.is_empty() {
            wanted.extend(candidates);
        }
        let added = wanted.iter().filter(|name| !self.tainted.contains(**name)).map(|name| (*name, true));
        let removed = self.tainted.iter().filter(|name| !wanted.contains(name)).map(|name| (name, false));
        added.chain(removed).collect()
    }
}
