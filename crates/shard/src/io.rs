//! The inputs and outputs of the control core. The core makes decisions, and the shell around it does all
//! I/O.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_decide::policy::PolicyFile;
use bigfleet_proto::v1alpha1::{Hello, NodeObservation, OperatorStatus, ReclaimAck, ReportAck, ShardMessage};
use bigfleet_proto::validate::machine;
use bigfleet_proto::validate::rollup::Heading;
pub use bigfleet_proto::validate::rollup::{Ingest, Update};
use bigfleet_types::{Attribution, ClusterId, Machine, MachineId};

pub use crate::audit::AuditRecord;
use crate::audit::Started;
use crate::decision_audit::{DecisionAudit, Divergence};

mod listing;

pub use listing::{Known, Listing};

pub use crate::published::{Note, PlacementView, Published};

/// One call to the provider, numbered from 1 in the order in which the core asked for it. With several
/// providers, the numbers are only distinct.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

/// One operator stream, numbered from 1 in the order of arrival.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionId(pub u64);

/// A position in an operator's stream. Roll-ups take longer through the shell than answers, so the order of
/// arrival at the core does not show what the operator knew when it sent one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The stream.
    pub session: SessionId,
    /// Bootstrap responses and reclaim acknowledgements of the session up to here.
    pub answers: u64,
}

impl Default for Position {
    /// Before every session.
    fn default() -> Self {
        Self { session: SessionId(0), answers: 0 }
    }
}

/// An event for the core.
#[derive(Debug)]
pub enum Input {
    /// The result of a List.
    Listed {
        /// The call that asked for it.
        call: CallId,
        /// The cache of the provider's records, returned for the next List.
        known: Box<Known>,
        /// The difference from the previous List, or the error.
        result: Result<Listing, CallError>,
    },
    /// The result of a Get.
    Got {
        /// The call that asked for it.
        call: CallId,
        /// The record.
        result: Result<Reported, CallError>,
    },
    /// The result of a lifecycle call.
    Acked {
        /// The call that asked for it.
        call: CallId,
        /// What the provider acknowledged.
        result: Result<Acknowledged, CallError>,
    },
    /// An operator sent Hello. The core first sends the acknowledgement and a replay of the cluster's
    /// machines. A newer session of a cluster replaces the older one.
    Hello {
        /// The stream.
        session: SessionId,
        /// The operator's cluster, validated.
        cluster: ClusterId,
        /// The message.
        hello: Box<Hello>,
    },
    /// An operator said Hello again on its stream.
    HelloAgain {
        /// The stream.
        session: SessionId,
    },
    /// A stream was closed by either side.
    SessionClosed {
        /// The stream.
        session: SessionId,
    },
    /// A roll-up arrived, valid or not.
    Rollup {
        /// Where it was in its stream.
        position: Position,
        /// The timestamp that the operator gave it: echoed, never used for order.
        timestamp_unix_nanos: i64,
        /// All rows, or the difference from the previous valid roll-up on this stream; or why the message is
        /// invalid.
        update: Result<Update, String>,
    },
    /// An operator answered a bootstrap request.
    Blob {
        /// The stream.
        session: SessionId,
        /// Which request.
        request_id: String,
        /// The blob, or the operator's own error, or what is wrong with its answer.
        answer: Result<Blob, String>,
    },
    /// An operator answered a reclaim instruction. It refuses a proposal if it reports no started node, and postpones the
    /// provider's Drain while it evicts pods.
    ReclaimAck {
        /// The stream.
        session: SessionId,
        /// The answer.
        ack: ReclaimAck,
    },
    /// An operator sent evidence about its nodes, or asked whether the host of a released node has stopped.
    NodeObservation {
        /// The stream.
        session: SessionId,
        /// The message.
        observation: Box<NodeObservation>,
    },
    /// An operator said what it waits for before it reports demand.
    OperatorStatus {
        /// The stream.
        session: SessionId,
        /// The message.
        status: OperatorStatus,
    },
    /// The coordinator answered a report. Only the first answer to the latest report counts, and only if no newer leader
    /// has been seen.
    CoordinatorAnswer {
        /// The number of the report.
        cycle: i64,
        /// The answer.
        answer: Box<ReportAck>,
    },
    /// This version of the ownership state is durably on disk.
    OwnershipWritten(u64),
    /// The ownership state could not be written, and must be written again.
    OwnershipWriteFailed,
    /// The policy file has a new content. After an error, the last valid policy stays in force.
    PolicyFile {
        /// The path.
        file: String,
        /// The content's SHA-256 and the policy, or what is wrong.
        read: Box<Result<(String, PolicyFile), String>>,
    },
    /// An audit of a decision ended.
    DecisionAudited {
        /// The cycle whose decision it was.
        cycle: u64,
        /// What is different, if anything; or why that is not known.
        result: Result<Option<Divergence>, String>,
    },
    /// Whether the PAUSE file exists or the flag is set.
    Paused(bool),
    /// No new work: the process is about to stop.
    Stopping,
}

impl Input {
    /// The Hello of an operator in the same process, which names no identity and no providers.
    #[must_use]
    pub fn hello(session: SessionId, cluster: ClusterId) -> Self {
        Self::Hello { session, cluster, hello: Box::default() }
    }

    /// Validates an encoded `ClusterCapacityNeeds` of `cluster`. `ingest` holds the earlier roll-ups of its session.
    pub fn encoded_rollup(
        position: Position,
        cluster: &ClusterId,
        ingest: &mut Ingest,
        bytes: &[u8],
    ) -> Self {
        let timestamp_unix_nanos = Heading::of(bytes).map_or(0, |heading| heading.timestamp_unix_nanos);
        let update = ingest.accept(cluster, bytes).map_err(|refused| refused.to_string());
        Self::Rollup { position, timestamp_unix_nanos, update }
    }
}

/// One provider record, after validation.
#[derive(Debug, Clone)]
pub struct Reported {
    /// The id that it carries; `None` when it carries no usable one.
    pub id: Option<MachineId>,
    /// The machine, repaired where the contract allows it.
    pub record: Result<Arc<Machine>, Refused>,
    /// What was repaired, as labels of the violations counter.
    pub violations: Vec<&'static str>,
}

impl From<machine::Record> for Reported {
    fn from(record: machine::Record) -> Self {
        let refused = |refused: Box<machine::Refused>| Refused {
            reason: refused.reason.label(),
            message: refused.to_string(),
        };
        Self {
            id: record.id,
            record: record.machine.map_err(refused),
            violations: record.violations.into_iter().map(machine::Violation::label).collect(),
        }
    }
}

/// Why a record was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refused {
    /// `price`, `interruption_probability` or `structural`.
    pub reason: &'static str,
    /// The problem, with the field path.
    pub message: String,
}

/// A lifecycle acknowledgement.
#[derive(Debug, Clone)]
pub struct Acknowledged {
    /// The provider's operation id.
    pub operation_id: String,
    /// The machine as acknowledged; a missing one is refused as structural.
    pub machine: Reported,
}

/// The error of a provider call, classified by how the shard must react.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CallError {
    /// FAILED_PRECONDITION: the provider has seen a newer fencing token.
    Fenced(String),
    /// NOT_FOUND.
    NotFound,
    /// UNIMPLEMENTED.
    Unimplemented,
    /// RESOURCE_EXHAUSTED.
    Exhausted(String),
    /// UNAUTHENTICATED or PERMISSION_DENIED.
    Denied(String),
    /// Another status that means the operation was not accepted: INVALID_ARGUMENT, INTERNAL, ABORTED and the
    /// like.
    Rejected(String),
    /// No response, so the provider may or may not have accepted the operation.
    Ambiguous {
        /// Whether the shard's own deadline expired.
        deadline: bool,
        /// The transport's error message.
        message: String,
    },
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotFound => "NOT_FOUND",
            Self::Unimplemented => "UNIMPLEMENTED",
            Self::Fenced(message)
            | Self::Exhausted(message)
            | Self::Denied(message)
            | Self::Rejected(message)
            | Self::Ambiguous { message, .. } => message,
        })
    }
}

pub use crate::secret::Secret;

/// The bootstrap data that an operator rendered for one machine. Valid for one attempt.
#[derive(Debug)]
pub struct Blob {
    /// Opaque: forwarded, never logged.
    pub user_data: Secret,
    /// How long it may be used, from its arrival.
    pub ttl: Duration,
}

/// An effect for the shell to execute.
#[derive(Debug)]
pub enum Output {
    /// Ask for all machines, or for the changes since [`Known::since_revision`].
    List {
        /// Answered by [`Input::Listed`].
        call: CallId,
        /// The cache of the previous List. It must be returned with the result.
        known: Box<Known>,
    },
    /// Ask for one machine.
    Get {
        /// Answered by [`Input::Got`].
        call: CallId,
        /// The machine to change.
        machine: MachineId,
    },
    /// Make a lifecycle call. The shell adds a fencing token with a new sequence number.
    Mutate {
        /// Answered by [`Input::Acked`].
        call: CallId,
        /// The machine to change.
        machine: MachineId,
        /// The change.
        mutation: Mutation,
    },
    /// Send a frame to an operator.
    Send {
        /// The stream.
        session: SessionId,
        /// In which lane.
        lane: Lane,
        /// The frame.
        message: Box<ShardMessage>,
    },
    /// End a stream.
    Close {
        /// The stream.
        session: SessionId,
        /// Why; the shell maps it to a status.
        reason: CloseReason,
    },
    /// Write a line to the audit log.
    Audit {
        /// The outcome.
        record: Box<AuditRecord>,
        /// What the action was chosen for, and from what; `None` if the record is not about an action.
        action: Option<Arc<Started>>,
    },
    /// Publish the results of the last cycle to the inspection services.
    Publish(Arc<Published>),
    /// Compare a decision with a full pass, on another thread. Answered by [`Input::DecisionAudited`].
    AuditDecision(Box<DecisionAudit>),
    /// Calls on three machines in a row were fenced: check the epoch file, and stop if it holds a higher
    /// epoch.
    CheckEpoch,
}

/// A change of one machine.
#[derive(Debug)]
pub enum Mutation {
    /// Create the host.
    Create,
    /// Join it to a cluster.
    Configure {
        /// Which cluster.
        cluster: ClusterId,
        /// What the operator rendered.
        blob: Secret,
        /// The Need that it is bound for. The provider stores this as metadata.
        attribution: Attribution,
        /// The identity of the cluster, which is stored too; `None` if its operator sent no UID.
        identity: Option<String>,
    },
    /// Remove it from its cluster.
    Drain {
        /// How long that may take.
        grace: Duration,
    },
    /// Delete the host.
    Delete {
        /// Whether the machine is Failed. Set only if [`Known::releases_failed`], or its launch was refused.
        release_failed: bool,
    },
}

/// The ordering and delivery rule of a frame.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Lane {
    /// In order; none may be lost.
    Fifo,
    /// Like `Fifo`, but a queued coalescing frame with this key is sent first.
    Behind(String),
    /// The newest frame of a key replaces an older one that still waits.
    Coalescing(String),
}

/// Why the shard ends a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CloseReason {
    /// A roll-up was a delta on one that was never received.
    OutOfStep,
    /// A newer session of the cluster took over.
    Replaced,
    /// The cluster is another shard's, or another cluster has its id.
    Refused(Refusal),
}

/// Why the shard ended a session of a cluster that is not its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The reason and the remedy.
    pub message: String,
    /// The address of the cluster's shard; empty if it is not known.
    pub redirect: String,
}
