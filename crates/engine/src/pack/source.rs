//! Where the machines of a packing come from: lists of equal machines in the order of their ids.

use std::borrow::Cow;

use super::Cluster;
use super::tiers::Tier;
use crate::class::ClassIx;
use crate::intern::{Map, Set, StampIx};
use crate::pass::Pass;
use crate::phase2::Taken;
use crate::place::{Drain, Place, PlaceIx};
use crate::pools::{PoolIx, Slot};
use crate::roster::Member;

/// Available machines of one class and tier.
#[derive(Debug, Clone)]
pub(super) struct Source<'s> {
    pub(super) class: ClassIx,
    pub(super) tier: Tier,
    /// Within a tier, lower goes first. Machines acquired for the row itself have 0; for victims it is the order of harm.
    pub(super) rank: usize,
    /// Some may have been taken in this pass.
    slots: Cow<'s, [Slot]>,
    /// No slot before this one is available.
    next: usize,
    /// How many are available. For victims an upper bound.
    pub(super) free: u64,
}

/// Tells which machines of a source are no longer available.
#[derive(Clone, Copy)]
pub(super) struct Gone<'g, 'a> {
    pub(super) pass: &'g Pass<'a>,
    /// Empty in Phase 1.
    pub(super) taken: &'g Taken,
}

impl<'s> Source<'s> {
    pub(super) fn new(class: ClassIx, tier: Tier, rank: usize, slots: Cow<'s, [Slot]>) -> Self {
        Self { class, tier, rank, next: 0, free: slots.len() as u64, slots }
    }

    /// The available machine with the smallest id.
    pub(super) fn peek(&mut self, Gone { pass, taken }: Gone<'_, '_>) -> Option<Slot> {
        // A claim on a bound machine may be that of a later turn or, on a victim, that of its own cluster.
        let is_pooled = !matches!(self.tier, Tier::Joining | Tier::Borrowed | Tier::Victim);
        let is_gone = |slot: &&Slot| is_pooled && pass.is_claimed(**slot) || taken.has(**slot);
        self.next += self.slots[self.next..].iter().take_while(is_gone).count();
        self.slots.get(self.next).copied().filter(|_| self.free > 0)
    }

    /// Takes the machine that [`Self::peek`] gave.
    pub(super) fn advance(&mut self) {
        self.next += 1;
        self.free -= 1;
    }

    /// A source of its first machine only.
    pub(super) fn first(mut self, gone: Gone<'_, '_>) -> Option<(Slot, Self)> {
        let slot = self.peek(gone)?;
        Some((slot, Self { free: 1, ..self }))
    }
}

impl<'a> Cluster<'a> {
    /// All that some jobs may take without preempting. `is_open`: whether no earlier turn claims a joining machine.
    pub(super) fn sources(
        &self,
        Gone { pass, taken }: Gone<'_, 'a>,
        jobs: &[usize],
        is_open: impl Fn(&Member) -> bool,
    ) -> Vec<Source<'a>> {
        let (fleet, first) = (pass.fleet, &self.jobs[jobs[0]]);
        let matches = |class: ClassIx| jobs.iter().any(|job| self.jobs[*job].kinds.contains_key(&class));
        let is_own = |stamp: StampIx| jobs.iter().any(|job| self.jobs[*job].row.stamp == stamp);
        let is_spare = |stamp: StampIx| self.released.contains(&stamp) || !self.named.contains(&stamp);

        let mut joining: Map<(ClassIx, Tier, usize), Vec<Slot>> = Map::default();
        for member in self.joining.iter().filter(|member| is_open(member) && matches(member.class)) {
            let (tier, rank) = match member.stamp {
                _ if taken.has(member.slot) => continue,
                stamp if is_own(stamp) => (Tier::Joining, 0),
                stamp if self.replacements.contains(&stamp) => continue,
                stamp if is_spare(stamp) => (Tier::Joining, 1),
                _ => (Tier::Borrowed, 1),
            };
            joining.entry((member.class, tier, rank)).or_default().push(member.slot);
        }
        let listed =
            |((class, tier, rank), slots): (_, Vec<Slot>)| Source::new(class, tier, rank, slots.into());
        let mut sources: Vec<Source<'a>> = joining.into_iter().map(listed).collect();

        let mut reserved: Map<PoolIx, u64> = Map::default();
        for slot in taken.reserved.iter().filter(|slot| !pass.is_claimed(**slot)) {
            *reserved.entry(fleet.pool(*slot)).or_default() += 1;
        }
        let mut add = |pool: PoolIx, tier: Tier, rank: usize| {
            let free = u64::from(pass.free(pool)) - reserved.get(&pool).copied().unwrap_or(0);
            if free > 0 {
                let slots = &fleet.pools.get(pool).members()[pass.claims.cursor(pool)..];
                sources.push(Source { free, ..Source::new(fleet.class_of(pool), tier, rank, slots.into()) });
            }
        };
        let places = [
            (PlaceIx::UNOWNED, Tier::Unowned),
            (PlaceIx::IDLE, Tier::Idle),
            (PlaceIx::SPECULATIVE, Tier::Speculative),
        ];
        for class in jobs.iter().flat_map(|job| self.jobs[*job].kinds.keys()).collect::<Set<_>>() {
            for (place, tier) in places {
                fleet.pools.find(*class, place).into_iter().for_each(|pool| add(pool, tier, 1));
            }
        }
        for pool in fleet.pools.draining().copied().filter(|_| !first.is_replacement()) {
            let owner = fleet.pools.get(pool).owner;
            let rank = match fleet.place_of(pool) {
                Place::Draining(Drain::Unknown) => 2,
                _ if owner.cluster != first.row.cluster => continue,
                _ if is_own(owner.stamp) => 0,
                _ if is_spare(owner.stamp) => 1,
                _ => continue,
            };
            if matches(fleet.class_of(pool)) {
                add(pool, Tier::Draining, rank);
            }
        }
        sources
    }
}
