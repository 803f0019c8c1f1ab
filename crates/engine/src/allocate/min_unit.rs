//! Ensures that some machine of a row covers its minimum unit (its largest pod), even when smaller machines
//! cover its aggregate.

use bigfleet_types::MachineState;

use super::credit::{Credit, CreditCandidates, Part, View};
use super::trim::drop_redundant;
use crate::fleet::Member;

/// The first machine in credit order that covers the minimum unit.
pub(super) fn first_large<'a>(
    view: &View<'a, '_>,
    candidates: &mut CreditCandidates<'a>,
) -> Option<&'a Member> {
    Part::ALL.into_iter().find_map(|part| {
        let mut found = None;
        view.each(part, candidates, |member| {
            found = view.is_large(member).then_some(member);
            found.is_none()
        });
        found
    })
}

/// Picks `large`, although it may reduce no deficit. Smaller picks that it makes redundant are dropped, but
/// only if it is already running.
pub(super) fn guarantee<'a>(view: &View<'a, '_>, large: &'a Member, credit: &mut Credit<'a>) {
    if view.fleet.state(large.slot) == MachineState::Configured {
        let usable = |member: &&Member| view.row.usable_capacity(view.fleet.capacity_of(member));
        drop_redundant(&mut credit.picks, Some(&large), &view.row.aggregate, usable);
    }
    credit.picks.push(large);
    credit.min_unit_met = true;
}
