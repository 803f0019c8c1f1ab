//! Gangs: the jobs of one group are packed whole into the one domain where that costs least, or not at all.

use std::sync::Arc;

use super::Cluster;
use super::attempt::Attempt;
use super::cost::Cost;
use super::source::{Gone, Source};
use super::tiers::{TIERS, Tier};
use crate::intern::{Map, ValueIx};

/// One domain and what is available there.
#[derive(Default)]
struct Candidate<'s> {
    /// The rank of the machine's id if the domain is a host; otherwise 0.
    host: u32,
    name: Arc<str>,
    attempt: Attempt<'s>,
    /// Where its inherited bins are among those of the cluster.
    places: Vec<usize>,
}

/// Lower is better: the most harmful victim and the number of victims, the cost in each tier from the last one on, and how
/// many joining machines were acquired for other rows.
type Rank = ((usize, usize), [Cost; TIERS], usize);

impl Cluster<'_> {
    /// Packs a gang if some domain holds it. With `may_wait` it also uses the victims among the sources.
    pub(super) fn pack_gang(
        &mut self,
        gone: Gone<'_, '_>,
        jobs: &[usize],
        sources: Vec<Source<'_>>,
        may_wait: bool,
    ) {
        // Pods without devices could otherwise fill the only machines that have some.
        let mut order = jobs.to_vec();
        order.sort_by_key(|job| {
            !(0..self.jobs[*job].left.len()).any(|unit| self.jobs[*job].needs_device(unit))
        });
        let mut best: Option<(Rank, Candidate<'_>)> = None;
        for mut candidate in self.candidates(gone, jobs[0], sources) {
            let attempt = &mut candidate.attempt;
            attempt.bins = candidate.places.iter().map(|at| self.bins[*at].clone()).collect();
            (attempt.inherited, attempt.may_wait) = (attempt.bins.len(), may_wait);
            let is_served = |number: &usize| {
                let job = &self.jobs[*number];
                let mut left = attempt.pack(gone, &mut self.offers, *number, job);
                if may_wait {
                    left = attempt.preempt(gone, &mut self.offers, (*number, job), &left);
                }
                left.iter().all(|pods| *pods == 0)
            };
            if !order.iter().all(is_served) {
                continue;
            }
            let rank = self.rank(&candidate.attempt);
            let key = (rank, candidate.host, &candidate.name);
            if best.as_ref().is_none_or(|(rank, best)| key < (*rank, best.host, &best.name)) {
                best = Some((rank, candidate));
            }
        }
        let Some((_, Candidate { name, attempt, places, .. })) = best else { return };
        let mut bins = attempt.bins.into_iter();
        places.iter().zip(bins.by_ref()).for_each(|(at, bin)| self.bins[*at] = bin);
        self.bins.extend(bins);
        for job in jobs {
            self.jobs[*job].left.fill(0);
            self.jobs[*job].domain = Some(name.clone());
        }
    }

    /// Splits sources and bins by domain, in no particular order.
    fn candidates<'s>(
        &self,
        gone: Gone<'_, '_>,
        leader: usize,
        sources: Vec<Source<'s>>,
    ) -> Vec<Candidate<'s>> {
        let pass = gone.pass;
        let Some(key) = self.jobs[leader].domain_key(pass) else {
            // The machines of a source are alike, so its first one stands for all.
            let host = |slot| Candidate {
                host: pass.fleet.rank(slot),
                name: pass.fleet.host(slot).into(),
                ..Candidate::default()
            };
            let taken = self
                .bins
                .iter()
                .enumerate()
                .map(|(at, bin)| Candidate { places: vec![at], ..host(bin.slot) });
            let new = sources.into_iter().filter_map(|source| source.first(gone)).map(|(slot, source)| {
                Candidate { attempt: Attempt { sources: vec![source], ..Attempt::default() }, ..host(slot) }
            });
            return taken.chain(new).collect();
        };
        let mut domains: Map<ValueIx, Candidate<'s>> = Map::default();
        for source in sources {
            if let Some(value) = pass.fleet.classes.domain(source.class, key) {
                domains.entry(value).or_default().attempt.sources.push(source);
            }
        }
        for (at, bin) in self.bins.iter().enumerate() {
            if let Some(value) = pass.fleet.classes.domain(bin.class, key) {
                domains.entry(value).or_default().places.push(at);
            }
        }
        let named = |(value, candidate)| {
            Some(Candidate { name: pass.symbols.value_text(value)?.clone(), ..candidate })
        };
        domains.into_iter().filter_map(named).collect()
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
                        + job.kind(bin.class).map(|kind| job.catalog.kinds[kind].cost).unwrap_or_default();
                }
            }
        }
        ((harm, victims), costs, foreign)
    }
}
