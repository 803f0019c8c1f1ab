//! Offers nodes whose pods fit on the other nodes.

use bigfleet_types::UnixNanos;

use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::method::{Method, NodeCandidate, Planner};
use crate::placement::disruption::obstacle::Obstacle;
use crate::placement::disruption::payback::Payback;
use crate::placement::disruption::relocation::PlacementStrategy;
use crate::placement::model::cluster::{INDEXED, NodeState};
use crate::placement::scheduling::requirements::RequirementBuilder;

pub(super) struct Consolidation;

impl Method for Consolidation {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        candidate.blocked.is_none()
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, candidates: Vec<&mut NodeCandidate<'a>>) {
        if candidates.is_empty() {
            return;
        }
        // Each batch of candidates has a new simulation, so each must set the whole growth aside.
        let (context, mut expected) =
            (planner.context, planner.lifecycle.offers.growth.expected(planner.context.now));
        let oversized = Oversized::all(planner);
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
                let wait = candidate.due.is_none().then(|| wait_for(planner, node, &oversized)).flatten();
                wait.or_else(|| planner.lifecycle.offer(planner.simulation, context, node).err())
            };
        }
    }
}

/// A node whose pods have just come to fit on a machine of half its cost, so that it is about to be replaced.
struct Oversized<'a> {
    node: &'a NodeState,
    /// In billionths of a dollar an hour.
    saving: i64,
    /// What that machine costs.
    cheaper: i64,
    /// By then a scan has requested that machine, if it can.
    requested_by: UnixNanos,
}

impl<'a> Oversized<'a> {
    /// Those whose replacement pays, and is allowed.
    fn all(planner: &Planner<'a, '_>) -> Vec<Self> {
        let (context, successors) = (planner.context, &planner.lifecycle.offers.successors);
        let pays = |one: &Self| {
            one.cheaper
                <= Payback::of(context, successors, one.node).half_cost_limit(one.saving + one.cheaper)
        };
        let nodes =
            context.cluster.nodes.values().filter_map(|node| Self::of(context, planner.builder, node));
        nodes.filter(|one| pays(one) && planner.pool_may_save(one.node)).collect()
    }

    fn of(
        context: DisruptionContext<'a>,
        builder: RequirementBuilder<'a>,
        node: &'a NodeState,
    ) -> Option<Self> {
        let is_half_free = |name| 2 * node.free.get(name) >= node.status.allocatable.get(name);
        if !INDEXED.into_iter().any(is_half_free) || !context.cluster.has_workload(node) {
            return None;
        }
        let wait = context.config.replace_after;
        let stable_at =
            context.consolidates_at(node).into_iter().fold(node.pods_changed.after(wait), Ord::max);
        if context.now.after(wait) < stable_at || stable_at.after(wait) <= context.now {
            return None;
        }
        let (machine, penalty) =
            (context.machines.of_node(&node.name)?.1, context.penalties(node).interruption);
        let (cost, used) = (context.cost(&node.name, penalty)?, machine.resources.saturating_sub(&node.free));
        let cheaper = builder.prices(context.pool(&node.name)).cheapest(&used, penalty, None)?.nano();
        let saving = Some(cost.nano() - cheaper).filter(|saving| *saving >= cheaper)?;
        Some(Self { node, saving, cheaper, requested_by: stable_at.after(wait) })
    }
}

/// Holds a node back if its pods would fill one whose replacement saves more. That one would then stay, or the pods would
/// be evicted twice.
fn wait_for<'a>(
    planner: &mut Planner<'a, '_>,
    node: &'a NodeState,
    oversized: &[Oversized<'a>],
) -> Option<Obstacle> {
    let (context, offers) = (planner.context, &planner.lifecycle.offers);
    if oversized.is_empty() || !planner.is_free(node) {
        return None;
    }
    let cost = context.cost(&node.name, context.penalties(node).interruption)?.nano();
    let better = Vec::from_iter(oversized.iter().filter(|one| one.saving > cost));
    if better.is_empty() {
        return None;
    }
    let moves = match offers.try_moves(planner.simulation, context, node) {
        Ok(moves) => moves,
        // Its offer would fail in the same way, unless it is a second attempt, which places the pods otherwise.
        Err(obstacle) => return offers.holds.kept_until(node).is_none().then_some(obstacle),
    };
    let other = better.into_iter().find(|one| moves.iter().any(|(_, to)| to.name == one.node.name))?;
    // The first limit holds, because the pods of the other node may never stop changing.
    let until = match offers.obstacles.get(&node.name) {
        Some(Obstacle::OversizedDestination(_, until)) => *until,
        _ => other.requested_by,
    };
    (context.now < until).then(|| {
        *planner.next_pass = until.min(*planner.next_pass);
        Obstacle::OversizedDestination(other.node.name.clone(), until)
    })
}
