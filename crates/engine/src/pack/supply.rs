//! Collects the sources of machines that a job or a gang may use.

use smallvec::SmallVec;

use super::cluster::Cluster;
use super::groups::Profiles;
use super::job::{Job, distinct};
use super::pools::PoolTag;
use super::shared_supply::SharedSupply;
use super::source::{Availability, Source};
use super::tier::Tier;
use crate::base::hash::Map;
use crate::base::index::{AttributionIx, ClassIx, PoolIx, Slot};
use crate::fleet::Member;
use crate::model::place::{Drain, Place};
use crate::pass::Pass;

impl<'a> Cluster<'a> {
    /// Adds every source that some jobs may use without preempting. Shared machines are left out for a gang
    /// with a domain key, which adds them domain by domain. `is_open` tells whether no earlier step claims a
    /// joining machine, and `is_useful` selects among the shared classes.
    pub(super) fn add_sources<'s>(
        &self,
        availability: Availability<'_, 'a>,
        shared_supply: &mut SharedSupply,
        numbers: &[usize],
        (is_open, is_useful): (impl Fn(&Member) -> bool, impl Fn(ClassIx) -> bool),
        sources: &mut Vec<Source<'s>>,
    ) where
        'a: 's,
    {
        let jobs: SmallVec<&Job<'_>, 2> = numbers.iter().map(|job| &self.jobs[*job]).collect();
        let of_pool = availability.pool_source();
        sources.extend(self.joining_sources(availability, &jobs, is_open));
        sources.extend(
            self.drains(availability.pass, &jobs)
                .filter_map(|(pool, rank)| of_pool(pool, Tier::Draining, rank)),
        );
        if jobs[0].domain_key(availability.pass).is_none() {
            let pods = jobs.iter().fold(0u64, |sum, job| sum.saturating_add(job.pods_left()));
            let most = if jobs[0].shares_domain() { 1 } else { pods };
            shared_supply.add_first(availability, &self.profiles(numbers), (most, is_useful), sources);
        }
    }

    /// The distinct profiles of some jobs.
    pub(super) fn profiles(&self, jobs: &[usize]) -> Profiles {
        distinct(jobs.iter().flat_map(|job| self.jobs[*job].row.profiles()))
    }

    /// The source rank, for some jobs, of a machine with this attribution; `None` if another row may still
    /// need it.
    fn rank_of(&self, jobs: &[&Job<'_>], attribution: AttributionIx) -> Option<usize> {
        if jobs.iter().any(|job| job.row.attribution == attribution) {
            return Some(0);
        }
        (!self.unserved.contains(&attribution)).then_some(1)
    }

    pub(super) fn joining_sources(
        &self,
        availability: Availability<'_, '_>,
        jobs: &[&Job<'_>],
        is_open: impl Fn(&Member) -> bool,
    ) -> Vec<Source<'static>> {
        let mut found: Map<(ClassIx, Tier, usize, PoolTag), Vec<Slot>> = Map::default();
        for member in
            self.joining.iter().filter(|member| is_open(member) && !availability.taken.has(member.slot))
        {
            let (tier, rank) = match self.rank_of(jobs, member.attribution) {
                _ if jobs.iter().all(|job| job.kind(member.class).is_none()) => continue,
                Some(0) => (Tier::Joining, 0),
                _ if self.replacements.contains(&member.attribution) => continue,
                Some(rank) => (Tier::Joining, rank),
                None if self.surplus.contains(&member.slot) => (Tier::Joining, 1),
                None => (Tier::Borrowed, 1),
            };
            found.entry((member.class, tier, rank, self.pool_of(member))).or_default().push(member.slot);
        }
        found
            .into_iter()
            .map(|((class, tier, rank, pool), slots)| {
                Source::new(class, tier, rank, slots.into()).in_pool(pool)
            })
            .collect()
    }

    /// The draining pools that some jobs may count on, with their ranks.
    fn drains(&self, pass: &Pass<'_>, jobs: &[&Job<'_>]) -> impl Iterator<Item = (PoolIx, usize)> {
        let fleet = pass.fleet;
        fleet.pools.draining().filter(|_| !jobs[0].is_replacement()).filter_map(move |ix| {
            let pool = fleet.pools.get(*ix);
            let rank = match fleet.place_of(*ix) {
                Place::Draining(Drain::Unknown) => 2,
                _ if pool.owner.cluster == jobs[0].row.cluster => {
                    self.rank_of(jobs, pool.owner.attribution)?
                }
                _ => return None,
            };
            jobs.iter().any(|job| job.kind(pool.class).is_some()).then_some((*ix, rank))
        })
    }
}
