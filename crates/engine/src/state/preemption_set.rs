//! The machines that preemption took, which packing and reclaim must leave alone.

use bigfleet_types::Protections;

use crate::base::hash::{Map, Set};
use crate::base::index::{ClassIx, ClusterIx, Slot};
use crate::model::symbols::Symbols;

/// Machines of one cluster that only their protections keep from being victims.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Protected {
    pub(crate) protections: Protections,
    /// Their effective priority.
    pub(crate) priority: i32,
    pub(crate) cluster: ClusterIx,
}

impl Protected {
    /// The smallest is the least harmful to preempt.
    pub(crate) fn order(&self, symbols: &Symbols) -> impl Ord + use<> {
        (self.protections, self.priority, symbols.rank(self.cluster))
    }
}

/// The machines that preemption took in one pass. The next pass replaces it.
#[derive(Debug, Clone, Default)]
pub(crate) struct PreemptionSet {
    /// The victims, each with its effective priority.
    pub(crate) victims: Map<Slot, i32>,
    /// Machines reserved for gangs that move to another domain.
    pub(crate) reserved: Set<Slot>,
    /// The victims that were taken for clusters below their floor, at any priority.
    pub(crate) for_floors: Set<Slot>,
    /// What was left alone for its protections, by class and in [`Protected::order`].
    pub(crate) protected: Map<ClassIx, Vec<Protected>>,
}

impl PreemptionSet {
    pub(crate) fn is_empty(&self) -> bool {
        self.victims.is_empty() && self.reserved.is_empty()
    }

    pub(crate) fn has(&self, slot: Slot) -> bool {
        self.victims.contains_key(&slot) || self.reserved.contains(&slot)
    }
}
