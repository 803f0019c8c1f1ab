//! The reasons to remove a node.

mod cheaper;
mod consolidation;
mod emptiness;
mod finishing;
mod merging;
mod renewal;
mod repair;
mod returning;

use super::method::Method;

/// In the order in which they run: the nodes that must go, then the least disruptive. A merge comes before cheaper
/// machines for single nodes, because it leaves fewer nodes.
pub(super) static METHODS: &[&dyn Method] = &[
    &repair::Repair,
    &emptiness::Emptiness,
    &renewal::Renewal,
    &consolidation::Consolidation,
    &returning::Returning,
    &merging::Merging,
    &cheaper::Cheaper,
    &finishing::Finishing,
];
