//! Transitions: the fast path for state changes of known machines, without an id lookup or a comparison of
//! labels.

use bigfleet_types::{Machine, MachineId};
use smallvec::SmallVec;

use super::location::Location;
use super::table::Fleet;
use crate::base::dictionary::Strings;
use crate::base::index::{PlaceIx, Slot};
use crate::model::attribution::Owner;
use crate::model::decision::Action;
use crate::model::event::Facts;
use crate::model::place::Places;
use crate::model::symbols::Symbols;

/// Identifies a machine in the engine that issued it ([`crate::Engine::handle`]). It is meaningless to any
/// other engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Handle {
    slot: Slot,
    generation: u16,
}

/// A batch of state changes for [`crate::Engine::apply_transitions`]. It has the effect of one
/// [`crate::Event::Machine`] each, in a fraction of the time.
#[derive(Debug, Clone, Default)]
pub struct Transitions {
    all: Vec<Transition>,
    /// The few distinct places in this batch.
    places: Places,
    /// By transition: the owner's cluster id, and below its attribution. Both are empty without an owner.
    clusters: Strings,
    attributions: Strings,
}

#[derive(Debug, Clone)]
struct Transition {
    machine: Handle,
    to: Location,
    has_owner: bool,
}

impl Transitions {
    /// Adds the new record and facts of a machine. The record must be [of the same
    /// kind](Machine::is_same_kind) as the previous one, because only its state, cluster and attribution are
    /// read.
    ///
    /// The last argument is ignored; pass `None`.
    pub fn push(&mut self, handle: Handle, machine: &Machine, facts: &Facts, _cause: Option<&Action>) {
        let (to, name) = Location::of(machine, facts, &mut self.places);
        self.clusters.push(name.as_ref().map_or(&[], |name| name.cluster.as_str().as_bytes()));
        self.attributions.push(name.as_ref().map_or(&[], |name| name.attribution.bytes()));
        self.all.push(Transition { machine: handle, to, has_owner: name.is_some() });
    }

    /// The number of transitions.
    #[must_use]
    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// Whether there are no transitions.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Removes all transitions and keeps the capacity.
    pub fn clear(&mut self) {
        self.all.clear();
        self.places.clear();
        self.clusters.clear();
        self.attributions.clear();
    }
}

impl Fleet {
    pub(crate) fn handle(&self, id: &MachineId) -> Option<Handle> {
        self.ids.find(id.as_str()).map(|slot| Handle { slot, generation: self.records[slot.at()].generation })
    }

    /// Applies transitions in order.
    pub(crate) fn apply_transitions(
        &mut self,
        Transitions { all, places, clusters, attributions }: &Transitions,
        symbols: &mut Symbols,
    ) {
        // Translate the batch's own place indices to those of the fleet.
        let ours: SmallVec<PlaceIx, 32> =
            places.all().iter().map(|place| self.places.number(Some(place))).collect();
        for (at, Transition { machine: Handle { slot, generation }, to, has_owner }) in all.iter().enumerate()
        {
            let owner = if *has_owner {
                symbols.owner_of_bytes(clusters.get(at), attributions.get(at))
            } else {
                Owner::NOBODY
            };
            if self.records.get(slot.at()).is_some_and(|record| record.generation == *generation) {
                let mut to = *to;
                to.place = ours.get(to.place.at()).copied().unwrap_or(PlaceIx::NONE);
                self.relocate(*slot, to, owner);
            }
        }
    }
}
