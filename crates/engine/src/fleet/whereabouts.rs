//! Where a machine is told to be, and how that gets into its record.

use std::fmt;
use std::sync::Arc;

use bigfleet_types::{Machine, MachineState, NeedKey};

use super::{EligibilityBits, Fleet, NEVER, Record};
use crate::decision::Action;
use crate::event::{Facts, Purpose};
use crate::intern::{StampIx, Symbols};
use crate::place::{Drain, Owner, Place};

/// The engine's own numbers for the [`Action::need_key`] beside it, which spare a [`crate::Transition`] the look-up of its texts.
/// They mean nothing to another engine and are no part of a decision: all hints are equal and print alike. The default is none.
#[derive(Clone, Copy, Default)]
pub struct Hint(Option<(u32, Owner)>);

impl Hint {
    pub(crate) fn new(owner: Owner, symbols: &Symbols) -> Self {
        Self(Some((symbols.numbering, owner)))
    }

    /// Whom it names, unless all was numbered anew since.
    fn owner(self, symbols: &Symbols) -> Option<Owner> {
        self.0.filter(|(numbering, _)| *numbering == symbols.numbering).map(|(_, owner)| owner)
    }
}

impl PartialEq for Hint {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Hint {}

impl fmt::Debug for Hint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Hint").finish_non_exhaustive()
    }
}

/// All that is told of a machine but its name and kind.
#[derive(Debug, Clone)]
pub(super) struct Whereabouts {
    state: MachineState,
    eligibility: EligibilityBits,
    since: i64,
    place: Option<Place>,
    owner: Option<OwnerName>,
    hint: Hint,
}

/// An [`Owner`] in texts.
#[derive(Debug, Clone)]
enum OwnerName {
    /// The cluster and the stamps of this record.
    Stamped(Arc<Machine>),
    Need(NeedKey),
}

impl Whereabouts {
    /// The hint of `cause` is taken if the machine is where that action sends it.
    pub(super) fn of(machine: &Arc<Machine>, facts: &Facts, cause: Option<&Action>) -> Self {
        let (state, place) = (machine.state, Place::of(machine, facts));
        let since = match state {
            MachineState::Configured => facts.excess_since,
            MachineState::Idle => facts.idle_since,
            _ => None,
        };
        let owner = match (place, &facts.created_for, &facts.preempted_for) {
            (Some(Place::Bound(_)), ..) => Some(OwnerName::Stamped(machine.clone())),
            (Some(Place::CreatingFor { .. }), Some(need), _) => Some(OwnerName::Need(need.clone())),
            (Some(Place::Draining(Drain::For { .. })), _, Purpose::Preemption(by)) => {
                Some(OwnerName::Need(by.need.clone()))
            }
            _ => None,
        };
        let obeyed = cause.filter(|action| {
            owner.as_ref().zip(action.need_key.as_ref()).is_some_and(|(owner, key)| owner.is(key))
        });
        let hint = obeyed.map(|action| action.hint).unwrap_or_default();
        Self {
            state,
            eligibility: facts.eligibility.into(),
            since: since.map_or(NEVER, |since| since.0),
            place,
            owner,
            hint,
        }
    }
}

impl OwnerName {
    fn is(&self, key: &NeedKey) -> bool {
        match self {
            Self::Need(need) => need == key,
            Self::Stamped(machine) => {
                machine.cluster.as_ref() == Some(&key.cluster)
                    && stamp(machine).is_some_and(|(fingerprint, group)| {
                        key.fingerprint.is_written(fingerprint) && group == key.group.as_str()
                    })
            }
        }
    }

    #[inline(never)]
    fn look_up(&self, symbols: &mut Symbols) -> Owner {
        match self {
            Self::Need(need) => {
                let (cluster, stamp) = symbols.destination(need);
                Owner { cluster, stamp }
            }
            Self::Stamped(machine) => machine.cluster.as_ref().map_or(Owner::NOBODY, |cluster| Owner {
                cluster: symbols.cluster(cluster),
                stamp: stamp(machine)
                    .map_or(StampIx::NONE, |(fingerprint, group)| symbols.stamp(fingerprint, group)),
            }),
        }
    }
}

/// Fingerprint and group. A stamp without a group is one whose group is empty.
fn stamp(Machine { attribution, .. }: &Machine) -> Option<(&str, &str)> {
    Some((attribution.fingerprint.as_deref()?, attribution.group.as_deref().unwrap_or("")))
}

impl Fleet {
    /// A record with other whereabouts. Its pool is still the old one.
    #[inline(always)]
    pub(super) fn moved(&mut self, known: Record, to: &Whereabouts, symbols: &mut Symbols) -> Record {
        let owner = to
            .owner
            .as_ref()
            .map_or(Owner::NOBODY, |name| to.hint.owner(symbols).unwrap_or_else(|| name.look_up(symbols)));
        // The clock of excess runs on while a machine stays Configured in its cluster.
        let stays =
            [known.state, to.state] == [MachineState::Configured; 2] && known.owner.cluster == owner.cluster;
        let since = if stays && to.since == NEVER { known.since } else { to.since };
        let place = self.places.number(to.place.as_ref());
        Record { state: to.state, eligibility: to.eligibility, place, owner, since, ..known }
    }
}
