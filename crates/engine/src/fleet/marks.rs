//! Marks.

use bigfleet_types::{MachineId, UnixNanos};

/// What a decision left behind on machines, in the numbers of its engine: see [`Snapshot::marked`].
#[derive(Debug)]
pub struct Marks {
    /// By slot: whether some Need claims it.
    pub(crate) claimed: Vec<bool>,
    /// By slot: since when it is excess. `None`: as in the content, which was taken at the same moment.
    pub(crate) since: Option<Vec<i64>>,
}

/// What a decision left behind on one machine.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mark {
    /// The machine.
    pub machine: MachineId,
    /// Whether some Need claims it.
    pub claimed: bool,
    /// Since when no Need has claimed it; Configured machines only.
    pub excess_since: Option<UnixNanos>,
}
