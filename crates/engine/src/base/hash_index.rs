//! An open-addressing hash table with linear probing, from the hash of a string to its number.
//!
//! Each entry stores part of the hash beside the number, so a lookup costs one cache miss and growing reads
//! no string.

/// The low bits of a hash, and the number that it maps to.
#[derive(Debug, Clone, Copy)]
struct Entry {
    hash: u32,
    number: u32,
}

impl Entry {
    const VACANT: Self = Self { hash: 0, number: u32::MAX };

    fn is_vacant(self) -> bool {
        self.number == u32::MAX
    }
}

/// The table. Its load factor is at most 3/4.
#[derive(Debug, Default)]
pub(crate) struct Index {
    /// The length is zero or a power of two.
    entries: Vec<Entry>,
    len: usize,
}

impl Index {
    const LEAST: usize = 16;

    /// The number of entries.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// A number with this hash for which `is_match` holds.
    pub(crate) fn find(&self, hash: u64, is_match: impl Fn(u32) -> bool) -> Option<u32> {
        self.position(hash, is_match).map(|at| self.entries[at].number)
    }

    /// Adds a number.
    pub(crate) fn insert(&mut self, hash: u64, number: u32) {
        if (self.len + 1) * 4 > self.entries.len() * 3 {
            self.grow();
        }
        self.put(Entry { hash: low(hash), number });
        self.len += 1;
    }

    /// Removes a number with backward-shift deletion.
    pub(crate) fn remove(&mut self, hash: u64, number: u32) {
        let Some(mut hole) = self.position(hash, |other| other == number) else { return };
        self.len -= 1;
        let mut at = self.next(hole);
        while !self.entries[at].is_vacant() {
            let entry = self.entries[at];
            if self.distance(self.home(entry.hash), at) >= self.distance(hole, at) {
                self.entries[hole] = entry;
                hole = at;
            }
            at = self.next(at);
        }
        self.entries[hole] = Entry::VACANT;
    }

    fn position(&self, hash: u64, is_match: impl Fn(u32) -> bool) -> Option<usize> {
        let hash = low(hash);
        let mut at = self.home(hash);
        loop {
            // `get` also handles the empty table.
            let entry = self.entries.get(at).filter(|entry| !entry.is_vacant())?;
            if entry.hash == hash && is_match(entry.number) {
                return Some(at);
            }
            at = self.next(at);
        }
    }

    fn put(&mut self, entry: Entry) {
        let mut at = self.home(entry.hash);
        while !self.entries[at].is_vacant() {
            at = self.next(at);
        }
        self.entries[at] = entry;
    }

    fn grow(&mut self) {
        let more = vec![Entry::VACANT; (self.entries.len() * 2).max(Self::LEAST)];
        let known = std::mem::replace(&mut self.entries, more);
        known.into_iter().filter(|entry| !entry.is_vacant()).for_each(|entry| self.put(entry));
    }

    /// The first position probed for a hash.
    fn home(&self, hash: u32) -> usize {
        hash as usize & self.entries.len().wrapping_sub(1)
    }

    fn next(&self, at: usize) -> usize {
        (at + 1) & self.entries.len().wrapping_sub(1)
    }

    /// The number of probes from one position to another.
    fn distance(&self, from: usize, to: usize) -> usize {
        to.wrapping_sub(from) & self.entries.len().wrapping_sub(1)
    }
}

/// The bits of a hash that are stored.
#[allow(clippy::cast_possible_truncation, reason = "the rest is not needed")]
fn low(hash: u64) -> u32 {
    hash as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Few distinct hashes, so that probe sequences overlap and wrap around the end of the table.
    fn hash(position: usize) -> u64 {
        (position as u64 * 7) % 24 + (1 << 32) - 4
    }

    #[test]
    fn numbers_are_found_however_others_come_and_go() {
        let mut index = Index::default();
        let mut there = [false; 100];
        for step in 0..10_000 {
            let position = step * step % 101 * 37 % 100;
            let number = u32::try_from(position).unwrap();
            if there[position] {
                index.remove(hash(position), number);
            } else {
                index.insert(hash(position), number);
            }
            there[position] = !there[position];
            assert_eq!(index.len(), there.iter().filter(|there| **there).count());
            for (position, there) in there.iter().enumerate() {
                let found = index.find(hash(position), |number| number as usize == position);
                assert_eq!(found.is_some(), *there, "{position} after {step} steps");
            }
        }
    }

    #[test]
    fn nothing_is_found_in_an_empty_index() {
        let mut index = Index::default();
        index.remove(3, 3);
        assert_eq!(index.find(3, |_| true), None);
    }
}
