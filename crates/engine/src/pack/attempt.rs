//! Packs jobs into given machines without claiming any, so that a gang can compare domains.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use super::bin::Bin;
use super::cache::PlanCache;
use super::job::Job;
use super::limited::{Limited, Stock};
use super::offer::Offers;
use super::plan::{Fill, Plan, Pods};
use super::source::{Availability, Source};
use super::tier::Tier;
use super::tiers::{self, Inventory};
use crate::base::index::Slot;
use crate::pass::{Allowance, Pass};

/// The machines to pack into, and the result so far.
#[derive(Default, Clone)]
pub(super) struct Attempt<'s> {
    pub(super) sources: Vec<Source<'s>>,
    /// The bins of earlier jobs, then the new ones.
    pub(super) bins: Vec<Bin>,
    /// The number of bins of earlier jobs.
    pub(super) inherited: usize,
    /// The rank of the source of each new bin.
    pub(super) ranks: Vec<usize>,
    /// Whether room on machines that are preempted for earlier jobs may be used. Set only during preemption.
    pub(super) may_wait: bool,
    /// What the fleet policy allows beyond the new bins.
    pub(super) allowance: Allowance,
}

/// A machine and the index of its source.
type Pick = (Slot, usize);

impl Attempt<'_> {
    /// Packs some pods of a job without preempting, and returns those that remain. `number` is the
    /// job's number.
    pub(super) fn pack(
        &mut self,
        availability: Availability<'_, '_>,
        offers: &mut Offers<'_>,
        plan_cache: &mut PlanCache,
        (number, job): (usize, &Job<'_>),
        pods: &Pods,
    ) -> Pods {
        let mut left = pods.clone();
        self.allowance.enter_pool(availability.pass, job.row);
        if job.is_replacement() {
            // A replacement keeps the machine that was bought for it, even if room appears elsewhere.
            let is_own = |source: &Source<'_>| (source.tier, source.rank) == (Tier::Joining, 0);
            left = self.take_from(availability, offers, plan_cache, (number, job), &left, is_own);
        }
        self.share(number, job, &mut left);
        if left.iter().any(|pods| *pods > 0) && self.has_prepaid(availability.pass, job) {
            return self.take_with_prepaid(availability, (offers, plan_cache), (number, job), &left);
        }
        self.take_from(availability, offers, plan_cache, (number, job), &left, |source| {
            source.tier != Tier::Victim
        })
    }

    /// Puts pods into the room that is left on machines already taken.
    pub(super) fn share(&mut self, number: usize, job: &Job<'_>, left: &mut Pods) {
        // A replacement is one unit for many pods, whose anti-affinity and ports are unknown here.
        let first = if job.is_replacement() && !job.demand.headroom { self.inherited } else { 0 };
        for (at, bin) in self.bins.iter_mut().enumerate().skip(first) {
            if left.iter().all(|pods| *pods == 0) {
                return;
            }
            let is_usable = !bin.is_preempted() || self.may_wait || at >= self.inherited;
            if is_usable && job.kind(bin.class).is_some() {
                job.catalog
                    .order
                    .iter()
                    .for_each(|unit| left[*unit] -= bin.take(number, job, *unit, left[*unit]));
            }
        }
    }

    /// Packs pods into the allowed sources, at the list prices of those that are bought. Returns the pods that remain.
    pub(super) fn take_from(
        &mut self,
        availability: Availability<'_, '_>,
        offers: &mut Offers<'_>,
        plan_cache: &mut PlanCache,
        (number, job): (usize, &Job<'_>),
        pods: &Pods,
        is_allowed: impl Fn(&Source<'_>) -> bool,
    ) -> Pods {
        if pods.iter().all(|pods| *pods == 0) {
            return pods.clone();
        }
        let usable = self.usable(availability.pass, job, is_allowed);
        if usable.is_empty() {
            return pods.clone();
        }
        let withheld = self.withhold_forbidden(availability, plan_cache, (job, pods), &usable);
        let mut inventory = Inventory::default();
        for (kind, source) in usable.iter().map(|(kind, at)| (*kind, &self.sources[*at])) {
            // A host that exists is no better than a new one if it takes the others over their common limit.
            let tier = if job.shares_limit() { source.tier.max(Tier::Speculative) } else { source.tier };
            tiers::stock(&mut inventory, &job.catalog, (tier, kind), source.free);
        }
        let plan = tiers::plan(plan_cache, &job.catalog, &inventory, pods);
        self.take_planned(availability, offers, (number, &plan, usable), |unit| (number, job, unit));
        withheld.into_iter().for_each(|(at, machines)| self.sources[at].free += machines);
        plan.left.clone()
    }

    /// The kinds and indices of the allowed sources that a job may use.
    pub(super) fn usable(
        &self,
        pass: &Pass<'_>,
        job: &Job<'_>,
        is_allowed: impl Fn(&Source<'_>) -> bool,
    ) -> Vec<(usize, usize)> {
        let usable = self.sources.iter().enumerate().filter(|(_, source)| is_allowed(source)).filter_map(
            |(at, source)| {
                let kind = job.kind(source.class).filter(|_| source.pool.shares_with(job.pool))?;
                // A replacement would keep a machine that joins for another row, whatever it costs.
                let is_foreign = source.rank > 0 && !job.demand.headroom;
                let is_limited = matches!(source.tier, Tier::Idle | Tier::Speculative)
                    || (is_foreign && matches!(source.tier, Tier::Joining | Tier::Borrowed));
                let is_within = || {
                    let part = if source.tier == Tier::Idle { self.part_of_idle(pass, source) } else { 1.0 };
                    job.may_pay(pass, source.class, part)
                };
                (!is_limited || is_within()).then_some((kind, at))
            },
        );
        usable.collect()
    }

    /// Takes the machines of a plan from the `usable` sources for the job `number`. `unit_of` gives the number, job and
    /// unit of each shape.
    pub(super) fn take_planned<'j, 'a: 'j>(
        &mut self,
        availability: Availability<'_, '_>,
        offers: &mut Offers<'_>,
        (number, plan, mut usable): (usize, &Plan, Vec<(usize, usize)>),
        unit_of: impl Fn(usize) -> (usize, &'j Job<'a>, usize),
    ) {
        let used = plan.used(unit_of(0).1.catalog.kind_count());
        usable.retain(|(kind, _)| used[*kind] > 0);
        usable.sort_unstable();
        for equals in usable.chunk_by(|a, b| a.0 == b.0) {
            let kind = equals[0].0;
            let mut queue = self.queue(availability, equals.iter().map(|(_, at)| *at));
            let picks: Vec<Pick> =
                (0..used[kind]).map_while(|_| self.pop(availability, &mut queue)).collect();
            picks.iter().for_each(|(slot, _)| self.allowance.spend(availability.pass, *slot));
            self.open(availability, offers, (number, plan, kind), picks, &unit_of);
        }
    }

    /// Takes the machines that the allowance has no room for out of the `usable` sources, each given with its kind.
    /// Returns their numbers by source.
    fn withhold_forbidden(
        &mut self,
        availability: Availability<'_, '_>,
        plan_cache: &mut PlanCache,
        (job, pods): (&Job<'_>, &Pods),
        usable: &[(usize, usize)],
    ) -> Vec<(usize, u64)> {
        if !self.allowance.restricts_acquisition() {
            return Vec::new();
        }
        let stock = |(kind, at): &(usize, usize)| {
            let source = &mut self.sources[*at];
            let Source { tier, rank, free, .. } = *source;
            Some(Stock { kind: *kind, tier, rank, slot: source.peek(availability)?, source: *at, free })
        };
        let mut stocks: Vec<Stock> = usable.iter().filter_map(stock).collect();
        Limited { pass: availability.pass, catalog: &job.catalog, plan_cache, pods }
            .restrict(&mut stocks, &mut self.allowance);
        let withhold = |Stock { source, free, .. }| {
            (source, std::mem::replace(&mut self.sources[source].free, free) - free)
        };
        stocks.into_iter().map(withhold).collect()
    }

    /// Packs pods into victims, the least harmful first, and returns those that remain.
    pub(super) fn preempt(
        &mut self,
        availability: Availability<'_, '_>,
        (offers, plan_cache): (&mut Offers<'_>, &mut PlanCache),
        (number, job): (usize, &Job<'_>),
        pods: &Pods,
    ) -> Pods {
        let catalog = &job.catalog;
        self.allowance.enter_pool(availability.pass, job.row);
        let kind_of = |source: &Source<'_>| job.kind(source.class).filter(|_| source.tier == Tier::Victim);
        let (mut plan, mut inventory, mut picked) =
            (Arc::new(Plan::none(pods)), vec![0; catalog.kind_count()], Vec::new());
        // The next pass plans over these machines as a set, so victims are added until such a plan holds the
        // pods.
        loop {
            let (mut left, before) = (plan.left.clone(), picked.len());
            let helps =
                |source: &Source<'_>| kind_of(source).is_some_and(|kind| catalog.holds_any(kind, &left));
            let useful: Vec<usize> = (0..self.sources.len()).filter(|at| helps(&self.sources[*at])).collect();
            let mut queue = self.queue(availability, useful.into_iter());
            while let Some(Reverse((.., slot, at))) = queue.peek().copied()
                && left.iter().any(|pods| *pods > 0)
            {
                let Some(kind) = kind_of(&self.sources[at]).filter(|kind| {
                    catalog.holds_any(*kind, &left) && self.allowance.take(availability.pass, slot)
                }) else {
                    queue.pop();
                    continue;
                };
                picked.extend(self.pop(availability, &mut queue).map(|pick| (kind, pick)));
                inventory[kind] += 1;
                catalog
                    .fill(&catalog.order, kind, &left)
                    .into_iter()
                    .for_each(|(unit, pods)| left[unit] -= pods);
            }
            if picked.len() == before {
                break;
            }
            plan = plan_cache.plan(catalog, &inventory, pods);
        }
        for (kind, used) in
            plan.used(inventory.len()).into_iter().enumerate().filter(|(kind, _)| inventory[*kind] > 0)
        {
            let mut of_kind = picked.iter().filter(|(other, _)| *other == kind).map(|(_, pick)| *pick);
            let picks = (0..used).map_while(|_| of_kind.next()).collect();
            self.open(availability, offers, (number, &plan, kind), picks, |unit| (number, job, unit));
            // Victims that the others made superfluous remain for the next job of the gang.
            for (slot, at) in of_kind {
                self.allowance.give_back(availability.pass, slot);
                let Source { class, tier, rank, .. } = self.sources[at];
                self.sources.push(Source::new(class, tier, rank, vec![slot].into()));
            }
        }
        plan.left.clone()
    }

    /// A priority queue of some sources, ordered by their first machine.
    fn queue(
        &mut self,
        availability: Availability<'_, '_>,
        sources: impl Iterator<Item = usize>,
    ) -> BinaryHeap<Head> {
        sources.filter_map(|at| self.head(availability, at)).collect()
    }

    fn head(&mut self, availability: Availability<'_, '_>, at: usize) -> Option<Head> {
        let source = &mut self.sources[at];
        let slot = source.peek(availability)?;
        Some(Reverse((source.tier, source.rank, availability.pass.fleet.rank(slot), slot, at)))
    }

    fn pop(&mut self, availability: Availability<'_, '_>, queue: &mut BinaryHeap<Head>) -> Option<Pick> {
        let Reverse((.., slot, at)) = queue.pop()?;
        self.sources[at].advance();
        queue.extend(self.head(availability, at));
        Some((slot, at))
    }

    /// Creates bins for the batches of one kind. Batches are assigned to machines by id, so the room left on
    /// a machine does not depend on its tier.
    fn open<'j, 'a: 'j>(
        &mut self,
        Availability { pass, .. }: Availability<'_, '_>,
        offers: &mut Offers<'_>,
        (number, plan, kind): (usize, &Plan, usize),
        mut picks: Vec<Pick>,
        unit_of: impl Fn(usize) -> (usize, &'j Job<'a>, usize),
    ) {
        picks.sort_unstable_by_key(|(slot, _)| pass.fleet.rank(*slot));
        let batches = plan.batches.iter().filter(|batch| batch.kind == kind);
        debug_assert_eq!(batches.clone().map(|batch| batch.machines).sum::<u64>(), picks.len() as u64);
        let loads = batches.flat_map(|batch| (0..batch.machines).map(|_| &batch.pods));
        for (pick, pods) in picks.into_iter().zip(loads) {
            self.open_one((pass, offers), number, (pick, pods), &unit_of);
        }
    }

    /// Creates the bin of one machine.
    pub(super) fn open_one<'j, 'a: 'j>(
        &mut self,
        (pass, offers): (&Pass<'_>, &mut Offers<'_>),
        number: usize,
        ((slot, at), pods): (Pick, &Fill),
        unit_of: impl Fn(usize) -> (usize, &'j Job<'a>, usize),
    ) {
        let Source { class, tier, rank, pool, .. } = self.sources[at];
        let offer = offers.of(pass, class).clone();
        let mut bin = Bin::new(slot, pass.fleet.class(slot), tier, number, offer).in_pool(pool);
        for (shape, pods) in pods {
            let (number, job, unit) = unit_of(*shape);
            let taken = bin.take(number, job, unit, *pods);
            debug_assert_eq!(taken, *pods, "a machine holds what was planned for its kind");
        }
        self.bins.push(bin);
        self.ranks.push(rank);
    }
}

/// The first machine of a source: tier, source rank, id rank, machine and source index.
type Head = Reverse<(Tier, usize, u32, Slot, usize)>;
