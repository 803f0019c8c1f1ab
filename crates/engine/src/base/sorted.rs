//! Keeps lists sorted as elements are appended.

use std::cmp::Ordering;

/// Sorts a list whose first `sorted` elements are already in order. It compares only O(log n) of those per
/// new element.
pub(crate) fn merge_tail<T: Clone>(list: &mut [T], sorted: usize, compare: impl Fn(&T, &T) -> Ordering) {
    list[sorted..].sort_unstable_by(&compare);
    if sorted == 0 {
        return;
    }
    let mut tail: smallvec::SmallVec<T, 8> = list[sorted..].into();
    let mut end = sorted;
    while let Some(last) = tail.pop() {
        let at = list[..end].partition_point(|other| compare(other, &last).is_lt());
        for from in (at..end).rev() {
            list[from + tail.len() + 1] = list[from].clone();
        }
        list[at + tail.len()] = last;
        end = at;
    }
}

/// Whether no two items are equal. It sorts a copy, so it is meant for debug assertions.
pub(crate) fn are_distinct<T: Ord>(items: impl IntoIterator<Item = T>) -> bool {
    let mut items: Vec<T> = items.into_iter().collect();
    items.sort_unstable();
    items.is_sorted_by(|a, b| a < b)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    #[test]
    fn a_repeated_item_is_found_in_any_order() {
        assert!(super::are_distinct([3, 1, 2]));
        assert!(!super::are_distinct([3, 1, 2, 3]));
    }

    proptest! {
        #[test]
        fn merging_a_tail_is_sorting(mut list: Vec<u8>, tail: Vec<u8>) {
            list.sort_unstable();
            let sorted = list.len();
            list.extend(tail);
            let mut expected = list.clone();
            expected.sort_unstable();
            super::merge_tail(&mut list, sorted, u8::cmp);
            prop_assert_eq!(list, expected);
        }
    }
}
