//! Asks for a machine that holds a node's pods at half its effective cost or less. Once that machine has joined,
//! the pods fit elsewhere, and the node is offered.

use bigfleet_types::NanoDollars;

use crate::placement::disruption::method::{Method, NodeCandidate, Planner};
use crate::placement::disruption::replacement_request::{Load, Purpose};

pub(super) struct Cheaper;

impl Method for Cheaper {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        candidate.may_be_cheaper()
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, candidates: Vec<&mut NodeCandidate<'a>>) {
        let context = planner.context;
        if !planner.may_save() {
            return;
        }
        for node in planner.stable(&candidates) {
            let cost = context.cost(&node.name, context.penalties(node).interruption);
            let Some(cost) = cost.filter(|cost| cost.nano() > 0) else { continue };
            let load = Load::of(context, node, Purpose::HalfCost, NanoDollars::from_nano(cost.nano() / 2), 1);
            if !planner
                .builder
                .prices(context.pool(&node.name))
                .rules_out(&load.demand.size, load.demand.limit)
                && planner.pool_may_save(node)
                && planner.request_cheaper(&load)
                && !planner.may_save()
            {
                return;
            }
        }
    }
}
