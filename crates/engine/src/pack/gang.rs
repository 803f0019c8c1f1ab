//! Packs gangs: all jobs of a group go into the one domain where that costs least, or none is packed.

use std::sync::Arc;

use smallvec::SmallVec;

use super::attempt::Attempt;
use super::cache::PlanCache;
use super::cluster::Cluster;
use super::cost::Cost;
use super::shared_supply::SharedSupply;
use super::source::{Availability, Source};
use super::tier::Tier;
use super::tiers::TIERS;
use crate::base::index::{ClassIx, KeyIx};
use crate::pass::Allowance;

/// Lower is better: the most harmful victim and the number of victims, the cost in each tier from the last
/// one on, and how many joining machines were acquired for other rows.
type Rank = ((usize, usize), [Cost; TIERS], usize);

/// The tier, harm and cost of one machine: a lower bound on the rank of any packing that takes it.
type LowerBound = (Tier, usize, Cost);

/// The lower bound of room that is already paid for.
fn free_of_charge() -> LowerBound {
    (Tier::Joining, 0, Cost::default())
}

fn rank_of((tier, harm, cost): LowerBound) -> Rank {
    let mut rank = Rank::default();
    match tier {
        Tier::Victim => rank.0 = (harm, 1),
        tier => rank.1[TIERS - 1 - tier as usize] = cost,
    }
    rank
}

/// Breaks ties between domains: the rank of the machine's id if the domain is a host, then the name.
type Name<'a> = (u32, &'a str);

/// Room in a domain: the index of a bin of the cluster, or of a source.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Bin(usize),
    Source(usize),
}

/// A domain that holds the gang.
struct Choice<'a, 's> {
    rank: Rank,
    name: Name<'a>,
    attempt: Attempt<'s>,
    /// The indices of its inherited bins in the cluster.
    places: SmallVec<usize, 2>,
}

/// The search for the domain of one gang.
struct Search<'g, 'a, 's> {
    availability: Availability<'g, 'a>,
    /// The jobs in the order of packing.
    jobs: SmallVec<usize, 2>,
    /// `None`: a domain is a single host.
    key: Option<KeyIx>,
    may_wait: bool,
    /// Unspent. It records why domains were refused.
    allowance: Allowance,
    best: Option<Choice<'a, 's>>,
}

impl<'a> Cluster<'a> {
    /// Packs a gang if some domain holds it. With `may_wait` it also uses the victims among the sources. Returns
    /// what is left of its allowance.
    pub(super) fn pack_gang<'s>(
        &mut self,
        availability: Availability<'_, 'a>,
        shared_supply: &mut SharedSupply,
        jobs: &[usize],
        sources: Vec<Source<'s>>,
        (may_wait, allowance): (bool, Allowance),
    ) -> Allowance
    where
        'a: 's,
    {
        let key = self.jobs[jobs[0]].domain_key(availability.pass);
        let mut search = Search { availability, jobs: jobs.into(), key, may_wait, allowance, best: None };
        // Pods without devices could otherwise fill the only machines that have some.
        search.jobs.sort_by_key(|job| {
            !(0..self.jobs[*job].left.len()).any(|unit| self.jobs[*job].needs_device(unit))
        });
        let helps = |at: &usize| jobs.iter().any(|job| self.bins[*at].may_help(&self.jobs[*job]));
        let bins: SmallVec<usize, 4> = (0..self.bins.len()).filter(helps).collect();
        if let Some(key) = key {
            self.search_domains(&mut search, shared_supply, key, &bins, sources);
        } else {
            // The machines of a source are equal, so its first one represents all.
            let firsts: Vec<_> =
                sources.into_iter().filter_map(|source| source.first(availability)).collect();
            self.compare(&mut search, &mut shared_supply.plan_cache, &bins, &firsts);
        }
        let Some(Choice { name: (_, name), mut attempt, places, .. }) = search.best else {
            return search.allowance;
        };
        attempt.allowance.learn_from(&search.allowance);
        let (name, mut bins) = (Arc::<str>::from(name), attempt.bins.into_iter());
        places.iter().zip(bins.by_ref()).for_each(|(at, bin)| self.bins[*at] = bin);
        self.bins.extend(bins);
        for job in jobs {
            self.jobs[*job].left.fill(0);
            self.jobs[*job].domain = Some(name.clone());
        }
        attempt.allowance
    }

    /// Compares the domains of the given bins and sources one by one, and then one domain of each distinct
    /// shared supply.
    fn search_domains<'s>(
        &mut self,
        search: &mut Search<'_, 'a, 's>,
        shared_supply: &mut SharedSupply,
        key: KeyIx,
        bins: &[usize],
        mut sources: Vec<Source<'s>>,
    ) where
        'a: 's,
    {
        let (pass, profiles) = (search.availability.pass, self.profiles(&search.jobs));
        let (layout, of_pool) =
            (shared_supply.domains(pass, &profiles, key).layout.clone(), search.availability.pool_source());
        let shared = |at: usize| layout.pools(pass, at).filter_map(|(_, tier, pool)| of_pool(pool, tier, 1));
        let classes =
            sources.iter().map(|source| source.class).chain(bins.iter().map(|at| self.bins[*at].class));
        let mut own: SmallVec<usize, 4> =
            classes.filter_map(|class| layout.position(pass.fleet.classes.domain(class, key)?)).collect();
        own.sort_unstable();
        own.dedup();
        sources.extend(own.iter().copied().flat_map(shared));
        self.compare(search, &mut shared_supply.plan_cache, bins, &sources);

        // Other domains have no victims, so they already failed in allocation, and none of them is free of
        // charge.
        let is_free = |best: &Choice<'_, '_>| (best.rank.0, best.rank.1) == Default::default();
        if sources.iter().any(|source| source.tier == Tier::Victim)
            || search.best.as_ref().is_some_and(is_free)
        {
            return;
        }
        let pods = search.jobs.iter().fold(0u64, |sum, job| sum.saturating_add(self.jobs[*job].pods_left()));
        sources.clear();
        sources
            .extend(shared_supply.domains(pass, &profiles, key).distinct(pass, &own, pods).flat_map(shared));
        self.compare(search, &mut shared_supply.plan_cache, &[], &sources);
    }

    /// Tries the domains of some bins and sources, the most promising first, until no other can be better
    /// than the best.
    fn compare<'s>(
        &mut self,
        search: &mut Search<'_, 'a, 's>,
        plan_cache: &mut PlanCache,
        bins: &[usize],
        sources: &[Source<'s>],
    ) {
        let (availability, fleet, symbols) =
            (search.availability, search.availability.pass.fleet, search.availability.pass.symbols);
        let host = |slot| (fleet.rank(slot), fleet.host(slot));
        let domain =
            |class: ClassIx, key| Some((0, &**symbols.value_text(fleet.classes.domain(class, key)?)?));
        let of_bin = |at: &usize| {
            let bin = &self.bins[*at];
            let name = search.key.map_or_else(|| Some(host(bin.slot)), |key| domain(bin.class, key))?;
            Some((name, free_of_charge(), Part::Bin(*at)))
        };
        let of_source = |(at, source): (usize, &Source<'_>)| {
            let name = match search.key {
                Some(key) => domain(source.class, key)?,
                None => host(source.clone().peek(availability)?),
            };
            Some((name, self.lower_bound(&search.jobs, source)?, Part::Source(at)))
        };
        let mut parts: Vec<(Name<'a>, LowerBound, Part)> = Vec::with_capacity(bins.len() + sources.len());
        parts.extend(bins.iter().filter_map(of_bin).chain(sources.iter().enumerate().filter_map(of_source)));
        parts.sort_unstable();
        let mut domains: SmallVec<_, 8> = parts.chunk_by(|a, b| a.0 == b.0).collect();
        domains.sort_by_key(|parts| parts[0].1);

        for parts in domains {
            // A packing takes at least one machine or some room, so it ranks no better than the best of these
            // alone.
            let (name, lower_bound) = (parts[0].0, rank_of(parts[0].1));
            if search.best.as_ref().is_some_and(|best| (best.rank, best.name) < (lower_bound, name)) {
                return;
            }
            let (mut attempt, mut places) = (Attempt::default(), SmallVec::new());
            for (.., part) in parts {
                match *part {
                    Part::Bin(at) => {
                        attempt.bins.push(self.bins[at].clone());
                        places.push(at);
                    }
                    Part::Source(at) => attempt.sources.push(sources[at].clone()),
                }
            }
            (attempt.inherited, attempt.may_wait) = (attempt.bins.len(), search.may_wait);
            attempt.allowance = search.allowance.clone();
            let is_served =
                search.jobs.iter().all(|job| self.serves(availability, plan_cache, &mut attempt, *job));
            search.allowance.learn_from(&attempt.allowance);
            if !is_served {
                continue;
            }
            let rank = self.rank(&attempt);
            debug_assert!(lower_bound <= rank);
            if search.best.as_ref().is_none_or(|best| (rank, name) < (best.rank, best.name)) {
                search.best = Some(Choice { rank, name, attempt, places });
            }
        }
    }

    /// The least that one machine of a source adds to the rank; `None` if it holds no pod of these jobs.
    fn lower_bound(&self, jobs: &[usize], source: &Source<'_>) -> Option<LowerBound> {
        let costs = jobs.iter().map(|job| &self.jobs[*job]).filter_map(|job| {
            let kind = job.kind(source.class).filter(|kind| job.is_helped_by(*kind))?;
            Some(job.catalog.kind(kind).cost)
        });
        costs.min().map(|cost| match source.tier {
            Tier::Joining => free_of_charge(),
            Tier::Victim => (Tier::Victim, source.rank, Cost::default()),
            tier => (tier, 0, cost),
        })
    }

    /// Packs one job of a gang, and returns whether all its pods have a machine.
    pub(super) fn serves(
        &mut self,
        availability: Availability<'_, '_>,
        plan_cache: &mut PlanCache,
        attempt: &mut Attempt<'_>,
        number: usize,
    ) -> bool {
        let job = (number, &self.jobs[number]);
        let before = job.1.shares_limit().then(|| attempt.clone());
        let mut left = attempt.pack(availability, &mut self.offers, plan_cache, job, &job.1.left);
        if let Some(before) =
            before.filter(|before| !before.keeps_shared_limit(availability.pass, job.1, attempt))
        {
            *attempt = before;
            return false;
        }
        if attempt.may_wait {
            left = attempt.preempt(availability, (&mut self.offers, plan_cache), job, &left);
        }
        left.iter().all(|pods| *pods == 0)
    }

    fn rank(&self, attempt: &Attempt<'_>) -> Rank {
        let ((mut harm, mut victims), mut costs, mut foreign) = Rank::default();
        for (bin, rank) in attempt.bins[attempt.inherited..].iter().zip(&attempt.ranks) {
            let job = &self.jobs[bin.owner];
            match bin.tier {
                Tier::Victim => (harm, victims) = (harm.max(*rank), victims + 1),
                Tier::Joining => foreign += rank,
                tier => {
                    let cost = &mut costs[TIERS - 1 - tier as usize];
                    *cost = *cost
                        + job.kind(bin.class).map(|kind| job.catalog.kind(kind).cost).unwrap_or_default();
                }
            }
        }
        ((harm, victims), costs, foreign)
    }
}
