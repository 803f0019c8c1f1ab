//! Reconciles the taints, the load balancer exclusion, and the keep-until and replace annotations on nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::context::DisruptionContext;
use super::offers::Offers;
use super::protection::{REPLACE, is_requested};
use super::{shutdown, taints};
use crate::node_annotations::{
    self, EXCLUDED_BY_US, KEEP_UNTIL, NO_LOAD_BALANCERS, OUR_EXCLUSION, is_excluded, is_our_exclusion,
};
use crate::objects::Node;
use crate::placement::model::cluster::{ByNode, Cluster};
use crate::placement::model::io::{CANDIDATE_TAINT, NodePatch, SHORT_LIVED_TAINT};
use crate::placement::model::machines::Binding;

/// A patch is sent again if the watch has not shown it after this time.
const REPEAT_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct NodeMarks {
    /// The nodes that have the candidate taint.
    candidates: BTreeSet<Arc<str>>,
    /// The nodes that have the taint for short-lived pods.
    short_lived: BTreeSet<Arc<str>>,
    /// The nodes that have the replace annotation and have been drained.
    replaced: BTreeSet<Arc<str>>,
    /// The nodes that have the shutdown taint or the operator's exclusion.
    closed: BTreeSet<Arc<str>>,
    /// The dead nodes that are to be released, and since when.
    dead: ByNode<UnixNanos>,
    /// Patches that were sent and are not yet visible in the watch.
    sent: BTreeMap<Arc<str>, (NodePatch, UnixNanos)>,
}

impl NodeMarks {
    /// Records the marks of a changed node.
    pub(super) fn observe(&mut self, cluster: &Cluster, name: &Arc<str>) {
        let node = cluster.node(name).map(|(_, node)| node);
        let has_taint = |key| node.is_some_and(|node| node.taints.iter().any(|taint| taint.0 == key));
        let is_replaced =
            node.is_some_and(|node| is_requested(node) && node_annotations::drain(node).is_some());
        let is_closed = node.is_some_and(|node| shutdown::is_tainted(node) || is_our_exclusion(node));
        for (nodes, applies) in [
            (&mut self.candidates, has_taint(CANDIDATE_TAINT)),
            (&mut self.short_lived, has_taint(SHORT_LIVED_TAINT)),
            (&mut self.replaced, is_replaced),
            (&mut self.closed, is_closed),
        ] {
            if applies {
                nodes.insert(name.clone())
            } else {
                nodes.remove(name)
            };
        }
    }

    /// Records whether a node `is_dead`, and returns whether its release must wait for the shutdown taint. Without the
    /// taint, a node that recovers while the shard releases it would get pods, and they would be killed.
    pub(super) fn awaits_taint(
        &mut self,
        context: DisruptionContext<'_>,
        name: &Arc<str>,
        is_dead: bool,
    ) -> bool {
        let Some((_, node)) = context.cluster.node(name).filter(|_| is_dead) else {
            self.dead.remove(name);
            return false;
        };
        let since = *self.dead.entry(name.clone()).or_insert(context.now);
        !shutdown::is_tainted(node) && context.now.since(since) < REPEAT_AFTER
    }

    /// Whether the watch has shown all patches.
    pub(super) fn is_idle(&self) -> bool {
        self.sent.is_empty()
    }

    /// Returns the patches that are due.
    pub(super) fn due(&mut self, context: DisruptionContext<'_>, offers: &Offers) -> Vec<NodePatch> {
        let DisruptionContext { now, cluster, .. } = context;
        let candidates = taints::candidates(context, offers, &self.candidates);
        let short_lived = changes(&self.short_lived, &taints::short_lived(context, offers, &candidates));
        let candidates = changes(&self.candidates, &candidates);
        let keep = offers.holds.unannotated(now, cluster);
        // A host that is reused may get its old Node back, and would be replaced again.
        let is_released = |name: &&Arc<str>| {
            self.replaced.contains(*name)
                && context
                    .machines
                    .of_node(name)
                    .is_none_or(|(_, machine)| machine.binding == Binding::Configuring)
        };
        let released = self.replaced.iter().filter(is_released);
        self.dead.retain(|name, _| context.machines.of_node(name).is_some());
        let mut shutdowns = shutdown_patches(context, offers, &self.closed, &self.dead);
        let names: BTreeSet<&Arc<str>> = candidates
            .keys()
            .copied()
            .chain(short_lived.keys().copied())
            .chain(keep.keys().copied())
            .chain(released)
            .chain(shutdowns.keys().copied())
            .collect();
        self.sent.retain(|name, _| names.contains(name));
        let mut patches = Vec::new();
        for name in names {
            let Some((_, node)) = cluster.node(name) else { continue };
            let annotation =
                keep.get(name).map(|until| (KEEP_UNTIL.to_owned(), node_annotations::print_time(*until)));
            let mut patch = shutdowns.remove(name).unwrap_or_default();
            (patch.node, patch.uid) = (name.to_string(), node.uid.clone());
            patch.annotations.extend(annotation);
            patch.candidate = candidates.get(name).copied();
            patch.short_lived = short_lived.get(name).copied();
            patch.removed_annotations.extend(is_released(&name).then(|| REPLACE.to_owned()));
            if self.sent.get(name).is_none_or(|(sent, at)| *sent != patch || now.since(*at) >= REPEAT_AFTER) {
                self.sent.insert(name.clone(), (patch.clone(), now));
                patches.push(patch);
            }
        }
        patches
    }
}

/// The nodes whose taint must be added or removed, each with whether it should have it.
fn changes<'a>(
    tainted: &'a BTreeSet<Arc<str>>,
    wanted: &BTreeSet<&'a Arc<str>>,
) -> BTreeMap<&'a Arc<str>, bool> {
    let added = wanted.iter().filter(|name| !tainted.contains(**name)).map(|name| (*name, true));
    added.chain(tainted.iter().filter(|name| !wanted.contains(name)).map(|name| (name, false))).collect()
}

/// The patches that close the nodes which are shutting down or `dead`, and open those of the `closed` ones that stay.
fn shutdown_patches<'a>(
    context: DisruptionContext<'_>,
    offers: &'a Offers,
    closed: &'a BTreeSet<Arc<str>>,
    dead: &'a ByNode<UnixNanos>,
) -> BTreeMap<&'a Arc<str>, NodePatch> {
    let patch = |name: &'a Arc<str>| {
        let (_, node) = context.cluster.node(name)?;
        let patch = match offers.disruptions.evacuation(name) {
            Some(evacuation) if evacuation.shutdown.is_some() => close(node),
            _ if dead.contains_key(name) => NodePatch {
                shutting_down: (!shutdown::is_tainted(node)).then_some(true),
                ..NodePatch::default()
            },
            _ => open(node, context.machines.of_node(name).map(|(_, machine)| machine.binding)),
        };
        (patch != NodePatch::default()).then_some((name, patch))
    };
    offers
        .disruptions
        .evacuations()
        .map(|(name, _)| name)
        .chain(closed)
        .chain(dead.keys())
        .filter_map(patch)
        .collect()
}

fn close(node: &Node) -> NodePatch {
    let mut patch =
        NodePatch { shutting_down: (!shutdown::is_tainted(node)).then_some(true), ..NodePatch::default() };
    if !is_excluded(node) {
        patch.labels.insert(NO_LOAD_BALANCERS.to_owned(), Some(EXCLUDED_BY_US.to_owned()));
        patch.annotations.insert(OUR_EXCLUSION.to_owned(), "true".to_owned());
    }
    patch
}

fn open(node: &Node, binding: Option<Binding>) -> NodePatch {
    let stays = binding != Some(Binding::Draining)
        && (node_annotations::drain(node).is_none() || !node.unschedulable);
    // A host that joins again with its old Node needs its DaemonSets before it is uncordoned.
    let joins = binding == Some(Binding::Configuring);
    let shutting_down = (shutdown::is_tainted(node) && (stays || joins)).then_some(false);
    let mut patch = NodePatch { shutting_down, ..NodePatch::default() };
    // The uncordon has usually removed the label, unless it overtook the patch that set it.
    if stays && is_our_exclusion(node) {
        patch.labels.insert(NO_LOAD_BALANCERS.to_owned(), None);
        patch.removed_annotations.push(OUR_EXCLUSION.to_owned());
    }
    patch
}
