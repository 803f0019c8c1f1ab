//! Plans within a fleet policy's limits.
//!
//! The cheapest plan may need more machines than a limit allows where fewer, larger ones would hold all pods. So a plan
//! that does not fit is compared with one for each kind of machine, and the one that holds the most pods wins.

use std::sync::Arc;

use super::cache::PlanCache;
use super::plan::{Catalog, Plan, Pods};
use super::tiers::{self, Inventory, Tier};
use crate::base::index::Slot;
use crate::pass::{Allowance, Pass};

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
        let mut kinds: Vec<usize> =
            stocks.iter().filter(|stock| stock.free > 0).map(|stock| stock.kind).collect();
        kinds.dedup();
        let candidates = [None].into_iter().chain(kinds.into_iter().map(Some)).map(|kind| {
            let counts = self.candidate(stocks, &used, kind, allowance.clone());
            let (inventory, plan) = self.plan(stocks, &counts);
            (tiers::rank(self.catalog, &inventory, &plan), counts)
        });
        let best = candidates.min_by_key(|(rank, _)| *rank).map(|(_, counts)| counts).unwrap_or_default();
        stocks.iter_mut().zip(best).for_each(|(stock, count)| stock.free = count);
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
        let mut used = self.plan(stocks, &counts).1.used(self.catalog.kinds.len());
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
        (inventory.clone(), self.plan_cache.plan(self.catalog, inventory, self.pods))
    }
}
