//! The reasons to remove a node.

mod cheaper;
mod consolidation;
mod emptiness;
mod finishing;
mod repair;

use super::method::Method;

/// In the order in which they run: the least disruptive first.
pub(super) static METHODS: &[&dyn Method] = &[
    &repair::Repair,
    &emptiness::Emptiness,
    &consolidation::Consolidation,
    &cheaper::Cheaper,
    &finishing::Finishing,
];
