//! Decides a disruption again before each of its steps, counting only the evictions that remain. What has been spent on it
//! does not count, and neither does the reason for which it began.

use std::collections::BTreeSet;

use super::context::DisruptionContext;
use super::offers::saving::check_saving;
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
