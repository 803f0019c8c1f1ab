//! Asks for a machine that holds a node's pods at half its effective cost or less. Once that machine has joined,
//! the pods fit elsewhere, and the node is offered.

use bigfleet_types::NanoDollars;

use crate::placement::disruption::method::{Method, NodeCandidate, Planner};
use crate::placement::disruption::relocation::Blocked;
use crate::placement::model::cluster::NodeState;

pub(super) struct Cheaper;

impl Method for Cheaper {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        matches!(candidate.blocked, Some(Blocked::NoRoom(_)))
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, candidates: Vec<&mut NodeCandidate<'a>>) {
        let context = planner.context;
        if !planner.replacement.may_start(context) {
            return;
        }
        // A machine that is bought for pods which still change may be the wrong one when it has joined.
        let stable_at = |node: &NodeState| node.pods_changed.after(context.config.replace_after);
        let nodes = candidates.into_iter().map(|candidate| candidate.node);
        let (stable, changing): (Vec<_>, Vec<_>) = nodes
            .filter(|node| !planner.offers.is_reserved(&node.name))
            .partition(|node| stable_at(node) <= context.now);
        *planner.next_pass = changing.into_iter().map(stable_at).fold(*planner.next_pass, Ord::min);
        let with_limits = stable.into_iter().filter_map(|node| {
            let cost = context.cost(&node.name, context.penalties(node).interruption)?;
            (cost.nano() > 0).then(|| (node, NanoDollars::from_nano(cost.nano() / 2)))
        });
        planner.replacement.start(planner.simulation, context, planner.builder, with_limits);
    }
}
