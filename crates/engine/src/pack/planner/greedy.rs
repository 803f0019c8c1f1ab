//! Builds one plan for given pod values: each step buys the filled machine with the most value per cost.

use std::cell::Cell;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::fill::Filler;
use super::stock::Stock;
use crate::model::resource_vector::ResourceVector;
use crate::pack::catalog::Catalog;
use crate::pack::cost::{Cost, rounded};
use crate::pack::plan::{Batch, Fill, Plan};

/// How many of the last steps of a plan are compared with finishing on several machines of one kind.
const TAIL: usize = 8;

/// Lower is better: grade, cost per value, unrequested devices, value, kind.
type Efficiency = ((bool, bool), u64, u64, Reverse<u64>, usize);

/// The fixed inputs of the plans of one search.
pub(super) struct Greedy<'g> {
    pub(super) catalog: &'g Catalog,
    /// Added to the cost of each machine, in half nano-dollars per hour.
    pub(super) surcharge: u128,
    /// The tests of a shape against some room so far.
    pub(super) work: Cell<u64>,
    /// Beyond this much work, a step no longer looks for a better kind than the most promising one.
    pub(super) most_work: u64,
}

impl Greedy<'_> {
    pub(super) fn charge(&self, kind: usize) -> Cost {
        self.catalog.kind(kind).cost.with_surcharge(self.surcharge)
    }

    pub(super) fn cost(&self, batches: &[Batch]) -> Cost {
        batches.iter().map(|batch| self.charge(batch.kind) * batch.machines).sum()
    }

    pub(super) fn filler<'f>(&'f self, values: &'f [f64], pods: &[u64]) -> Filler<'f> {
        Filler::new(self.catalog, values, pods, &self.work)
    }

    /// The kinds that a plan for some pods begins with, in ascending order. None costs more than one machine for all pods.
    pub(super) fn candidates(&self, tops: &[usize], stock: &Stock<'_>, pods: &[u64]) -> Vec<usize> {
        let mut kinds = self.catalog.kinds.best(tops.iter().copied(), |kind| stock.has(kind));
        self.work.set(self.work.get() + kinds.len() as u64);
        let (total, fewest) = self.total(pods);
        let whole = kinds.iter().map(|kind| self.catalog.kind(*kind)).find(|kind| kind.offer.covers(&total));
        let limit = whole.filter(|_| fewest == 1).map(|kind| kind.cost);
        kinds.retain(|kind| limit.is_none_or(|limit| self.catalog.kind(*kind).cost <= limit));
        kinds
    }

    /// The greedy plan, or a cheaper one that shares its first steps and finishes on a single kind.
    pub(super) fn plan(
        &self,
        filler: &Filler<'_>,
        kinds: &[usize],
        mut stock: Stock<'_>,
        pods: &[u64],
    ) -> Plan {
        let mut kinds = kinds.to_vec();
        let mut prefix = self.steps(filler, &mut kinds, &mut stock, pods);
        let is_possible = |shape: usize| kinds.iter().any(|kind| self.catalog.holds(*kind, shape));
        let possible: Vec<bool> = (0..pods.len()).map(|at| pods[at] > 0 && is_possible(at)).collect();
        let is_complete = prefix.left.iter().zip(&possible).all(|(left, possible)| *left == 0 || !possible);
        let (steps, mut best) = (prefix.batches.len(), prefix.clone());
        let mut lowest = is_complete.then(|| self.cost(&best.batches));
        for step in (0..steps).rev() {
            let undone = prefix.remove(step, prefix.batches[step].machines);
            stock.give_back(undone.kind, undone.machines);
            if step > 0 && step + TAIL < steps {
                continue;
            }
            let rest =
                Vec::from_iter(prefix.left.iter().zip(&possible).map(|(left, is)| left * u64::from(*is)));
            let (spent, total) = (self.cost(&prefix.batches), self.total(&rest));
            self.work.set(self.work.get() + kinds.len() as u64);
            for kind in kinds.iter().copied() {
                let is_allowed = |machines: u64| {
                    lowest.is_none_or(|lowest| spent + self.charge(kind) * machines < lowest)
                        && stock.up_to(kind, machines) == machines
                };
                if self.fewest(kind, &total).is_some_and(is_allowed)
                    && self.work.get() < self.most_work
                    && let Some(finish) = on_one_kind(filler, kind, &rest, is_allowed)
                {
                    lowest = Some(spent + self.cost(&finish));
                    best = prefix.clone();
                    finish.into_iter().for_each(|batch| best.push(batch));
                }
            }
        }
        best
    }

    /// Adds to `kinds` those that take the place of the ones that run out.
    fn steps(
        &self,
        filler: &Filler<'_>,
        kinds: &mut Vec<usize>,
        stock: &mut Stock<'_>,
        pods: &[u64],
    ) -> Plan {
        let mut plan = Plan::none(pods);
        let entry = |kind: usize, pods: Fill, is_improved: bool| {
            let (cost, value) = (self.charge(kind), filler.value(&pods));
            let efficiency: Efficiency = (
                cost.grade(),
                rounded(cost.weight() / value),
                cost.unrequested(),
                Reverse(rounded(value)),
                kind,
            );
            (!pods.is_empty()).then_some(Reverse((efficiency, is_improved, pods)))
        };
        // A kind gets no better as pods are placed, so only the best one needs to be filled again.
        let mut queue: BinaryHeap<_> =
            kinds.iter().filter_map(|kind| entry(*kind, filler.quick(*kind, pods), false)).collect();
        while let Some(Reverse(((.., kind), is_improved, mut pods))) = queue.pop() {
            let is_stale = plan.repeats(&pods) == 0;
            if is_stale || !is_improved {
                pods = if is_stale {
                    filler.quick(kind, &plan.left)
                } else {
                    filler.improve(kind, &pods, &plan.left)
                };
                if self.work.get() < self.most_work || pods.is_empty() {
                    queue.extend(entry(kind, pods, !is_stale));
                    continue;
                }
            }
            // The last of equal machines is a step of its own, so that it can be merged with the remainder.
            let machines = stock.up_to(kind, (plan.repeats(&pods) - 1).max(1));
            stock.take(kind, machines);
            plan.push(Batch { kind, machines, pods: pods.clone() });
            if stock.has(kind) {
                queue.extend(entry(kind, pods, true));
                continue;
            }
            for next in self.catalog.kinds.best(self.catalog.kinds.children(kind), |kind| stock.has(kind)) {
                queue.extend(entry(next, filler.quick(next, &plan.left), false));
                kinds.push(next);
            }
        }
        plan
    }

    /// The total request of some pods, and how many machines their limits demand.
    fn total(&self, pods: &[u64]) -> (ResourceVector, u64) {
        let (mut total, mut fewest) = (ResourceVector::default(), 0);
        for (shape, pods) in self.catalog.shapes.iter().zip(pods).filter(|(_, pods)| **pods > 0) {
            total.add(&shape.request.times(i64::try_from(*pods).unwrap_or(i64::MAX)));
            fewest = pods.div_ceil(shape.limit).max(fewest);
        }
        (total, fewest)
    }

    /// A lower bound of the machines of a kind that hold a total; `None` if the kind lacks a resource.
    fn fewest(&self, kind: usize, (total, fewest): &(ResourceVector, u64)) -> Option<u64> {
        let offer = &self.catalog.kind(kind).offer;
        total.positive().try_fold(*fewest, |fewest, dimension| {
            let (wanted, offer) = (total.get(dimension).unsigned_abs(), offer.get(dimension).unsigned_abs());
            (offer > 0).then(|| wanted.div_ceil(offer).max(fewest))
        })
    }
}

/// First-fit decreasing on one kind, unless that takes more machines than are allowed.
fn on_one_kind(
    filler: &Filler<'_>,
    kind: usize,
    pods: &[u64],
    is_allowed: impl Fn(u64) -> bool,
) -> Option<Vec<Batch>> {
    let (mut plan, mut machines) = (Plan::none(pods), 0_u64);
    while plan.unserved() > 0 {
        let pods = Some(filler.in_order(kind, &plan.left)).filter(|pods| !pods.is_empty())?;
        let batch = Batch { kind, machines: plan.repeats(&pods), pods };
        machines = Some(machines.saturating_add(batch.machines)).filter(|all| is_allowed(*all))?;
        plan.push(batch);
    }
    Some(plan.batches)
}
