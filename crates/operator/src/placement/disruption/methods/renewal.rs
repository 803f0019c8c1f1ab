//! Offers due nodes, and first asks for machines if their pods fit nowhere else.

use bigfleet_types::NanoDollars;

use crate::placement::disruption::method::{Method, NodeCandidate, Planner};
use crate::placement::disruption::obstacle::Obstacle;
use crate::placement::disruption::replacement_request::{Load, Purpose};
use crate::placement::model::cluster::NodeState;
use crate::placement::model::reason::Reason;

/// Per hour, in billionths of a dollar. The limit marks the row as a replacement, which never preempts.
const ANY_COST: i64 = 1_000_000 * 1_000_000_000;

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
                *blocked = Some(Obstacle::AwaitsMachine(reason));
            }
        }
    }
}

/// Asks for one machine, or if the shard has refused that, for twice as many as it has refused.
fn request<'a>(planner: &mut Planner<'a, '_>, node: &'a NodeState, reason: Reason) -> bool {
    let mut machines = 1;
    loop {
        let load = Load::of(
            planner.context,
            vec![node],
            Purpose::Due(reason),
            NanoDollars::from_nano(ANY_COST),
            machines,
        );
        if planner.request(&load) {
            return true;
        }
        if !load.is_divisible() || load.parts.len() < machines {
            return false;
        }
        machines *= 2;
    }
}
