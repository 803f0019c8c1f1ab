//! Capacity management for vectors that live as long as the engine.

/// Clears a vector for reuse. Its capacity is capped at the size of a busy cycle, so that a fleet-wide burst
/// does not pin memory.
pub(crate) fn recycled<T>(mut list: Vec<T>) -> Vec<T> {
    list.clear();
    list.shrink_to(1 << 16);
    list
}

/// Resizes a per-slot column. A new column gets spare capacity, so that the next new machine does not cause a
/// full copy.
pub(crate) fn grow_column<T: Clone>(column: &mut Vec<T>, slots: usize, value: T) {
    if column.is_empty() {
        column.reserve(slots + slots / 8);
    }
    column.resize(slots, value);
}
