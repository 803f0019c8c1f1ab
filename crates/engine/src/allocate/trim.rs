//! Drops redundant machines. Taking the cheapest first can take small machines before a large one that
//! suffices alone.

use std::borrow::Cow;

use crate::base::index::Slot;
use crate::demand::Row;
use crate::model::resource_vector::{ResourceVector, Sum};
use crate::pass::Pass;

/// Removes from `taken` each machine, last taken first, without which the rest still cover `missing`. Returns
/// the removed ones.
pub(crate) fn surplus(
    pass: &Pass<'_>,
    row: &Row,
    missing: &ResourceVector,
    taken: &mut Vec<Slot>,
) -> Vec<Slot> {
    let usable = |slot: &Slot| row.usable_capacity(pass.fleet.capacity(*slot));
    drop_redundant(taken, None, missing, usable)
}

/// Removes each item, last first, without which the others and `extra` still cover `wanted`. Returns the
/// removed ones.
pub(super) fn drop_redundant<'c, T>(
    items: &mut Vec<T>,
    extra: Option<&T>,
    wanted: &ResourceVector,
    usable: impl Fn(&T) -> Cow<'c, ResourceVector>,
) -> Vec<T> {
    let mut sum = Sum::default();
    items.iter().chain(extra).for_each(|item| sum.add(&usable(item)));
    items.reverse();
    let removed = items.extract_if(.., |item| sum.spare(&usable(item), wanted)).collect();
    items.reverse();
    removed
}
