//! The kinds of provider process that behaviours run against.

use serde::Serialize;

/// Which process a behaviour runs against.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Lane {
    /// An ordinary provider.
    Core,
    /// A provider that injects faults, with a transition timeout of 2 s.
    Fault,
    /// A provider that is killed and restarted on the same state.
    Durable,
    /// A provider with thousands of machines.
    Scale,
}
