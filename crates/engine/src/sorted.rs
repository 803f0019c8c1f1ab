//! Lists that stay in order.

/// Brings a list in order of which the first `sorted` are in order already. Asks for the keys of few of those.
pub(crate) fn merge_tail<T: Clone, K: Ord>(list: &mut [T], sorted: usize, key: impl Fn(&T) -> K) {
    list[sorted..].sort_by_cached_key(&key);
    if sorted == 0 {
        return;
    }
    let mut tail: smallvec::SmallVec<[T; 8]> = list[sorted..].into();
    let mut end = sorted;
    while let Some(last) = tail.pop() {
        let own = key(&last);
        let at = list[..end].partition_point(|other| key(other) < own);
        for from in (at..end).rev() {
            list[from + tail.len() + 1] = list[from].clone();
        }
        list[at + tail.len()] = last;
        end = at;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn merging_a_tail_is_sorting(mut list: Vec<u8>, tail: Vec<u8>) {
            list.sort_unstable();
            let sorted = list.len();
            list.extend(tail);
            let mut expected = list.clone();
            expected.sort_unstable();
            super::merge_tail(&mut list, sorted, |number| *number);
            prop_assert_eq!(list, expected);
        }
    }
}
