//! Plans the effect of a call, and of a finished operation.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};

use super::{Change, Mark, Record, Table, wire_resources};
use crate::defects::Defect;
use crate::instance::Host;
use crate::kind::Kind;
use crate::malformed::{self, Malformed};

/// A fencing token, which identifies a shard process and orders its calls.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Token {
    /// The shard.
    pub shard_id: String,
    /// Its epoch.
    pub epoch: i64,
    /// Its sequence number.
    pub sequence: i64,
}

impl Token {
    /// Whether this is the zero token, which callers without fencing use, such as a manual test client.
    #[must_use]
    pub fn is_unfenced(&self) -> bool {
        *self == Self::default()
    }
}

/// A machine's assignment to a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Binding {
    /// The cluster; never empty.
    pub cluster: String,
    /// The shard's metadata, stored byte for byte.
    pub metadata: BTreeMap<String, String>,
}

/// The operation that a call requests, with its arguments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// Create a host.
    Create,
    /// Join a cluster.
    Configure(Binding),
    /// Leave the cluster.
    Drain {
        /// The grace period for pods, in seconds; not negative.
        grace_seconds: i64,
    },
    /// Delete the host.
    Delete,
}

impl Command {
    /// The kind of operation.
    #[must_use]
    pub fn kind(&self) -> Kind {
        match self {
            Self::Create => Kind::Create,
            Self::Configure(_) => Kind::Configure,
            Self::Drain { .. } => Kind::Drain,
            Self::Delete => Kind::Delete,
        }
    }
}

/// A validated mutating call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// The machine.
    pub machine: MachineId,
    /// The caller's fencing token.
    pub token: Token,
    /// The requested operation.
    pub command: Command,
}

/// Why a call is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The token is stale, or has been used before.
    #[error(
        "fenced: token (epoch {epoch}, sequence {sequence}) of shard {shard:?} is not newer than the accepted (epoch {mark_epoch}, sequence {mark_sequence}) for this machine"
    )]
    Fenced {
        /// The shard.
        shard: String,
        /// The token's epoch.
        epoch: i64,
        /// The token's sequence number.
        sequence: i64,
        /// The mark's epoch.
        mark_epoch: i64,
        /// The mark's sequence number.
        mark_sequence: i64,
    },
    /// With strict epochs: the shard has already used a newer epoch on some machine.
    #[error(
        "fenced: epoch {epoch} of shard {shard:?} is superseded by epoch {newest}; a newer process of this shard is running"
    )]
    Superseded {
        /// The shard.
        shard: String,
        /// The token's epoch.
        epoch: i64,
        /// The newest epoch seen.
        newest: i64,
    },
    /// The shard's first token for this machine has a negative number.
    #[error(transparent)]
    Token(Malformed),
    /// No such machine.
    #[error("machine_id: no machine {0:?}")]
    Unknown(MachineId),
    /// The machine serves, joins or is restricted to a cluster other than the one asked for.
    #[error(
        "machine {machine:?} is bound to cluster {bound:?}; drain it before it is configured for {asked:?}"
    )]
    OtherCluster {
        /// The machine.
        machine: MachineId,
        /// Its cluster.
        bound: String,
        /// The cluster that was asked for.
        asked: String,
    },
    /// The back end cannot delete this machine's host.
    #[error("machine {0:?} cannot be deleted: the provider does not support Delete for it")]
    CannotDelete(MachineId),
    /// The machine is not in the state that the operation starts from.
    #[error("{kind} requires machine {machine:?} to be {origin}, but it is {state}{}", because(.last_error))]
    Position {
        /// The operation.
        kind: Kind,
        /// The machine.
        machine: MachineId,
        /// The state that the operation requires.
        origin: MachineState,
        /// The machine's actual state.
        state: MachineState,
        /// Why it failed, if it did.
        last_error: String,
    },
    /// The back end has no capacity for this machine now.
    #[error("machine {machine:?} is out of stock: {reason}")]
    OutOfStock {
        /// The machine.
        machine: MachineId,
        /// The back end's reason.
        reason: String,
    },
}

fn because(last_error: &str) -> String {
    if last_error.is_empty() { String::new() } else { format!(" ({last_error})") }
}

/// The back end's capabilities, queried while a call is planned. The methods must not block.
pub trait Checks {
    /// Whether the host of a machine can be deleted.
    fn can_delete(&self, machine: &pb::Machine) -> bool;
    /// Checks that a host is available for `machine`.
    ///
    /// # Errors
    /// The reason that none is available.
    fn in_stock(&self, machine: &pb::Machine) -> Result<(), String>;
}

/// The acknowledgement of an accepted call.
#[derive(Debug, Clone, PartialEq)]
pub struct Ack {
    /// The operation's id. A repeated call returns the same one.
    pub operation_id: String,
    /// The machine as it is once the change is applied.
    pub machine: Arc<pb::Machine>,
}

/// An operation for the back end to run.
#[derive(Debug, Clone, PartialEq)]
pub struct Work {
    /// The kind of operation.
    pub kind: Kind,
    /// The operation's id.
    pub operation_id: String,
    /// The machine's id.
    pub machine_id: MachineId,
    /// The machine in its transitional state.
    pub machine: Arc<pb::Machine>,
    /// The grace period of a Drain, in seconds.
    pub grace_seconds: i64,
}

/// The plan for a call: store `change`, then send `answer`, then start `work`.
#[derive(Debug)]
pub struct Plan {
    /// The response to the call.
    pub answer: Result<Ack, Refusal>,
    /// The change to store and apply first. Even a refused call can advance the fencing mark.
    pub change: Option<Change>,
    /// The operation to start, if any.
    pub work: Option<Work>,
}

/// The result of a successful operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// A host was created.
    Created {
        /// The host.
        host: Host,
        /// The host's actual resources, if they differ from the slot's description.
        resources: Option<BTreeMap<String, String>>,
        /// The resources that pods can use, if they differ from the slot's description.
        allocatable: Option<BTreeMap<String, String>>,
    },
    /// The host joined its cluster and its node is Ready.
    Configured,
    /// The host left its cluster.
    Drained,
    /// The host was deleted.
    Deleted,
}

impl Outcome {
    fn kind(&self) -> Kind {
        match self {
            Self::Created { .. } => Kind::Create,
            Self::Configured => Kind::Configure,
            Self::Drained => Kind::Drain,
            Self::Deleted => Kind::Delete,
        }
    }
}

/// The result of a failed operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// The reason, for `last_error`.
    pub reason: String,
    /// Whether the operation was a Create, or the launch of a single-use machine, that created nothing.
    pub untouched: bool,
}

impl<T: Into<String>> From<T> for Failure {
    fn from(reason: T) -> Self {
        Self { reason: reason.into(), untouched: false }
    }
}

impl Table {
    /// Plans one call. The checks run in this order: fencing, existence, repeated call, machine state.
    ///
    /// A token with a negative number is malformed only if there is no mark to compare it with. This satisfies both
    /// B211, which requires it to be rejected as an invalid argument, and B1201 and B1204, which compare it like
    /// any other. BigFleet's shards never send one.
    pub fn plan(&mut self, call: &Call, checks: &dyn Checks) -> Plan {
        match self.switch.on() {
            None => self.plan_sound(call, checks),
            Some(defect) => self.plan_broken(defect, call, checks),
        }
    }

    pub(super) fn plan_sound(&mut self, call: &Call, checks: &dyn Checks) -> Plan {
        let Call { machine: id, command, .. } = call;
        let mark = match self.next_mark(call) {
            Ok(mark) => mark,
            Err(refusal) => return Plan { answer: Err(refusal), change: None, work: None },
        };
        match self.judge(id, command, checks) {
            Ok(Verdict::Repeat(ack)) => Plan { answer: Ok(ack), change: mark.map(only_mark), work: None },
            Ok(Verdict::Start) => self.start(id, command, mark),
            Err(refusal) => Plan { answer: Err(refusal), change: mark.map(only_mark), work: None },
        }
    }

    /// Checks a shard's request to release a machine. Returns the machine's record, and the change that
    /// advances the fencing mark.
    pub(crate) fn admit_release(&self, call: &Call) -> (Result<Record, Refusal>, Option<Change>) {
        match self.next_mark(call) {
            Ok(mark) => {
                let record = self.records.get(&call.machine).cloned();
                (record.ok_or_else(|| Refusal::Unknown(call.machine.clone())), mark.map(only_mark))
            }
            Err(refusal) => (Err(refusal), None),
        }
    }

    /// The fencing mark after this call; `None` for a call without a token.
    fn next_mark(&self, Call { machine, token, .. }: &Call) -> Result<Option<Mark>, Refusal> {
        let mark = (!token.is_unfenced()).then(|| Mark {
            shard_id: token.shard_id.clone(),
            machine_id: machine.to_string(),
            epoch: token.epoch,
            sequence: token.sequence,
        });
        mark.iter().try_for_each(|mark| self.fence(mark))?;
        Ok(mark)
    }

    pub(super) fn fence(&self, mark: &Mark) -> Result<(), Refusal> {
        if self.strict_epoch
            && let Some(newest) = self.marks.newest_epoch(&mark.shard_id)
            && mark.epoch < newest
        {
            return Err(Refusal::Superseded { shard: mark.shard_id.clone(), epoch: mark.epoch, newest });
        }
        let token = (mark.epoch, mark.sequence);
        if !self.marks.has(&mark.shard_id, &mark.machine_id) {
            return malformed::first_token(mark.epoch, mark.sequence).map_err(Refusal::Token);
        }
        self.marks.check(&mark.shard_id, &mark.machine_id, token).map_err(|(mark_epoch, mark_sequence)| {
            Refusal::Fenced {
                shard: mark.shard_id.clone(),
                epoch: mark.epoch,
                sequence: mark.sequence,
                mark_epoch,
                mark_sequence,
            }
        })
    }

    fn judge(&self, id: &MachineId, command: &Command, checks: &dyn Checks) -> Result<Verdict, Refusal> {
        let kind = command.kind();
        let record = self.records.get(id).ok_or_else(|| Refusal::Unknown(id.clone()))?;
        let machine = record.machine();
        let joined = matches!(record.state, MachineState::Configuring | MachineState::Configured);
        let only = if joined { &machine.cluster } else { &machine.only_cluster };
        if let Command::Configure(binding) = command
            && !only.is_empty()
            && *only != binding.cluster
        {
            let (bound, asked) = (only.clone(), binding.cluster.clone());
            return Err(Refusal::OtherCluster { machine: id.clone(), bound, asked });
        }
        if let Some(operation) = record.repeat(kind) {
            let ack = Ack { operation_id: operation.to_owned(), machine };
            return Ok(Verdict::Repeat(ack));
        }
        if record.is_disowned() {
            let last_error = "but its host was handed back, and something else manages it".to_owned();
            let (machine, origin, state) = (id.clone(), kind.origin(), record.state);
            return Err(Refusal::Position { kind, machine, origin, state, last_error });
        }
        if kind == Kind::Delete && !checks.can_delete(&machine) {
            return Err(Refusal::CannotDelete(id.clone()));
        }
        if record.state != kind.origin() {
            return Err(Refusal::Position {
                kind,
                machine: id.clone(),
                origin: kind.origin(),
                state: record.state,
                last_error: machine.last_error.clone(),
            });
        }
        if kind == Kind::Create {
            checks
                .in_stock(&machine)
                .map_err(|reason| Refusal::OutOfStock { machine: id.clone(), reason })?;
        }
        Ok(Verdict::Start)
    }

    pub(super) fn start(&mut self, id: &MachineId, command: &Command, mark: Option<Mark>) -> Plan {
        let Some(mut record) = self.records.get(id).cloned() else {
            return Plan {
                answer: Err(Refusal::Unknown(id.clone())),
                change: mark.map(only_mark),
                work: None,
            };
        };
        let operation_id = self.next_operation(command.kind(), id);
        record.start(command.kind(), operation_id.clone());
        match command {
            Command::Configure(binding) => {
                let machine = record.edit();
                machine.cluster.clone_from(&binding.cluster);
                machine.shard_metadata.clone_from(&binding.metadata);
            }
            Command::Drain { grace_seconds } => record.grace_seconds = *grace_seconds,
            Command::Create | Command::Delete => {}
        }
        record.edit().last_error.clear();
        let machine = record.machine();
        let work = Work {
            kind: command.kind(),
            operation_id: operation_id.clone(),
            machine_id: id.clone(),
            machine: Arc::clone(&machine),
            grace_seconds: record.grace_seconds,
        };
        let ack = Ack { operation_id, machine };
        Plan { answer: Ok(ack), change: Some(self.change(record, mark)), work: Some(work) }
    }

    /// Plans the result of a finished operation. Returns `None` if the result is stale because the machine's state
    /// has changed meanwhile.
    pub fn plan_end(&mut self, work: &Work, result: Result<Outcome, Failure>) -> Option<Change> {
        let record = self.records.get(&work.machine_id)?;
        let late =
            self.switch.is(Defect::LateSuccessWins) && result.is_ok() && record.state == MachineState::Failed;
        let current = (record.state == work.kind.transitional() || late)
            && record.operation(work.kind) == Some(work.operation_id.as_str());
        if !current {
            return None;
        }
        let mut record = record.clone();
        match result {
            Ok(outcome) if outcome.kind() == work.kind => {
                match outcome {
                    Outcome::Created { host, resources, allocatable } => {
                        if host.provider.is_empty() && host.reference.is_empty() {
                            record.fail("the back end created a host with an empty provider and reference");
                            return Some(self.change(record, None));
                        }
                        record.set_host(&host);
                        if let Some(resources) = resources {
                            record.edit().resources = wire_resources(&resources);
                        }
                        if let Some(allocatable) = allocatable {
                            record.edit().allocatable = wire_resources(&allocatable);
                        }
                    }
                    Outcome::Configured => {}
                    Outcome::Drained if self.switch.is(Defect::MetadataOutliveDrain) => {
                        record.edit().cluster.clear();
                    }
                    Outcome::Drained => record.unbind(),
                    Outcome::Deleted => {
                        record.unbind();
                        record.edit().host = None;
                    }
                }
                record.enter(work.kind.target());
            }
            Ok(outcome) => {
                record.fail(&format!(
                    "the back end returned the outcome of a {} for a {}",
                    outcome.kind(),
                    work.kind
                ));
            }
            Err(Failure { reason, untouched }) => {
                if untouched && work.kind == Kind::Configure && work.machine.single_use {
                    record.unbind();
                    let machine = record.edit();
                    (machine.host, machine.refused) = (None, true);
                }
                record.fail(&reason);
                record.untouched = untouched && work.kind == Kind::Create;
            }
        }
        Some(self.change(record, None))
    }
}

enum Verdict {
    Repeat(Ack),
    Start,
}

fn only_mark(mark: Mark) -> Change {
    Change { mark: Some(mark), ..Change::default() }
}
