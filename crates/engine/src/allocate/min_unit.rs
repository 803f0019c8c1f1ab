//! The floor guarantee: some machine of a Need is as large as its largest pod, or one such is acquired.

use bigfleet_types::MachineState;

use super::credit::{Credit, Part, Stock, View};
use crate::fleet::Member;
use crate::model::resource_vector::Sum;

/// The first machine of all parts that covers the floor.
pub(super) fn first_large<'a>(view: &View<'a, '_>, stock: &mut Stock<'a>) -> Option<&'a Member> {
    Part::ALL.into_iter().find_map(|part| {
        let mut found = None;
        view.each(part, stock, |member| {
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
    credit.floor_met = true;
}

/// Drops each pick, last first, without which the rest and one more machine still cover the Need.
fn drop_surplus(view: &View<'_, '_>, picks: &mut Vec<&Member>, more: &Member) {
    let worth = |member: &Member| view.row.worth(view.fleet.capacity_of(member));
    let mut sum = Sum::default();
    picks.iter().chain([&more]).for_each(|member| sum.add(&worth(member)));
    picks.reverse();
    picks.retain(|member| !sum.spare(&worth(member), &view.row.aggregate));
    picks.reverse();
}
