//! Judges the machines of a replacement, from their arrival until the old nodes are gone.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{MachineId, NanoDollars};

use super::context::DisruptionContext;
use super::obstacle::Obstacle;
use super::offers::Offers;
use super::record::{Disruption, Move, Stage};
use super::relocation::fit_on;
use super::replacement_request::Purpose;
use crate::placement::model::cluster::NodeState;
use crate::placement::model::machines::Health;
use crate::placement::model::reason::{Cause, Reason};
use crate::placement::scheduling::simulation::Simulation;

/// How long a machine waits for a node that is blocked, for example while a PodDisruptionBudget is used up.
const WAIT_FOR_SOURCE: Duration = Duration::from_secs(600);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Judgement {
    Continue,
    /// No source needs the machines any more.
    Served,
    /// Another disruption has taken the room, or other pods have and the node is due in any case.
    AskAgain,
    /// The machines cannot take the pods.
    Unusable,
    /// The sources stay for a reason that says nothing against the next machine.
    Unused,
}

/// How the kinds of replacement differ.
#[derive(Debug, Clone, Copy)]
struct Goal {
    /// Whether the new machines are kept only if they cost less.
    must_save: bool,
    /// Whether a source stops counting once it is no longer due.
    ends_with_cause: bool,
    /// Whether machines that have no pods yet wait for a blocked source.
    awaits_source: bool,
    /// The result when other pods have taken the room.
    without_room: Judgement,
}

impl Goal {
    const RENEWAL: Self = Self {
        must_save: false,
        ends_with_cause: true,
        awaits_source: true,
        without_room: Judgement::AskAgain,
    };
    const SAVING: Self = Self {
        must_save: true,
        ends_with_cause: false,
        awaits_source: false,
        without_room: Judgement::Unused,
    };
    const RETURN: Self = Self { must_save: false, ..Self::SAVING };

    fn of(cause: Cause) -> Self {
        match cause {
            _ if cause.reason.is_due() => Self::RENEWAL,
            _ if cause.is_return => Self::RETURN,
            _ => Self::SAVING,
        }
    }

    fn moves(self, context: DisruptionContext<'_>, node: &NodeState) -> bool {
        context.cluster.has_workload(node)
            && (!self.ends_with_cause || context.due.reason(&node.name).is_some())
    }
}

fn existing<'a>(context: DisruptionContext<'a>, names: &[Arc<str>]) -> Vec<&'a NodeState> {
    names.iter().filter_map(|name| context.cluster.nodes.get(name)).collect()
}

/// The cause of a replacement, with its hourly saving if all prices are known.
pub(super) fn with_saving(
    context: DisruptionContext<'_>,
    cause: Cause,
    sources: &[Arc<str>],
    targets: &[Arc<str>],
) -> Cause {
    let price = |node: &Arc<str>| Some(context.machines.of_node(node)?.1.price()?.nano());
    let sum = |nodes: &[Arc<str>]| nodes.iter().map(price).sum::<Option<i64>>();
    let prices = sum(sources).zip(sum(targets)).filter(|_| Goal::of(cause).must_save);
    Cause { saving: prices.map(|(before, after)| NanoDollars::from_nano((before - after).max(0))), ..cause }
}

/// The node of a delivered machine, unless it has not joined or is due itself.
pub(super) fn usable_node<'a>(context: DisruptionContext<'a>, machine: &MachineId) -> Option<&'a Arc<str>> {
    let machine = context.machines.all.get(machine).filter(|machine| machine.health == Health::Healthy)?;
    machine.node.as_ref().filter(|node| context.due.reason(node).is_none())
}

/// The hourly effective cost of `nodes` for the pods of a record, in billionths of a dollar.
fn cost(context: DisruptionContext<'_>, record: &Disruption, nodes: &[Arc<str>]) -> Option<i64> {
    let sources = existing(context, &record.names());
    let penalty = sources.into_iter().map(|node| context.penalties(node).interruption).max()?;
    nodes.iter().map(|node| Some(context.cost(node, penalty)?.nano())).sum()
}

/// Whether pods have been bound to one of a record's targets, or are expected there.
fn is_any_target_used(context: DisruptionContext<'_>, record: &Disruption) -> bool {
    existing(context, &record.targets).into_iter().any(|node| !context.is_unused(node))
}

/// Whether each of a record's targets has got pods that stay, unlike those of a recurring Job.
pub(super) fn are_all_targets_used(context: DisruptionContext<'_>, record: &Disruption) -> bool {
    let has_lasting_pod =
        |node: &NodeState| context.cluster.workload_pods(node).any(|pod| !pod.pod.spec.may_end_soon());
    existing(context, &record.targets).into_iter().all(has_lasting_pod)
}

/// Judges a record whose last machine has just joined.
pub(super) fn judge_delivery<'a>(
    simulation: &mut Simulation<'a>,
    context: DisruptionContext<'a>,
    offers: &Offers,
    record: &Disruption,
) -> Judgement {
    let Some(purchase) = record.purchase().filter(|_| Goal::of(record.cause).must_save) else {
        return Judgement::Continue;
    };
    let sources = existing(context, &record.names());
    let limit = purchase.request.demand.limit.nano();
    let is_affordable = cost(context, record, &record.targets).is_some_and(|cost| cost <= limit);
    // A merge pays only if all of its nodes go.
    let is_whole = purchase.request.purpose != Purpose::Merge
        || (sources
            .iter()
            .all(|source| matches!(offers.screen(context, source), Ok(()) | Err(Obstacle::Unfinished(_))))
            && fit_on(simulation, context, &sources, &record.targets));
    let has_changed = sources.iter().any(|source| source.pods_changed > purchase.since);
    match (is_affordable, is_whole) {
        (true, true) => Judgement::Continue,
        _ if has_changed || is_any_target_used(context, record) => Judgement::Unused,
        _ => Judgement::Unusable,
    }
}

/// Judges a record that has targets and is taken out of the table, after its waiting sources have been checked. Drops those that need not go.
pub(super) fn judge_progress(
    context: DisruptionContext<'_>,
    offers: &Offers,
    record: &mut Disruption,
) -> Judgement {
    let (goal, is_used) = (Goal::of(record.cause), is_any_target_used(context, record));
    let is_shared = record.targets.iter().any(|node| offers.disruptions.is_target(node));
    // The old Node of a reused host stays Ready for a while, and then is not until the new kubelet has started.
    let is_unready = |node: &Arc<str>| {
        context.cluster.nodes.get(node).is_some_and(|node| node.schedulable_since.is_none())
    };
    let awaits_target = record.targets.iter().any(is_unready);
    let are_due = record.targets.iter().all(|node| context.due.reason(node).is_some());
    let must_move =
        |name: &Arc<str>| context.cluster.nodes.get(name).is_some_and(|node| goal.moves(context, node));
    let Disruption { sources, stage: Stage::Moving { progress }, .. } = record else {
        return Judgement::Continue;
    };
    sources.retain(|(node, step)| must_move(node) || !matches!(step, Move::Waiting));
    let remaining = || sources.iter().filter(|(node, _)| must_move(node));
    let lacks_room = remaining().any(|(node, _)| offers.lacks_room(node));
    // An underused node is offered because its pods fit without an unused node, and its drain may take long.
    let needs_no_target = |step: &Move| {
        !is_used
            && !goal.ends_with_cause
            && step.cause().is_some_and(|cause| cause.reason == Reason::Underused)
    };
    if remaining().all(|(_, step)| needs_no_target(step)) {
        Judgement::Served
    } else if remaining().any(|(_, step)| step.is_active()) {
        *progress = context.now;
        Judgement::Continue
    } else if awaits_target && context.now.since(*progress) < WAIT_FOR_SOURCE {
        Judgement::Continue
    } else if lacks_room && !is_used && !is_shared {
        Judgement::Unusable
    } else if lacks_room {
        if is_shared { Judgement::AskAgain } else { goal.without_room }
    } else if remaining().all(|(node, _)| offers.is_queued(node)) {
        Judgement::Continue
    } else {
        // A recurring Job would also be running when the machines of the next attempt arrive.
        let awaits_jobs = remaining().all(|(node, _)| {
            offers.is_queued(node) || matches!(offers.obstacles.get(node), Some(Obstacle::Unfinished(_)))
        });
        // The Jobs avoid a due machine as much as the old node.
        if awaits_jobs && are_due && goal.ends_with_cause {
            return Judgement::AskAgain;
        }
        // A merge that is given up halfway would be undone, and then tried again.
        let may_wait =
            (goal.awaits_source || is_used || awaits_jobs) && context.now.since(*progress) < WAIT_FOR_SOURCE;
        if may_wait { Judgement::Continue } else { Judgement::Unused }
    }
}
