//! Offers due nodes, and first asks for a machine if their pods fit nowhere else.

use bigfleet_types::NanoDollars;

use crate::placement::disruption::method::{Method, NodeCandidate, Planner};
use crate::placement::disruption::obstacle::Obstacle;
use crate::placement::disruption::replacement_request::{Load, Purpose};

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
            let load = Load::of(context, vec![*node], Purpose::Due(reason), NanoDollars::from_nano(ANY_COST));
            if let Some(limit) = &limit {
                *blocked = Some(Obstacle::FleetLimit(limit.clone()));
            } else if planner.free_number().is_none() {
                *blocked = Some(Obstacle::TooManyRequests);
            } else if planner.request(&load) {
                *blocked = Some(Obstacle::AwaitsMachine(reason));
            }
        }
    }
}
