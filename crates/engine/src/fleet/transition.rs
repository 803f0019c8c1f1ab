//! Transitions: a known machine is elsewhere, and of the kind that it was. Neither its name is looked up nor its labels read.

use std::sync::Arc;

use bigfleet_types::{Machine, MachineId, MachineState};

use super::{Fleet, NEVER, Record};
use crate::ahead;
use crate::event::{Eligibility, Facts};
use crate::intern::Symbols;
use crate::place::{PlaceIx, fixed_place};
use crate::pools::Slot;

/// Stands for a machine in the engine that gave it out ([`crate::Engine::handle`]), and means nothing to any other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Handle {
    slot: Slot,
    generation: u16,
}

/// What [`crate::Event::Machine`] says, for [`crate::Engine::apply_transitions`], which takes a fraction of the time.
#[derive(Debug, Clone)]
pub struct Transition {
    machine: Handle,
    to: To,
}

#[derive(Debug, Clone)]
enum To {
    /// A place that can be told without any text.
    Fixed { state: MachineState, eligibility: Eligibility, place: PlaceIx, since: i64 },
    /// That of some cluster or Need.
    Named(Box<(Arc<Machine>, Facts)>),
}

impl Transition {
    /// The machine of a handle has this record and these facts now. The record has to be [of the same kind](Machine::is_same_kind)
    /// as the one before: only its state, cluster and stamps are read.
    #[must_use]
    pub fn new(handle: Handle, machine: &Arc<Machine>, facts: Facts) -> Self {
        let (state, eligibility) = (machine.state, facts.eligibility);
        let since = facts.idle_since.filter(|_| state == MachineState::Idle).map_or(NEVER, |since| since.0);
        let to = match fixed_place(state, &facts) {
            Some(place) => To::Fixed { state, eligibility, place, since },
            None => To::Named(Box::new((machine.clone(), facts))),
        };
        Self { machine: handle, to }
    }
}

impl Fleet {
    pub(crate) fn handle(&self, id: &MachineId) -> Option<Handle> {
        self.ids.find(id.as_str()).map(|slot| Handle { slot, generation: self.records[slot.at()].generation })
    }

    /// Takes transitions in order.
    pub(crate) fn take(&mut self, transitions: &[Transition], symbols: &mut Symbols) {
        for (at, Transition { machine: handle, to }) in transitions.iter().enumerate() {
            self.fetch_for(&transitions[at..]);
            let Some(known) = self.record_of(*handle) else { continue };
            let record = match *to {
                To::Fixed { state, eligibility, place, since } => {
                    Record { state, eligibility, place, since, ..*known }
                }
                To::Named(ref named) => self.moved(handle.slot, &named.0, &named.1, symbols),
            };
            self.relocate(handle.slot, record);
        }
    }

    /// Prefetches for those that follow the first: the nearer, the deeper.
    fn fetch_for(&self, transitions: &[Transition]) {
        if let Some(Transition { machine, to }) = transitions.get(ahead::MANY) {
            self.records.get(machine.slot.at()).into_iter().for_each(ahead::fetch);
            if let To::Named(named) = to {
                ahead::fetch(&**named);
            }
        }
        if let Some(Transition { machine, to }) = transitions.get(ahead::MANY / 2)
            && let Some(record) = self.record_of(*machine)
        {
            self.places.fetch(record.place);
            ahead::fetch(&self.classes.get(record.class).supply);
            if let To::Named(named) = to {
                ahead::fetch(&*named.0);
            }
        }
    }

    fn record_of(&self, handle: Handle) -> Option<&Record> {
        self.records.get(handle.slot.at()).filter(|record| record.generation == handle.generation)
    }
}
