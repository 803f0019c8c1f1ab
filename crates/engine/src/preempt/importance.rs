//! What is lost when a machine is preempted.

use bigfleet_types::placement::NodeUse;

use crate::base::index::Slot;
use crate::demand::Row;
use crate::fleet::Stake;
use crate::pass::Pass;

/// A stake raised to that of the row that claims the machine. Penalties are raised only on a reported machine.
pub(super) fn raised(mut stake: Stake, is_reported: bool, claiming: Option<&Row>) -> Stake {
    if let Some(profile) = claiming.map(|row| &row.need.profile) {
        stake.priority = stake.priority.max(profile.priority());
        if is_reported {
            stake.interruption = stake.interruption.max(profile.interruption().into());
            stake.reclamation = stake.reclamation.max(profile.reclamation().into());
        }
    }
    stake
}

/// The reported or stamped stake of a bound machine, raised to that of the row that claims it.
pub(crate) fn effective_stake(pass: &Pass<'_>, slot: Slot, claiming: Option<&Row>) -> Option<Stake> {
    let usage = pass.fleet.usage(slot);
    Some(raised(Stake::of(pass.fleet.binding(slot)?, usage), usage.is_some(), claiming))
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
