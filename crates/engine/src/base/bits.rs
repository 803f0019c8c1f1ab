//! Bit sets of machine classes.

use smallvec::SmallVec;

use super::index::ClassIx;

/// Whether a dense bit set (64 classes per word) contains a class.
pub(crate) fn has(dense: &[u64], class: ClassIx) -> bool {
    dense.get(class.at() / 64).is_some_and(|word| word >> (class.at() % 64) & 1 == 1)
}

/// A sparse bit set of classes, for intersecting with the dense set of classes that match a profile.
#[derive(Debug, Default)]
pub(crate) struct ClassBits {
    /// The non-empty words as (index in a dense set, bits), in ascending order.
    words: SmallVec<(usize, u64), 4>,
}

impl ClassBits {
    /// Adds a class.
    pub(crate) fn insert(&mut self, class: ClassIx) {
        let (word, bit) = (class.at() / 64, 1 << (class.at() % 64));
        let at = self.words.binary_search_by_key(&word, |(word, _)| *word).unwrap_or_else(|at| {
            self.words.insert(at, (word, 0));
            at
        });
        self.words[at].1 |= bit;
    }

    /// Whether the set intersects a dense bit set.
    pub(crate) fn meets(&self, dense: &[u64]) -> bool {
        self.words.iter().any(|(word, bits)| dense.get(*word).is_some_and(|dense| dense & bits != 0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_meets_dense_sets_that_have_one_of_its_classes() {
        let mut set = ClassBits::default();
        [200, 3, 64, 64].into_iter().for_each(|class| set.insert(ClassIx::new(class)));
        for (dense, meets) in [
            (&[1 << 3][..], true),
            (&[!(1 << 3)], false),
            (&[0, 1], true),
            (&[0, 2, 0, 1 << 8], true),
            (&[0, 2, 0, 1 << 9], false),
            (&[], false),
        ] {
            assert_eq!(set.meets(dense), meets, "{dense:?}");
        }
    }
}
