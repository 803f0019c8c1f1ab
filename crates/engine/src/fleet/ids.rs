//! The names of machines: their texts in one buffer, found by hash, and the byte order of all of them.

use std::hash::BuildHasher;

use bigfleet_types::MachineId;

use super::id_order::Order;
use crate::base::hash::Keyed;
use crate::base::hash_index::Index;
use crate::base::index::Slot;
use crate::base::prefetch;

/// Where a text lies in the buffer: its start and, in the low bits, its length.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Span(u64);

impl Span {
    const VACANT: Self = Self(u64::MAX);
    const LENGTH_BITS: u32 = 24;

    fn new(start: usize, length: usize) -> Self {
        Self((start as u64) << Self::LENGTH_BITS | length as u64)
    }

    fn range(self) -> std::ops::Range<usize> {
        let number = |bits: u64| usize::try_from(bits).unwrap_or(usize::MAX);
        let start = number(self.0 >> Self::LENGTH_BITS);
        start..start + number(self.0 & ((1 << Self::LENGTH_BITS) - 1))
    }
}

/// The texts of all names.
#[derive(Debug, Default)]
pub(crate) struct Names {
    texts: String,
    spans: Vec<Span>,
}

impl Names {
    /// Sets or clears the name of a slot, which may be the next one.
    pub(crate) fn set(&mut self, slot: Slot, id: Option<&str>) {
        if slot.at() == self.spans.len() {
            self.spans.push(Span::VACANT);
        }
        self.spans[slot.at()] = id.map_or(Span::VACANT, |id| Span::new(self.texts.len(), id.len()));
        self.texts.push_str(id.unwrap_or_default());
    }

    /// The name of a slot, if it has one.
    pub(crate) fn text(&self, slot: Slot) -> Option<&str> {
        let span = self.spans.get(slot.at()).filter(|span| **span != Span::VACANT)?;
        Some(&self.texts[span.range()])
    }

    /// The same as an id.
    pub(crate) fn id(&self, slot: Slot) -> Option<MachineId> {
        self.text(slot).map(MachineId::trusted)
    }
}

/// All names by slot.
#[derive(Debug, Default)]
pub(crate) struct Ids {
    names: Names,
    index: Index,
    /// Bytes of the texts that no slot names any more.
    garbage: usize,
    order: Order,
    /// Slots named since the last settling.
    fresh: Vec<Slot>,
}

impl Ids {
    /// No names, but room for a copy of these.
    pub(crate) fn capacity_for_names(&self) -> Names {
        let Names { texts, spans } = &self.names;
        Names { texts: String::with_capacity(texts.capacity()), spans: Vec::with_capacity(spans.capacity()) }
    }

    /// The name of a slot, if it has one.
    pub(crate) fn get(&self, slot: Slot) -> Option<&str> {
        self.names.text(slot)
    }

    /// The slot of a name.
    pub(crate) fn find(&self, id: &str) -> Option<Slot> {
        self.index.find(hash(id), |slot| self.text(slot.into()) == id).map(Slot::from)
    }

    /// Prefetches the names of some slots that have one.
    pub(crate) fn prefetch(&self, slots: impl Iterator<Item = Slot> + Clone) {
        let Names { texts, spans } = &self.names;
        slots.clone().for_each(|slot| prefetch::value(&spans[slot.at()]));
        slots.for_each(|slot| prefetch::slice(&texts.as_bytes()[spans[slot.at()].range()]));
    }

    /// Names a slot, the next one or one that was vacated before the last settling.
    pub(crate) fn name(&mut self, slot: Slot, id: &str) {
        self.names.set(slot, Some(id));
        self.fresh.push(slot);
        self.index.insert(hash(id), slot.into());
    }

    /// Takes the name off a slot.
    pub(crate) fn vacate(&mut self, slot: Slot) {
        self.index.remove(hash(self.text(slot)), slot.into());
        self.garbage += self.text(slot).len();
        self.names.spans[slot.at()] = Span::VACANT;
        self.order.remove(slot);
    }

    pub(crate) fn is_named(&self, slot: Slot) -> bool {
        self.names.text(slot).is_some()
    }

    /// The name of a slot that has one; empty otherwise.
    pub(crate) fn text(&self, slot: Slot) -> &str {
        self.names.text(slot).unwrap_or_default()
    }

    pub(crate) fn id(&self, slot: Slot) -> MachineId {
        MachineId::trusted(self.text(slot))
    }

    /// How many slots were ever in use.
    pub(crate) fn slots(&self) -> usize {
        self.names.spans.len()
    }

    /// How many slots have a name.
    pub(crate) fn len(&self) -> usize {
        self.index.len()
    }

    /// The named slots in the byte order of their names, once settled.
    pub(crate) fn in_order(&self) -> impl Iterator<Item = &Slot> {
        self.order.iter()
    }

    /// Those of them whose names sort after `name`.
    pub(crate) fn in_order_after(&self, name: &str) -> impl Iterator<Item = &Slot> + use<'_> {
        self.order.after(|slot| self.text(*slot) <= name).filter(|slot| **slot != Slot::NONE)
    }

    /// By slot: numbers that ascend in the order of names, once settled.
    pub(crate) fn ranks(&self) -> &[u32] {
        self.order.ranks()
    }

    /// Brings the order up to date.
    pub(crate) fn settle(&mut self) {
        self.compact();
        let mut fresh = std::mem::take(&mut self.fresh);
        fresh.retain(|slot| self.is_named(*slot));
        self.order.extend(&fresh, self.slots(), |slot| self.names.text(*slot).unwrap_or_default());
    }

    /// Moves the texts together when most of the buffer is dead.
    fn compact(&mut self) {
        if self.garbage < 1 << 16 || self.garbage * 2 < self.names.texts.len() {
            return;
        }
        let names = &mut self.names;
        let mut texts = String::with_capacity(names.texts.len() - self.garbage);
        for span in names.spans.iter_mut().filter(|span| **span != Span::VACANT) {
            let range = span.range();
            *span = Span::new(texts.len(), range.len());
            texts.push_str(&names.texts[range]);
        }
        names.texts = texts;
        self.garbage = 0;
    }
}

fn hash(id: &str) -> u64 {
    Keyed.hash_one(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(ids: &Ids) -> Vec<&str> {
        ids.in_order().map(|slot| ids.text(*slot)).collect()
    }

    #[test]
    fn names_sort_by_bytes_however_they_come_and_go() {
        let mut ids = Ids::default();
        for (position, id) in ["m-1", "m-2", "m-9"].into_iter().enumerate() {
            ids.name(Slot::new(position), id);
        }
        ids.settle();
        assert_eq!(order(&ids), ["m-1", "m-2", "m-9"]);
        ids.name(Slot::new(3), "m-5");
        ids.name(Slot::new(4), "m-10");
        ids.vacate(Slot::new(0));
        ids.settle();
        assert_eq!(order(&ids), ["m-10", "m-2", "m-5", "m-9"]);
        ids.name(Slot::new(0), "m-1");
        ids.settle();
        assert_eq!(order(&ids), ["m-1", "m-10", "m-2", "m-5", "m-9"]);
        assert!(ids.in_order().is_sorted_by_key(|slot| ids.ranks()[slot.at()]));
        assert_eq!(ids.find("m-5"), Some(Slot::new(3)));
        assert_eq!(ids.find("m-7"), None);
    }

    #[test]
    fn a_name_that_comes_after_others_went_shares_its_rank_with_nobody() {
        let mut ids = Ids::default();
        for (position, id) in ["m-1", "m-2", "m-3"].into_iter().enumerate() {
            ids.name(Slot::new(position), id);
        }
        ids.settle();
        ids.vacate(Slot::new(0));
        ids.settle();
        ids.name(Slot::new(3), "m-4");
        ids.settle();
        ids.vacate(Slot::new(1));
        ids.name(Slot::new(4), "m-35");
        ids.settle();
        assert_eq!(order(&ids), ["m-3", "m-35", "m-4"]);
        let ranks: Vec<u32> = ids.in_order().map(|slot| ids.ranks()[slot.at()]).collect();
        assert!(ranks.is_sorted_by(|a, b| a < b), "{ranks:?}");
    }

    #[test]
    fn dead_texts_do_not_pile_up() {
        let mut ids = Ids::default();
        for round in 0..100 {
            for position in 0..100 {
                ids.name(Slot::new(position), &format!("{round:0100}-{position}"));
            }
            ids.settle();
            assert_eq!(ids.len(), 100);
            assert!(ids.names.texts.len() < 200_000);
            (0..100).for_each(|position| ids.vacate(Slot::new(position)));
            ids.settle();
        }
    }
}
