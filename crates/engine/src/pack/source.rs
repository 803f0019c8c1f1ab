//! Where the machines of a packing come from: lists of equal machines in the order of their ids.

use std::borrow::Cow;

use smallvec::SmallVec;

use super::Cluster;
use super::groups::Profiles;
use super::job::Job;
use super::market::Market;
use super::tiers::Tier;
use crate::class::ClassIx;
use crate::intern::{Map, StampIx};
use crate::pass::Pass;
use crate::phase2::Taken;
use crate::place::{Drain, Place};
use crate::pools::{PoolIx, Slot};
use crate::roster::Member;

/// Available machines of one tier, and of one class or of classes that are alike for the jobs at hand.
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
    pub(super) fn first(mut self, gone: Gone<'_, '_>) -> Option<Self> {
        let slot = self.peek(gone)?;
        Some(Self::new(self.class, self.tier, self.rank, vec![slot].into()))
    }
}

impl<'a> Gone<'_, 'a> {
    /// Gives the source of a pool, if one of its machines is available.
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

impl<'a> Cluster<'a> {
    /// Adds to `sources` all that some jobs may take without preempting, but no shared machines for a gang with a domain key:
    /// that takes them domain by domain. `is_open`: whether no earlier turn claims a joining machine.
    pub(super) fn add_sources<'s>(
        &self,
        gone: Gone<'_, 'a>,
        market: &mut Market,
        numbers: &[usize],
        is_open: impl Fn(&Member) -> bool,
        sources: &mut Vec<Source<'s>>,
    ) where
        'a: 's,
    {
        let jobs: SmallVec<[&Job<'_>; 2]> = numbers.iter().map(|job| &self.jobs[*job]).collect();
        let of_pool = gone.pool_source();
        sources.extend(self.joining_sources(gone, &jobs, is_open));
        sources.extend(
            self.drains(gone.pass, &jobs).filter_map(|(pool, rank)| of_pool(pool, Tier::Draining, rank)),
        );
        if jobs[0].domain_key(gone.pass).is_none() {
            let most = if jobs[0].is_gang() { 1 } else { jobs[0].pods_left() };
            sources.extend(market.first(gone, &self.profiles(numbers), most));
        }
    }

    /// Those of some jobs.
    pub(super) fn profiles(&self, jobs: &[usize]) -> Profiles {
        let mut profiles: Profiles = jobs.iter().map(|job| self.jobs[*job].row.profile).collect();
        profiles.sort_unstable();
        profiles.dedup();
        profiles
    }

    /// How a machine that is there for a stamp ranks for some jobs; `None`: another row may still need it.
    fn rank_of(&self, jobs: &[&Job<'_>], stamp: StampIx) -> Option<usize> {
        if jobs.iter().any(|job| job.row.stamp == stamp) {
            return Some(0);
        }
        (!self.unserved.contains(&stamp)).then_some(1)
    }

    fn joining_sources(
        &self,
        gone: Gone<'_, '_>,
        jobs: &[&Job<'_>],
        is_open: impl Fn(&Member) -> bool,
    ) -> Vec<Source<'static>> {
        let mut found: Map<(ClassIx, Tier, usize), Vec<Slot>> = Map::default();
        for member in self.joining.iter().filter(|member| is_open(member) && !gone.taken.has(member.slot)) {
            let (tier, rank) = match self.rank_of(jobs, member.stamp) {
                _ if jobs.iter().all(|job| job.kind(member.class).is_none()) => continue,
                Some(0) => (Tier::Joining, 0),
                _ if self.replacements.contains(&member.stamp) => continue,
                Some(rank) => (Tier::Joining, rank),
                None if self.surplus.contains(&member.slot) => (Tier::Joining, 1),
                None => (Tier::Borrowed, 1),
            };
            found.entry((member.class, tier, rank)).or_default().push(member.slot);
        }
        found
            .into_iter()
            .map(|((class, tier, rank), slots)| Source::new(class, tier, rank, slots.into()))
            .collect()
    }

    /// The draining pools that some jobs may count on, with their ranks.
    fn drains(&self, pass: &Pass<'_>, jobs: &[&Job<'_>]) -> impl Iterator<Item = (PoolIx, usize)> {
        let fleet = pass.fleet;
        fleet.pools.draining().filter(|_| !jobs[0].is_replacement()).filter_map(move |ix| {
            let pool = fleet.pools.get(*ix);
            let rank = match fleet.place_of(*ix) {
                Place::Draining(Drain::Unknown) => 2,
                _ if pool.owner.cluster == jobs[0].row.cluster => self.rank_of(jobs, pool.owner.stamp)?,
                _ => return None,
            };
            jobs.iter().any(|job| job.kind(pool.class).is_some()).then_some((*ix, rank))
        })
    }
}
