//! Asks for a machine that holds a node's pods at half its effective cost or less, if that pays for their evictions.
//! Once that machine has joined, the pods fit elsewhere, and the node is offered.

use bigfleet_types::NanoDollars;

use crate::placement::disruption::method::{Method, NodeCandidate, Planner};
use crate::placement::disruption::obstacle::Obstacle;
use crate::placement::disruption::payback::Payback;
use crate::placement::disruption::replacement_request::{Load, Purpose};

pub(super) struct Cheaper;

impl Method for Cheaper {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        candidate.may_be_cheaper()
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, mut candidates: Vec<&mut NodeCandidate<'a>>) {
        let context = planner.context;
        if !planner.may_save() {
            return;
        }
        for node in planner.stable(&candidates) {
            let cost = context.cost(&node.name, context.penalties(node).interruption);
            let Some(cost) = cost.filter(|cost| cost.nano() > 0) else { continue };
            let payback = Payback::of(context, &planner.lifecycle.offers.successors, node);
            let limit = NanoDollars::from_nano(payback.half_cost_limit(cost.nano()).max(0));
            let load = Load::of(context, node, Purpose::HalfCost, limit, 1);
            let prices = planner.builder.prices(context.pool(&node.name));
            if payback.limit(cost.nano()) < 0 || prices.rules_out(&load.demand.size, limit) {
                let needed = load.demand.size.add(&context.cluster.per_node_requests(node));
                let cheapest = prices.cheapest(&needed, context.penalties(node).interruption, None);
                if let Some(new) = cheapest.filter(|new| new.nano() <= cost.nano() / 2)
                    && let Some(candidate) = candidates.iter_mut().find(|one| one.node.name == node.name)
                {
                    let saving = NanoDollars::from_nano(cost.nano() - new.nano());
                    candidate.blocked = Some(Obstacle::Unprofitable(payback.unprofitable(saving)));
                }
            } else if planner.pool_may_save(node) && planner.request_cheaper(&load) && !planner.may_save() {
                return;
            }
        }
    }
}
