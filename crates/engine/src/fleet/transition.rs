//! Transitions: the fast path for state changes of known machines, without an id lookup or a comparison of
//! labels.

use bigfleet_types::{Machine, MachineId};
use smallvec::SmallVec;

use super::location::Location;
use super::table::Fleet;
use crate::base::dictionary::Strings;
use crate::base::index::{PlaceIx, Slot};
use crate::base::prefetch;
use crate::model::attribution::{Owner, OwnerName};
use crate::model::decision::{Action, Hint};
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

/// The number of transitions whose machines are prefetched together.
const PREFETCHED: usize = 64;

/// A batch of state changes for [`crate::Engine::apply_transitions`]. It has the effect of one
/// [`crate::Event::Machine`] each, in a fraction of the time.
#[derive(Debug, Clone, Default)]
pub struct Transitions {
    all: Vec<Transition>,
    /// The few distinct places in this batch.
    places: Places,
    /// By transition: the owner's cluster id, and below its attribution. They are read only when there is no
    /// valid hint.
    clusters: Strings,
    attributions: Strings,
}

#[derive(Debug, Clone)]
struct Transition {
    machine: Handle,
    to: Location,
    /// `None` if the machine has no owner.
    owner: Option<Hint>,
}

impl Transition {
    /// `None` if the owner has to be looked up.
    fn owner(&self, symbols: &Symbols) -> Option<Owner> {
        self.owner.map_or(Some(Owner::NOBODY), |hint| hint.owner(symbols))
    }
}

impl Transitions {
    /// Adds the new record and facts of a machine. The record must be [of the same
    /// kind](Machine::is_same_kind) as the previous one, because only its state, cluster and attribution are
    /// read.
    ///
    /// `cause` is the action of the same engine that is being executed on the machine, if any. It only saves
    /// time: if the record names a different Need, the record wins.
    pub fn push(&mut self, handle: Handle, machine: &Machine, facts: &Facts, cause: Option<&Action>) {
        let (to, name) = Location::of(machine, facts, &mut self.places);
        self.clusters.push(name.as_ref().map_or(&[], |name| name.cluster.as_str().as_bytes()));
        self.attributions.push(name.as_ref().map_or(&[], |name| name.attribution.bytes()));
        let is_followed = |action: &&Action| action.need_key.as_ref().map(OwnerName::of_need) == name;
        let owner =
            name.is_some().then(|| cause.filter(is_followed).map(|action| action.hint).unwrap_or_default());
        self.all.push(Transition { machine: handle, to, owner });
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

    /// Prefetches the records of some machines and the supply counts of their classes.
    fn prefetch_for(&self, some: &[Transition]) {
        let records = some.iter().filter_map(|transition| self.records.get(transition.machine.slot.at()));
        records.clone().for_each(prefetch::value);
        self.classes.read_supplies(records.map(|record| record.class));
    }

    /// Applies transitions in order.
    pub(crate) fn apply_transitions(
        &mut self,
        Transitions { all, places, clusters, attributions }: &Transitions,
        symbols: &mut Symbols,
    ) {
        // Translate the batch's own place indices to those of the fleet.
        let ours: SmallVec<[PlaceIx; 32]> =
            places.all().iter().map(|place| self.places.number(Some(place))).collect();
        for (start, some) in (0..).step_by(PREFETCHED).zip(all.chunks(PREFETCHED)) {
            self.prefetch_for(some);
            for (at, transition) in (start..).zip(some) {
                let Transition { machine: Handle { slot, generation }, to, .. } = transition;
                let hinted = transition.owner(symbols);
                let owner =
                    hinted.unwrap_or_else(|| symbols.owner_of_bytes(clusters.get(at), attributions.get(at)));
                if self.records.get(slot.at()).is_some_and(|record| record.generation == *generation) {
                    let mut to = *to;
                    to.place = ours.get(to.place.at()).copied().unwrap_or(PlaceIx::NONE);
                    self.relocate(*slot, to, owner);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::{ClusterId, Fingerprint, Group, MachineState, NeedKey};

    use super::*;
    use crate::ActionKind;

    #[test]
    fn a_hint_replaces_the_lookup_until_the_next_rebuild() {
        let key = NeedKey {
            cluster: ClusterId::trusted("a"),
            fingerprint: Fingerprint([7; 16]),
            group: Group::new("g"),
        };
        let (mut symbols, mut transitions) = (Symbols::default(), Transitions::default());
        let owner = symbols.owner(&OwnerName::of_need(&key));
        let machine = Machine::new(MachineId::trusted("m"), MachineState::Creating);
        let cause = Action {
            kind: ActionKind::Provision,
            machine: machine.id.clone(),
            cluster: None,
            need: None,
            need_key: Some(key.clone()),
            hint: Hint::new(owner, &symbols),
            grace: std::time::Duration::ZERO,
            preemptor_priority: 0,
        };
        let facts = Facts { created_for: Some(key), ..Facts::default() };
        transitions.push(Handle { slot: Slot::new(0), generation: 0 }, &machine, &facts, Some(&cause));
        assert_eq!(transitions.all[0].owner(&symbols), Some(owner));
        symbols.epoch += 1;
        assert_eq!(transitions.all[0].owner(&symbols), None);
    }
}
