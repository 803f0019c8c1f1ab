//! The machines that preemption took, which packing and reclaim must leave alone.

use crate::base::hash::{Map, Set};
use crate::base::index::Slot;

/// The machines that preemption took in one pass. The next pass replaces it.
#[derive(Debug, Clone, Default)]
pub(crate) struct PreemptionSet {
    /// The victims, each with its effective priority.
    pub(crate) victims: Map<Slot, i32>,
    /// Machines reserved for gangs that move to another domain.
    pub(crate) reserved: Set<Slot>,
    /// The victims that were taken for clusters below their floor, at any priority.
    pub(crate) for_floors: Set<Slot>,
}

impl PreemptionSet {
    pub(crate) fn is_empty(&self) -> bool {
        self.victims.is_empty() && self.reserved.is_empty()
    }

    pub(crate) fn has(&self, slot: Slot) -> bool {
        self.victims.contains_key(&slot) || self.reserved.contains(&slot)
    }
}
