//! Views.

use crate::base::index::{ClassIx, KeyIx, PlaceIx, ValueIx};
use crate::fleet::Fleet;
use crate::model::class::Classes;
use crate::model::matching::Matching;
use crate::model::symbols::Symbols;
use crate::state::Claims;

/// Which of the machines that are there for every cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Tier {
    /// Being created for nobody known. They are credit, and not acquired.
    Unowned,
    Idle,
    Speculative,
}

impl Tier {
    /// In the order of acquisition.
    pub(crate) const FREE: [Self; 2] = [Self::Idle, Self::Speculative];

    /// Where such machines are.
    pub(crate) fn place(self) -> PlaceIx {
        match self {
            Self::Unowned => PlaceIx::UNOWNED,
            Self::Idle => PlaceIx::IDLE,
            Self::Speculative => PlaceIx::SPECULATIVE,
        }
    }
}

/// One value of a key, which a gang keeps to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Domain {
    pub(crate) key: KeyIx,
    pub(crate) value: ValueIx,
}

impl Domain {
    pub(crate) fn has(self, classes: &Classes, class: ClassIx) -> bool {
        classes.domain(class, self.key) == Some(self.value)
    }
}

/// The read-only parts of a pass that the supply caches are computed from.
#[derive(Clone, Copy)]
pub(crate) struct SupplyView<'v> {
    pub(crate) fleet: &'v Fleet,
    pub(crate) symbols: &'v Symbols,
    pub(crate) matching: &'v Matching,
    pub(crate) claims: &'v Claims,
}
