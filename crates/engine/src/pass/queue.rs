//! Free pools in the order of acquisition, equal ones by the id of their first unclaimed machine.
//!
//! Thousands of racks may hold machines of equal cost. Claims only move the first unclaimed machine of a pool further
//! back, so the place that a pool had when it was last looked at is never too late: a walk looks at few pools, not at
//! all of them, and at none of those that cost more than what it finds. What is given back is looked at again before
//! the next walk.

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

/// The free pools of classes in order.
#[derive(Debug)]
pub(crate) struct Queue<K> {
    order: Arc<Order<K>>,
    /// By place of the group. Only those that some walk reached.
    heaps: Map<usize, PoolHeap>,
    /// How many of the pools to which something was given back are looked at already.
    read: usize,
}

/// A pool, behind a rank that is no later than that of its first unclaimed machine.
type Bound = Reverse<(u32, PoolIx)>;

/// What does not help a Need which asks for one machine after the other.
#[derive(Debug, Default)]
pub(crate) struct Skipped {
    /// With the places of their groups.
    pools: Vec<(usize, Bound)>,
    /// So many of the first groups have nothing else left.
    exhausted: usize,
}

/// The pools of one key that may have something left. Perhaps repeatedly.
#[derive(Debug)]
struct PoolHeap(BinaryHeap<Bound>);

impl PoolHeap {
    /// The pools of a tier of some classes.
    fn of(fleet: &Fleet, classes: &[ClassIx], tier: Tier) -> Self {
        let firsts: Vec<_> =
            classes.iter().filter_map(|class| fleet.pools.first(*class, tier.place())).collect();
        Self(firsts.into_iter().map(|(pool, slot)| Reverse((fleet.rank(slot), pool))).collect())
    }

    /// The unclaimed machine with the smallest id. Its pool is the first of the line then.
    fn first(&mut self, pass: &mut Pass<'_>) -> Option<(Slot, PoolIx)> {
        loop {
            let top @ Reverse((bound, pool)) = *self.0.peek()?;
            let head = pass.head(pool);
            let rank = head.map(|slot| pass.fleet.rank(slot));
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

    /// Looks again at pools to which something was given back. Call it before each Need. `key`: that of a pool, if it
    /// may be in here.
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

    /// Shows the unclaimed machines to a visitor, as [`Pass::walk`] does.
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

    /// The machine with the smallest id in the first pools of equal keys that have one. `allows` is asked for a class
    /// of each key, `helps` for each pool. One that does not help goes `skipped`, until it is taken back.
    pub(crate) fn first(
        &mut self,
        pass: &mut Pass<'_>,
        allows: impl Fn(&Pass<'_>, ClassIx) -> bool,
        helps: impl Fn(&Pass<'_>, ClassIx) -> bool,
        skipped: &mut Skipped,
    ) -> Option<(Slot, PoolIx)> {
        for (position, ((tier, _), range)) in self.order.groups.iter().enumerate().skip(skipped.exhausted) {
            let classes = &self.order.classes[range.clone()];
            if allows(pass, classes[0]) {
                let heap =
                    self.heaps.entry(position).or_insert_with(|| PoolHeap::of(pass.fleet, classes, *tier));
                while let Some((slot, pool)) = heap.first(pass) {
                    if helps(pass, pass.fleet.class_of(pool)) {
                        return Some((slot, pool));
                    }
                    skipped.pools.extend(heap.0.pop().map(|bound| (position, bound)));
                }
                skipped.exhausted += usize::from(skipped.exhausted == position);
            }
        }
        None
    }

    /// Takes back what did not help a Need, when that asks for no more.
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
