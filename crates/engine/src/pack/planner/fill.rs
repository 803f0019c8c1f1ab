//! Chooses the pods for one machine: a knapsack problem in several dimensions, solved by heuristics.

use std::cell::Cell;
use std::cmp::Reverse;

use smallvec::SmallVec;

use crate::pack::catalog::{Catalog, PodShape};
use crate::pack::cost::rounded;
use crate::pack::plan::Fill;

/// The shapes that have pods to place, and what each pod is worth.
pub(super) struct Filler<'f> {
    catalog: &'f Catalog,
    values: &'f [f64],
    /// The most valuable first.
    order: Vec<usize>,
    /// Counts the tests of a shape against some room.
    work: &'f Cell<u64>,
    /// Whether it looks for more than first-fit decreasing.
    pub(super) mixes: bool,
}

/// A machine that is being filled.
#[derive(Clone)]
struct Machine {
    room: SmallVec<i64, 4>,
    pods: Fill,
}

impl Machine {
    fn count(&self, shape: usize) -> u64 {
        self.pods.iter().find(|(other, _)| *other == shape).map_or(0, |(_, pods)| *pods)
    }

    /// How many pods the room holds, whatever their limit.
    fn fit(&self, shape: &PodShape) -> u64 {
        let pairs = || self.room.iter().zip(shape.request.amounts());
        if pairs().any(|(room, request)| room < request) {
            return 0;
        }
        pairs()
            .filter_map(|(room, request)| room.checked_div(*request))
            .min()
            .unwrap_or(i64::MAX)
            .unsigned_abs()
    }

    fn set(&mut self, (at, shape): (usize, &PodShape), pods: u64) {
        // Both numbers of pods fit, so nothing overflows.
        let more = pods.cast_signed() - self.count(at).cast_signed();
        self.room.iter_mut().zip(shape.request.amounts()).for_each(|(room, request)| *room -= more * request);
        self.pods.retain(|(other, _)| *other != at);
        self.pods.extend((pods > 0).then_some((at, pods)));
    }
}

impl<'f> Filler<'f> {
    pub(super) fn new(catalog: &'f Catalog, values: &'f [f64], pods: &[u64], work: &'f Cell<u64>) -> Self {
        let waiting = catalog.order.iter().copied().filter(|shape| pods[*shape] > 0 && values[*shape] > 0.0);
        let mut order = Vec::from_iter(waiting);
        order.sort_by_key(|shape| Reverse(rounded(values[*shape])));
        Self { catalog, values, order, work, mixes: true }
    }

    pub(super) fn value(&self, pods: &Fill) -> f64 {
        pods.iter().map(|(shape, pods)| *pods as f64 * self.values[*shape]).sum()
    }

    fn empty(&self, kind: usize) -> Machine {
        Machine { room: SmallVec::from(self.catalog.kind(kind).offer.amounts()), pods: Fill::new() }
    }

    /// First-fit decreasing.
    pub(super) fn in_order(&self, kind: usize, left: &[u64]) -> Fill {
        self.work.set(self.work.get() + self.order.len() as u64);
        self.catalog.fill(&self.order, kind, left)
    }

    /// The better of first-fit decreasing and mixing.
    pub(super) fn quick(&self, kind: usize, left: &[u64]) -> Fill {
        let ordered = self.in_order(kind, left);
        if !self.mixes || self.order.len() == 1 || ordered.is_empty() {
            return ordered;
        }
        let mut machine = self.empty(kind);
        self.mix(&mut machine, left, None);
        if rounded(self.value(&machine.pods)) > rounded(self.value(&ordered)) {
            machine.pods
        } else {
            ordered
        }
    }

    /// Takes the shape that would make the most of the remaining room, adds half of the pods that fit, and chooses
    /// again. Shapes that need different resources thus alternate.
    fn mix(&self, machine: &mut Machine, left: &[u64], except: Option<usize>) {
        let others = self.order.iter().copied().filter(|at| left[*at] > 0 && Some(*at) != except);
        let mut open: SmallVec<usize, 64> = others.collect();
        loop {
            self.work.set(self.work.get() + open.len() as u64);
            let mut best: Option<(f64, usize, u64)> = None;
            open.retain(|at| {
                let shape = &self.catalog.shapes[*at];
                let fit = machine.fit(shape);
                let has = if fit > 0 { machine.count(*at) } else { return false };
                let fit = fit.min(shape.limit - has);
                let (worth, more) = (fit as f64 * self.values[*at], fit.div_ceil(2).min(left[*at] - has));
                if more > 0 && best.is_none_or(|(most, ..)| worth > most) {
                    best = Some((worth, *at, has + more));
                }
                more > 0
            });
            let Some((_, at, pods)) = best else { return };
            machine.set((at, &self.catalog.shapes[at]), pods);
        }
    }

    /// Replaces one or two pods of a shape by others, as long as that adds value.
    pub(super) fn improve(&self, kind: usize, pods: &Fill, left: &[u64]) -> Fill {
        if !self.mixes {
            return pods.clone();
        }
        let mut best = self.empty(kind);
        pods.iter().for_each(|(at, pods)| best.set((*at, &self.catalog.shapes[*at]), *pods));
        for _ in 0..self.order.len() - 1 {
            let value = rounded(self.value(&best.pods));
            let fewer =
                best.pods.iter().flat_map(|(at, pods)| (1..=2.min(*pods)).map(move |n| (*at, pods - n)));
            let mut others = fewer.map(|(at, pods)| {
                let mut other = best.clone();
                other.set((at, &self.catalog.shapes[at]), pods);
                self.mix(&mut other, left, Some(at));
                other
            });
            let Some(mut better) = others.find(|other| rounded(self.value(&other.pods)) > value) else {
                break;
            };
            drop(others);
            self.mix(&mut better, left, None);
            best = better;
        }
        best.pods
    }
}
