//! Plans the changes that only single-use machines have.

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};

use super::{Change, Record, Table};
use crate::kind::Kind;

impl Table {
    /// Plans to edit a machine without changing its state. Returns `None` if nothing changed.
    pub(crate) fn plan_edit(
        &mut self,
        id: &MachineId,
        edit: impl FnOnce(&mut pb::Machine),
    ) -> Option<Change> {
        let mut record = self.records.get(id)?.clone();
        let before = record.machine();
        edit(record.edit());
        (record.machine() != before).then(|| self.change(record, None))
    }

    /// Plans a new slot. Returns `None` if its id is taken.
    pub(crate) fn plan_slot(&mut self, slot: pb::Machine) -> Option<Change> {
        let is_new = !self.records.contains_key(slot.id.as_str());
        is_new.then(|| self.change(Record::new(slot, MachineState::Speculative), None))
    }

    /// Plans the machine of a host that the Configure `launch` started. Returns `None` if its slot is in use.
    pub(crate) fn plan_adoption(
        &mut self,
        machine: pb::Machine,
        state: MachineState,
        launch: &str,
    ) -> Option<Change> {
        if self.records.get(machine.id.as_str()).is_some_and(|known| known.state != MachineState::Speculative)
        {
            return None;
        }
        let mut record = Record::new(machine, state);
        let drain =
            (state == MachineState::Draining).then(|| (Kind::Drain, format!("{launch}-drain").into()));
        record.operations = [(Kind::Configure, launch.into())].into_iter().chain(drain).collect();
        Some(self.change(record, None))
    }
}

impl Record {
    /// The id of the Configure that launched the host of a bound single-use machine.
    pub(crate) fn launch(&self) -> Option<&str> {
        self.operation(Kind::Configure).filter(|_| self.encoded().facts.bound)
    }
}
