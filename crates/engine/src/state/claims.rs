//! Which row claims which machine.

use std::ops::Range;

use crate::base::buffers::grow_column;
use crate::base::index::{ClusterIx, PoolIx, RowIx, Slot};
use crate::fleet::Fleet;

/// The row that claims a machine, or one of two markers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Claim(u32);

impl Claim {
    pub(crate) const NOBODY: Self = Self(u32::MAX);
    /// A Need counts on this draining machine, but does not own it yet.
    pub(crate) const COUNTED: Self = Self(u32::MAX - 1);

    pub(crate) fn of(row: RowIx) -> Self {
        Self(u32::try_from(row.at()).unwrap_or(u32::MAX))
    }

    pub(crate) fn row(self) -> Option<RowIx> {
        (self.0 < Self::COUNTED.0).then(|| RowIx::new(self.0 as usize))
    }
}

/// The unclaimed part of a pool.
#[derive(Debug, Clone, Copy, Default)]
struct Left {
    /// The number of unclaimed members.
    free: u32,
    /// Every member before this position is claimed.
    cursor: u32,
}

impl Left {
    fn all(fleet: &Fleet, pool: PoolIx) -> Self {
        Self { free: fleet.pools.size(pool), cursor: 0 }
    }
}

/// All claims.
///
/// Claims on a cluster's own machines persist across passes, until the machine changes or its step runs
/// again. Claims on pooled machines are released at the start of every pass.
#[derive(Debug, Default)]
pub(crate) struct Claims {
    by_slot: Vec<Claim>,
    by_pool: Vec<Left>,
    /// Every claim and release of a pooled machine in this pass, in order.
    pooled: Vec<(Slot, PoolIx)>,
}

impl Claims {
    /// No machine is claimed.
    pub(crate) fn none(fleet: &Fleet) -> Self {
        let by_pool = (0..fleet.pools.len()).map(|at| Left::all(fleet, PoolIx::new(at))).collect();
        let mut by_slot = Vec::new();
        grow_column(&mut by_slot, fleet.slots(), Claim::NOBODY);
        Self { by_slot, by_pool, pooled: Vec::new() }
    }

    /// Releases all claims on pooled machines and applies pool changes. Calls `changed` for every affected
    /// pool.
    pub(crate) fn catch_up(&mut self, fleet: &Fleet, mut changed: impl FnMut(PoolIx)) {
        self.by_slot.resize(fleet.slots(), Claim::NOBODY);
        self.by_pool.resize(fleet.pools.len(), Left::default());
        self.pooled.iter().for_each(|(slot, _)| self.by_slot[slot.at()] = Claim::NOBODY);
        for pool in self.pooled.drain(..).map(|(_, pool)| pool).chain(fleet.changes.pools.iter().copied()) {
            self.by_pool[pool.at()] = Left::all(fleet, pool);
            changed(pool);
        }
    }

    /// The row that claims a machine.
    pub(crate) fn claimer(&self, slot: Slot) -> Option<RowIx> {
        self.by_slot.get(slot.at())?.row()
    }

    /// Whether a row claims the machine.
    pub(crate) fn has(&self, slot: Slot) -> bool {
        self.claimer(slot).is_some()
    }

    /// By slot: whether a row claims the machine.
    pub(crate) fn by_slot(&self) -> Vec<bool> {
        self.by_slot.iter().map(|claim| claim.row().is_some()).collect()
    }

    /// The number of unclaimed machines in a pool.
    pub(crate) fn free(&self, pool: PoolIx) -> u32 {
        self.by_pool[pool.at()].free
    }

    /// Every claim and release of a pooled machine in this pass, in order.
    pub(crate) fn pool_log(&self) -> &[(Slot, PoolIx)] {
        &self.pooled
    }

    /// A position in a pool before which every member is claimed.
    pub(crate) fn cursor(&self, pool: PoolIx) -> usize {
        self.by_pool[pool.at()].cursor as usize
    }

    /// Whether a row claims the machine or counts on its drain.
    pub(crate) fn is_taken(&self, slot: Slot) -> bool {
        self.by_slot[slot.at()] != Claim::NOBODY
    }

    /// Sets the claim on a machine that belongs to a cluster.
    pub(crate) fn set(&mut self, slot: Slot, by: Claim) {
        self.by_slot[slot.at()] = by;
    }

    /// Claims a pooled machine.
    pub(crate) fn take(&mut self, slot: Slot, pool: PoolIx, by: Claim) {
        debug_assert!(!self.is_taken(slot), "a machine is claimed at most once");
        self.set(slot, by);
        self.by_pool[pool.at()].free -= 1;
        self.pooled.push((slot, pool));
    }

    /// Releases the claim on a pooled machine, and moves the pool's cursor back to it.
    pub(crate) fn release(&mut self, fleet: &Fleet, slot: Slot, pool: PoolIx) {
        self.set(slot, Claim::NOBODY);
        self.pooled.push((slot, pool));
        let Left { free, cursor } = &mut self.by_pool[pool.at()];
        let passed = &fleet.pools.get(pool).members()[..*cursor as usize];
        *cursor =
            u32::try_from(passed.partition_point(|other| fleet.rank(*other) < fleet.rank(slot))).unwrap_or(0);
        *free += 1;
    }

    /// The first unclaimed machine of a pool, and the number of claimed ones skipped to reach it.
    pub(crate) fn head(&mut self, fleet: &Fleet, pool: PoolIx) -> (Option<Slot>, usize) {
        let Left { free, cursor } = &mut self.by_pool[pool.at()];
        let rest = &fleet.pools.get(pool).members()[*cursor as usize..];
        // If every remaining member is unclaimed, there is nothing to scan.
        let passed = match rest.len() - *free as usize {
            0 => 0,
            _ => rest.iter().take_while(|slot| self.by_slot[slot.at()] != Claim::NOBODY).count(),
        };
        *cursor = cursor.saturating_add(u32::try_from(passed).unwrap_or(u32::MAX));
        (rest.get(passed).copied(), passed)
    }
}

/// The machines that allocation left unclaimed in the clusters that it walked.
#[derive(Debug, Default)]
pub(crate) struct Unclaimed {
    pub(crate) clusters: Vec<(ClusterIx, Range<usize>)>,
    pub(crate) slots: Vec<Slot>,
}

impl Unclaimed {
    /// Adds all unclaimed machines of one cluster; there may be none.
    pub(crate) fn add(&mut self, cluster: ClusterIx, slots: impl Iterator<Item = Slot>) {
        let start = self.slots.len();
        self.slots.extend(slots);
        self.clusters.push((cluster, start..self.slots.len()));
    }
}
