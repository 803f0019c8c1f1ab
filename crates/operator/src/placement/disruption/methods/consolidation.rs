//! Offers nodes whose pods fit on the other nodes.

use crate::placement::disruption::method::{Method, NodeCandidate, Planner};

pub(super) struct Consolidation;

impl Method for Consolidation {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        candidate.blocked.is_none()
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, candidates: Vec<&mut NodeCandidate<'a>>) {
        for candidate in candidates {
            candidate.blocked =
                planner.offers.offer(planner.simulation, planner.context, candidate.node).err();
        }
    }
}
