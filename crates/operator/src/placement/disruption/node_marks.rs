//! Reconciles the candidate taint, and the keep-until and replace annotations on nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::context::DisruptionContext;
use super::offers::Offers;
use super::protection::{KEEP_UNTIL, REPLACE, is_requested};
use crate::placement::model::cluster::Cluster;
use crate::placement::model::io::{CANDIDATE_TAINT, NodePatch};
use crate::placement::model::machines::Binding;

/// A patch is sent again if the watch has not shown it after this time.
const REPEAT_AFTER: Duration = Duration::from_secs(10);
/// A node on which a Job ran this recently is likely to get the next one.
const JOBS_RECUR: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct NodeMarks {
    /// The nodes that have the taint.
    tainted: BTreeSet<Arc<str>>,
    /// The nodes that have the replace annotation and have been drained.
    replaced: BTreeSet<Arc<str>>,
    /// Patches that were sent and are not yet visible in the watch.
    sent: BTreeMap<Arc<str>, (NodePatch, UnixNanos)>,
}

impl NodeMarks {
    /// Records the marks of a changed node.
    pub(super) fn observe(&mut self, cluster: &Cluster, name: &Arc<str>) {
        let node = cluster.node(name).map(|(_, node)| node);
        let is_tainted = node.is_some_and(|node| node.taints.iter().any(|taint| taint.0 == CANDIDATE_TAINT));
        let is_replaced =
            node.is_some_and(|node| is_requested(node) && crate::node_annotations::drain(node).is_some());
        for (nodes, applies) in [(&mut self.tainted, is_tainted), (&mut self.replaced, is_replaced)] {
            if applies {
                nodes.insert(name.clone())
            } else {
                nodes.remove(name)
            };
        }
    }

    /// Whether the watch has shown all patches.
    pub(super) fn is_idle(&self) -> bool {
        self.sent.is_empty()
    }

    /// Returns the patches that are due.
    ///
    /// Candidates are tainted only while pods are being evicted, or if Jobs keep interrupting their removal, so that
    /// a shard that is paused or in a dry run changes few nodes.
    pub(super) fn due(
        &mut self,
        context: DisruptionContext<'_>,
        offers: &Offers,
        evicting: bool,
    ) -> Vec<NodePatch> {
        let DisruptionContext { now, cluster, due, .. } = context;
        // An evicted pod would prefer a node with nothing but reserved room, and would then be moved again.
        let held = context.held.spare.iter().chain(context.held.booked.keys().filter(|_| evicting));
        let spare = BTreeSet::from_iter(held.filter(|node| !offers.is_reserved(node)).cloned());
        let (movable, empty, awaiting) =
            (offers.disruptions.offered(), &offers.empty, offers.awaiting().cloned().collect());
        let to_avoid = [movable, empty, &offers.finishing, &awaiting, &spare];
        let keep = offers.holds.unannotated(now, cluster);
        let is_offered = |name: &Arc<str>| to_avoid.iter().any(|nodes| nodes.contains(name));
        let is_renewing = offers.disruptions.is_renewing();
        let had_job = |name: &Arc<str>| {
            cluster
                .nodes
                .get(name)
                .and_then(|node| node.jobs_changed)
                .is_some_and(|at| now.since(at) < JOBS_RECUR)
        };
        // If blocked due nodes repelled a recurring Job too, it would keep returning to the offered node.
        let jobs_need_room = !is_renewing && empty.iter().chain(movable).any(had_job);
        let takes_jobs = |name: &Arc<str>| {
            let mut pods = cluster.nodes.get(name).into_iter().flat_map(|node| cluster.workload_pods(node));
            jobs_need_room && !pods.any(|pod| pod.template.runs_once())
        };
        let is_candidate =
            |name: &Arc<str>| is_offered(name) || (due.nodes.contains_key(name) && !takes_jobs(name));
        let needs_taint = |name: &Arc<str>| {
            ((evicting && (is_renewing || is_offered(name))) || had_job(name)) && is_candidate(name)
        };
        // A host that is reused may get its old Node back, and would be replaced again.
        let is_released = |name: &&Arc<str>| {
            self.replaced.contains(*name)
                && context
                    .machines
                    .of_node(name)
                    .is_none_or(|(_, machine)| machine.binding == Binding::Configuring)
        };
        let candidates = to_avoid.into_iter().flatten().chain(due.nodes.keys());
        let to_taint = candidates.filter(|name| !self.tainted.contains(*name) && needs_taint(name));
        let to_clear = self.tainted.iter().filter(|name| !is_candidate(name));
        let released = self.replaced.iter().filter(is_released);
        let names: BTreeSet<&Arc<str>> =
            to_taint.chain(to_clear).chain(keep.keys().copied()).chain(released).collect();
        self.sent.retain(|name, _| names.contains(name));
        let mut patches = Vec::new();
        for name in names {
            let Some((_, node)) = cluster.node(name) else { continue };
            let (has, wants) = (self.tainted.contains(name), is_candidate(name));
            let annotation = keep
                .get(name)
                .map(|until| (KEEP_UNTIL.to_owned(), crate::node_annotations::print_time(*until)));
            let patch = NodePatch {
                node: name.to_string(),
                uid: node.uid.clone(),
                annotations: annotation.into_iter().collect(),
                candidate: (has != wants && (has || needs_taint(name))).then_some(wants),
                removed_annotations: Vec::from_iter(is_released(&name).then(|| REPLACE.to_owned())),
                ..NodePatch::default()
            };
            if self.sent.get(name).is_none_or(|(sent, at)| *sent != patch || now.since(*at) >= REPEAT_AFTER) {
                self.sent.insert(name.clone(), (patch.clone(), now));
                patches.push(patch);
            }
        }
        patches
    }
}
