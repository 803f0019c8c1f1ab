//! Prefetching. What a decision looks at lies all over memory. A loop that knows what it comes to asks for it in front, so
//! that the waits overlap with each other and with work. Nothing here changes any result.

use branches::prefetch_read_data;

/// For how many items of a batch to ask at once: the waits overlap as far as processors can.
pub(crate) const MANY: usize = 16;

/// Bytes of a cache line.
const LINE: usize = 64;

/// Bytes of a list that are asked for at most. Processors notice by themselves that a longer one is read.
const MOST: usize = 8192;

/// Asks for a value.
pub(crate) fn fetch<T>(value: &T) {
    fetch_all(std::slice::from_ref(value));
}

/// Asks for a value that lies in an `Arc`, and for the counts in front of it.
pub(crate) fn fetch_shared<T>(value: &T) {
    prefetch_read_data::<_, 0>(std::ptr::from_ref(value).cast::<usize>().wrapping_sub(2));
    fetch(value);
}

/// Asks for a list.
pub(crate) fn fetch_all<T>(list: &[T]) {
    let start = list.as_ptr().cast::<u8>();
    let skew = start.addr() % LINE;
    let lines = if list.is_empty() { 0 } else { (skew + size_of_val(list).min(MOST)).div_ceil(LINE) };
    (0..lines).for_each(|line| prefetch_read_data::<_, 0>(start.wrapping_add(line * LINE)));
}
