//! One node in placement's model of the cluster.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::{Resources, UnixNanos};

use super::clocks::Transitions;
use super::matching::is_enforced;
use super::recent_jobs::RecentJobs;
use super::room::Room;
use super::templates::{PODS, Template};
use crate::node_annotations::is_our_cordon;
use crate::objects::{Node, NodeStatus, Uid};

/// The resources by which nodes with room are indexed.
pub(crate) const INDEXED: [&str; 2] = ["cpu", "memory"];

/// A node and its pods.
#[derive(Debug, Default)]
pub(crate) struct NodeState {
    pub(crate) name: Arc<str>,
    /// `None` if pods refer to the node but no Node object is known.
    pub(crate) object: Option<Arc<Node>>,
    /// Its times are on this process's clock.
    pub(crate) status: NodeStatus,
    pub(super) transitions: Transitions,
    pub(crate) pods: BTreeSet<Uid>,
    pub(crate) used: Resources,
    /// As of [`super::cluster::Cluster::settle`].
    pub(crate) free: Resources,
    /// When it became schedulable, or `None` if it is not.
    pub(crate) schedulable_since: Option<UnixNanos>,
    /// When it appeared, or its readiness, cordon or enforced taints last changed.
    pub(crate) access_changed: UnixNanos,
    /// When a pod that does not run to completion was last added, removed or changed.
    pub(crate) pods_changed: UnixNanos,
    pub(crate) jobs: RecentJobs,
    /// The part of its entry in [`super::cluster::Cluster::room`] that depends only on its object.
    pub(super) summary: Room,
    /// That entry.
    pub(super) indexed: Option<Room>,
    /// Whether it or its pods have changed since [`super::cluster::Cluster::settle`].
    pub(crate) is_edited: bool,
}

impl NodeState {
    pub(super) fn record_change(&mut self, now: UnixNanos, template: &Template) {
        if template.runs_once() {
            self.jobs.changed = Some(now);
        } else {
            self.pods_changed = now;
            self.jobs.restart_count();
        }
    }

    /// Its entry in the index, or `None` if it is unschedulable or has no free pod slot.
    pub(super) fn room(&self) -> Option<Room> {
        (self.schedulable_since.is_some() && self.free.get(PODS) > 0).then(|| Room {
            free: INDEXED.map(|resource| self.free.get(resource)),
            traits: self.summary.traits.with_devices(&self.free),
            ..self.summary
        })
    }

    pub(crate) fn is_cordoned_by_others(&self) -> bool {
        self.object.as_deref().is_some_and(|node| node.unschedulable && !is_our_cordon(node))
    }

    pub(crate) fn label(&self, key: &str) -> Option<&str> {
        self.object.as_ref()?.labels.get(key).map(String::as_str)
    }
}

/// Whether two versions of a Node agree in readiness, cordon and enforced taints.
pub(super) fn has_same_access(one: &Node, other: &Node) -> bool {
    let [own, others] = [one, other].map(|node| node.taints.iter().filter(|taint| is_enforced(taint)));
    (one.ready, one.unschedulable) == (other.ready, other.unschedulable) && own.eq(others)
}
