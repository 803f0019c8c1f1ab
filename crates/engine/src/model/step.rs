//! Who claims when. Each row has a seat in the book of its cluster, and a turn in each of the two rounds of its precedence.

use crate::base::index::ClusterIx;

/// Where a row is in the ledger.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct RowHandle {
    pub(crate) cluster: ClusterIx,
    /// Its number there, which it keeps as long as it is wanted.
    pub(crate) at: u32,
}

/// The rounds of a precedence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Round {
    /// All keep their own.
    First,
    /// They take what else there is.
    Second,
}

/// One round of one row of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Step(u32);

impl Step {
    /// After all turns: a machine with this claim is there for everybody.
    pub(crate) const NOBODY: Self = Self(0);
    /// Before all turns: a machine with this claim is there for nobody.
    pub(crate) const TAKEN: Self = Self(1);

    pub(crate) fn of(row: u32, round: Round) -> Self {
        Self(2 * (row + 1) + round as u32)
    }

    /// Whose turn it is, if it is that of a row.
    pub(crate) fn row(self) -> Option<u32> {
        (self.0 / 2).checked_sub(1)
    }

    pub(crate) fn round(self) -> Round {
        if self.0.is_multiple_of(2) { Round::First } else { Round::Second }
    }

    /// Its position in a table by turn.
    pub(crate) fn at(self) -> usize {
        self.0 as usize
    }

    /// How long a table by turn is for so many seats.
    pub(crate) fn count(rows: usize) -> usize {
        2 * (rows + 1)
    }
}
