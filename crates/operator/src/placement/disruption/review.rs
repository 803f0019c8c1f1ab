//! Decides a disruption again before each of its steps, counting only the evictions that remain. What has been spent on it
//! does not count, and neither does the reason for which it began.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::NanoDollars;

use super::context::DisruptionContext;
use super::obstacle::Obstacle;
use super::offers::{Offers, rank};
use super::payback::Payback;
use super::record::{Disruption, Move};
use super::replacement_request::{Purpose, ReplacementRequest};
use crate::placement::assignments::Owner;
use crate::placement::model::cluster::NodeState;
use crate::placement::model::machines::Health;
use crate::placement::model::reason::Reason;
use crate::placement::scheduling::simulation::Simulation;

const NOT_DUE: &str = "the node is no longer due for replacement";

/// The destinations that would be released if they did not get the pods of `sources`.
pub(super) fn kept_for<'a>(
    context: DisruptionContext<'_>,
    offers: &Offers,
    sources: &[&NodeState],
    destinations: impl Iterator<Item = &'a NodeState>,
) -> BTreeSet<&'a Arc<str>> {
    let is_other = |owner: &Owner| matches!(owner, Owner::Offered(node) | Owner::Evicted(node) if sources.iter().all(|own| own.name != *node));
    let stays_for_them = |node: &&NodeState| {
        offers.is_unused(context, node)
            && (offers.disruptions.is_target(&node.name) || !context.is_spare(node))
            && !context.table().owners(&node.name).any(is_other)
    };
    destinations.filter(stays_for_them).map(|node| &node.name).collect()
}

/// The rule for every move that is made for its saving.
///
/// # Errors
/// Emptying `sources` onto `destinations` saves nothing, or too little for the evictions that `payback` counts.
pub(super) fn check_saving(
    context: DisruptionContext<'_>,
    offers: &Offers,
    (sources, destinations): (&[&NodeState], &[&NodeState]),
    payback: impl Fn(&NodeState) -> Payback,
) -> Result<(), Obstacle> {
    let is_return =
        |from: &&NodeState| destinations.iter().any(|to| context.is_preferred(&to.name, &from.name));
    let Some(penalty) = sources.iter().map(|node| context.penalties(node).interruption).max() else {
        return Ok(());
    };
    let cost = |node: &str| Some(context.cost(node, penalty)?.nano());
    let before = sources.iter().map(|node| cost(&node.name)).sum::<Option<i64>>();
    let Some(before) = before.filter(|_| !sources.iter().any(is_return)) else { return Ok(()) };
    let kept = kept_for(context, offers, sources, destinations.iter().copied());
    let saving = before - kept.iter().filter_map(|node| cost(node)).sum::<i64>();
    if let Some(node) = kept.first().filter(|_| saving <= 0) {
        return Err(Obstacle::NoSaving((*node).clone()));
    }
    let paying = sources.iter().filter(|node| !context.is_wanted_elsewhere(&node.name));
    let payback = paying.map(|node| payback(node)).reduce(Payback::and);
    payback.map_or(Ok(()), |payback| {
        payback.check(NanoDollars::from_nano(saving)).map_err(Obstacle::Unprofitable)
    })
}

/// Why the machines of a request are no longer wanted. `is_bound` is whether one of them is joining already.
pub(super) fn of_request(
    context: DisruptionContext<'_>,
    offers: &Offers,
    (record, request): (&Disruption, &ReplacementRequest),
    is_bound: bool,
) -> Option<String> {
    // No machine can join a deleted pool, so the shard would create and delete one after another.
    if let Some(pool) =
        request.pool.as_deref().filter(|pool| !is_bound && context.pools.get(Some(pool)).is_none())
    {
        return Some(format!("the pool {pool} is gone"));
    }
    let mut sources = Vec::new();
    for (name, _) in &record.sources {
        match context.cluster.nodes.get(name).filter(|node| context.cluster.has_workload(node)) {
            Some(node) if request.purpose.reason().is_due() || node.schedulable_since.is_some() => {
                sources.push(node)
            }
            _ => return Some(format!("the node {name} has lost its pods, or is cordoned or not Ready")),
        }
    }
    match request.purpose {
        Purpose::Due(_) => {
            sources.iter().any(|node| context.due.reason(&node.name).is_none()).then(|| NOT_DUE.to_owned())
        }
        Purpose::Return => None,
        // The prices of the machines are known only once they have joined.
        Purpose::HalfCost | Purpose::Merge => {
            let payback = |node: &NodeState| Payback::remaining(context, node, record.horizon);
            check_saving(context, offers, (&sources, &[]), payback).err().map(|why| why.to_string())
        }
    }
}

/// Why the pods that remain on the sources of a record should stay, although they could move.
pub(super) fn of_moves(
    context: DisruptionContext<'_>,
    offers: &Offers,
    record: &Disruption,
) -> Option<String> {
    let (cluster, table) = (context.cluster, context.table());
    let (mut sources, mut destinations) = (Vec::new(), BTreeSet::new());
    for (name, step) in &record.sources {
        let is_running =
            |node: &&NodeState| cluster.workload_pods(node).any(|pod| pod.pod.deletion.is_none());
        let Some(node) = cluster.nodes.get(name).filter(is_running) else { continue };
        let (reason, owner) = match step {
            Move::Waiting => (record.cause.reason, None),
            Move::Offered { cause, .. } => (cause.reason, Some(Owner::Offered(name.clone()))),
            Move::Evicting(one) if !one.follows_interruption => {
                (one.cause.reason, Some(Owner::Evicted(name.clone())))
            }
            Move::Evicting(_) | Move::Drained(_) => continue,
        };
        match context.due.reason(name) {
            Some(_) => {}
            None if step.evacuation().is_some() && is_cured(context, name, reason) => {
                return Some(NOT_DUE.to_owned());
            }
            None if reason.is_due() || reason == Reason::Empty => {}
            None => {
                sources.push(node);
                match owner {
                    Some(owner) => destinations.extend(table.of(&owner).iter().map(|one| &one.node)),
                    None => destinations.extend(&record.targets),
                }
            }
        }
    }
    let destinations = Vec::from_iter(destinations.into_iter().filter_map(|name| cluster.nodes.get(name)));
    let payback = |node: &NodeState| Payback::remaining(context, node, record.horizon);
    check_saving(context, offers, (&sources, &destinations), payback).err().map(|why| why.to_string())
}

/// Whether a node that was due for this reason, and is not now, may stay. A symptom may return, and a node that is not Ready is
/// never due.
fn is_cured(context: DisruptionContext<'_>, node: &str, reason: Reason) -> bool {
    matches!(reason, Reason::Requested | Reason::Drifted | Reason::Expired)
        && context.machines.of_node(node).is_some_and(|(_, machine)| machine.health == Health::Healthy)
}

/// Whether an offered node has gained so many pods since it `had` fewer that one of its destinations should go instead.
/// That one must have less than half as many, or two similar nodes could take turns and both stay.
pub(super) fn gives_way<'a>(
    simulation: &mut Simulation<'a>,
    context: DisruptionContext<'a>,
    offers: &Offers,
    name: &str,
    had: usize,
) -> bool {
    let pods = |node: &NodeState| context.cluster.workload_pods(node).count();
    let Some(node) = context.cluster.nodes.get(name).filter(|node| pods(node) > had) else { return false };
    offers.try_moves(simulation, context, node).into_iter().flatten().any(|(_, to)| {
        2 * pods(to) < pods(node)
            && rank(context, to) < rank(context, node)
            && offers.screen(context, to).is_ok()
    })
}
