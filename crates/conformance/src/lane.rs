//! The kinds of provider process that behaviours run against.

use serde::Serialize;

/// Which process a behaviour runs against.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Lane {
    /// A plain provider.
    Core,
    /// One that injects faults, with a transition timeout of 2 s.
    Fault,
    /// One that is killed and started again on the same state.
    Durable,
    /// One with thousands of machines.
    Scale,
}
