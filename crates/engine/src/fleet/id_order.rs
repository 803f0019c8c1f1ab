//! Keeps slots sorted by id in a packed memory array (a sorted array with gaps).
//!
//! A slot's position is its rank, so comparing two ids is comparing two integers. An insertion or removal
//! moves O(log² n) other slots, amortised.

use std::ops::Range;

use crate::base::buffers::grow_column;
use crate::base::index::Slot;
use crate::base::sorted::merge_tail;

/// The size of the smallest window that is rebalanced.
const LEAF: usize = 16;

/// The whole array is laid out again when more than one id in this many is new.
const BULK: usize = 64;

/// The sorted array and its inverse.
#[derive(Debug, Default)]
pub(super) struct Order {
    /// [`Slot::NONE`] in the gaps.
    positions: Vec<Slot>,
    /// By slot: its position, if it has one.
    ranks: Vec<u32>,
    len: usize,
}

impl Order {
    pub(super) fn iter(&self) -> impl Iterator<Item = &Slot> {
        self.within(0..self.positions.len())
    }

    /// The positions after the last slot that `is_before`, including gaps.
    pub(super) fn after(&self, is_before: impl Fn(&Slot) -> bool) -> std::slice::Iter<'_, Slot> {
        self.positions[self.search(is_before)..].iter()
    }

    pub(super) fn ranks(&self) -> &[u32] {
        &self.ranks
    }

    /// Removes a slot if it is present. Searches cross gaps, so gaps must stay short: the smallest enclosing
    /// window that is dense enough is rebalanced. The required density grows with the window from 1/16 to
    /// 1/4.
    pub(super) fn remove(&mut self, slot: Slot) {
        let rank = self.ranks.get(slot.at()).map(|rank| *rank as usize);
        let Some(at) = rank.filter(|at| self.positions.get(*at) == Some(&slot)) else { return };
        self.positions[at] = Slot::NONE;
        self.len -= 1;
        match self.window(at, |taken, size, share| 16 * taken >= size + 3 * share) {
            Some(window) if window.len() <= LEAF => {}
            Some(window) => self.spread(&self.within(window.clone()).copied().collect::<Vec<_>>(), window),
            None => self.lay_out(&self.iter().copied().collect::<Vec<_>>()),
        }
    }

    /// Inserts slots, all of which are below `slots`.
    pub(super) fn extend<'n>(&mut self, fresh: &[Slot], slots: usize, name: impl Fn(&Slot) -> &'n str) {
        grow_column(&mut self.ranks, slots, 0);
        let are_few = fresh.len() * BULK <= self.len;
        let inserted = fresh.iter().take_while(|slot| are_few && self.insert(**slot, &name)).count();
        if inserted < fresh.len() {
            let mut all: Vec<Slot> = self.iter().chain(&fresh[inserted..]).copied().collect();
            merge_tail(&mut all, self.len, |a, b| name(a).cmp(name(b)));
            self.lay_out(&all);
        }
    }

    /// Inserts a slot by rebalancing the smallest enclosing window with enough room. The share that must stay
    /// empty grows with the window up to 1/4. Returns false if there is no such window.
    fn insert<'n>(&mut self, slot: Slot, name: impl Fn(&Slot) -> &'n str) -> bool {
        let at = self.search(|other| name(other) < name(&slot));
        let Some(window) = self.window(at, |taken, size, share| taken < size - share / 4) else {
            return false;
        };
        let slots = self.within(window.start..at).chain([&slot]).chain(self.within(at..window.end));
        self.spread(&slots.copied().collect::<Vec<_>>(), window);
        self.len += 1;
        true
    }

    /// The smallest window around a position for which `suits(taken, size, share)` holds. `share` grows from
    /// 0 for a leaf to `size` for the whole array.
    fn window(&self, at: usize, suits: impl Fn(usize, usize, usize) -> bool) -> Option<Range<usize>> {
        let all = self.positions.len();
        let levels = all.div_ceil(LEAF).next_power_of_two().ilog2().max(1) as usize;
        (0..=levels).find_map(|level| {
            let start = at.min(all - 1) / (LEAF << level) * (LEAF << level);
            let window = start..(start + (LEAF << level)).min(all);
            suits(self.within(window.clone()).count(), window.len(), window.len() * level / levels)
                .then_some(window)
        })
    }

    fn lay_out(&mut self, all: &[Slot]) {
        self.len = all.len();
        self.positions = vec![Slot::NONE; self.len + self.len / 2];
        self.spread(all, 0..self.positions.len());
    }

    /// The position after the last slot that `is_before`.
    fn search(&self, is_before: impl Fn(&Slot) -> bool) -> usize {
        let (mut low, mut high) = (0, self.positions.len());
        while low < high {
            let middle = low.midpoint(high);
            match (middle..high).find(|at| self.positions[*at] != Slot::NONE) {
                Some(at) if is_before(&self.positions[at]) => low = at + 1,
                _ => high = middle,
            }
        }
        low
    }

    fn within(&self, window: Range<usize>) -> impl Iterator<Item = &Slot> {
        self.positions[window].iter().filter(|slot| **slot != Slot::NONE)
    }

    fn spread(&mut self, slots: &[Slot], window: Range<usize>) {
        self.positions[window.clone()].fill(Slot::NONE);
        for (number, slot) in slots.iter().enumerate() {
            let at = window.start + number * window.len() / slots.len();
            self.positions[at] = *slot;
            // Memory runs out long before 2^32 positions.
            self.ranks[slot.at()] = u32::try_from(at).unwrap_or(u32::MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn neighbours_that_go_leave_no_long_gap() {
        let names: Vec<String> = (0..3000).map(|n| format!("{n:04}")).collect();
        let (mut order, slots) = (Order::default(), (0..3000).map(Slot::new).collect::<Vec<_>>());
        order.extend(&slots, slots.len(), |slot| &names[slot.at()]);
        for gone in 100..slots.len() {
            order.remove(slots[gone]);
            assert!(order.iter().eq(slots[..100].iter().chain(&slots[gone + 1..])));
            assert!(
                order.positions.split(|slot| *slot != Slot::NONE).all(|gap| gap.len() < 2 * LEAF),
                "after {gone}"
            );
        }
    }

    /// The ids ascend, descend, crowd into one gap, or are scattered. Every third one is removed again.
    #[test]
    fn a_name_that_comes_finds_its_place_and_moves_few_others() {
        const NUMBER: usize = 4000;
        let patterns: [fn(usize) -> usize; 4] =
            [|n| n, |n| NUMBER - n, |n| if n % 2 == 0 { n } else { 9999 - n }, |n| n * 7919 % 9973];
        for pattern in patterns {
            let names: Vec<String> = (0..NUMBER).map(|n| format!("{:04}", pattern(n))).collect();
            let (mut order, mut expected, mut moved) = (Order::default(), BTreeMap::new(), 0);
            for n in 0..NUMBER {
                let before = order.ranks.clone();
                order.extend(&[Slot::new(n)], n + 1, |slot| &names[slot.at()]);
                expected.insert(&names[n], Slot::new(n));
                if n % 3 == 0 {
                    order.remove(Slot::new(n / 2));
                    expected.remove(&names[n / 2]);
                }
                moved += before.iter().zip(&order.ranks).filter(|(a, b)| a != b).count();
                assert!(order.iter().eq(expected.values()), "after {n}");
                assert!(order.iter().map(|slot| order.ranks[slot.at()]).is_sorted_by(|a, b| a < b));
            }
            assert!(moved < 150 * NUMBER, "{moved} moves");
        }
    }
}
