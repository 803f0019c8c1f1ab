//! A string interner for millions of strings, with one buffer for all of them and batched lookups.

use std::hash::BuildHasher;

use smallvec::SmallVec;

use super::hash::Keyed;
use super::hash_index::Index;
use super::prefetch;

/// The largest batch for which [`Dictionary::intern_all`] does not allocate.
pub(crate) const AT_ONCE: usize = 64;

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
    index: Index,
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

    /// Interns the strings at some positions of a list. It works in stages, so that the cache misses overlap.
    pub(crate) fn intern_all(&mut self, list: &Strings, some: &[usize]) -> SmallVec<[u32; AT_ONCE]> {
        some.iter().for_each(|at| prefetch::slice(list.get(*at)));
        let hashes: SmallVec<[_; AT_ONCE]> =
            some.iter().map(|at| hash(list.get(*at))).inspect(|hash| self.index.prefetch(*hash)).collect();
        let likely = hashes.iter().filter_map(|hash| Some(self.index.find(*hash, |_| true)? as usize));
        let likely: SmallVec<[_; AT_ONCE]> =
            likely.inspect(|at| prefetch::value(&self.texts.ends[*at])).collect();
        likely.iter().for_each(|at| prefetch::slice(self.texts.get(*at)));
        some.iter().zip(&hashes).map(|(at, hash)| self.intern_hashed(list.get(*at), *hash)).collect()
    }

    fn find_hashed(&self, text: &[u8], hash: u64) -> Option<u32> {
        self.index.find(hash, |number| self.texts.get(number as usize) == text)
    }

    #[inline]
    fn intern_hashed(&mut self, text: &[u8], hash: u64) -> u32 {
        self.find_hashed(text, hash).unwrap_or_else(|| self.add(text, hash))
    }

    #[inline(never)]
    fn add(&mut self, text: &[u8], hash: u64) -> u32 {
        let number = u32::try_from(self.len()).unwrap_or(u32::MAX);
        self.texts.push(text);
        self.index.insert(hash, number);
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
        fn equal_texts_and_no_others_share_a_number(texts in proptest::collection::vec("[ab]{0,5}", 0..200), at_once in 1..99usize) {
            let (mut list, mut dictionary) = (Strings::default(), Dictionary::default());
            texts.iter().for_each(|text| list.push(text.as_bytes()));
            for some in Vec::from_iter(0..texts.len()).chunks(at_once) {
                for (at, number) in some.iter().zip(dictionary.intern_all(&list, some)) {
                    assert_eq!(dictionary.texts().get(number as usize), texts[*at].as_bytes());
                    assert_eq!(dictionary.find(texts[*at].as_bytes()), Some(number));
                }
            }
            assert_eq!(dictionary.len(), std::collections::BTreeSet::from_iter(texts).len());
        }
    }

    #[test]
    fn texts_of_one_hash_stay_apart() {
        let mut dictionary = Dictionary::default();
        assert_eq!([b"a", b"b", b"a", b"b"].map(|text| dictionary.intern_hashed(text, 7)), [0, 1, 0, 1]);
    }
}
