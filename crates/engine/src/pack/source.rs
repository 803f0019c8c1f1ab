//! Sources: lists of equal, available machines in id order, from which a packing takes its machines.

use std::borrow::Cow;
use std::sync::Arc;

use super::pools::PoolTag;
use super::tier::Tier;
use crate::base::hash::Map;
use crate::base::index::{ClassIx, PoolIx, Slot};
use crate::pass::Pass;
use crate::state::PreemptionSet;

/// Available machines of one tier, and of one class or of classes that are alike for the jobs at hand.
#[derive(Debug, Clone)]
pub(super) struct Source<'s> {
    pub(super) class: ClassIx,
    pub(super) tier: Tier,
    /// Within a tier, lower goes first. Machines acquired for the row itself have 0; for victims it is the
    /// order of harm.
    pub(super) rank: usize,
    /// Some may have been taken in this pass.
    slots: Slots<'s>,
    /// No slot before this one is available.
    next: usize,
    /// How many are available. For victims an upper bound.
    pub(super) free: u64,
    /// The CapacityPool that its machines are joining.
    pub(super) pool: PoolTag,
}

#[derive(Debug, Clone)]
enum Slots<'s> {
    Whole(Cow<'s, [Slot]>),
    /// The start of a list that many rows read, and its length.
    Prefix(Arc<Vec<Slot>>, usize),
}

/// The state that tells which machines are no longer available.
#[derive(Clone, Copy)]
pub(super) struct Availability<'g, 'a> {
    pub(super) pass: &'g Pass<'a>,
    /// Empty during allocation.
    pub(super) taken: &'g PreemptionSet,
}

impl<'s> Source<'s> {
    pub(super) fn new(class: ClassIx, tier: Tier, rank: usize, slots: Cow<'s, [Slot]>) -> Self {
        let (free, pool) = (slots.len() as u64, PoolTag::default());
        Self { class, tier, rank, next: 0, free, pool, slots: Slots::Whole(slots) }
    }

    pub(super) fn in_pool(self, pool: PoolTag) -> Self {
        Self { pool, ..self }
    }

    /// The first `most` of some machines that any row may take.
    pub(super) fn shared(class: ClassIx, tier: Tier, slots: &Arc<Vec<Slot>>, most: usize) -> Self {
        let length = most.min(slots.len());
        Self {
            class,
            tier,
            rank: 1,
            next: 0,
            free: length as u64,
            pool: PoolTag::default(),
            slots: Slots::Prefix(slots.clone(), length),
        }
    }

    /// The available machine with the smallest id.
    pub(super) fn peek(&mut self, Availability { pass, taken }: Availability<'_, '_>) -> Option<Slot> {
        // Claims count only on pooled machines. A claim on a bound machine may belong to a later step or, on
        // a victim, to its own cluster.
        let is_pooled = !matches!(self.tier, Tier::Joining | Tier::Borrowed | Tier::Victim);
        let is_unavailable = |slot: &&Slot| is_pooled && pass.is_claimed(**slot) || taken.has(**slot);
        let slots = match &self.slots {
            Slots::Whole(slots) => &slots[..],
            Slots::Prefix(slots, length) => &slots[..*length],
        };
        self.next += slots[self.next..].iter().take_while(is_unavailable).count();
        slots.get(self.next).copied().filter(|_| self.free > 0)
    }

    /// Takes the machine that [`Self::peek`] returned.
    pub(super) fn advance(&mut self) {
        self.next += 1;
        self.free -= 1;
    }

    /// A source of its first machine only.
    pub(super) fn first(mut self, availability: Availability<'_, '_>) -> Option<Self> {
        let slot = self.peek(availability)?;
        Some(Self::new(self.class, self.tier, self.rank, vec![slot].into()).in_pool(self.pool))
    }
}

impl<'a> Availability<'_, 'a> {
    /// Whether a pooled machine is neither claimed nor taken.
    pub(super) fn is_free(self, slot: Slot) -> bool {
        !self.pass.is_claimed(slot) && !self.taken.has(slot)
    }

    /// Returns a function from a pool to its source, which is `None` if no machine of the pool is available.
    pub(super) fn pool_source(self) -> impl Fn(PoolIx, Tier, usize) -> Option<Source<'a>> {
        let (pass, mut reserved) = (self.pass, Map::<PoolIx, u64>::default());
        for slot in self.taken.reserved.iter().filter(|slot| !pass.is_claimed(**slot)) {
            *reserved.entry(pass.fleet.pool(*slot)).or_default() += 1;
        }
        move |pool, tier, rank| {
            let free = u64::from(pass.free(pool)) - reserved.get(&pool).copied().unwrap_or(0);
            let slots = &pass.fleet.pools.get(pool).members()[pass.claims.cursor(pool)..];
            (free > 0)
                .then(|| Source { free, ..Source::new(pass.fleet.class_of(pool), tier, rank, slots.into()) })
        }
    }
}
