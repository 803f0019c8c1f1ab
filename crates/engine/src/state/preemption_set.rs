//! Preemptions.

use crate::base::hash::{Map, Set};
use crate::base::index::Slot;

/// What the phase took out of the others' hands.
#[derive(Debug, Default)]
pub(crate) struct PreemptionSet {
    /// Machines that are preempted, with their effective priority.
    pub(crate) victims: Map<Slot, i32>,
    /// Machines kept for gangs that move.
    pub(crate) reserved: Set<Slot>,
}

impl PreemptionSet {
    pub(crate) fn is_empty(&self) -> bool {
        self.victims.is_empty() && self.reserved.is_empty()
    }

    pub(crate) fn has(&self, slot: Slot) -> bool {
        self.victims.contains_key(&slot) || self.reserved.contains(&slot)
    }
}
