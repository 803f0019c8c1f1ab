//! Offers nodes whose pods fit on the other nodes.

use crate::placement::disruption::method::{Method, NodeCandidate, Planner};
use crate::placement::disruption::obstacle::Obstacle;
use crate::placement::disruption::relocation::PlacementStrategy;

pub(super) struct Consolidation;

impl Method for Consolidation {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        candidate.blocked.is_none()
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, candidates: Vec<&mut NodeCandidate<'a>>) {
        // Each batch of candidates has a new simulation, so each must set the whole growth aside.
        let (context, mut expected) =
            (planner.context, planner.lifecycle.offers.growth.expected(planner.context.now));
        for candidate in candidates {
            let (node, offers) = (candidate.node, &planner.lifecycle.offers);
            let cpu = node.status.allocatable.get("cpu");
            let is_needed_soon =
                (1..=expected).contains(&cpu) && candidate.due.is_none() && planner.is_free(node);
            candidate.blocked = if is_needed_soon {
                // Its pods stay placed in the simulation, so that only room beyond the growth is released.
                let placed =
                    offers.place(planner.simulation, context, node, PlacementStrategy::Fullest, false);
                expected -= if placed.is_ok() { cpu } else { 0 };
                Some(placed.err().unwrap_or(Obstacle::Growing))
            } else {
                planner.lifecycle.offer(planner.simulation, context, node).err()
            };
        }
    }
}
