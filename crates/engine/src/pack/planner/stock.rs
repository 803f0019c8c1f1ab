//! The machines that a search may still take.

use std::cell::Cell;

/// The inventory of one search, by kind. It records how many machines of each kind the search ever asked for. Machines
/// beyond that number cannot affect the result, which keeps a cached plan valid while other rows buy.
pub(super) struct Inventory<'i> {
    machines: &'i [u64],
    asked: Vec<Cell<u64>>,
}

impl<'i> Inventory<'i> {
    pub(super) fn new(machines: &'i [u64]) -> Self {
        Self { machines, asked: vec![Cell::new(0); machines.len()] }
    }

    /// The kinds of which more than one machine was asked for, with that number.
    pub(super) fn asked(&self) -> Vec<(usize, u64)> {
        self.asked.iter().map(Cell::get).enumerate().filter(|(_, asked)| *asked > 1).collect()
    }
}

/// An inventory less the machines of a partial plan.
#[derive(Clone)]
pub(super) struct Stock<'i> {
    inventory: &'i Inventory<'i>,
    /// Sorted by kind. Plans use few of the kinds.
    taken: Vec<(usize, u64)>,
}

impl<'i> Stock<'i> {
    pub(super) fn new(inventory: &'i Inventory<'i>) -> Self {
        Self { inventory, taken: Vec::new() }
    }

    /// How many of `wanted` machines are available.
    pub(super) fn up_to(&self, kind: usize, wanted: u64) -> u64 {
        let (all, asked) = (self.inventory.machines[kind], &self.inventory.asked[kind]);
        if all == 0 {
            return 0;
        }
        let taken =
            self.taken.binary_search_by_key(&kind, |(kind, _)| *kind).map_or(0, |at| self.taken[at].1);
        asked.set(asked.get().max(taken.saturating_add(wanted)));
        wanted.min(all - taken)
    }

    pub(super) fn has(&self, kind: usize) -> bool {
        self.up_to(kind, 1) == 1
    }

    pub(super) fn take(&mut self, kind: usize, machines: u64) {
        *self.taken_mut(kind) += machines;
    }

    pub(super) fn give_back(&mut self, kind: usize, machines: u64) {
        *self.taken_mut(kind) -= machines;
    }

    fn taken_mut(&mut self, kind: usize) -> &mut u64 {
        let at = self.taken.binary_search_by_key(&kind, |(kind, _)| *kind).unwrap_or_else(|at| {
            self.taken.insert(at, (kind, 0));
            at
        });
        &mut self.taken[at].1
    }
}
