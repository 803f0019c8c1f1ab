//! The last part of credit: *unowned* machines, which are being created for an unknown Need, as after a
//! restart.
//!
//! Any cluster may count on them, so they are pooled and assigned again in every pass, like free machines. A
//! request takes them before it acquires anything, by price and then id.

use std::sync::Arc;

use super::acquire::fill;
use super::gang::Choice;
use crate::base::index::{PoolIx, Slot};
use crate::demand::Row;
use crate::model::resource_vector::ResourceVector;
use crate::pass::{Allowance, Domain, GangShape, Order, Pass, Queue, Queues, Tier, Visit};
use crate::state::Shortage;

/// Claims the unowned machines that reduce a row's shortage or, failing that, one for its minimum unit, and
/// appends them to `credited`. Returns what is left to acquire. `choice` is the domain of a gang.
pub(super) fn count_on(
    pass: &mut Pass<'_>,
    queues: &mut Queues,
    row: &Row,
    choice: Option<&Choice>,
    shortage: &Shortage,
    (credited, allowance): (&mut Vec<Slot>, &mut Allowance),
) -> ResourceVector {
    let (mut missing, before) = (shortage.amounts.clone(), credited.len());
    if pass.fleet.pools.has_unowned()
        && shortage.is_any()
        && choice.is_none_or(|choice| choice.domain.is_some())
    {
        walk(
            pass,
            queues,
            row,
            choice.and_then(|choice| choice.domain),
            fill(row, (&mut missing, allowance), credited),
        );
        if shortage.min_unit
            && credited.len() == before
            && let Some(slot) = first(pass, queues, row, |_| true)
            && allowance.take(pass, slot)
        {
            pass.claim(slot);
            credited.push(slot);
        }
    }
    if shortage.min_unit && credited.len() == before {
        missing.raise(&row.min_unit);
    }
    missing
}

/// The first unclaimed unowned machine for a plain row whose usable capacity `suits`.
pub(super) fn first(
    pass: &mut Pass<'_>,
    queues: &mut Queues,
    row: &Row,
    suits: impl Fn(&ResourceVector) -> bool,
) -> Option<Slot> {
    let mut found = None;
    walk(pass, queues, row, None, |pass, slot, _| {
        let capacity = pass.fleet.capacity(slot);
        found = (capacity.covers(&row.min_unit) && suits(&row.usable_capacity(capacity))).then_some(slot);
        found.map_or(Visit::SkipPool, |_| Visit::Stop)
    });
    found
}

/// Visits the unowned machines that match a row.
fn walk(
    pass: &mut Pass<'_>,
    queues: &mut Queues,
    row: &Row,
    domain: Option<Domain>,
    visit: impl FnMut(&mut Pass<'_>, Slot, PoolIx) -> Visit,
) {
    let fleet = pass.fleet;
    let price = |class| fleet.classes.get(class).price;
    if let Some(domain) = domain {
        let (index, _) = pass.domain_capacity(GangShape::of(row), domain.key);
        let classes = index.classes(domain.value).iter();
        let mut inside: Vec<_> = classes
            .filter_map(|class| Some((price(*class), fleet.pools.find(*class, Tier::Unowned.place())?)))
            .collect();

        inside.sort_unstable();
        pass.walk(&inside, visit);
    } else {
        let queue = queues.unowned.entry(row.profile).or_insert_with(|| {
            let classes = fleet
                .pools
                .unowned()
                .map(|pool| fleet.class_of(pool))
                .filter(|class| pass.matching.matches(row.profile, *class));
            let mut sorted: Vec<_> = classes.map(|class| ((Tier::Unowned, price(class)), class)).collect();
            sorted.sort_unstable();
            Queue::new(pass, Arc::new(Order::of(sorted)))
        });
        queue.walk(pass, visit);
    }
}
