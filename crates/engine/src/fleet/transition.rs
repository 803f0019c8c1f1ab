//! Transitions: a known machine is elsewhere, and of the kind that it was. Neither its name is looked up nor its labels read.

use std::sync::Arc;

use bigfleet_types::{Machine, MachineId};

use super::Fleet;
use super::whereabouts::Whereabouts;
use crate::ahead;
use crate::decision::Action;
use crate::event::Facts;
use crate::intern::Symbols;
use crate::pools::Slot;

/// For how many transitions records, and then supplies, are asked for at once. All of it stays in the first cache.
const AT_ONCE: usize = 64;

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
    to: Whereabouts,
}

impl Transition {
    /// The machine of a handle has this record and these facts now. The record has to be [of the same kind](Machine::is_same_kind)
    /// as the one before: only its state, cluster and stamps are read.
    ///
    /// `cause`: the action of the same engine that is being carried out on the machine, if any. It only saves time: where the record
    /// names another Need than the action, the record holds.
    #[must_use]
    pub fn new(handle: Handle, machine: &Arc<Machine>, facts: &Facts, cause: Option<&Action>) -> Self {
        Self { machine: handle, to: Whereabouts::of(machine, facts, cause) }
    }
}

impl Fleet {
    pub(crate) fn handle(&self, id: &MachineId) -> Option<Handle> {
        self.ids.find(id.as_str()).map(|slot| Handle { slot, generation: self.records[slot.at()].generation })
    }

    /// Takes transitions in order.
    pub(crate) fn take(&mut self, transitions: &[Transition], symbols: &mut Symbols) {
        for some in transitions.chunks(AT_ONCE) {
            let records = some.iter().filter_map(|transition| self.records.get(transition.machine.slot.at()));
            records.clone().for_each(ahead::fetch);
            records.for_each(|record| self.classes.fetch_supply(record.class));
            for Transition { machine: Handle { slot, generation }, to } in some {
                if self.records.get(slot.at()).is_some_and(|record| record.generation == *generation) {
                    self.relocate(*slot, to, symbols);
                }
            }
        }
    }
}
