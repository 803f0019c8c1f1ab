//! What was applied since the last decision, as far as the next one must know.

use bigfleet_types::MachineState;

use super::membership::MembershipChange;
use crate::base::index::{ClassIx, PoolIx, Slot};
use crate::model::attribution::Owner;

/// What the next decision has to look at again. Lists may name something repeatedly.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    /// The ledger holds but for what is listed here. If not, as at first, nothing is listed.
    listed: bool,
    /// Nothing at all changed.
    pub(crate) none: bool,
    /// Of rosters, in ascending order of clusters, once they are settled.
    pub(crate) membership_changes: Vec<MembershipChange>,
    /// Pools with other members, closed ones included, once they are settled.
    pub(crate) pools: Vec<PoolIx>,
    /// Needs for which a machine began or ceased to drain.
    pub(crate) drains: Vec<Owner>,
    /// Machines that are or were Idle.
    pub(crate) idle: Vec<Slot>,
    /// Classes that got their first free machine or lost the last one.
    pub(crate) flipped: Vec<ClassIx>,
}

impl Changes {
    /// From now on, everything counts as changed.
    pub(crate) fn all(&mut self) {
        *self = Self::default();
    }

    /// Whether everything counts as changed.
    pub(crate) fn is_everything(&self) -> bool {
        !self.listed
    }

    /// Nothing counts as changed any more.
    pub(crate) fn clear(&mut self) {
        (self.listed, self.none) = (true, true);
        self.membership_changes.clear();
        self.pools.clear();
        self.drains.clear();
        self.idle.clear();
        self.flipped.clear();
    }

    /// A machine is, or was, in a state.
    #[inline]
    pub(crate) fn machine(&mut self, slot: Slot, state: MachineState, owner: Owner) {
        self.none = false;
        match state {
            MachineState::Draining if self.listed && owner != Owner::NOBODY => self.drains.push(owner),
            MachineState::Idle if self.listed => self.idle.push(slot),
            _ => {}
        }
    }

    pub(crate) fn membership(&mut self, change: MembershipChange) {
        self.membership_changes.extend(self.listed.then_some(change));
    }

    pub(crate) fn pool(&mut self, pool: PoolIx) {
        self.pools.extend(self.listed.then_some(pool));
    }

    pub(crate) fn flipped(&mut self, class: ClassIx) {
        self.flipped.extend(self.listed.then_some(class));
    }
}
