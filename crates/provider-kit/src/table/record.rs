//! One machine: the fields that callers see, and the kit's own bookkeeping.

use std::sync::Arc;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{CapacityType, MachineId, MachineState, provider};

use super::change::{StoredMachine, StoredOperation};
use super::encoded::{Encoded, Facts};
use super::{Unreadable, wire_state};
use crate::instance::Host;
use crate::kind::Kind;

/// The host reference of a single-use machine whose real host does not exist or is not known yet.
pub(crate) fn placeholder(id: &str) -> String {
    format!("{}{id}", provider::PLACEHOLDER_PREFIX)
}

/// The fields that callers see: encoded while stored, decoded while being edited.
#[derive(Debug, Clone, PartialEq)]
enum Shown {
    Kept(Encoded),
    Changing(Arc<pb::Machine>),
}

/// A machine and the kit's bookkeeping for it.
#[derive(Debug, Clone, PartialEq)]
pub struct Record {
    shown: Shown,
    pub(super) state: MachineState,
    pub(super) revision: u64,
    /// At most one of each kind. Most machines have none or one, so this is smaller than an array by kind.
    pub(super) operations: Box<[(Kind, Box<str>)]>,
    pub(super) grace_seconds: i64,
    /// Whether the machine failed in a Create that created nothing.
    pub(super) untouched: bool,
}

impl Record {
    /// A machine without history. Its state number is set from `state`.
    pub(super) fn new(mut machine: pb::Machine, state: MachineState) -> Self {
        machine.state = wire_state(state);
        Self {
            shown: Shown::Changing(Arc::new(machine)),
            state,
            revision: 0,
            operations: Box::default(),
            grace_seconds: 0,
            untouched: false,
        }
    }

    /// The machine as callers see it.
    #[must_use]
    pub fn machine(&self) -> Arc<pb::Machine> {
        match &self.shown {
            Shown::Kept(machine) => machine.shared(),
            Shown::Changing(machine) => Arc::clone(machine),
        }
    }

    /// The machine as callers see it, encoded.
    pub(crate) fn encoded(&self) -> Encoded {
        match &self.shown {
            Shown::Kept(machine) => machine.clone(),
            Shown::Changing(machine) => Encoded::of(machine),
        }
    }

    /// Its state.
    #[must_use]
    pub fn state(&self) -> MachineState {
        self.state
    }

    /// The revision of its latest change.
    pub(crate) fn revision(&self) -> u64 {
        self.revision
    }

    /// The id of the latest operation of `kind`. It is discarded when another operation starts from its target
    /// state.
    #[must_use]
    pub fn operation(&self, kind: Kind) -> Option<&str> {
        self.operations.iter().find(|(of, _)| *of == kind).map(|(_, id)| &**id)
    }

    /// The operation id to return for a repeated `kind` call, if the machine is in its transitional or target
    /// state.
    pub(super) fn repeat(&self, kind: Kind) -> Option<&str> {
        let there = self.state == kind.transitional() || self.state == kind.target();
        self.operation(kind).filter(|_| there)
    }

    /// Starts an operation, and discards the ids of the operations that led to the current state.
    pub(super) fn start(&mut self, kind: Kind, operation: String) {
        let earlier = std::mem::take(&mut self.operations).into_iter();
        // The id of its Configure identifies a single-use machine's host until the Drain has ended.
        let keeps_launch = kind == Kind::Drain && self.edit().single_use;
        let kept = earlier.filter(|(of, _)| *of != kind && (keeps_launch || of.target() != self.state));
        self.operations = kept.chain([(kind, operation.into())]).collect();
        self.enter(kind.transitional());
    }

    pub(super) fn enter(&mut self, state: MachineState) {
        self.state = state;
        let machine = self.edit();
        machine.state = wire_state(state);
        let is_erased = state == MachineState::Speculative
            && CapacityType::from_number(machine.capacity_type)
                .is_some_and(CapacityType::loses_disk_on_delete);
        if is_erased || state.is_bound() {
            machine.last_cluster.clear();
        }
    }

    /// Moves the cluster to `last_cluster`, and clears the metadata and `last_error`. Every binding ends here.
    pub(super) fn unbind(&mut self) {
        let machine = self.edit();
        let cluster = std::mem::take(&mut machine.cluster);
        if !cluster.is_empty() && !machine.single_use {
            machine.last_cluster = cluster;
        }
        machine.shard_metadata.clear();
        machine.last_error.clear();
        (machine.refused, machine.outdated) = (false, false);
        machine.set_host_notice(pb::HostNotice::Unspecified);
        if machine.single_use
            && let Some(host) = &mut machine.host
        {
            host.r#ref = placeholder(&machine.id);
        }
    }

    pub(super) fn edit(&mut self) -> &mut pb::Machine {
        if let Shown::Kept(machine) = &self.shown {
            self.shown = Shown::Changing(machine.shared());
        }
        match &mut self.shown {
            Shown::Changing(machine) => Arc::make_mut(machine),
            Shown::Kept(_) => unreachable!("it was just made the other"),
        }
    }

    pub(super) fn set_host(&mut self, host: &Host) {
        let (provider, r#ref) = (host.provider.clone(), host.reference.clone());
        self.edit().host = Some(pb::HostRef { provider, r#ref });
    }

    /// Checks the record's invariants, and returns the first violation.
    pub(super) fn check(&self) -> Result<(), &'static str> {
        let Facts { host, bound, noted, error } = match &self.shown {
            Shown::Kept(machine) => machine.facts,
            Shown::Changing(machine) => Facts::of(machine),
        };
        if !bound && noted {
            return Err("has shard_metadata without a cluster");
        }
        if bound && !host {
            return Err("has a cluster without a host");
        }
        let (wants_host, wants_cluster) = match self.state {
            MachineState::Speculative | MachineState::Creating => (Some(false), false),
            MachineState::Idle | MachineState::Deleting => (Some(true), false),
            MachineState::Configuring | MachineState::Configured | MachineState::Draining => {
                (Some(true), true)
            }
            MachineState::Failed if !error => return Err("is Failed without last_error"),
            MachineState::Failed => (None, bound),
        };
        if wants_host.is_some_and(|wanted| wanted != host) {
            return Err(if host { "has a host in a state that allows none" } else { "has no host" });
        }
        if wants_cluster != bound {
            return Err(if bound { "has a cluster in a state that allows none" } else { "has no cluster" });
        }
        if self.state.is_transitional()
            && Kind::under_way(self.state).is_none_or(|kind| self.operation(kind).is_none())
        {
            return Err("is in a transition without an operation id");
        }
        Ok(())
    }

    pub(super) fn store(&self) -> StoredMachine {
        let operations = Kind::ALL.into_iter().filter_map(|kind| {
            let id = self.operation(kind)?.to_owned();
            Some(StoredOperation { kind: kind.number().into(), id })
        });
        StoredMachine {
            machine: self.encoded().bytes().clone(),
            revision: self.revision,
            operations: operations.collect(),
            grace_seconds: self.grace_seconds,
            untouched: self.untouched,
        }
    }

    pub(super) fn restore(stored: StoredMachine) -> Result<(MachineId, Self), Unreadable> {
        let (machine, id, number) = Encoded::checked(stored.machine)
            .map_err(|problem| Unreadable { machine: String::new(), problem: problem.to_owned() })?;
        let bad = |problem: String| Unreadable { machine: id.clone(), problem };
        let state =
            MachineState::from_number(number).ok_or_else(|| bad(format!("state {number} is unknown")))?;
        let mut operations = Vec::with_capacity(stored.operations.len());
        for operation in stored.operations {
            let kind = Kind::from_number(operation.kind)
                .ok_or_else(|| bad(format!("operation kind {} is unknown", operation.kind)))?;
            operations.retain(|(of, _)| *of != kind);
            operations.push((kind, operation.id.into()));
        }
        let record = Self {
            state,
            revision: stored.revision,
            operations: operations.into(),
            grace_seconds: stored.grace_seconds,
            untouched: stored.untouched,
            shown: Shown::Kept(machine),
        };
        let id = MachineId::parse(&id).map_err(|e| bad(format!("id {e}")))?;
        Ok((id, record))
    }
}
