//! The importance of a bound machine: the priority and penalties that a preemption has to weigh.

use bigfleet_types::placement::NodeUse;
use bigfleet_types::{Protections, StampedPenalty};

use crate::base::index::Slot;
use crate::demand::Row;
use crate::fleet::{Fleet, Importance};
use crate::fleet_policy::ClusterRules;
use crate::pass::Pass;

/// Raises an importance to that of the row that claims the machine. Penalties are raised only on a reported
/// machine.
pub(super) fn raised(mut importance: Importance, is_reported: bool, claiming: Option<&Row>) -> Importance {
    if let Some(profile) = claiming.map(|row| &row.need.profile) {
        importance.priority = importance.priority.max(profile.priority());
        if is_reported {
            importance.interruption = importance.interruption.max(profile.interruption().into());
            importance.reclamation = importance.reclamation.max(profile.reclamation().into());
        }
    }
    importance
}

/// The importance of a bound machine from its node report or attribution, raised to that of the row that
/// claims it, and capped by its cluster's ceiling.
pub(crate) fn effective_importance(
    pass: &Pass<'_>,
    slot: Slot,
    claiming: Option<&Row>,
) -> Option<Importance> {
    let usage = pass.fleet.usage(slot);
    let importance = raised(Importance::of(pass.fleet.binding(slot)?, usage), usage.is_some(), claiming);
    let priority = pass.budgets.capped(pass.fleet.owner(slot).cluster, importance.priority);
    Some(Importance { priority, ..importance })
}

/// Whether a machine serves pinned pods in a cluster whose policy spares those.
pub(super) fn is_spared(pass: &Pass<'_>, slot: Slot) -> bool {
    let rules = pass.fleet.cluster(slot).and_then(|cluster| pass.budgets.rules(cluster));
    let binding = pass.fleet.binding(slot).filter(|_| rules.is_some_and(|rules| rules.spare_pinned));
    binding.is_some_and(|binding| {
        let importance = raised(Importance::of(binding, pass.fleet.usage(slot)), true, pass.claimant(slot));
        importance.interruption == StampedPenalty::Infinite
    })
}

/// The reported protections of a machine's node, without those that its cluster's `rules` ignore.
pub(super) fn protections(fleet: &Fleet, slot: Slot, rules: Option<&ClusterRules>) -> Protections {
    let reported = fleet.usage(slot).map_or(Protections::NONE, |usage| usage.protections);
    rules.map_or(reported, |rules| reported.without(rules.ignored_protections))
}

/// Whether no priority takes a machine.
pub(crate) fn is_exempt(pass: &Pass<'_>, slot: Slot) -> bool {
    let rules = pass.fleet.cluster(slot).and_then(|cluster| pass.budgets.rules(cluster));
    is_spared(pass, slot) || !protections(pass.fleet, slot, rules).is_empty()
}

/// Whether pods are reported on a node.
pub(crate) fn has_pods(node_use: Option<NodeUse>) -> bool {
    matches!(node_use, Some(NodeUse::Movable | NodeUse::Busy))
}

/// Breaks ties between victims of equal score: empty nodes go first, then movable ones.
pub(super) fn occupancy(node_use: Option<NodeUse>) -> u8 {
    match node_use {
        Some(NodeUse::Empty | NodeUse::Drained) => 0,
        Some(NodeUse::Movable) => 1,
        _ => 2,
    }
}
