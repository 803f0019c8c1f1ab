//! Software prefetching.
//!
//! A decision reads scattered memory and is bound by cache misses. Loops prefetch the items that they will
//! read next, so that the misses overlap. Prefetching never changes a result.

use branches::prefetch_read_data;

/// The number of items to prefetch at once, about as many cache misses as a processor can overlap.
pub(crate) const BATCH: usize = 16;

/// A list that holds one batch without allocating.
pub(crate) type Batch<T> = smallvec::SmallVec<[T; BATCH]>;

/// The size of a cache line in bytes.
const LINE: usize = 64;

/// The longest prefix of a slice that is prefetched. The hardware prefetcher takes over on longer reads.
const MAX_BYTES: usize = 8192;

/// Prefetches a value.
pub(crate) fn value<T>(item: &T) {
    let start = std::ptr::from_ref(item).cast::<u8>();
    (0..size_of::<T>()).step_by(LINE).for_each(|at| prefetch_read_data::<_, 0>(start.wrapping_add(at)));
    if size_of::<T>() > align_of::<T>() {
        prefetch_read_data::<_, 0>(start.wrapping_add(size_of::<T>() - 1));
    }
}

/// Prefetches a value inside an `Arc`, and the reference counts before it.
pub(crate) fn shared<T>(item: &T) {
    value(item);
    prefetch_read_data::<_, 0>(std::ptr::from_ref(item).cast::<usize>().wrapping_sub(2));
}

/// Prefetches a slice.
pub(crate) fn slice<T>(list: &[T]) {
    let start = list.as_ptr().cast::<u8>();
    let skew = start.addr() % LINE;
    let lines = if list.is_empty() { 0 } else { (skew + size_of_val(list).min(MAX_BYTES)).div_ceil(LINE) };
    (0..lines).for_each(|line| prefetch_read_data::<_, 0>(start.wrapping_add(line * LINE)));
}

/// Loads a slice into the cache before a binary search, by reading one field in each cache line. Prefetch
/// instructions do not work here, because processors drop most of a long run of them.
pub(crate) fn touch<T>(list: &[T], field: impl Fn(&T) -> usize) {
    let list = &list[..list.len().min(MAX_BYTES / size_of::<T>())];
    std::hint::black_box(list.iter().step_by(LINE / size_of::<T>()).fold(0, |all, item| all ^ field(item)));
}
