//! Buys the machines that a commitment covers before others.
//!
//! The planner knows one cost for each kind, but a commitment makes only the first few machines free. So covered machines
//! are planned first, by their list prices, which spares the commitment for other rows. The result is taken only if it
//! costs less than the ordinary plan.

use std::cmp::Reverse;

use super::attempt::Attempt;
use super::bin::Bin;
use super::cache::PlanCache;
use super::cost::{Cost, rounded};
use super::job::Job;
use super::offer::Offers;
use super::plan::{Batch, Fill, Pods};
use super::source::{Availability, Source};
use super::tier::Tier;
use crate::pass::Pass;

/// How often the pods are planned again on the machines that fit into what is left of the commitments.
const ROUNDS: usize = 8;

/// Lower is better: the value of the unserved pods, the machines that others must give up, and what the purchases add to
/// the bill.
type Rank = (u64, usize, Cost);

impl Attempt<'_> {
    fn prepaid(&self, pass: &Pass<'_>, source: &Source<'_>) -> f64 {
        match source.tier {
            Tier::Speculative => self.allowance.prepaid(pass.fleet.classes.get(source.class)),
            _ => 0.0,
        }
    }

    /// Whether a commitment covers some of a machine that the job could buy.
    pub(super) fn has_prepaid(&self, pass: &Pass<'_>, job: &Job<'_>) -> bool {
        self.allowance.coverage().is_some_and(|coverage| coverage.has_room())
            && self.sources.iter().any(|one| self.prepaid(pass, one) > 0.0 && job.kind(one.class).is_some())
    }

    /// The part of its list price that keeping an Idle machine of a source costs.
    pub(super) fn part_of_idle(&self, pass: &Pass<'_>, source: &Source<'_>) -> f64 {
        let host = pass.fleet.classes.get(source.class).traits.consumption.as_ref();
        self.allowance.coverage().zip(host).map_or(1.0, |(coverage, host)| coverage.of_last(host))
    }

    /// Packs pods into all sources but victims, and returns those that remain.
    pub(super) fn take_with_prepaid(
        &mut self,
        availability: Availability<'_, '_>,
        (offers, plan_cache): (&mut Offers<'_>, &mut PlanCache),
        job: (usize, &Job<'_>),
        pods: &Pods,
    ) -> Pods {
        let (pass, mut whole) = (availability.pass, self.clone());
        let exists = |source: &Source<'_>| source.tier < Tier::Speculative;
        let mut left = whole.take_from(availability, offers, plan_cache, job, pods, exists);
        for _ in 0..ROUNDS {
            if !whole.take_covered(availability, (offers, plan_cache), job, &mut left) {
                break;
            }
        }
        let (mut partly, mut rest) = (whole.clone(), left.clone());
        let has_partial = partly.take_partly_covered(availability, offers, job, &mut rest);
        let starts = [(self.clone(), pods.clone()), (whole, left)];
        let finish = |(mut attempt, left): (Self, Pods)| {
            let is_free = |source: &Source<'_>| source.tier != Tier::Victim;
            let left = attempt.take_from(availability, offers, plan_cache, job, &left, is_free);
            (attempt, left)
        };
        let all = starts.into_iter().chain(has_partial.then_some((partly, rest))).map(finish);
        let Some((best, left)) = all.min_by_key(|(attempt, left)| self.rank(pass, job.1, attempt, left))
        else {
            return pods.clone();
        };
        *self = best;
        left
    }

    /// The rank of an attempt that continues this one.
    fn rank(&self, pass: &Pass<'_>, job: &Job<'_>, attempt: &Self, left: &Pods) -> Rank {
        let new = &attempt.bins[self.bins.len()..];
        let bill = self.bill(pass, job, new.iter().filter(|bin| bin.tier == Tier::Speculative));
        (job.catalog.worth(left), new.iter().filter(|bin| bin.tier > Tier::Speculative).count(), bill)
    }

    /// What the machines of some further bins add to the fleet's bill.
    fn bill<'b>(&self, pass: &Pass<'_>, job: &Job<'_>, bins: impl Iterator<Item = &'b Bin> + Clone) -> Cost {
        let host = |bin: &Bin| pass.fleet.classes.get(bin.class).traits.consumption.as_ref();
        let mut coverage = self.allowance.coverage().cloned();
        if let Some(coverage) = &mut coverage {
            let existing = bins.clone().filter(|bin| bin.tier != Tier::Speculative);
            existing.filter_map(host).for_each(|host| coverage.count(host, -1));
        }
        let mut bill = Cost::default();
        for bin in bins {
            let part = coverage.as_mut().zip(host(bin)).map_or(1.0, |(coverage, host)| {
                let part = coverage.of_next(host);
                coverage.count(host, 1);
                part
            });
            bill = bill + job.cost(pass, bin.class, part);
        }
        bill
    }

    /// Whether the machines that `attempt` has added to this one for a job are within their common limit. Those that
    /// have been bought for it already are not given up.
    pub(super) fn keeps_shared_limit(&self, pass: &Pass<'_>, job: &Job<'_>, attempt: &Self) -> bool {
        let new = &attempt.bins[self.bins.len()..];
        let mut ranks = attempt.ranks[self.ranks.len()..].iter();
        new.iter().all(|bin| (bin.tier, ranks.next()) == (Tier::Joining, Some(&0)))
            || job.is_within_limit(pass, self.bill(pass, job, new.iter()))
    }

    /// The indices and kinds of the slots that the job may buy next, and of which the commitments cover a number that
    /// `is_enough` accepts.
    fn covered_sources(
        &mut self,
        availability: Availability<'_, '_>,
        job: &Job<'_>,
        is_enough: impl Fn(f64) -> bool,
    ) -> Vec<(usize, usize)> {
        let (pass, mut trial, mut found) = (availability.pass, self.allowance.clone(), Vec::new());
        for at in 0..self.sources.len() {
            let (prepaid, class) = (self.prepaid(pass, &self.sources[at]), self.sources[at].class);
            if prepaid > 0.0
                && is_enough(prepaid)
                && let Some(kind) = job.kind(class)
                && job.catalog.kind(kind).cost.grade() == (false, false)
                && job.may_pay(pass, class, (1.0 - prepaid).max(0.0))
                && let Some(slot) = self.sources[at].peek(availability)
                && trial.permits(pass, slot)
                && !trial.would_exceed(pass, pass.fleet.classes.get(class))
            {
                found.push((pass.fleet.rank(slot), at, kind));
            }
        }
        found.sort_unstable();
        found.into_iter().map(|(_, at, kind)| (at, kind)).collect()
    }

    /// Plans the pods on wholly covered machines, and takes the best filled ones for as long as they are covered. Returns
    /// whether it took any.
    fn take_covered(
        &mut self,
        availability: Availability<'_, '_>,
        (offers, plan_cache): (&mut Offers<'_>, &mut PlanCache),
        (number, job): (usize, &Job<'_>),
        left: &mut Pods,
    ) -> bool {
        let (pass, catalog, before) = (availability.pass, &job.catalog, self.bins.len());
        if !catalog.is_any_possible(left) {
            return false;
        }
        let sources = self.covered_sources(availability, job, |machines| machines >= 1.0);
        let mut inventory = vec![0; catalog.kind_count()];
        sources.iter().for_each(|(at, kind)| inventory[*kind] += self.sources[*at].free);
        let plan = plan_cache.plan(catalog, &inventory, left);
        let mut batches = Vec::from_iter(&plan.batches);
        batches.sort_by_key(|batch| {
            Reverse(rounded(catalog.value(&batch.pods) / catalog.kind(batch.kind).cost.weight()))
        });
        for Batch { kind, machines, pods } in batches {
            let mut wanted = *machines;
            for (at, _) in sources.iter().filter(|(_, other)| other == kind) {
                while wanted > 0
                    && self.prepaid(pass, &self.sources[*at]) >= 1.0
                    && self.buy(availability, offers, (number, job), (*at, pods), left)
                {
                    wanted -= 1;
                }
            }
        }
        self.bins.len() > before
    }

    /// Takes the one partly covered machine whose pods are worth most beyond its price. Returns whether there is one.
    fn take_partly_covered(
        &mut self,
        availability: Availability<'_, '_>,
        offers: &mut Offers<'_>,
        (number, job): (usize, &Job<'_>),
        left: &mut Pods,
    ) -> bool {
        let (pass, catalog) = (availability.pass, &job.catalog);
        let sources = self.covered_sources(availability, job, |machines| machines < 1.0);
        let loss = |(at, kind): (usize, usize)| {
            let (source, pods) = (&self.sources[at], catalog.fill(&catalog.order, kind, left));
            let cost = job.cost(pass, source.class, 1.0 - self.prepaid(pass, source));
            (!pods.is_empty()).then(|| (cost.weight() - catalog.value(&pods), at, pods))
        };
        let best = sources.into_iter().filter_map(loss).min_by(|a, b| a.0.total_cmp(&b.0));
        best.is_some_and(|(_, at, pods)| self.buy(availability, offers, (number, job), (at, &pods), left))
    }

    /// Takes the next machine of a source for some pods, if the allowance permits it.
    fn buy(
        &mut self,
        availability: Availability<'_, '_>,
        offers: &mut Offers<'_>,
        (number, job): (usize, &Job<'_>),
        (at, pods): (usize, &Fill),
        left: &mut Pods,
    ) -> bool {
        let pass = availability.pass;
        let Some(slot) = self.sources[at].peek(availability).filter(|slot| self.allowance.take(pass, *slot))
        else {
            return false;
        };
        self.sources[at].advance();
        self.open_one((pass, offers), number, ((slot, at), pods), |unit| (number, job, unit));
        pods.iter().for_each(|(unit, pods)| left[*unit] -= pods);
        true
    }
}
