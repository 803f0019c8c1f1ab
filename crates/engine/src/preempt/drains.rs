//! Counts machines that are still draining from earlier preemptions, so that a row does not preempt twice for
//! the same deficit.

use crate::allocate::Outcome;
use crate::base::index::{PoolIx, Slot};
use crate::demand::Row;
use crate::model::place::{Drain, Place};
use crate::model::resource_vector::ResourceVector;
use crate::pass::{Allowance, Pass, Visit};

/// The kinds of pending drains, in the order of use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Own,
    /// Drained for a Need of at least this priority. That Need may be gone, so the machine goes to the first
    /// row that asks.
    AsHigh,
    Unknown,
}

/// The kind of pending drain that a pool is for a row; `None` if the row may not count on it.
pub(super) fn part(row: &Row, is_gang: bool, pass: &Pass<'_>, pool: PoolIx) -> Option<Part> {
    let fleet = pass.fleet;
    let Place::Draining(drain) = fleet.place_of(pool) else { return None };
    match drain {
        Drain::For { .. } if fleet.pools.get(pool).owner == row.owner() => Some(Part::Own),
        Drain::For { priority } => (!is_gang && priority >= pass.priority(row)).then_some(Part::AsHigh),
        Drain::Unknown => Some(Part::Unknown),
    }
}

/// Claims the pending drains that reduce a row's deficit, subtracts them from it, and returns them.
pub(super) fn count_on(
    pass: &mut Pass<'_>,
    row: &Row,
    outcome: &Outcome,
    (deficit, allowance): (&mut ResourceVector, &mut Allowance),
) -> Vec<Slot> {
    let is_gang = outcome.choice.is_some();
    let domain = outcome.choice.as_ref().and_then(|choice| choice.domain);
    let mut counted = Vec::new();
    if is_gang && domain.is_none() {
        return counted;
    }
    let mut pools: Vec<(Part, PoolIx)> = Vec::new();
    for ix in pass.fleet.pools.draining() {
        let pool = pass.fleet.pools.get(*ix);
        let inside = domain.is_none_or(|domain| domain.has(&pass.fleet.classes, pool.class));
        if let (Some(part), true) = (part(row, is_gang, pass, *ix), inside && pass.suits(row, pool.class)) {
            pools.push((part, *ix));
        }
    }
    pools.sort_unstable();
    pass.walk(&pools, |pass, slot, pool| {
        let usable = row.usable_capacity(pass.fleet.classes.capacity(pass.fleet.class_of(pool)));
        if deficit.is_zero() {
            return Visit::Stop;
        }
        if !usable.reduces(deficit) || !allowance.take(pass, slot) {
            return Visit::SkipPool;
        }
        deficit.subtract(&usable);
        pass.claim_in(slot, pool);
        counted.push(slot);
        Visit::Claimed
    });
    counted
}
