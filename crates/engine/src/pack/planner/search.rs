//! Improves on the greedy plan: first by correcting the pods' values, then by planning a few machines at a time again.

use std::cell::Cell;

use bigfleet_types::chance::{Rng as _, Seeded};

use super::greedy::Greedy;
use super::stock::Stock;
use crate::pack::catalog::Catalog;
use crate::pack::cost::{Cost, rounded};
use crate::pack::plan::{Batch, Plan};

/// The tests of a shape against some room that one search may spend on improvements: a few milliseconds.
const WORK: u64 = 400_000;
/// How many greedy plans are built, each with the values corrected by the one before.
const ROUNDS: usize = 8;
/// The most machines that are planned again together.
const PART: u64 = 8;
/// Planning parts ends after this many tries without a gain for each batch, up to [`PART`] batches.
const TRIES_PER_BATCH: u64 = 3;
/// A part begins with the least efficient of this many random batches.
const DRAWS: usize = 4;
/// The share by which values are varied for a part.
const NOISE: f64 = 0.2;

/// One search, with one surcharge for each machine.
pub(super) struct Search<'s> {
    greedy: Greedy<'s>,
    /// The available kinds that no other available one makes unnecessary.
    tops: &'s [usize],
    stock: Stock<'s>,
}

impl<'s> Search<'s> {
    /// `surcharge` is in half nano-dollars per hour.
    pub(super) fn new(catalog: &'s Catalog, tops: &'s [usize], stock: Stock<'s>, surcharge: u128) -> Self {
        Self { greedy: Greedy { catalog, surcharge, work: Cell::new(0), most_work: 4 * WORK }, tops, stock }
    }

    pub(super) fn run(&self, pods: &[u64]) -> Plan {
        let (plan, values) = self.correct_values(pods);
        self.plan_parts(plan, &values)
    }

    /// Greedy plans without any improvement, which leave more room: one with mixed machines, and one first-fit decreasing.
    pub(super) fn loose_plans(&self, pods: &[u64]) -> [Plan; 2] {
        let kinds = self.greedy.candidates(self.tops, &self.stock, pods);
        let values = self.values(&kinds, pods);
        [true, false].map(|mixes| {
            let mut filler = self.greedy.filler(&values, pods);
            filler.mixes = mixes;
            self.greedy.plan(&filler, &kinds, self.stock.clone(), pods)
        })
    }

    /// Lower is better: the value of the pods without a machine, then the cost with the surcharge.
    pub(super) fn rank(&self, plan: &Plan) -> (u64, Cost) {
        (self.greedy.catalog.worth(&plan.left), self.greedy.cost(&plan.batches))
    }

    /// By shape: a pod's value on some kinds; 0 for a shape without pods.
    pub(super) fn values(&self, kinds: &[usize], pods: &[u64]) -> Vec<f64> {
        let catalog = self.greedy.catalog;
        let machines = || kinds.iter().map(|kind| (self.greedy.charge(*kind), &catalog.kind(*kind).offer));
        let shapes = catalog.shapes.iter().zip(pods);
        shapes.map(|(shape, pods)| if *pods > 0 { shape.value(machines()) } else { 0.0 }).collect()
    }

    /// What a batch costs for each unit of its pods' value.
    fn rate(&self, batch: &Batch, values: &[f64]) -> f64 {
        let value: f64 = batch.pods.iter().map(|(shape, pods)| *pods as f64 * values[*shape]).sum();
        self.greedy.charge(batch.kind).weight() / value
    }

    /// The best of several greedy plans, and the values that gave it. Each value moves halfway to what its pods paid in
    /// the last plan, so pods that are hard to place go earlier.
    fn correct_values(&self, pods: &[u64]) -> (Plan, Vec<f64>) {
        let greedy = &self.greedy;
        let kinds = greedy.candidates(self.tops, &self.stock, pods);
        let build = |values: Vec<f64>| {
            (greedy.plan(&greedy.filler(&values, pods), &kinds, self.stock.clone(), pods), values)
        };
        let mut last = build(self.values(&kinds, pods));
        if last.1.iter().filter(|value| **value > 0.0).count() <= 1 {
            return last;
        }
        let mut best = last.clone();
        for _ in (1..ROUNDS).take_while(|_| greedy.work.get() < WORK / 2) {
            let (plan, values) = &last;
            // A pod without a machine counts as having paid twice its value.
            let mut paid = Vec::from_iter(plan.left.iter().map(|left| 2.0 * *left as f64));
            for batch in &plan.batches {
                let rate = self.rate(batch, values) * batch.machines as f64;
                batch.pods.iter().for_each(|(shape, pods)| paid[*shape] += rate * *pods as f64);
            }
            let corrected = |at: usize| values[at] * (1.0 + paid[at] / pods[at].max(1) as f64) / 2.0;
            last = build((0..pods.len()).map(corrected).collect());
            if self.rank(&last.0) < self.rank(&best.0) {
                best.clone_from(&last);
            }
        }
        // Pods with a choice of machines may have taken the only ones that hold the others.
        let (plan, values) = &best;
        if plan.left.iter().zip(values).any(|(left, value)| *left > 0 && *value > 0.0) {
            let all: f64 = values.iter().zip(pods).map(|(value, pods)| value * *pods as f64).sum();
            let first = |at: usize| if plan.left[at] > 0 && values[at] > 0.0 { all } else { 0.0 };
            let other = build((0..pods.len()).map(|at| values[at] + first(at)).collect());
            if self.rank(&other.0) < self.rank(plan) {
                return other;
            }
        }
        best
    }

    /// Takes a few machines out and plans their pods again with slightly different values, for as long as that helps.
    fn plan_parts(&self, mut best: Plan, values: &[f64]) -> Plan {
        let (greedy, mut rng, mut stock) = (&self.greedy, Seeded::new(0), self.stock.clone());
        best.batches.iter().for_each(|batch| stock.take(batch.kind, batch.machines));
        let (mut tries, patience) = (0, TRIES_PER_BATCH * PART.min(best.batches.len() as u64));
        while tries < patience && greedy.work.get() < WORK {
            let (mut plan, mut freed) = (best.clone(), stock.clone());
            let old = self.take_part(&mut plan, values, &mut rng);
            old.iter().for_each(|batch| freed.give_back(batch.kind, 1));
            let vary = |value: &f64| value * (1.0 + NOISE * (rng.below(1001) as f64 / 500.0 - 1.0));
            let (varied, pods) = (Vec::from_iter(values.iter().map(vary)), &plan.left);
            let kinds = greedy.candidates(self.tops, &freed, pods);
            let part = greedy.plan(&greedy.filler(&varied, pods), &kinds, freed.clone(), pods);
            let (new, before) = (self.rank(&part), (greedy.catalog.worth(&best.left), greedy.cost(&old)));
            tries = if new < before { 0 } else { tries + 1 };
            // An equally good part may let a later one gain.
            if new <= before {
                for batch in part.batches {
                    freed.take(batch.kind, batch.machines);
                    plan.push(batch);
                }
                (best, stock) = (plan, freed);
            }
        }
        best
    }

    /// Takes single machines out of a plan: an inefficient one, and some at random.
    fn take_part(&self, plan: &mut Plan, values: &[f64], rng: &mut Seeded) -> Vec<Batch> {
        let (size, mut part) = (2 + rng.below(PART - 1), Vec::new());
        while (part.len() as u64) < size && !plan.batches.is_empty() {
            let draw = |_| usize::try_from(rng.below(plan.batches.len() as u64)).unwrap_or(0);
            let drawn = (0..if part.is_empty() { DRAWS } else { 1 }).map(draw);
            let at = drawn.max_by_key(|at| rounded(self.rate(&plan.batches[*at], values))).unwrap_or(0);
            part.push(plan.remove(at, 1));
        }
        part
    }
}
