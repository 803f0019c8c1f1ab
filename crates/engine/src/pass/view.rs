//! Tiers, topology domains, and a read-only view of the supply.

use crate::base::index::{ClassIx, KeyIx, PlaceIx, ValueIx};
use crate::fleet::Fleet;
use crate::model::class::Classes;
use crate::model::matching::Matching;
use crate::model::symbols::Symbols;
use crate::state::Claims;

/// The kinds of machines that every cluster may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Tier {
    /// Being created for an unknown Need. They count as credit and get no action.
    Unowned,
    Idle,
    Speculative,
}

impl Tier {
    /// The tiers that can be acquired, in acquisition order.
    pub(crate) const FREE: [Self; 2] = [Self::Idle, Self::Speculative];

    /// The place of the tier's machines.
    pub(crate) fn place(self) -> PlaceIx {
        match self {
            Self::Unowned => PlaceIx::UNOWNED,
            Self::Idle => PlaceIx::IDLE,
            Self::Speculative => PlaceIx::SPECULATIVE,
        }
    }
}

/// A topology domain: one value of a label key.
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
