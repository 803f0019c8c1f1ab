//! Plans the changes that follow from the back end's machine list: new machines, changed attributes, vanished hosts and
//! repairs.

use std::sync::Arc;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};

use super::plan::Binding;
use super::{Change, Record, Table, wire_resources};
use crate::defects::Defect;
use crate::instance::Instance;

/// The `last_error` of a machine whose host has vanished. Stores have no other record of that, so it must not change.
pub(crate) const HOST_GONE: &str = "host gone: the back end no longer has it";

impl Table {
    /// Plans to add the machine that `instance` describes, or to update its attributes. Returns `None` if nothing
    /// changed.
    ///
    /// The state changes in only two cases, both for an instance without a host. A machine whose Create failed
    /// without creating anything becomes Speculative. An Idle or Configured machine fails, unless it has changed
    /// since `as_of`, the revision at which the back end was queried. `as_of` is `None` if the back end does not
    /// track hosts.
    pub fn plan_instance(&mut self, instance: &Instance, as_of: Option<u64>) -> Option<Change> {
        let Some(known) = self.records.get(instance.id.as_str()) else {
            return Some(self.change(described(instance), None));
        };
        let hostless = instance.host.is_none();
        if known.state == MachineState::Failed && known.untouched && hostless {
            return Some(self.change(described(instance), None));
        }
        if let Some(as_of) = as_of
            && hostless
            && known.revision <= as_of
            && matches!(known.state, MachineState::Idle | MachineState::Configured)
        {
            return self.plan_failure(&instance.id, HOST_GONE);
        }
        let mut record = known.clone();
        let before = record.machine();
        let machine = record.edit();
        machine.price_per_hour = instance.price_per_hour;
        machine.interruption_probability = instance.interruption_probability;
        machine.resources = wire_resources(&instance.resources);
        machine.allocatable = wire_resources(&instance.allocatable);
        machine.labels.clone_from(&instance.labels);
        let looked = self.switch.is(Defect::IdlingMovesRevision) && known.state == MachineState::Speculative;
        (looked || record.machine() != before).then(|| self.change(record, None))
    }

    /// Plans for a machine that the back end omitted: a Speculative one is removed, and an Idle or Configured one
    /// fails. Machines that changed after revision `as_of` are left alone.
    pub fn plan_vanished(&mut self, id: &MachineId, as_of: u64) -> Option<Change> {
        let record = self.records.get(id).filter(|record| record.revision <= as_of)?;
        match record.state {
            MachineState::Speculative => self.plan_removal(id.as_str()),
            MachineState::Idle | MachineState::Configured => self.plan_failure(id.as_str(), HOST_GONE),
            _ => None,
        }
    }

    /// Plans to take back a machine that had vanished, if `instance` shows it with the same host. A back end that does
    /// not track hosts need not show one.
    pub(crate) fn plan_reappeared(&mut self, instance: &Instance, knows_hosts: bool) -> Option<Change> {
        let (id, record) =
            self.records.get_key_value(instance.id.as_str()).filter(|(_, it)| it.has_vanished())?;
        let (id, host) = (id.clone(), record.machine().host.clone()?);
        let is_same = instance.host.as_ref().map_or(!knows_hosts, |listed| listed.reference == host.r#ref);
        is_same.then(|| self.plan_return(&id, host))?
    }

    /// Plans that a Failed machine is Configured again with `host`, or Idle if it has no cluster.
    pub(crate) fn plan_return(&mut self, id: &MachineId, host: pb::HostRef) -> Option<Change> {
        let mut record = self.records.get(id).filter(|record| record.state == MachineState::Failed)?.clone();
        let machine = record.edit();
        machine.host = Some(host);
        machine.last_error.clear();
        let state = if machine.cluster.is_empty() { MachineState::Idle } else { MachineState::Configured };
        record.enter(state);
        Some(self.change(record, None))
    }

    /// Plans a machine that is already bound, for seeding. `None` when the id is known.
    pub fn plan_bound(&mut self, instance: &Instance, binding: &Binding) -> Option<Change> {
        if self.records.contains_key(instance.id.as_str()) || instance.host.is_none() {
            return None;
        }
        let mut record = described(instance);
        record.edit().cluster.clone_from(&binding.cluster);
        record.edit().shard_metadata.clone_from(&binding.metadata);
        record.enter(MachineState::Configured);
        Some(self.change(record, None))
    }

    /// Plans the failure of a machine in any state but Failed.
    pub fn plan_failure(&mut self, id: &str, reason: &str) -> Option<Change> {
        let mut record = self.records.get(id).filter(|record| record.state != MachineState::Failed)?.clone();
        record.fail(reason);
        Some(self.change(record, None))
    }

    /// Plans the removal of a machine. Returns `None` if the id is unknown.
    pub fn plan_removal(&mut self, id: &str) -> Option<Change> {
        self.records.get(id)?;
        self.planned += 1;
        Some(Change { removed: id.to_owned(), revision: self.planned, ..Change::default() })
    }

    /// Plans to reset a Failed machine to the back end's description. Returns `None` if it is not Failed.
    pub fn plan_repair(&mut self, instance: &Instance) -> Option<Change> {
        let mut failed = self
            .records
            .get(instance.id.as_str())
            .filter(|record| record.state == MachineState::Failed)?
            .clone();
        failed.unbind();
        let mut record = described(instance);
        // A repair does not erase the disk.
        record.edit().last_cluster.clone_from(&failed.machine().last_cluster);
        record.enter(record.state);
        Some(self.change(record, None))
    }

    /// Whether a machine is still in the failure that `earlier` recorded. Its price or labels may have changed.
    pub(crate) fn has_same_failure(&self, id: &MachineId, earlier: &Record) -> bool {
        let same = |now: &Record| now.state == MachineState::Failed && now.operations == earlier.operations;
        self.records.get(id).is_some_and(same)
    }

    /// Plans the end of a release: the machine is unbound, and Idle with `host` or Speculative without one.
    pub(crate) fn plan_release(&mut self, id: &MachineId, host: Option<pb::HostRef>) -> Option<Change> {
        let state = if host.is_some() { MachineState::Idle } else { MachineState::Speculative };
        let machine = Arc::unwrap_or_clone(self.records.get(id)?.machine());
        let mut record = Record::new(pb::Machine { host, ..machine }, state);
        record.unbind();
        record.enter(state);
        Some(self.change(record, None))
    }
}

impl Record {
    /// Whether the machine was Idle or Configured, and failed only because the back end did not list its host.
    pub(crate) fn has_vanished(&self) -> bool {
        self.state == MachineState::Failed && self.machine().last_error == HOST_GONE
    }

    pub(super) fn fail(&mut self, reason: &str) {
        let reason = if reason.is_empty() { "failed; no reason was given" } else { reason };
        self.edit().last_error = reason.to_owned();
        self.enter(MachineState::Failed);
    }
}

/// The attributes of `instance`, without state and host.
pub(crate) fn slot(instance: &Instance) -> pb::Machine {
    pb::Machine {
        id: instance.id.clone(),
        instance_type: instance.instance_type.clone(),
        zone: instance.zone.clone(),
        capacity_type: i32::from(instance.capacity_type as u8),
        price_per_hour: instance.price_per_hour,
        interruption_probability: instance.interruption_probability,
        resources: wire_resources(&instance.resources),
        allocatable: wire_resources(&instance.allocatable),
        labels: instance.labels.clone(),
        ..pb::Machine::default()
    }
}

fn described(instance: &Instance) -> Record {
    let machine = slot(instance);
    match &instance.host {
        None => Record::new(machine, MachineState::Speculative),
        Some(host) => {
            let mut record = Record::new(machine, MachineState::Idle);
            record.set_host(host);
            record
        }
    }
}
