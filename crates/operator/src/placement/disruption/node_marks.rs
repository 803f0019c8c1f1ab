//! Reconciles the candidate taint and the keep-until annotation on nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::protection::{KEEP_UNTIL, kept_until};
use crate::placement::model::cluster::Cluster;
use crate::placement::model::io::{CANDIDATE_TAINT, NodePatch};

/// A patch is sent again if the watch has not shown it after this time.
const REPEAT_AFTER: Duration = Duration::from_secs(10);
/// A node on which a Job ran this recently is likely to get the next one.
const JOBS_RECUR: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct NodeMarks {
    /// The nodes that have the taint.
    tainted: BTreeSet<Arc<str>>,
    /// Patches that were sent and are not yet visible in the watch.
    sent: BTreeMap<Arc<str>, (NodePatch, UnixNanos)>,
}

impl NodeMarks {
    /// Records whether a changed node has the taint.
    pub(super) fn observe(&mut self, cluster: &Cluster, name: &Arc<str>) {
        if cluster
            .node(name)
            .is_some_and(|(_, node)| node.taints.iter().any(|taint| taint.0 == CANDIDATE_TAINT))
        {
            self.tainted.insert(name.clone());
        } else {
            self.tainted.remove(name);
        }
    }

    /// Whether the watch has shown all patches.
    pub(super) fn is_idle(&self) -> bool {
        self.sent.is_empty()
    }

    /// Returns the patches that are due, and removes entries from `keep` once their node has the annotation.
    ///
    /// Candidates are tainted only while pods are being evicted, or if Jobs keep interrupting their removal, so that
    /// a shard that is paused or in a dry run changes few nodes.
    pub(super) fn due(
        &mut self,
        now: UnixNanos,
        cluster: &Cluster,
        to_avoid: [&BTreeSet<Arc<str>>; 4],
        evicting: bool,
        keep: &mut BTreeMap<Arc<str>, UnixNanos>,
    ) -> Vec<NodePatch> {
        keep.retain(|name, until| {
            now < *until && cluster.node(name).is_some_and(|(_, node)| kept_until(node) < Some(*until))
        });
        let is_candidate = |name: &Arc<str>| to_avoid.iter().any(|nodes| nodes.contains(name));
        let needs_taint = |name: &Arc<str>| {
            let had_job = || cluster.nodes.get(name)?.jobs_changed.filter(|at| now.since(*at) < JOBS_RECUR);
            evicting || had_job().is_some()
        };
        let to_taint =
            to_avoid.into_iter().flatten().filter(|name| !self.tainted.contains(*name) && needs_taint(name));
        let to_clear = self.tainted.iter().filter(|name| !is_candidate(name));
        let names: BTreeSet<&Arc<str>> = to_taint.chain(to_clear).chain(keep.keys()).collect();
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
            };
            if self.sent.get(name).is_none_or(|(sent, at)| *sent != patch || now.since(*at) >= REPEAT_AFTER) {
                self.sent.insert(name.clone(), (patch.clone(), now));
                patches.push(patch);
            }
        }
        patches
    }
}
