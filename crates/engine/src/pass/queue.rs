//! A priority queue of free pools in acquisition order. Pools with equal keys are ordered by their first
//! unclaimed machine.
//!
//! Thousands of racks may hold machines of equal cost. Claims only move a pool's first unclaimed machine
//! back, so its cached rank is a lower bound and is updated lazily. A released claim breaks that bound, so
//! [`Queue::refresh`] inserts its pool again.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use bigfleet_types::NanoDollars;

use super::context::{Pass, Visit};
use super::order::{Order, SpreadKey};
use super::view::Tier;
use crate::base::hash::Map;
use crate::base::index::{ClassIx, PoolIx, ProfileIx, Slot};
use crate::fleet::Fleet;
use crate::model::cost::AcquireKey;
use crate::model::resource_vector::DimensionSet;

/// The free pools of the classes of an [`Order`]. It is valid for one pass.
#[derive(Debug)]
pub(crate) struct Queue<K> {
    order: Arc<Order<K>>,
    /// By group index. A heap is built when a scan first reaches its group.
    heaps: Map<usize, PoolHeap>,
    /// The position read so far in `Pass::released`.
    read: usize,
}

/// A pool, with a lower bound on the rank of its first unclaimed machine.
type Bound = Reverse<(u32, PoolIx)>;

/// The pools that [`Queue::first`] took out because they do not help the current row.
#[derive(Debug, Default)]
pub(crate) struct Skipped {
    /// Each with the index of its group.
    pools: Vec<(usize, Bound)>,
    /// The number of leading groups that have no other pool left.
    exhausted: usize,
}

/// The pools of one key that may have an unclaimed machine, with duplicates.
#[derive(Debug)]
struct PoolHeap(BinaryHeap<Bound>);

impl PoolHeap {
    /// The pools of some classes in one tier.
    fn of(fleet: &Fleet, classes: &[ClassIx], tier: Tier) -> Self {
        let firsts: Vec<_> =
            classes.iter().filter_map(|class| fleet.pools.first(*class, tier.place())).collect();
        Self(firsts.into_iter().map(|(pool, slot)| Reverse((fleet.rank(slot), pool))).collect())
    }

    /// The unclaimed machine with the smallest id. Its pool is then at the top of the heap.
    fn first(&mut self, pass: &mut Pass<'_>) -> Option<(Slot, PoolIx)> {
        loop {
            let top @ Reverse((bound, pool)) = *self.0.peek()?;
            let head = pass.head(pool);
            let rank = head.map(|slot| pass.fleet.rank(slot));
            // If the cached rank is exact, no other pool can come first. Otherwise reinsert the pool.
            if rank.is_some_and(|rank| rank == bound || self.0.len() == 1) {
                return head.map(|slot| (slot, pool));
            }
            while self.0.peek() == Some(&top) {
                self.0.pop();
            }
            self.0.extend(rank.map(|rank| Reverse((rank, pool))));
        }
    }
}

impl<K: Ord> Queue<K> {
    pub(crate) fn new(pass: &Pass<'_>, order: Arc<Order<K>>) -> Self {
        Self { order, heaps: Map::default(), read: pass.released().len() }
    }

    /// Inserts again the pools in which a claim was released. Call it before each row. `key` returns the key
    /// of a pool, or `None` if it does not belong in this queue.
    pub(crate) fn refresh<'a>(
        &mut self,
        pass: &mut Pass<'a>,
        key: impl Fn(&Pass<'a>, PoolIx) -> Option<(Tier, K)>,
    ) {
        while let Some(pool) = pass.released().get(self.read).copied() {
            self.read += 1;
            if let Some(key) = key(pass, pool)
                && let Ok(at) = self.order.groups.binary_search_by(|(other, _)| other.cmp(&key))
                && let Some(heap) = self.heaps.get_mut(&at)
            {
                heap.0.extend(pass.head(pool).map(|slot| Reverse((pass.fleet.rank(slot), pool))));
            }
        }
    }

    /// Visits the unclaimed machines, as [`Pass::walk`] does.
    pub(crate) fn walk<'a>(
        &mut self,
        pass: &mut Pass<'a>,
        mut visit: impl FnMut(&mut Pass<'a>, Slot, PoolIx) -> Visit,
    ) {
        let mut skipped = Vec::new();
        for (position, ((tier, _), range)) in self.order.groups.iter().enumerate() {
            let classes = &self.order.classes[range.clone()];
            let heap = self.heaps.entry(position).or_insert_with(|| PoolHeap::of(pass.fleet, classes, *tier));
            while let Some((slot, pool)) = heap.first(pass) {
                match visit(pass, slot, pool) {
                    Visit::Claimed => {}
                    Visit::SkipPool => skipped.extend(heap.0.pop()),
                    Visit::Stop => return heap.0.extend(skipped),
                }
            }
            heap.0.extend(skipped.drain(..));
        }
    }

    /// The first machine in order whose group passes `allows` and whose pool passes `helps`. A pool that does
    /// not help moves to `skipped` until [`Self::restore`].
    pub(crate) fn first(
        &mut self,
        pass: &mut Pass<'_>,
        allows: impl Fn(&Pass<'_>, ClassIx) -> bool,
        mut helps: impl FnMut(&Pass<'_>, Slot) -> bool,
        skipped: &mut Skipped,
    ) -> Option<(Slot, PoolIx)> {
        for (position, ((tier, _), range)) in self.order.groups.iter().enumerate().skip(skipped.exhausted) {
            let classes = &self.order.classes[range.clone()];
            if allows(pass, classes[0]) {
                let heap =
                    self.heaps.entry(position).or_insert_with(|| PoolHeap::of(pass.fleet, classes, *tier));
                while let Some((slot, pool)) = heap.first(pass) {
                    if helps(pass, slot) {
                        return Some((slot, pool));
                    }
                    skipped.pools.extend(heap.0.pop().map(|bound| (position, bound)));
                }
                skipped.exhausted += usize::from(skipped.exhausted == position);
            }
        }
        None
    }

    /// Puts the skipped pools back when a row is done.
    pub(crate) fn restore(&mut self, skipped: Skipped) {
        for (position, pool) in skipped.pools {
            if let Some(heap) = self.heaps.get_mut(&position) {
                heap.0.push(pool);
            }
        }
    }
}

/// The queues of one pass. Rows with the same profile and requested devices share one.
#[derive(Default)]
pub(crate) struct Queues {
    pub(crate) plain: Map<(ProfileIx, DimensionSet), Queue<AcquireKey>>,
    /// For rows with an enforced spread.
    pub(crate) spread: Map<(ProfileIx, DimensionSet), Queue<SpreadKey>>,
    /// For machines that are being created for an unknown Need.
    pub(crate) unowned: Map<ProfileIx, Queue<NanoDollars>>,
}
