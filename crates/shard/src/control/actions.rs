//! Layer 4: handlers that take an action from the queue to its outcome.

pub(super) mod admission;
pub(super) mod alternatives;
pub(super) mod bootstrap;
pub(super) mod calls;
pub(super) mod drain;
pub(super) mod execute;
pub(super) mod host_guard;
pub(super) mod outcome;
#[cfg(test)]
mod permit_model;
pub(super) mod policy_guard;
pub(super) mod poll;
pub(super) mod reasons;
pub(super) mod release;
pub(super) mod watchdog;
