//! Machine ids: stored in one buffer, indexed by hash, and kept in byte order.

use std::hash::BuildHasher;

use bigfleet_types::MachineId;
use hashbrown::HashTable;

use super::id_order::Order;
use crate::base::hash::Keyed;
use crate::base::index::Slot;

/// The location of an id in the buffer: its start in the high bits and its length in the low bits.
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

/// The id strings, by slot. Unlike the append-only `Strings`, an entry can be replaced or removed.
#[derive(Debug, Default)]
pub(crate) struct Names {
    texts: String,
    spans: Vec<Span>,
}

impl Names {
    /// Sets or clears the id of an existing slot or of the next one.
    pub(crate) fn set(&mut self, slot: Slot, id: Option<&str>) {
        if slot.at() == self.spans.len() {
            self.spans.push(Span::VACANT);
        }
        self.spans[slot.at()] = id.map_or(Span::VACANT, |id| Span::new(self.texts.len(), id.len()));
        self.texts.push_str(id.unwrap_or_default());
    }

    /// The id of a slot, if it has one.
    pub(crate) fn text(&self, slot: Slot) -> Option<&str> {
        let span = self.spans.get(slot.at()).filter(|span| **span != Span::VACANT)?;
        Some(&self.texts[span.range()])
    }

    /// [`Self::text`] as a `MachineId`.
    pub(crate) fn id(&self, slot: Slot) -> Option<MachineId> {
        self.text(slot).map(MachineId::trusted)
    }
}

/// The ids of all machines, with lookup in both directions.
#[derive(Debug, Default)]
pub(crate) struct Ids {
    names: Names,
    index: HashTable<Slot>,
    /// The bytes of the buffer that belong to removed ids.
    garbage: usize,
    order: Order,
    /// The slots added since the last [`Self::settle`].
    fresh: Vec<Slot>,
}

impl Ids {
    /// An empty list with the capacity for a copy of the ids.
    pub(crate) fn capacity_for_names(&self) -> Names {
        let Names { texts, spans } = &self.names;
        Names { texts: String::with_capacity(texts.capacity()), spans: Vec::with_capacity(spans.capacity()) }
    }

    /// The id of a slot, if it has one.
    pub(crate) fn get(&self, slot: Slot) -> Option<&str> {
        self.names.text(slot)
    }

    /// The slot of an id.
    pub(crate) fn find(&self, id: &str) -> Option<Slot> {
        self.index.find(hash(id), |slot| self.text(*slot) == id).copied()
    }

    /// Assigns an id to the next slot, or to one that was vacated before the last [`Self::settle`].
    pub(crate) fn name(&mut self, slot: Slot, id: &str) {
        self.names.set(slot, Some(id));
        self.fresh.push(slot);
        self.index.insert_unique(hash(id), slot, |slot| hash(self.names.text(*slot).unwrap_or_default()));
    }

    /// Removes the id of a slot.
    pub(crate) fn vacate(&mut self, slot: Slot) {
        if let Ok(entry) = self.index.find_entry(hash(self.text(slot)), |other| *other == slot) {
            entry.remove();
        }
        self.garbage += self.text(slot).len();
        self.names.spans[slot.at()] = Span::VACANT;
        self.order.remove(slot);
    }

    pub(crate) fn is_named(&self, slot: Slot) -> bool {
        self.names.text(slot).is_some()
    }

    /// The id of a slot; empty for a vacant one.
    pub(crate) fn text(&self, slot: Slot) -> &str {
        self.names.text(slot).unwrap_or_default()
    }

    pub(crate) fn id(&self, slot: Slot) -> MachineId {
        MachineId::trusted(self.text(slot))
    }

    /// The number of slots, used or vacant.
    pub(crate) fn slots(&self) -> usize {
        self.names.spans.len()
    }

    /// The number of ids.
    pub(crate) fn len(&self) -> usize {
        self.index.len()
    }

    /// The occupied slots in the byte order of their ids, as of the last [`Self::settle`].
    pub(crate) fn in_order(&self) -> impl Iterator<Item = &Slot> {
        self.order.iter()
    }

    /// The part of [`Self::in_order`] whose ids sort after `name`.
    pub(crate) fn in_order_after(&self, name: &str) -> impl Iterator<Item = &Slot> + use<'_> {
        self.order.after(|slot| self.text(*slot) <= name).filter(|slot| **slot != Slot::NONE)
    }

    /// By slot: a number that ascends with the id, as of the last [`Self::settle`].
    pub(crate) fn ranks(&self) -> &[u32] {
        self.order.ranks()
    }

    /// Adds the new ids to the order.
    pub(crate) fn settle(&mut self) {
        self.compact();
        let mut fresh = std::mem::take(&mut self.fresh);
        fresh.retain(|slot| self.is_named(*slot));
        self.order.extend(&fresh, self.slots(), |slot| self.names.text(*slot).unwrap_or_default());
    }

    /// Compacts the buffer when most of it is garbage.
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
