//! Which nodes the soft taints keep pods away from.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::context::DisruptionContext;
use super::obstacle::Obstacle;
use super::offers::Offers;
use super::offers::roles::{Keeper, Role};
use super::record::Move;
use crate::placement::assignments::{Owner, Tier};
use crate::placement::model::cluster::NodeState;

/// The nodes that should have the candidate taint, given those that are `tainted` now.
///
/// A node gets it only while pods are being evicted, for a replacement, or if Jobs keep interrupting its removal. So a shard
/// that is paused or in a dry run changes few nodes. A node that is about to go keeps it.
pub(super) fn candidates<'a>(
    context: DisruptionContext<'a>,
    offers: &Offers,
    tainted: &BTreeSet<Arc<str>>,
) -> BTreeSet<&'a Arc<str>> {
    let (taints, DisruptionContext { now, cluster, due, .. }) = (Taints::new(context, offers), context);
    let table = context.table();
    let is_evicting = !taints.drains.is_empty();
    let records = offers.disruptions.all();
    let mut names = BTreeSet::from_iter(
        records.flat_map(|record| record.sources.iter().map(|(name, _)| name).chain(&record.targets)),
    );
    names.extend(offers.empty.iter().chain(&offers.finishing).chain(due.nodes.keys()).chain(tainted));
    names.extend(table.all(|owner| owner.tier() == Tier::Reserved).map(|one| &one.node));
    if is_evicting {
        names.extend(table.all(Owner::is_move).map(|one| &one.node));
        names.extend(cluster.terminating_pods().filter_map(|pod| pod.pod.node.as_ref()));
    }
    let is_wanted = |node: &&NodeState| {
        !taints.takes_evicted(node)
            && ((is_evicting && taints.is_avoided_by_drains(node))
                || taints.awaits_its_pods(node)
                || taints.awaits_its_machines(node)
                || ((tainted.contains(&node.name) || node.jobs.is_any(now)) && taints.is_about_to_go(node)))
    };
    let nodes = names.into_iter().filter_map(|name| cluster.nodes.get(name));
    let wanted = BTreeSet::from_iter(nodes.filter(is_wanted).map(|node| &node.name));
    taints.assert_consistent(&wanted);
    wanted
}

/// The nodes that should have the taint for short-lived pods.
///
/// The scheduler prefers the nodes with the fewest soft taints. So the `candidates` for removal get this one too, or they
/// would be as good a place as the node of a Job.
pub(super) fn short_lived<'a>(
    context: DisruptionContext<'_>,
    offers: &'a Offers,
    candidates: &BTreeSet<&'a Arc<str>>,
) -> BTreeSet<&'a Arc<str>> {
    let is_avoided = |name: &&Arc<str>| {
        context.machines.of_node(name).is_some()
            && context.due.left_alone(name).is_none()
            && !offers.is_destination(context, name)
    };
    let mut wanted = BTreeSet::from_iter(offers.short_lived.nodes().filter(is_avoided));
    if !wanted.is_empty() {
        wanted.extend(candidates);
    }
    wanted
}

struct Taints<'a, 'o> {
    context: DisruptionContext<'a>,
    offers: &'o Offers,
    /// The cordoned nodes that still have pods, each with whether it goes because it is due.
    drains: Vec<(&'o Arc<str>, bool)>,
    is_renewing: bool,
    /// Whether a Job that finds every node tainted would land on an empty or offered one.
    jobs_need_room: bool,
    /// Whether a due node whose machines have joined waits only for its Jobs, or is between two of them.
    awaits_jobs: bool,
}

impl<'a, 'o> Taints<'a, 'o> {
    fn new(context: DisruptionContext<'a>, offers: &'o Offers) -> Self {
        let DisruptionContext { now, cluster, due, .. } = context;
        let has_pods = |name: &str| cluster.nodes.get(name).is_some_and(|node| cluster.has_workload(node));
        let drains = offers.disruptions.evacuations().filter(|(name, _)| has_pods(name));
        let drains = Vec::from_iter(drains.map(|(name, one)| (name, one.cause.reason.is_due())));
        let is_renewing = offers.disruptions.is_renewing();
        let next = offers.empty.iter().chain(offers.disruptions.offered());
        let mut jobs = next.filter_map(|name| Some(&cluster.nodes.get(name)?.jobs));
        // During a rollout, due nodes take only a Job that has returned repeatedly, and none while pods are evicted.
        let jobs_need_room = match is_renewing {
            true => drains.is_empty() && jobs.any(|jobs| jobs.recurring(now).is_some()),
            false => jobs.any(|jobs| jobs.is_any(now)),
        };
        // The next Job is scheduled in the moment after the last one has left the node empty.
        let is_kept_by_jobs = |name: &Arc<str>| {
            matches!(offers.obstacles.get(name), Some(Obstacle::Unfinished(_)))
                || (offers.empty.contains(name)
                    && cluster.nodes.get(name).is_some_and(|node| node.jobs.is_any(now)))
        };
        let awaits_jobs = drains.is_empty()
            && (due.nodes.keys())
                .any(|name| !offers.disruptions.targets_of(name).is_empty() && is_kept_by_jobs(name));
        Self { context, offers, drains, is_renewing, jobs_need_room, awaits_jobs }
    }

    fn takes_evicted(&self, node: &NodeState) -> bool {
        self.context.table().owners(&node.name).any(|owner| owner.tier() == Tier::Evicted)
    }

    /// Whether a drain has begun for which the node was bought.
    fn serves_drain(&self, node: &NodeState) -> bool {
        self.drains.iter().any(|(source, _)| self.offers.disruptions.targets_of(source).contains(&node.name))
    }

    /// Whether an evicted pod would have to move again from the node, keep it, or take room that others need there.
    fn is_avoided_by_drains(&self, node: &NodeState) -> bool {
        let (context, name) = (self.context, &*node.name);
        match self.offers.role(context, node) {
            Role::Leaving => self.offers.disruptions.evacuation(name).is_none(),
            Role::KeptFor(Keeper::Replacement) => !self.serves_drain(node),
            Role::KeptFor(_) => true,
            Role::Empty => context.machines.of_node(name).is_some(),
            Role::Due => self.is_renewing,
            Role::Open => {
                let table = context.table();
                !table.is_destination(name) && table.owners(name).any(|owner| owner.tier() == Tier::Reserved)
            }
        }
    }

    /// Whether a new node is kept free for the move that it was bought for. It must accept the Jobs of its sources, or they
    /// would keep those.
    fn awaits_its_pods(&self, node: &NodeState) -> bool {
        let (context, disruptions) = (self.context, &self.offers.disruptions);
        let is_quiet = |(name, step): &(Arc<str>, Move)| {
            matches!(step, Move::Waiting)
                && context.cluster.nodes.get(name).is_some_and(|source| !source.jobs.is_any(context.now))
        };
        disruptions.is_target(&node.name)
            && self.offers.role(context, node) == Role::KeptFor(Keeper::Replacement)
            && !context.table().expects_pods(&node.name)
            && (disruptions.all().filter(|record| record.targets.contains(&node.name)))
                .all(|record| record.sources.iter().all(is_quiet))
    }

    /// Whether machines have been bought for a node's pods. Further pods would not fit on them.
    fn awaits_its_machines(&self, node: &NodeState) -> bool {
        self.offers.disruptions.of(&node.name).is_some_and(|record| {
            !record.cause.reason.is_due()
                && record.purchase().map_or(!record.targets.is_empty(), |purchase| purchase.is_committed)
                && self.offers.disruptions.evacuation(&node.name).is_none()
        })
    }

    /// Whether a new pod would only keep the node from being removed, or take its headroom.
    fn is_about_to_go(&self, node: &NodeState) -> bool {
        let (context, offers, name) = (self.context, self.offers, &*node.name);
        let is_due = context.due.reason(name).is_some();
        // Jobs that end together leave several due nodes empty, just before the next ones are scheduled.
        let takes_next_job = is_due && node.jobs.is_any(context.now) && self.yields_to_replacement(node);
        [offers.disruptions.offered(), &offers.finishing].iter().any(|all| all.contains(name))
            || (offers.empty.contains(name) && !takes_next_job)
            || (context.is_spare(node) && !context.table().is_destination(name))
            || (is_due && !self.takes_jobs(node))
    }

    /// Whether another due node has its new machines, and waits only for its Jobs to go elsewhere.
    fn yields_to_replacement(&self, node: &NodeState) -> bool {
        self.awaits_jobs && self.offers.disruptions.targets_of(&node.name).is_empty()
    }

    /// The scheduler ignores a soft taint that all nodes have. So the due nodes that cannot go yet lose theirs when Jobs
    /// need a place, or those would keep landing on the node that is to go next.
    fn takes_jobs(&self, node: &NodeState) -> bool {
        self.yields_to_replacement(node) || (self.jobs_need_room && !self.context.cluster.has_job(node))
    }

    /// Asserts, in debug builds, that no destination of a drain is tainted, and that every other node which takes part in a
    /// disruption is, unless all drains may use it.
    fn assert_consistent(&self, wanted: &BTreeSet<&Arc<str>>) {
        if !cfg!(debug_assertions) || self.drains.is_empty() {
            return;
        }
        let Self { context, offers, drains, .. } = self;
        let takes_part = |node: &&NodeState| {
            let name = &*node.name;
            let is_in_record = offers.disruptions.of(name).is_some() || offers.disruptions.is_target(name);
            let is_empty = offers.empty.contains(name) && offers.role(*context, node) != Role::Open;
            (is_in_record || is_empty || (context.due.reason(name).is_some() && self.is_renewing))
                && offers.disruptions.evacuation(name).is_none()
                && context.machines.of_node(name).is_some()
        };
        for node in context.cluster.nodes.values() {
            let is_tainted = wanted.contains(&node.name);
            if self.takes_evicted(node) {
                assert!(!is_tainted, "the destination {} is tainted", node.name);
            } else if takes_part(&node) && !self.serves_drain(node) {
                let is_open = |(source, as_due): &(&Arc<str>, bool)| {
                    let mover = offers.mover(*context, source, *as_due);
                    offers.is_open_to(*context, mover, node) || !mover.keeps_weight(*context, node)
                };
                assert!(
                    is_tainted || drains.iter().all(is_open),
                    "{} is forbidden and not tainted",
                    node.name
                );
            }
        }
    }
}
