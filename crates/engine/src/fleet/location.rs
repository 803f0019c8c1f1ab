//! The fields of a record that a state change sets.

use bigfleet_types::{Machine, MachineState};

use super::record::{EligibilityBits, NEVER, Record};
use crate::base::index::PlaceIx;
use crate::model::attribution::{Owner, OwnerName};
use crate::model::event::{Facts, Purpose};
use crate::model::place::{Drain, Place, Places};

/// The state, eligibility, timer and place of a machine.
#[derive(Debug, Clone, Copy)]
pub(super) struct Location {
    state: MachineState,
    eligibility: EligibilityBits,
    since: i64,
    pub(super) place: PlaceIx,
}

impl Location {
    /// The location and owner of a machine. Its place is interned in `places`.
    pub(super) fn of<'a>(
        machine: &'a Machine,
        facts: &'a Facts,
        places: &mut Places,
    ) -> (Self, Option<OwnerName<'a>>) {
        let (state, place) = (machine.state, Place::of(machine, facts));
        let since = match state {
            MachineState::Configured => facts.excess_since,
            MachineState::Idle => facts.idle_since,
            _ => None,
        };
        let owner = match (place, &facts.preempted_for) {
            (Some(Place::Bound(_)), _) => OwnerName::of_bound(machine),
            (Some(Place::CreatingFor { .. }), _) => facts.created_for.as_ref().map(OwnerName::of_need),
            (Some(Place::Draining(Drain::For { .. })), Purpose::Preemption(by)) => {
                Some(OwnerName::of_need(&by.need))
            }
            _ => None,
        };
        let (since, place) = (since.map_or(NEVER, |since| since.0), places.number(place.as_ref()));
        (Self { state, eligibility: facts.eligibility.into(), since, place }, owner)
    }
}

impl Record {
    /// This record at a new location. `pool` is unchanged.
    #[inline(always)]
    pub(super) fn moved(self, Location { state, eligibility, since, place }: Location, owner: Owner) -> Self {
        // The excess timer keeps running while a machine stays Configured in the same cluster.
        let stays =
            [self.state, state] == [MachineState::Configured; 2] && self.owner.cluster == owner.cluster;
        let since = if stays && since == NEVER { self.since } else { since };
        Self { state, eligibility, place, owner, since, ..self }
    }
}
