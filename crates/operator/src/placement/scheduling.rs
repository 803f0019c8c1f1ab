//! Where a pod can run: on which existing node, or on what kind of new machine.

pub(super) mod choices;
pub(super) mod device_needs;
pub(super) mod pool_choice;
pub(super) mod preferences;
pub(super) mod requirements;
pub(super) mod search;
pub(super) mod simulation;
pub(super) mod target;
pub(super) mod topology;
