//! The per-machine results of a decision that an audit compares.

use bigfleet_types::{MachineId, UnixNanos};

/// The claims and excess timers after a decision, in the engine's internal numbering.
/// [`crate::Snapshot::marked`] translates them.
#[derive(Debug)]
pub struct Marks {
    /// By slot: whether a Need claims the machine.
    pub(crate) claimed: Vec<bool>,
    /// By slot: the start of the excess timer. `None`: use the snapshot's, which was taken at the same
    /// moment.
    pub(crate) since: Option<Vec<i64>>,
}

/// The claim and excess timer of one machine after a decision.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mark {
    /// The machine.
    pub machine: MachineId,
    /// Whether a Need claims it.
    pub claimed: bool,
    /// Since when it has been unclaimed. Configured machines only.
    pub excess_since: Option<UnixNanos>,
}
