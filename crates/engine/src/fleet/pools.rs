//! Pools: the machines that belong to no cluster (free, unowned and draining), grouped by class, place and
//! owner.
//!
//! The members of a pool differ only in their ids, by which they are sorted. A test that fails for one member
//! fails for all, and one cursor per pass tracks the claimed ones.

use std::collections::BTreeSet;

use super::record::Record;
use crate::base::buffers::recycled;
use crate::base::hash::{Map, Set};
use crate::base::index::{ClassIx, PlaceIx, PoolIx, Slot};
use crate::base::sorted::merge_tail;
use crate::model::attribution::Owner;

/// One pool.
#[derive(Debug)]
pub(crate) struct Pool {
    pub(crate) class: ClassIx,
    pub(crate) place: PlaceIx,
    pub(crate) owner: Owner,
    members: Vec<Slot>,
}

impl Pool {
    /// Whether any matching Need may use its machines.
    pub(crate) fn is_shared(&self) -> bool {
        tier(self.place).is_some()
    }

    /// The members in id order, as of the last settle.
    pub(crate) fn members(&self) -> &[Slot] {
        &self.members
    }
}

/// All pools and their indexes. Changes are queued by [`Self::touch`] and applied by [`Self::settle`].
#[derive(Debug, Default)]
pub(crate) struct Pools {
    all: Vec<Pool>,
    vacant: Vec<PoolIx>,
    /// For Idle, Speculative and unowned machines, by class: the pool, or [`PoolIx::NONE`], and its first
    /// member.
    free: [Vec<(PoolIx, Slot)>; 3],
    /// The pools of unowned machines.
    unowned: Set<PoolIx>,
    held: Map<(ClassIx, PlaceIx, Owner), PoolIx>,
    draining: Map<(ClassIx, PlaceIx, Owner), PoolIx>,
    /// The draining pools that have an owner.
    draining_for: BTreeSet<(Owner, PoolIx)>,
    /// The machines that joined or left since the last settle, with duplicates.
    moved: Vec<(PoolIx, Slot)>,
}

impl Pools {
    pub(crate) fn get(&self, ix: PoolIx) -> &Pool {
        &self.all[ix.at()]
    }

    /// An upper bound of the indices in use.
    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// The number of machines in a pool.
    pub(crate) fn size(&self, ix: PoolIx) -> u32 {
        u32::try_from(self.get(ix).members.len()).unwrap_or(u32::MAX)
    }

    /// The pool of a class's Idle, Speculative or unowned machines.
    pub(crate) fn find(&self, class: ClassIx, place: PlaceIx) -> Option<PoolIx> {
        self.first(class, place).map(|(ix, _)| ix)
    }

    /// The same pool and its first member.
    pub(crate) fn first(&self, class: ClassIx, place: PlaceIx) -> Option<(PoolIx, Slot)> {
        Some(*self.free[tier(place)?].get(class.at())?).filter(|(ix, _)| *ix != PoolIx::NONE)
    }

    /// The pools that drain for a preemption or for an unknown reason, in no particular order.
    pub(crate) fn draining(&self) -> impl Iterator<Item = &PoolIx> {
        self.draining.values()
    }

    /// The pools that drain for one Need.
    pub(crate) fn draining_for(&self, owner: Owner) -> impl Iterator<Item = PoolIx> {
        self.draining_for.range((owner, PoolIx::new(0))..(owner, PoolIx::NONE)).map(|(_, ix)| *ix)
    }

    /// The pools of unowned machines, in no particular order.
    pub(crate) fn unowned(&self) -> impl Iterator<Item = PoolIx> {
        self.unowned.iter().copied()
    }

    pub(crate) fn has_unowned(&self) -> bool {
        !self.unowned.is_empty()
    }

    /// Every pool with machines, in no particular order.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Pool> {
        self.all.iter().filter(|pool| !pool.members.is_empty())
    }

    /// The pool of a class, place and owner, which is created if needed.
    fn open(&mut self, class: ClassIx, place: PlaceIx, owner: Owner) -> PoolIx {
        let others = if place == PlaceIx::HELD { &mut self.held } else { &mut self.draining };
        let ix = match tier(place) {
            Some(tier) => {
                let free = &mut self.free[tier];
                free.resize(free.len().max(class.at() + 1), (PoolIx::NONE, Slot::NONE));
                &mut free[class.at()].0
            }
            None => others.entry((class, place, owner)).or_insert(PoolIx::NONE),
        };
        if *ix == PoolIx::NONE {
            let pool = Pool { class, place, owner, members: Vec::new() };
            *ix = self.vacant.pop().unwrap_or(PoolIx::new(self.all.len()));
            match self.all.get_mut(ix.at()) {
                Some(vacant) => *vacant = pool,
                None => self.all.push(pool),
            }
        }
        *ix
    }

    fn close(&mut self, ix: PoolIx) {
        let Pool { class, place, owner, .. } = self.all[ix.at()];
        let others = if place == PlaceIx::HELD { &mut self.held } else { &mut self.draining };
        match tier(place) {
            Some(tier) => self.free[tier][class.at()].0 = PoolIx::NONE,
            None => drop(others.remove(&(class, place, owner))),
        }
        self.draining_for.remove(&(owner, ix));
        self.unowned.remove(&ix);
        self.vacant.push(ix);
    }

    /// Queues a machine that left pool `ix` or, with [`PoolIx::NONE`], that may need a pool.
    pub(crate) fn touch(&mut self, ix: PoolIx, slot: Slot) {
        self.moved.push((ix, slot));
    }

    /// Assigns a pool to each queued machine that needs one. `records` is by [`Slot`]. [`Self::settle`] must
    /// follow.
    pub(crate) fn admit(&mut self, records: &mut [Record]) {
        let mut moved = std::mem::take(&mut self.moved);
        for (ix, slot) in moved.iter_mut().filter(|(ix, _)| *ix == PoolIx::NONE) {
            let record = &mut records[slot.at()];
            if record.is_pooled() {
                record.pool = self.open(record.class, record.place, record.owner);
                *ix = record.pool;
            }
        }
        moved.retain(|(ix, _)| *ix != PoolIx::NONE);
        self.moved = moved;
    }

    /// Updates the members of the touched pools, closes the empty ones, and calls `settled` for each.
    /// `records` and `ranks` are by [`Slot`].
    pub(crate) fn settle(&mut self, records: &[Record], ranks: &[u32], mut settled: impl FnMut(PoolIx)) {
        let mut moved = std::mem::take(&mut self.moved);
        moved.sort_unstable();
        moved.dedup();
        for moved in moved.chunk_by(|a, b| a.0 == b.0) {
            let ix = moved[0].0;
            let Pool { class, place, owner, members } = &mut self.all[ix.at()];
            members.retain(|slot| moved.binary_search_by_key(slot, |(_, slot)| *slot).is_err());
            let stayed = members.len();
            members.extend(moved.iter().map(|(_, slot)| *slot).filter(|slot| records[slot.at()].pool == ix));
            merge_tail(members, stayed, |a, b| ranks[a.at()].cmp(&ranks[b.at()]));
            if *place == PlaceIx::UNOWNED {
                self.unowned.insert(ix);
            }
            match (members.first(), tier(*place)) {
                (None, _) => self.close(ix),
                (Some(first), Some(tier)) => self.free[tier][class.at()].1 = *first,
                (Some(_), None) => {
                    self.draining_for.extend((*owner != Owner::NOBODY).then_some((*owner, ix)))
                }
            }
            settled(ix);
        }
        self.moved = recycled(moved);
    }
}

/// The index into `Pools::free` of a shared place.
fn tier(place: PlaceIx) -> Option<usize> {
    match place {
        PlaceIx::IDLE => Some(0),
        PlaceIx::SPECULATIVE => Some(1),
        PlaceIx::UNOWNED => Some(2),
        _ => None,
    }
}
