//! Instrumentation of a decision: its phases, and counters of its work.

/// A kind of work within [`crate::Engine::decide`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Phase {
    /// Updating the indexes with the applied changes.
    Settle,
    /// Folding gangs.
    Fold,
    /// Allocation: credit and acquisition.
    Phase1,
    /// Preemption.
    Phase2,
    /// Building the result: verdicts, actions and shortfalls.
    Verdicts,
    /// Reclaims and deletes.
    Phase3,
    /// Everything else.
    Other,
}

impl Phase {
    /// All phases, in the order in which they first end.
    pub const ALL: [Self; 7] =
        [Self::Settle, Self::Fold, Self::Phase1, Self::Phase2, Self::Verdicts, Self::Phase3, Self::Other];

    /// The name in reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Settle => "settle",
            Self::Fold => "fold",
            Self::Phase1 => "phase1",
            Self::Phase2 => "phase2",
            Self::Verdicts => "verdicts",
            Self::Phase3 => "phase3",
            Self::Other => "other",
        }
    }
}

/// How much work one decision did. The counts depend only on the events, not on the hardware.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DecisionStats {
    /// The number of Needs, after folding, that were credited again or requested free machines.
    pub needs: u64,
    /// The number of times that a phase examined a single machine.
    pub machines: u64,
}
