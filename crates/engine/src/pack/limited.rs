//! Plans within a fleet policy's limits.
//!
//! The cheapest plan may need more machines than a limit allows where fewer, larger ones would hold all pods. So a plan
//! that does not fit is compared with one for each kind of machine, and the one that holds the most pods wins.

use std::sync::Arc;

use super::cache::PlanCache;
use super::catalog::Catalog;
use super::cost::Cost;
use super::plan::{Batch, Plan, Pods};
use super::tier::Tier;
use super::tiers::{self, Inventory};
use crate::base::index::Slot;
use crate::pass::{Allowance, Pass};

/// How many kinds are tried alone. A catalogue may have thousands, and each costs two plans.
const KINDS_TRIED: usize = 16;

/// Available machines that are alike for a job and for its allowance.
pub(super) struct Stock {
    pub(super) kind: usize,
    pub(super) tier: Tier,
    pub(super) rank: usize,
    /// The first one.
    pub(super) slot: Slot,
    /// The index of their source.
    pub(super) source: usize,
    pub(super) free: u64,
}

/// The search for one job's plan.
pub(super) struct Limited<'l, 'a> {
    pub(super) pass: &'l Pass<'a>,
    pub(super) catalog: &'l Arc<Catalog>,
    pub(super) plan_cache: &'l mut PlanCache,
    pub(super) pods: &'l Pods,
}

impl Limited<'_, '_> {
    /// Lowers `free` until every plan that the job would make over the stocks fits the allowance, which is not spent.
    pub(super) fn restrict(&mut self, stocks: &mut [Stock], allowance: &mut Allowance) {
        let pass = self.pass;
        stocks
            .sort_unstable_by_key(|stock| (stock.kind, stock.tier, stock.rank, pass.fleet.rank(stock.slot)));
        for stock in stocks.iter_mut() {
            if !self.catalog.holds_any(stock.kind, self.pods) || !allowance.permits(pass, stock.slot) {
                stock.free = 0;
            }
        }
        let used = self.used(stocks, |stock| stock.free);
        let mut trial = allowance.clone();
        if stocks.iter().zip(&used).all(|(stock, used)| trial.take_like(pass, stock.slot, *used) == *used) {
            return self.pin_unequal(stocks, &used, allowance);
        }
        allowance.learn_from(&trial);
        let mut kinds: Vec<&[Stock]> = stocks.chunk_by(|a, b| a.kind == b.kind).collect();
        kinds.retain(|stocks| stocks.iter().any(|stock| stock.free > 0));
        if kinds.len() > KINDS_TRIED {
            kinds.sort_by_cached_key(|stocks| self.estimate(stocks, allowance.clone()));
        }
        let kinds = Vec::from_iter(kinds.iter().take(KINDS_TRIED).map(|stocks| stocks[0].kind));
        let candidates = [None].into_iter().chain(kinds.into_iter().map(Some)).map(|kind| {
            let counts = self.candidate(stocks, &used, kind, allowance.clone());
            let (inventory, plan) = self.plan(stocks, &counts);
            (tiers::rank(self.catalog, &inventory, &plan), counts)
        });
        let best = candidates.min_by_key(|(rank, _)| *rank).map(|(_, counts)| counts).unwrap_or_default();
        stocks.iter_mut().zip(best).for_each(|(stock, count)| stock.free = count);
    }

    /// Lower is better: what first-fit decreasing on the permitted machines of one kind leaves, and what they cost.
    fn estimate(&self, stocks: &[Stock], mut allowance: Allowance) -> (u64, Cost) {
        let (catalog, kind, mut plan) = (self.catalog, stocks[0].kind, Plan::none(self.pods));
        let mut permitted: u64 =
            stocks.iter().map(|stock| allowance.take_like(self.pass, stock.slot, stock.free)).sum();
        while permitted > 0 && catalog.holds_any(kind, &plan.left) {
            let pods = catalog.fill(&catalog.order, kind, &plan.left);
            let machines = plan.repeats(&pods).min(permitted);
            permitted -= machines;
            plan.push(Batch { kind, machines, pods });
        }
        (catalog.worth(&plan.left), catalog.kind(kind).cost * plan.machines())
    }

    /// Equal stocks are merged by machine id. If they cost the allowance different amounts, only the split that was
    /// checked is known to fit.
    fn pin_unequal(&self, stocks: &mut [Stock], used: &[u64], allowance: &Allowance) {
        let mut used = used.iter();
        for equals in stocks.chunk_by_mut(|a, b| (a.kind, a.tier, a.rank) == (b.kind, b.tier, b.rank)) {
            let charge = |stock: &Stock| allowance.charge_for(self.pass, stock.slot);
            let is_uniform = equals.iter().all(|stock| charge(stock) == charge(&equals[0]));
            for (stock, used) in equals.iter_mut().zip(used.by_ref()).filter(|_| !is_uniform) {
                stock.free = *used;
            }
        }
    }

    /// By stock, as many machines as the allowance permits: first those of the plan on `kind` alone, then those of the
    /// cheapest plan. Machines that exist go before purchases, so that one bought for this plan is not replaced.
    fn candidate(
        &mut self,
        stocks: &[Stock],
        cheapest: &[u64],
        kind: Option<usize>,
        mut left: Allowance,
    ) -> Vec<u64> {
        let alone = self.used(stocks, |stock| if Some(stock.kind) == kind { stock.free } else { 0 });
        let is_counted = |stock: &Stock| left.charge_for(self.pass, stock.slot).is_none();
        let mut counts: Vec<u64> =
            stocks.iter().map(|stock| if is_counted(stock) { stock.free } else { 0 }).collect();
        for exists in [true, false] {
            for wanted in [&alone[..], cheapest] {
                for (at, stock) in
                    stocks.iter().enumerate().filter(|(_, stock)| (stock.tier < Tier::Speculative) == exists)
                {
                    counts[at] +=
                        left.take_like(self.pass, stock.slot, wanted[at].saturating_sub(counts[at]));
                }
            }
        }
        counts
    }

    /// By stock, the machines of the plan over `available` machines of each.
    fn used(&mut self, stocks: &[Stock], available: impl Fn(&Stock) -> u64) -> Vec<u64> {
        let mut counts: Vec<u64> = stocks.iter().map(available).collect();
        let mut used = self.plan(stocks, &counts).1.used(self.catalog.kind_count());
        for (stock, count) in stocks.iter().zip(&mut counts) {
            *count = used[stock.kind].min(*count);
            used[stock.kind] -= *count;
        }
        counts
    }

    fn plan(&mut self, stocks: &[Stock], counts: &[u64]) -> (Inventory, Arc<Plan>) {
        let mut inventory = Inventory::default();
        for (stock, count) in stocks.iter().zip(counts) {
            tiers::stock(&mut inventory, self.catalog, (stock.tier, stock.kind), *count);
        }
        let plan = tiers::plan(self.plan_cache, self.catalog, &inventory, self.pods);
        (inventory, plan)
    }
}
