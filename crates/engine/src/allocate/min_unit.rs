//! The floor guarantee: some machine of a Need is as large as its largest pod, or one such is acquired.

use bigfleet_types::MachineState;

use super::credit::{Credit, CreditCandidates, Part, View};
use crate::fleet::Member;
use crate::model::resource_vector::Sum;

/// The first machine of all parts that covers the floor.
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

/// Picks it, though it lessens nothing that is missing. Smaller machines make room for it, but never for one that does not run yet.
pub(super) fn guarantee<'a>(view: &View<'a, '_>, large: &'a Member, credit: &mut Credit<'a>) {
    if view.fleet.state(large.slot) == MachineState::Configured {
        drop_surplus(view, &mut credit.picks, large);
    }
    credit.picks.push(large);
    credit.min_unit_met = true;
}

/// Drops each pick, last first, without which the rest and one more machine still cover the Need.
fn drop_surplus(view: &View<'_, '_>, picks: &mut Vec<&Member>, more: &Member) {
    let usable = |member: &Member| view.row.usable_capacity(view.fleet.capacity_of(member));
    let mut sum = Sum::default();
    picks.iter().chain([&more]).for_each(|member| sum.add(&usable(member)));
    picks.reverse();
    picks.retain(|member| !sum.spare(&usable(member), &view.row.aggregate));
    picks.reverse();
}
