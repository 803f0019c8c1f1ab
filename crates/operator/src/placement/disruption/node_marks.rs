//! Reconciles the taints, the load balancer exclusion, and the keep-until and replace annotations on nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::context::DisruptionContext;
use super::obstacle::Obstacle;
use super::offers::Offers;
use super::protection::{REPLACE, is_requested};
use super::shutdown;
use crate::node_annotations::{
    self, EXCLUDED_BY_US, KEEP_UNTIL, NO_LOAD_BALANCERS, OUR_EXCLUSION, is_excluded, is_our_exclusion,
};
use crate::objects::Node;
use crate::placement::assignments::Tier;
use crate::placement::model::cluster::{ByNode, Cluster};
use crate::placement::model::io::{CANDIDATE_TAINT, NodePatch};
use crate::placement::model::machines::Binding;

/// A patch is sent again if the watch has not shown it after this time.
const REPEAT_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct NodeMarks {
    /// The nodes that have the taint.
    tainted: BTreeSet<Arc<str>>,
    /// The nodes that have the replace annotation and have been drained.
    replaced: BTreeSet<Arc<str>>,
    /// The nodes that have the shutdown taint or the operator's exclusion.
    closed: BTreeSet<Arc<str>>,
    /// The dead nodes that are to be released, and since when.
    dead: ByNode<UnixNanos>,
    /// Patches that were sent and are not yet visible in the watch.
    sent: BTreeMap<Arc<str>, (NodePatch, UnixNanos)>,
}

/// The nodes whose room is reserved for virtual pods and not for moving ones: those that have nothing else, and while
/// `evicting` all. An evicted pod would prefer such a node. That room would be bought again, and the pod moved again.
fn reserved_nodes(context: DisruptionContext<'_>, evicting: bool) -> BTreeSet<Arc<str>> {
    let table = context.table();
    let mut nodes =
        BTreeSet::from_iter(table.all(|owner| owner.tier() == Tier::Reserved).map(|one| &one.node));
    let is_spare = |name: &str| context.cluster.nodes.get(name).is_some_and(|node| context.is_spare(node));
    nodes.retain(|name| !table.is_destination(name) && (evicting || is_spare(name)));
    nodes.into_iter().cloned().collect()
}

/// While `evicting`, the unused nodes that are kept for a node whose evacuation has not begun. At other times they must
/// accept a recurring Job, or the Job would keep the offered node.
fn unused_destinations(
    context: DisruptionContext<'_>,
    offers: &Offers,
    evicting: bool,
) -> BTreeSet<Arc<str>> {
    let table = context.table();
    let mut nodes = BTreeSet::from_iter(
        table.all(|owner| evicting && owner.tier() == Tier::Offered).map(|one| &one.node),
    );
    nodes.retain(|name| {
        context.cluster.nodes.get(*name).is_some_and(|node| offers.is_unused(context, node))
            && table.owners(name).all(|owner| owner.tier() != Tier::Evicted)
    });
    nodes.into_iter().cloned().collect()
}

/// While `evicting`, the old nodes and the unused new ones of the replacements that still wait for a machine. An evicted pod
/// would have to move again, or would take the room that was bought for other pods.
fn incomplete_replacements(
    context: DisruptionContext<'_>,
    offers: &Offers,
    evicting: bool,
) -> BTreeSet<Arc<str>> {
    let is_unused =
        |name: &&Arc<str>| context.cluster.nodes.get(*name).is_some_and(|node| context.is_unused(node));
    let table = context.table();
    let records = offers.disruptions.all().filter(|record| evicting && record.purchase().is_some());
    records
        .flat_map(|record| {
            record.sources.iter().map(|(name, _)| name).chain(record.targets.iter().filter(is_unused))
        })
        .filter(|name| table.owners(name).all(|owner| owner.tier() != Tier::Evicted))
        .cloned()
        .collect()
}

impl NodeMarks {
    /// Records the marks of a changed node.
    pub(super) fn observe(&mut self, cluster: &Cluster, name: &Arc<str>) {
        let node = cluster.node(name).map(|(_, node)| node);
        let is_tainted = node.is_some_and(|node| node.taints.iter().any(|taint| taint.0 == CANDIDATE_TAINT));
        let is_replaced =
            node.is_some_and(|node| is_requested(node) && node_annotations::drain(node).is_some());
        let is_closed = node.is_some_and(|node| shutdown::is_tainted(node) || is_our_exclusion(node));
        for (nodes, applies) in [
            (&mut self.tainted, is_tainted),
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
        let (spare, awaiting) =
            (reserved_nodes(context, evicting), unused_destinations(context, offers, evicting));
        let (movable, empty) = (offers.disruptions.offered(), &offers.empty);
        let incomplete = incomplete_replacements(context, offers, evicting);
        let to_avoid = [movable, empty, &offers.finishing, &awaiting, &incomplete, &spare];
        let keep = offers.holds.unannotated(now, cluster);
        let is_offered = |name: &Arc<str>| to_avoid.iter().any(|nodes| nodes.contains(name));
        let is_renewing = offers.disruptions.is_renewing();
        let had_job = |name: &Arc<str>| cluster.nodes.get(name).is_some_and(|node| node.jobs.is_any(now));
        let job_returns =
            |name: &Arc<str>| cluster.nodes.get(name).is_some_and(|node| node.jobs.recurring(now).is_some());
        // The scheduler ignores a soft taint that all nodes have. So nodes that cannot be replaced yet lose theirs when a
        // Job needs a place, or it would keep landing on the node that is to go next. During a rollout that happens only
        // for a Job that has done so repeatedly, and not while evicted pods must be kept off those nodes.
        let jobs_need_room = match is_renewing {
            true => !evicting && empty.iter().chain(movable).any(job_returns),
            false => empty.iter().chain(movable).any(had_job),
        };
        // A stream of Jobs that does not fit on the new machines must go to the other due nodes for the same reason.
        let is_next = |name: &Arc<str>| !offers.disruptions.targets_of(name).is_empty();
        let awaits_jobs = !evicting
            && due.nodes.keys().any(|name| {
                is_next(name) && matches!(offers.obstacles.get(name), Some(Obstacle::Unfinished(_)))
            });
        let takes_jobs = |name: &Arc<str>| {
            (awaits_jobs && !is_next(name))
                || (jobs_need_room && !cluster.nodes.get(name).is_some_and(|node| cluster.has_job(node)))
        };
        // Among tainted nodes the scheduler prefers the emptiest. If the due destinations of a drain were tainted too, its
        // pods would take an unused node, and a node that was bought for other pods would be bought again.
        let protects_room = [empty, &awaiting, &incomplete, &spare].iter().any(|nodes| !nodes.is_empty());
        let takes_evicted = |name: &Arc<str>| {
            protects_room && context.table().owners(name).any(|owner| owner.tier() == Tier::Evicted)
        };
        let is_candidate = |name: &Arc<str>| {
            is_offered(name) || (due.nodes.contains_key(name) && !takes_jobs(name) && !takes_evicted(name))
        };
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
        self.dead.retain(|name, _| context.machines.of_node(name).is_some());
        let mut shutdowns = shutdown_patches(context, offers, &self.closed, &self.dead);
        let marked = to_taint.clone().chain(self.tainted.iter().filter(|name| is_candidate(name)));
        let short_lived = offers.short_lived.taint_changes(context, &offers.disruptions, marked);
        let names: BTreeSet<&Arc<str>> = to_taint
            .chain(to_clear)
            .chain(short_lived.keys().copied())
            .chain(keep.keys().copied())
            .chain(released)
            .chain(shutdowns.keys().copied())
            .collect();
        self.sent.retain(|name, _| names.contains(name));
        let mut patches = Vec::new();
        for name in names {
            let Some((_, node)) = cluster.node(name) else { continue };
            let (has, wants) = (self.tainted.contains(name), is_candidate(name));
            let annotation =
                keep.get(name).map(|until| (KEEP_UNTIL.to_owned(), node_annotations::print_time(*until)));
            let mut patch = shutdowns.remove(name).unwrap_or_default();
            (patch.node, patch.uid) = (name.to_string(), node.uid.clone());
            patch.annotations.extend(annotation);
            patch.candidate = (has != wants && (has || needs_taint(name))).then_some(wants);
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
