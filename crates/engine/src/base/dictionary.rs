//! A string interner for millions of strings, with one buffer for all of them.

use std::hash::BuildHasher;

use hashbrown::HashTable;

use super::hash::Keyed;

/// A list of byte strings in one buffer.
#[derive(Debug, Clone, Default)]
pub(crate) struct Strings {
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

impl Strings {
    /// An empty list with the capacity of `other`.
    pub(crate) fn with_capacity_for(other: &Self) -> Self {
        Self {
            bytes: Vec::with_capacity(other.bytes.capacity()),
            ends: Vec::with_capacity(other.ends.capacity()),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.ends.len()
    }

    pub(crate) fn push(&mut self, text: &[u8]) {
        self.bytes.extend_from_slice(text);
        self.ends.push(self.bytes.len());
    }

    pub(crate) fn get(&self, at: usize) -> &[u8] {
        &self.bytes[at.checked_sub(1).map_or(0, |before| self.ends[before])..self.ends[at]]
    }

    pub(crate) fn clear(&mut self) {
        self.bytes.clear();
        self.ends.clear();
    }
}

/// Distinct strings, numbered from 0 in insertion order.
#[derive(Debug, Default)]
pub(crate) struct Dictionary {
    texts: Strings,
    index: HashTable<u32>,
}

impl Dictionary {
    /// All strings, by number.
    pub(crate) fn texts(&self) -> &Strings {
        &self.texts
    }

    pub(crate) fn len(&self) -> usize {
        self.index.len()
    }

    pub(crate) fn find(&self, text: &[u8]) -> Option<u32> {
        self.find_hashed(text, hash(text))
    }

    /// The number of a string, which is added if it is new.
    pub(crate) fn intern(&mut self, text: &[u8]) -> u32 {
        self.intern_hashed(text, hash(text))
    }

    fn find_hashed(&self, text: &[u8], hash: u64) -> Option<u32> {
        self.index.find(hash, |number| self.texts.get(*number as usize) == text).copied()
    }

    #[inline]
    fn intern_hashed(&mut self, text: &[u8], hash: u64) -> u32 {
        self.find_hashed(text, hash).unwrap_or_else(|| self.add(text, hash))
    }

    #[inline(never)]
    fn add(&mut self, text: &[u8], hash: u64) -> u32 {
        let number = u32::try_from(self.len()).unwrap_or(u32::MAX);
        self.texts.push(text);
        self.index.insert_unique(hash, number, |number| self::hash(self.texts.get(*number as usize)));
        number
    }
}

fn hash(text: &[u8]) -> u64 {
    Keyed.hash_one(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn equal_texts_and_no_others_share_a_number(texts in proptest::collection::vec("[ab]{0,5}", 0..200)) {
            let mut dictionary = Dictionary::default();
            for text in &texts {
                let number = dictionary.intern(text.as_bytes());
                assert_eq!(dictionary.texts().get(number as usize), text.as_bytes());
                assert_eq!(dictionary.find(text.as_bytes()), Some(number));
            }
            assert_eq!(dictionary.len(), std::collections::BTreeSet::from_iter(texts).len());
        }
    }
}
