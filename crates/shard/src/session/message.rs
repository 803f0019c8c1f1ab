//! Messages from the shell to the decision thread.

use std::fmt;

use bigfleet_decide::policy::PolicyFile;
use bigfleet_proto::v1alpha1::{Hello, NodeObservation, OperatorStatus, ReclaimAck, ReportAck, ShardReport};
use bigfleet_proto::validate::rollup::Update;
use bigfleet_types::{ClusterId, UnixNanos};
use tokio::sync::{mpsc, oneshot};

use crate::control::{Control, Position};
use crate::io::{Input, SessionId};

type QueryFn = Box<dyn FnOnce(&mut Control, UnixNanos) + Send>;

/// A bounded piece of inspection work for the decision thread.
pub(crate) struct Query(pub(crate) QueryFn);

impl fmt::Debug for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Query")
    }
}

/// Runs a function on the decision thread. `None` if that has ended.
pub(crate) async fn ask<T: Send + 'static>(
    inputs: &mpsc::Sender<Message>,
    query: impl FnOnce(&mut Control, UnixNanos) -> T + Send + 'static,
) -> Option<T> {
    let (reply, answer) = oneshot::channel();
    let query = Query(Box::new(move |core, now| drop(reply.send(query(core, now)))));
    inputs.send(Message::Inspect(query)).await.ok()?;
    answer.await.ok()
}

/// An [`Input`], or a message that the public enum `Input` has no variant for.
#[derive(Debug)]
pub(crate) enum Message {
    Input(Input),
    Hello { session: SessionId, cluster: ClusterId, hello: Hello },
    Rollup { position: Position, timestamp_unix_nanos: i64, update: Result<Update, String> },
    ReclaimAck { session: SessionId, ack: ReclaimAck },
    NodeObservation { session: SessionId, observation: NodeObservation },
    OperatorStatus { session: SessionId, status: OperatorStatus },
    Inspect(Query),
    Report(oneshot::Sender<ShardReport>),
    CoordinatorAnswer { cycle: i64, answer: Box<ReportAck> },
    OwnershipWritten(u64),
    OwnershipWriteFailed,
    PolicyFile { file: String, read: Box<Result<(String, PolicyFile), String>> },
}

impl From<Input> for Message {
    fn from(input: Input) -> Self {
        Self::Input(input)
    }
}

impl Message {
    pub(crate) fn deliver(self, core: &mut Control, now: UnixNanos) {
        match self {
            Self::Input(input) => core.handle(now, input),
            Self::Hello { session, cluster, hello } => {
                core.handle_hello_from(now, session, (&cluster, &hello.cluster_uid), hello.providers)
            }
            Self::Rollup { position, timestamp_unix_nanos, update } => {
                core.rollup(now, position, timestamp_unix_nanos, update);
            }
            Self::ReclaimAck { session, ack } => core.handle_reclaim_ack(now, session, &ack),
            Self::NodeObservation {
                session,
                observation: NodeObservation { evidence: Some(evidence), .. },
            } => core.handle_node_evidence(now, session, &evidence),
            Self::NodeObservation { session, observation } => {
                core.handle_node_observation(session, observation)
            }
            Self::OperatorStatus { session, status } => core.handle_operator_status(session, &status),
            Self::Inspect(Query(run)) => run(core, now),
            // The reporter may have gone.
            Self::Report(reply) => drop(reply.send(core.coordinator_report(now))),
            Self::CoordinatorAnswer { cycle, answer } => core.coordinator_answer(now, cycle, *answer),
            Self::OwnershipWritten(version) => core.ownership_written(now, version),
            Self::OwnershipWriteFailed => core.ownership_write_failed(),
            Self::PolicyFile { file, read } => core.policy_file_read(now, file, *read),
        }
    }
}
