//! Pools: machines that are of no cluster, free and draining ones, by class and place and in the byte order of their ids.
//!
//! All members of a pool are equal to every Need but for the id, so a test that fails for one fails for all, and one cursor
//! a pass tells which of them are taken.

use crate::ahead;
use crate::class::ClassIx;
use crate::fleet::Record;
use crate::intern::{Map, index};
use crate::place::PlaceIx;
use crate::sorted::merge_tail;

index! {
    /// A pool.
    PoolIx;
    /// A machine's place among the records.
    Slot;
}

impl PoolIx {
    /// In no pool.
    pub(crate) const NONE: Self = Self(u32::MAX);
}

impl Slot {
    /// No machine.
    pub(crate) const NONE: Self = Self(u32::MAX);
}

/// One pool.
#[derive(Debug)]
pub(crate) struct Pool {
    pub(crate) class: ClassIx,
    pub(crate) place: PlaceIx,
    members: Vec<Slot>,
}

impl Pool {
    /// Whether its machines are for any Need that matches.
    pub(crate) fn is_for_the_taking(&self) -> bool {
        tier(self.place).is_some()
    }

    /// The members in the order of their ids, as of the last settling.
    pub(crate) fn members(&self) -> &[Slot] {
        &self.members
    }
}

/// All pools with the ways to find them.
#[derive(Debug, Default)]
pub(crate) struct Pools {
    all: Vec<Pool>,
    vacant: Vec<PoolIx>,
    /// By class: its pool of Idle and its pool of Speculative machines, or [`PoolIx::NONE`], each with its first member.
    free: Vec<[(PoolIx, Slot); 2]>,
    held: Map<(ClassIx, PlaceIx), PoolIx>,
    draining: Map<(ClassIx, PlaceIx), PoolIx>,
    /// Who came or went since the last settling. Perhaps repeatedly.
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

    /// How many machines a pool has.
    pub(crate) fn size(&self, ix: PoolIx) -> u32 {
        u32::try_from(self.get(ix).members.len()).unwrap_or(u32::MAX)
    }

    /// The pool of a class's Idle or Speculative machines.
    pub(crate) fn find(&self, class: ClassIx, place: PlaceIx) -> Option<PoolIx> {
        self.first(class, place).map(|(ix, _)| ix)
    }

    /// The same with its first member, once settled.
    pub(crate) fn first(&self, class: ClassIx, place: PlaceIx) -> Option<(PoolIx, Slot)> {
        Some(self.free.get(class.at())?[tier(place)?]).filter(|(ix, _)| *ix != PoolIx::NONE)
    }

    /// The pools that drain for a preemption, or for a reason that nobody knows, in no particular order.
    pub(crate) fn draining(&self) -> impl Iterator<Item = &PoolIx> {
        self.draining.values()
    }

    /// Every pool with machines, in no particular order.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Pool> {
        self.all.iter().filter(|pool| !pool.members.is_empty())
    }

    /// The pool for machines of a class and place, which may be a new one.
    pub(crate) fn open(&mut self, class: ClassIx, place: PlaceIx) -> PoolIx {
        if class.at() >= self.free.len() {
            self.free.resize(class.at() + 1, [(PoolIx::NONE, Slot::NONE); 2]);
        }
        let others = if place == PlaceIx::HELD { &mut self.held } else { &mut self.draining };
        let ix = match tier(place) {
            Some(tier) => &mut self.free[class.at()][tier].0,
            None => others.entry((class, place)).or_insert(PoolIx::NONE),
        };
        if *ix == PoolIx::NONE {
            let pool = Pool { class, place, members: Vec::new() };
            *ix = self.vacant.pop().unwrap_or(PoolIx::new(self.all.len()));
            match self.all.get_mut(ix.at()) {
                Some(vacant) => *vacant = pool,
                None => self.all.push(pool),
            }
        }
        *ix
    }

    fn close(&mut self, ix: PoolIx) {
        let Pool { class, place, .. } = self.all[ix.at()];
        let others = if place == PlaceIx::HELD { &mut self.held } else { &mut self.draining };
        match tier(place) {
            Some(tier) => self.free[class.at()][tier].0 = PoolIx::NONE,
            None => drop(others.remove(&(class, place))),
        }
        self.vacant.push(ix);
    }

    /// Notes that a machine came to a pool or left it. Its record says which.
    pub(crate) fn touch(&mut self, ix: PoolIx, slot: Slot) {
        self.moved.push((ix, slot));
    }

    /// Brings the pools that were touched in order, and names them; empty ones go. `records` and `ranks` are by [`Slot`].
    pub(crate) fn settle(&mut self, records: &[Record], ranks: &[u32], mut settled: impl FnMut(PoolIx)) {
        let mut moved = std::mem::take(&mut self.moved);
        moved.sort_unstable();
        moved.dedup();
        let by_pool: Vec<_> = moved.chunk_by(|a, b| a.0 == b.0).collect();
        for some in by_pool.chunks(ahead::MANY) {
            some.iter().for_each(|moved| ahead::fetch(self.get(moved[0].0)));
            for moved in some {
                ahead::fetch_all(self.get(moved[0].0).members());
                ahead::fetch(&records[moved[0].1.at()]);
            }
            for moved in some {
                let ix = moved[0].0;
                let Pool { class, place, members } = &mut self.all[ix.at()];
                members.retain(|slot| moved.binary_search_by_key(slot, |(_, slot)| *slot).is_err());
                let stayed = members.len();
                members
                    .extend(moved.iter().map(|(_, slot)| *slot).filter(|slot| records[slot.at()].pool == ix));
                merge_tail(members, stayed, |a, b| ranks[a.at()].cmp(&ranks[b.at()]));
                match (members.first(), tier(*place)) {
                    (None, _) => self.close(ix),
                    (Some(first), Some(tier)) => self.free[class.at()][tier].1 = *first,
                    (Some(_), None) => {}
                }
                settled(ix);
            }
        }
    }
}

/// Which of a class's two free pools a place is.
fn tier(place: PlaceIx) -> Option<usize> {
    match place {
        PlaceIx::IDLE => Some(0),
        PlaceIx::SPECULATIVE => Some(1),
        _ => None,
    }
}
