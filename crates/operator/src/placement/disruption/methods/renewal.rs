//! Offers due nodes, and first asks for machines if their pods fit nowhere else, or only against their preferences.

use std::cmp::Reverse;
use std::time::Duration;

use crate::placement::disruption::method::{Method, NodeCandidate, Planner, Requested};
use crate::placement::disruption::obstacle::Obstacle;
use crate::placement::disruption::relocation::PlacementStrategy;
use crate::placement::disruption::replacement_request::{Load, Purpose};
use crate::placement::model::cluster::{NodeState, PodState};
use crate::placement::model::listing::ANY_COST;
use crate::placement::model::pools::PoolState;
use crate::placement::model::reason::Reason;
use crate::placement::model::recent_jobs::RECENT;

/// How long preferences wait for a limit. It ends by itself if the machine of the previous replacement has used it up.
const WAIT_FOR_LIMIT: Duration = Duration::from_secs(600);

pub(super) struct Renewal;

/// Why a due node stays for now.
struct Wait {
    obstacle: Obstacle,
    /// Whether no machine is to be had for it.
    is_refused: bool,
}

impl Method for Renewal {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        candidate.due.is_some() && matches!(candidate.blocked, None | Some(Obstacle::Unfinished(_)))
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, candidates: Vec<&mut NodeCandidate<'a>>) {
        let context = planner.context;
        // Further requests would wait for the same limit.
        let limit = planner.lifecycle.offers.disruptions.purchases().find_map(|purchase| {
            Some((purchase.limit.clone()?, context.now.since(purchase.since) >= WAIT_FOR_LIMIT))
        });
        for NodeCandidate { node, due, blocked } in candidates {
            let Some(reason) = *due else { continue };
            if blocked.is_some() {
                make_room_for_jobs(planner, node, reason, limit.is_some());
                continue;
            }
            let mut wait = renew(planner, node, reason, limit.as_ref());
            let has_preferences = |wait: &Wait| {
                matches!(wait.obstacle, Obstacle::Preference(_))
                    || context.cluster.workload_pods(node).any(|pod| pod.pod.spec.has_preferences())
            };
            if wait.as_ref().is_some_and(|wait| wait.is_refused && has_preferences(wait))
                && planner.lifecycle.offers.relaxed.insert(node.name.clone())
            {
                wait = renew(planner, node, reason, limit.as_ref());
            }
            if wait.as_ref().is_some_and(|wait| wait.is_refused) && context.may_remove_first(&node.name) {
                wait = remove_first(planner, node).map(|obstacle| Wait { obstacle, is_refused: false });
            }
            // Other pools are asked once its own has a successor, which need not hold the pods.
            *blocked = wait.map(|Wait { obstacle, is_refused }| {
                context.check_minimum(&node.name).err().filter(|_| is_refused).unwrap_or(obstacle)
            });
        }
    }
}

/// Offers a node whose pods will wait for its successor. Returns why it stays instead.
fn remove_first<'a>(planner: &mut Planner<'a, '_>, node: &'a NodeState) -> Option<Obstacle> {
    let context = planner.context;
    // The budgets count a node only until it is gone, and its pods wait for longer.
    let is_waiting = |pod: &PodState| {
        pod.pod.node.is_none()
            && pod.pod.deletion.is_none()
            && planner.lifecycle.offers.successors.follows(pod.workload())
    };
    if context.cluster.pods.values().any(is_waiting) {
        return Some(Obstacle::OthersStarting);
    }
    planner.lifecycle.offers.removed_first.insert(node.name.clone());
    let obstacle = planner.lifecycle.offer(planner.simulation, context, node).err()?;
    planner.lifecycle.offers.removed_first.remove(&node.name);
    Some(obstacle)
}

/// Asks for the machines of a node that Jobs keep, if further Jobs arrive there for lack of other room. Otherwise it would
/// never be without one.
fn make_room_for_jobs<'a>(
    planner: &mut Planner<'a, '_>,
    node: &'a NodeState,
    reason: Reason,
    is_limited: bool,
) {
    let (context, offers) = (planner.context, &planner.lifecycle.offers);
    let Some((_, due_since)) = context.due.nodes.get(&node.name) else { return };
    let is_new_job = |pod: &PodState| {
        pod.template.runs_once()
            && pod.pod.created > *due_since
            && context.now.since(pod.pod.created) < RECENT
    };
    if !is_limited
        && context.cluster.workload_pods(node).any(is_new_job)
        && planner.is_free(node)
        && offers.admit(context, &node.name, reason).is_ok()
        && offers
            .place(planner.simulation, context, node, PlacementStrategy::Fullest, true)
            .is_err_and(|obstacle| obstacle.is_lack_of_room())
    {
        request(planner, node, reason);
    }
}

/// Offers a node, or asks for its machines. `limit` is the one that requests wait for, with whether they have done so for long.
fn renew<'a>(
    planner: &mut Planner<'a, '_>,
    node: &'a NodeState,
    reason: Reason,
    limit: Option<&(String, bool)>,
) -> Option<Wait> {
    let obstacle = planner.lifecycle.offer(planner.simulation, planner.context, node).err()?;
    // Its last machine may not have been judged yet.
    let has_targets = !planner.lifecycle.offers.disruptions.targets_of(&node.name).is_empty();
    let (obstacle, is_refused) = match limit {
        _ if has_targets || !obstacle.is_lack_of_room() => (obstacle, false),
        Some((limit, is_lasting)) => (Obstacle::FleetLimit(limit.clone()), *is_lasting),
        None if planner.free_number().is_none() => (Obstacle::TooManyRequests, false),
        None => match request(planner, node, reason) {
            Requested::Yes => (Obstacle::AwaitsMachine(Purpose::Due(reason).cause()), false),
            Requested::NotYet => (obstacle, false),
            Requested::Refused | Requested::Impossible => (obstacle, true),
        },
    };
    Some(Wait { obstacle, is_refused })
}

/// Asks the pools in the order in which a pending pod would. The node's own comes first among equals, and is the only one
/// if it needs the node for its minimum. In each, asks for one machine, or for twice as many as the shard has refused.
fn request<'a>(planner: &mut Planner<'a, '_>, node: &'a NodeState, reason: Reason) -> Requested {
    let context = planner.context;
    let is_own = |pool: &PoolState| context.pool(&node.name) == Some(&pool.spec.name);
    let is_needed = context.check_minimum(&node.name).is_err();
    let mut builders = planner.builders(|pool| is_own(pool) || !(pool.spec.is_static || is_needed));
    let rank =
        |pool: &PoolState| Reverse((is_own(pool) && pool.spec.is_static, pool.spec.weight, is_own(pool)));
    builders.sort_by_key(|builder| builder.pool.map(rank));
    let is_relaxed = planner.lifecycle.offers.relaxed.contains(&node.name);
    let load = |machines| {
        let mut load = Load::of(context, node, Purpose::Due(reason), ANY_COST, machines);
        load.is_relaxed = is_relaxed;
        load
    };
    let whole = load(1);
    for builder in builders {
        let (mut result, mut machines) = (planner.request(builder, &whole), 1);
        let mut is_divisible = whole.is_divisible();
        while result == Requested::Refused && is_divisible {
            machines *= 2;
            let divided = load(machines);
            is_divisible = divided.is_divisible() && divided.parts.len() == machines;
            result = planner.request(builder, &divided);
        }
        if matches!(result, Requested::Yes | Requested::NotYet) {
            return result;
        }
    }
    Requested::Refused
}
