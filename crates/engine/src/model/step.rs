//! Steps: the units in which credit is computed and cached.
//!
//! Rows of equal precedence are served in two rounds, and a step is one row in one round.

use crate::base::index::ClusterIx;

/// The position of a row in the incremental state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct RowHandle {
    pub(crate) cluster: ClusterIx,
    /// Its index within the cluster, which is stable as long as the row exists.
    pub(crate) at: u32,
}

/// The rounds of one precedence level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Round {
    /// Every row keeps its own machines.
    First,
    /// Every row takes other machines.
    Second,
}

/// One round of one row of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Step(u32);

impl Step {
    /// Sorts after all steps: a machine with this claim is available to every step.
    pub(crate) const NOBODY: Self = Self(0);
    /// Sorts before all steps: a machine with this claim is available to none.
    pub(crate) const TAKEN: Self = Self(1);

    pub(crate) fn of(row: u32, round: Round) -> Self {
        Self(2 * (row + 1) + round as u32)
    }

    /// The index of the step's row; `None` for the two markers.
    pub(crate) fn row(self) -> Option<u32> {
        (self.0 / 2).checked_sub(1)
    }

    pub(crate) fn round(self) -> Round {
        if self.0.is_multiple_of(2) { Round::First } else { Round::Second }
    }

    /// The index into a per-step table.
    pub(crate) fn at(self) -> usize {
        self.0 as usize
    }

    /// The length of a per-step table for this many rows.
    pub(crate) fn count(rows: usize) -> usize {
        2 * (rows + 1)
    }
}
