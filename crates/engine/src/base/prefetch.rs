//! Prefetching. What a decision looks at lies all over memory. A loop that knows what it comes to asks for it in front, so
//! that the waits overlap with each other and with work. Nothing here changes any result.

use branches::prefetch_read_data;

/// For how many items of a batch to ask at once: the waits overlap as far as processors can.
pub(crate) const BATCH: usize = 16;

/// So many items at most.
pub(crate) type Batch<T> = smallvec::SmallVec<[T; BATCH]>;

/// Bytes of a cache line.
const LINE: usize = 64;

/// Bytes of a list that are asked for at most. Processors notice by themselves that a longer one is read.
const MAX_BYTES: usize = 8192;

/// Asks for a value.
pub(crate) fn value<T>(item: &T) {
    let start = std::ptr::from_ref(item).cast::<u8>();
    (0..size_of::<T>()).step_by(LINE).for_each(|at| prefetch_read_data::<_, 0>(start.wrapping_add(at)));
    if size_of::<T>() > align_of::<T>() {
        prefetch_read_data::<_, 0>(start.wrapping_add(size_of::<T>() - 1));
    }
}

/// Asks for a value that lies in an `Arc`, and for the counts in front of it.
pub(crate) fn shared<T>(item: &T) {
    value(item);
    prefetch_read_data::<_, 0>(std::ptr::from_ref(item).cast::<usize>().wrapping_sub(2));
}

/// Asks for a list.
pub(crate) fn slice<T>(list: &[T]) {
    let start = list.as_ptr().cast::<u8>();
    let skew = start.addr() % LINE;
    let lines = if list.is_empty() { 0 } else { (skew + size_of_val(list).min(MAX_BYTES)).div_ceil(LINE) };
    (0..lines).for_each(|line| prefetch_read_data::<_, 0>(start.wrapping_add(line * LINE)));
}

/// Reads a field in every line of a list, in which a binary search would wait for one line after the other. Processors drop most of
/// so long a run of prefetches.
pub(crate) fn touch<T>(list: &[T], field: impl Fn(&T) -> usize) {
    let list = &list[..list.len().min(MAX_BYTES / size_of::<T>())];
    std::hint::black_box(list.iter().step_by(LINE / size_of::<T>()).fold(0, |all, item| all ^ field(item)));
}
