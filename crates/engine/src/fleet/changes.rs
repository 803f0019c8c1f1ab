//! The log of fleet changes since the last decision. The next decision uses it to invalidate cached results.

use bigfleet_types::MachineState;

use super::membership::MembershipChange;
use crate::base::index::{ClassIx, ClusterIx, PoolIx, Slot};
use crate::model::attribution::Owner;

/// What changed since the last decision. The lists may contain duplicates.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    /// The lists below are complete. If false, they are empty and all incremental state is invalid.
    listed: bool,
    /// Nothing changed, so the last result can be reused.
    pub(crate) none: bool,
    /// Machines that joined or left a cluster, in ascending order of clusters. Filled by `Fleet::settle`.
    pub(crate) membership_changes: Vec<MembershipChange>,
    /// Pools whose members changed, including closed pools. Filled by `Fleet::settle`.
    pub(crate) pools: Vec<PoolIx>,
    /// Needs for which a machine started or stopped draining.
    pub(crate) drains: Vec<Owner>,
    /// Machines that became Idle or stopped being Idle.
    pub(crate) idle: Vec<Slot>,
    /// Classes that gained their first free machine or lost their last one.
    pub(crate) flipped: Vec<ClassIx>,
    /// Clusters that report other instance types or pools.
    pub(crate) reports: Vec<ClusterIx>,
    /// Whether the fleet policy has changed.
    pub(crate) policy: bool,
}

impl Changes {
    /// Marks everything as changed, which forces a full decision.
    pub(crate) fn all(&mut self) {
        *self = Self::default();
    }

    /// Whether the next decision has to be a full one.
    pub(crate) fn is_everything(&self) -> bool {
        !self.listed
    }

    /// Empties the log after a decision.
    pub(crate) fn clear(&mut self) {
        (self.listed, self.none) = (true, true);
        self.membership_changes.clear();
        self.pools.clear();
        self.drains.clear();
        self.idle.clear();
        self.flipped.clear();
        self.reports.clear();
        self.policy = false;
    }

    /// Records that a machine entered or left a state.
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

    pub(crate) fn report(&mut self, cluster: ClusterIx) {
        self.none = false;
        self.reports.extend(self.listed.then_some(cluster));
    }

    pub(crate) fn pool(&mut self, pool: PoolIx) {
        self.pools.extend(self.listed.then_some(pool));
    }

    pub(crate) fn flipped(&mut self, class: ClassIx) {
        self.flipped.extend(self.listed.then_some(class));
    }
}
