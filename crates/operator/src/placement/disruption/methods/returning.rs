//! Asks a pool of a higher weight for machines that hold a node's pods. Those pods may have overflowed while that pool was
//! at its limit or sold out.

use crate::placement::disruption::method::{Method, NodeCandidate, Planner, Requested};
use crate::placement::disruption::replacement_request::{Load, Purpose};
use crate::placement::model::cluster::NodeState;
use crate::placement::model::listing::ANY_COST;
use crate::placement::model::pools::PoolState;

pub(super) struct Returning;

impl Method for Returning {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        candidate.may_be_cheaper()
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, candidates: Vec<&mut NodeCandidate<'a>>) {
        if !planner.context.pools.have_weights() || planner.context.is_mass_failure() {
            return;
        }
        for node in planner.stable(&candidates) {
            if planner.may_save() && planner.pool_may_save(node) && !planner.is_paused(node) {
                request(planner, node);
            }
        }
    }
}

fn request<'a>(planner: &mut Planner<'a, '_>, node: &'a NodeState) {
    let Some(weight) = planner.context.weight(&node.name) else { return };
    for builder in
        planner.builders(|pool| pool.spec.weight > weight && !pool.spec.is_static && !pool.kinds.is_empty())
    {
        let Some(load) = builder.pool.and_then(|pool| load_in(planner, pool, node)) else { continue };
        if matches!(planner.request(builder, &load), Requested::Yes | Requested::NotYet) {
            return;
        }
    }
}

/// The node's pods on as few of a pool's machines as can hold them; `None` if the pool's limits leave no room for that.
fn load_in<'a>(planner: &Planner<'a, '_>, pool: &PoolState, node: &'a NodeState) -> Option<Load<'a>> {
    let (context, mut machines) = (planner.context, 1);
    let daemons = context.cluster.per_node_requests(node);
    loop {
        let load = Load::of(context, node, Purpose::Return, ANY_COST, machines);
        if !planner.statuses.has_room(pool, load.parts.len(), &load.demand.size) {
            return None;
        }
        if !load.parts.iter().any(|part| pool.kinds.rules_out(&part.add(&daemons), ANY_COST)) {
            return Some(load);
        }
        if !load.is_divisible() || load.parts.len() < machines {
            return None;
        }
        machines *= 2;
    }
}
