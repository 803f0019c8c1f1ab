//! Plans the changes that only single-use machines have.

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};

use super::{Change, Record, Table, operation_base};
use crate::kind::Kind;

/// The operation id of a Drain that began with the adoption of `launch`, and that no shard asked for.
pub(crate) fn adopted_drain(launch: &str) -> String {
    format!("{launch}-drain")
}

impl Table {
    /// Whether this table made the operation id. Each table counts from a random number that its identity gives.
    pub(crate) fn has_issued(&self, operation_id: &str) -> bool {
        let number = operation_id.rsplit('-').next().and_then(|number| number.parse::<u64>().ok());
        number.is_some_and(|number| operation_base(self.identity) < number && number <= self.operations)
    }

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

    /// Plans to end whatever a bound machine was doing, because something else manages its host now.
    pub(crate) fn plan_disowning(&mut self, id: &MachineId, host: Option<pb::HostRef>) -> Option<Change> {
        let mut record = self.records.get(id).filter(|record| !record.is_disowned())?.clone();
        record.operations =
            record.operations.into_iter().filter(|(kind, _)| *kind == Kind::Configure).collect();
        record.enter(MachineState::Configured);
        let machine = record.edit();
        machine.set_host_notice(pb::HostNotice::Disowned);
        machine.last_error.clear();
        machine.host = host.or(machine.host.take());
        Some(self.change(record, None))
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
        let drain = (state == MachineState::Draining).then(|| (Kind::Drain, adopted_drain(launch).into()));
        record.operations = [(Kind::Configure, launch.into())].into_iter().chain(drain).collect();
        Some(self.change(record, None))
    }
}

impl Record {
    pub(crate) fn is_disowned(&self) -> bool {
        self.machine().host_notice() == pb::HostNotice::Disowned
    }

    /// The id of the Configure that launched the host of a bound single-use machine.
    pub(crate) fn launch(&self) -> Option<&str> {
        self.operation(Kind::Configure).filter(|_| self.encoded().facts.bound)
    }
}
