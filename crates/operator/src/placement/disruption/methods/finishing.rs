//! Steers new pods away from nodes that only Jobs keep. The scheduler prefers the emptiest node, so without this each
//! Job would be followed by another, and the node would never become removable.

use std::collections::BTreeSet;

use crate::placement::disruption::method::{Method, NodeCandidate, Planner};
use crate::placement::disruption::obstacle::Obstacle;
use crate::placement::disruption::relocation::{PlacementStrategy, move_pods};
use crate::placement::model::cluster::NodeState;

/// At most one node in this many is steered away from, because Jobs may run for days.
const ONE_IN: usize = 10;

pub(super) struct Finishing;

impl Method for Finishing {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        matches!(candidate.blocked, Some(Obstacle::Unfinished(_)))
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, mut candidates: Vec<&mut NodeCandidate<'a>>) {
        let Planner { context, simulation, lifecycle, .. } = planner;
        let offers = &mut lifecycle.offers;
        let limit = context.machines.all.len().div_ceil(ONE_IN);
        // A node that already has the taint keeps it. Otherwise two nodes could take turns, and neither would empty.
        candidates.sort_by_key(|candidate| !planner.were_finishing.contains(&candidate.node.name));
        let mut destinations = BTreeSet::new();
        for node in candidates.into_iter().map(|candidate| candidate.node) {
            if offers.finishing.len() >= limit
                || context.table().is_destination(&node.name)
                || destinations.contains(&node.name)
            {
                continue;
            }
            // The Jobs move too in the simulation, because their successors will need that room.
            let mover = offers.mover(*context, &node.name, false);
            let stays = |other: &NodeState| offers.is_open_to(*context, mover, other);
            if let Ok(moves) = move_pods(simulation, *context, node, PlacementStrategy::Fullest, stays) {
                destinations.extend(moves.into_iter().map(|(_, destination)| &destination.name));
                offers.finishing.insert(node.name.clone());
            }
        }
    }
}
