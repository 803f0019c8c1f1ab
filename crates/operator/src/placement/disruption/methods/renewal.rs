//! Offers due nodes, and first asks for machines if their pods fit nowhere else.

use std::cmp::Reverse;

use crate::placement::disruption::method::{Method, NodeCandidate, Planner, Requested};
use crate::placement::disruption::obstacle::Obstacle;
use crate::placement::disruption::replacement_request::{Load, Purpose};
use crate::placement::model::cluster::NodeState;
use crate::placement::model::listing::ANY_COST;
use crate::placement::model::pools::PoolState;
use crate::placement::model::reason::Reason;

pub(super) struct Renewal;

impl Method for Renewal {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        candidate.due.is_some() && candidate.blocked.is_none()
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, candidates: Vec<&mut NodeCandidate<'a>>) {
        let context = planner.context;
        // Further requests would wait for the same limit.
        let limit =
            planner.lifecycle.offers.disruptions.purchases().find_map(|purchase| purchase.limit.clone());
        for NodeCandidate { node, due, blocked } in candidates {
            *blocked = planner.lifecycle.offer(planner.simulation, context, node).err();
            let (Some(Obstacle::NoRoom(_)), Some(reason)) = (&*blocked, *due) else { continue };
            // Its last machine has not been judged yet.
            if !planner.lifecycle.offers.disruptions.targets_of(&node.name).is_empty() {
                continue;
            }
            if let Some(limit) = &limit {
                *blocked = Some(Obstacle::FleetLimit(limit.clone()));
            } else if planner.free_number().is_none() {
                *blocked = Some(Obstacle::TooManyRequests);
            } else if request(planner, node, reason) {
                *blocked = Some(Obstacle::AwaitsMachine(Purpose::Due(reason).cause()));
            }
        }
    }
}

/// Asks the pools in the order in which a pending pod would. The node's own comes first among equals, and first of all if
/// it needs the node for its minimum. In each, asks for one machine, or for twice as many as the shard has refused.
fn request<'a>(planner: &mut Planner<'a, '_>, node: &'a NodeState, reason: Reason) -> bool {
    let context = planner.context;
    let is_own = |pool: &PoolState| context.pool(&node.name) == Some(&pool.spec.name);
    let mut builders = planner.builders(|pool| is_own(pool) || !pool.spec.is_static);
    let rank = |pool: &PoolState| {
        let is_needed = is_own(pool) && (pool.spec.is_static || context.pools.minimum.contains(&node.name));
        Reverse((is_needed, pool.spec.weight, is_own(pool)))
    };
    builders.sort_by_key(|builder| builder.pool.map(rank));
    let load = |machines| Load::of(context, node, Purpose::Due(reason), ANY_COST, machines);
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
            return result == Requested::Yes;
        }
    }
    false
}
