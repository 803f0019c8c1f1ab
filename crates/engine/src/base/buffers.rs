//! Reuse of vectors.

/// A list of changes to be filled again: with the room that a busy cycle takes, and not with that of a whole fleet.
pub(crate) fn recycled<T>(mut list: Vec<T>) -> Vec<T> {
    list.clear();
    list.shrink_to(1 << 16);
    list
}

/// Makes a column as long as there are slots. A new one gets room for more, lest the first new machine have all of it copied.
pub(crate) fn grow_column<T: Clone>(column: &mut Vec<T>, slots: usize, value: T) {
    if column.is_empty() {
        column.reserve(slots + slots / 8);
    }
    column.resize(slots, value);
}
