//! The floor guarantee: some machine of a Need is as large as its largest pod, or one such is acquired.

use bigfleet_types::MachineState;

use super::credit::{Credit, Part, View};
use super::stock::Stock;
use crate::lanes::Sum;
use crate::roster::Member;

/// Picks the first machine of all parts that covers the floor, though it lessens nothing that is missing. Smaller machines make
/// room for it, but never for one that does not run yet.
pub(super) fn guarantee<'a>(view: &View<'a, '_>, stock: &mut Stock<'a>, credit: &mut Credit<'a>) {
    let first_large = |part| {
        let mut found = None;
        view.each(part, stock, |member| {
            found = view.is_large(member).then_some(member);
            found.is_none()
        });
        found
    };
    let Some(large) = Part::ALL.into_iter().find_map(first_large) else { return };
    if view.fleet.state(large.slot) == MachineState::Configured {
        drop_surplus(view, &mut credit.picks, large);
    }
    credit.picks.push(large);
    credit.floor_met = true;
}

/// Drops each pick, last first, without which the rest and one more machine still cover the Need.
fn drop_surplus(view: &View<'_, '_>, picks: &mut Vec<&Member>, more: &Member) {
    let worth = |member: &Member| view.row.worth(view.capacity(member));
    let mut sum = Sum::default();
    picks.iter().chain([&more]).for_each(|member| sum.add(&worth(member)));
    picks.reverse();
    picks.retain(|member| !sum.spare(&worth(member), &view.row.aggregate));
    picks.reverse();
}
