//! Plans a purchase together with later rows that differ only in their devices.
//!
//! A machine with GPUs often has cheap CPUs to spare. Whether the larger one is worth its price shows only when the pods
//! without GPUs are in the same plan.

use std::sync::Arc;

use super::attempt::Attempt;
use super::bin::Load;
use super::cache::PlanCache;
use super::catalog::Catalog;
use super::job::Job;
use super::offer::Offers;
use super::plan::{Plan, Pods};
use super::source::Availability;
use super::tier::Tier;
use crate::pass::Pass;

/// A job's unserved pods, and those of its companions.
pub(super) struct Companions {
    catalog: Arc<Catalog>,
    pods: Pods,
    /// By shape of `catalog`: the number of a job and its unit. The buying job comes first.
    units: Vec<(usize, usize)>,
}

impl Companions {
    /// `None` if the job has no companion with pods to place.
    pub(super) fn of(
        jobs: &[Job<'_>],
        number: usize,
        left: &Pods,
        plan_cache: &mut PlanCache,
    ) -> Option<Self> {
        let job = &jobs[number];
        let is_single = |job: &Job<'_>| !job.is_gang() && !job.is_replacement();
        let (at, other) = jobs.iter().enumerate().skip(number + 1).find(|(_, other)| {
            other.row.profile == job.row.profile
                && (&other.overheads, &other.row.overhead_terms, other.pool)
                    == (&job.overheads, &job.row.overhead_terms, job.pool)
                && other.requested != job.requested
                && is_single(other)
        })?;
        let mut more = other.left.clone();
        other.kept.subtract_from(&mut more);
        if !is_single(job) || !other.catalog.is_any_possible(&more) {
            return None;
        }
        let shapes = job.catalog.shapes.iter().chain(&other.catalog.shapes).cloned().collect();
        let units = |number: usize, count: usize| (0..count).map(move |unit| (number, unit));
        Some(Self {
            catalog: plan_cache.catalog(shapes, job.demand.steered, &job.kinds),
            units: units(number, left.len()).chain(units(at, more.len())).collect(),
            pods: left.iter().copied().chain(more).collect(),
        })
    }

    pub(super) fn demand(&self) -> (&Arc<Catalog>, &Pods) {
        (&self.catalog, &self.pods)
    }

    /// Whether all machines would be bought freely. Otherwise the companions must not take what is left for their turn.
    pub(super) fn may_buy(&self, pass: &Pass<'_>, attempt: &Attempt<'_>, job: &Job<'_>) -> bool {
        let mut others = attempt
            .sources
            .iter()
            .filter(|source| !matches!(source.tier, Tier::Speculative | Tier::Borrowed));
        !attempt.allowance.restricts_acquisition()
            && !attempt.has_prepaid(pass, job)
            && !others.any(|source| {
                job.kind(source.class).is_some_and(|kind| self.catalog.holds_any(kind, &self.pods))
            })
    }

    /// Takes the machines of the joint plan that hold pods of the buying job. Returns the pods on them.
    pub(super) fn buy(
        &self,
        availability: Availability<'_, '_>,
        (offers, plan_cache): (&mut Offers<'_>, &mut PlanCache),
        attempt: &mut Attempt<'_>,
        jobs: &[Job<'_>],
    ) -> Vec<Load> {
        let (number, before) = (self.units[0].0, attempt.bins.len());
        let usable =
            attempt.usable(availability.pass, &jobs[number], |source| source.tier == Tier::Speculative);
        let mut inventory = vec![0; self.catalog.kind_count()];
        usable.iter().for_each(|(kind, at)| inventory[*kind] += attempt.sources[*at].free);
        let mut plan = Plan::clone(&plan_cache.plan(&self.catalog, &inventory, &self.pods));
        // In a shortage, the job goes first.
        if self.catalog.is_any_possible(&plan.left) {
            return Vec::new();
        }
        plan.batches.retain(|batch| batch.pods.iter().any(|(shape, _)| self.units[*shape].0 == number));
        let unit_of = |shape: usize| (self.units[shape].0, &jobs[self.units[shape].0], self.units[shape].1);
        attempt.take_planned(availability, offers, (number, &plan, usable), unit_of);
        attempt.bins[before..].iter().flat_map(|bin| bin.loads.iter().copied()).collect()
    }
}
