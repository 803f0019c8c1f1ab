//! Where a machine is told to be, and how that gets into its record.

use bigfleet_types::{Machine, MachineState};

use super::{EligibilityBits, Fleet, NEVER, Record};
use crate::event::{Facts, Purpose};
use crate::owner::{Owner, OwnerName};
use crate::place::{Drain, Place};

/// All that is told of a machine but its name, kind and owner.
#[derive(Debug, Clone)]
pub(super) struct Whereabouts {
    state: MachineState,
    eligibility: EligibilityBits,
    since: i64,
    place: Option<Place>,
}

impl Whereabouts {
    pub(super) fn of(machine: &Machine, facts: &Facts) -> Self {
        let (state, place) = (machine.state, Place::of(machine, facts));
        let since = match state {
            MachineState::Configured => facts.excess_since,
            MachineState::Idle => facts.idle_since,
            _ => None,
        };
        Self {
            state,
            eligibility: facts.eligibility.into(),
            since: since.map_or(NEVER, |since| since.0),
            place,
        }
    }

    /// For whom the machine is there of which these were made.
    pub(super) fn owner<'a>(&self, machine: &'a Machine, facts: &'a Facts) -> Option<OwnerName<'a>> {
        match (self.place?, &facts.preempted_for) {
            (Place::Bound(_), _) => OwnerName::of_bound(machine),
            (Place::CreatingFor { .. }, _) => facts.created_for.as_ref().map(OwnerName::of_need),
            (Place::Draining(Drain::For { .. }), Purpose::Preemption(by)) => {
                Some(OwnerName::of_need(&by.need))
            }
            _ => None,
        }
    }
}

impl Fleet {
    /// A record with other whereabouts. Its pool is still the old one.
    #[inline(always)]
    pub(super) fn moved(&mut self, known: Record, to: &Whereabouts, owner: Owner) -> Record {
        // The clock of excess runs on while a machine stays Configured in its cluster.
        let stays =
            [known.state, to.state] == [MachineState::Configured; 2] && known.owner.cluster == owner.cluster;
        let since = if stays && to.since == NEVER { known.since } else { to.since };
        let place = self.places.number(to.place.as_ref());
        Record { state: to.state, eligibility: to.eligibility, place, owner, since, ..known }
    }
}
