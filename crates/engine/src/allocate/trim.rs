//! Drops redundant machines. Taking the cheapest first can take small machines before a large one that
//! suffices alone.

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
    let mut sum = Sum::default();
    taken.iter().for_each(|slot| sum.add(&row.usable_capacity(pass.fleet.capacity(*slot))));
    let (mut kept, mut removed) = (Vec::with_capacity(taken.len()), Vec::new());
    for slot in taken.drain(..).rev() {
        let superfluous = sum.spare(&row.usable_capacity(pass.fleet.capacity(slot)), missing);
        if superfluous { removed.push(slot) } else { kept.push(slot) }
    }
    kept.reverse();
    *taken = kept;
    removed
}
