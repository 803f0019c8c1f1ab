//! Operator streams: `Shard.Session`.
//!
//! A task per stream reads and only routes; a second one takes its roll-ups through validation, the newest
//! first. What the shard says waits in the stream's [`Outbox`], from which the transport pulls.
//!
//! | End of a stream | Status |
//! |---|---|
//! | first frame is no usable Hello, or none within 10 s; a later Hello of another cluster | INVALID_ARGUMENT |
//! | under TLS, a Hello for another cluster than the certificate's; a second cluster with one id | PERMISSION_DENIED |
//! | under TLS, the cluster has connected with a newer key | PERMISSION_DENIED |
//! | unknown protocol version | UNIMPLEMENTED |
//! | a newer session of the cluster | ABORTED |
//! | too many sessions, a frame above the limit, an operator that does not read | RESOURCE_EXHAUSTED |
//! | the shard stops | UNAVAILABLE |

mod message;
mod planning_budget;
mod registry;
mod rollup;
mod transport;
mod workloads;

use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::grpc::Connection;
use bigfleet_net::tls::keys::Replaced;
use bigfleet_net::tls::{Access, Role};
use bigfleet_proto::frames::shard_server::{Shard, ShardServer};
use bigfleet_proto::frames::{OperatorFrame, Payload};
use bigfleet_proto::v1alpha1::Hello;
use bigfleet_proto::validate::{self, Problem};
use bigfleet_types::ClusterId;
use prometheus_client::metrics::counter::Counter;
use tokio::sync::{Semaphore, mpsc};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Code, Request, Response, Status, Streaming};
use tracing::Instrument as _;

use crate::cluster_keys::ClusterKeys;
use crate::io::Position;
use crate::io::{Blob, Input, SessionId};
use crate::outbox::{Outbox, Outgoing};
pub(crate) use message::{Message, Query, ask};
pub(crate) use registry::Sessions;
use rollup::Mailbox;
use transport::WithPrices;
use workloads::Inbox;
pub(crate) use workloads::Intake;

/// How long an operator may take to say Hello.
const HELLO_WITHIN: Duration = Duration::from_secs(10);
/// Bytes of roll-ups that are decoded at once, over all sessions.
const DECODE_BUDGET_KIB: usize = 2 * 1024 * 1024;
/// The shard generates the ids that answers carry, so a longer one is invalid.
const ANSWER_ID_BYTES_MAX: usize = 64;

/// The service. Clones share everything.
#[derive(Debug, Clone)]
pub(crate) struct SessionService {
    sessions: Sessions,
    inputs: mpsc::Sender<Message>,
    decode_budget: Arc<Semaphore>,
    workloads: Intake,
    access: Access,
    keys: ClusterKeys,
    identity_rejected: Counter,
    /// The span of its tasks' log lines.
    span: tracing::Span,
}

impl SessionService {
    /// A service that installs its streams in `sessions` and hands what they say to `inputs`, except
    /// for workload reports.
    pub(crate) fn new(
        sessions: Sessions,
        inputs: mpsc::Sender<Message>,
        workloads: Intake,
        keys: ClusterKeys,
        span: tracing::Span,
    ) -> Self {
        let decode_budget = Arc::new(Semaphore::new(DECODE_BUDGET_KIB));
        let (access, identity_rejected) = (Access::new("shard", None), Counter::default());
        Self { sessions, inputs, decode_budget, workloads, access, keys, identity_rejected, span }
    }

    /// Requires that a session is for the cluster in the operator's certificate.
    pub(crate) fn checking(self, access: Access, identity_rejected: Counter) -> Self {
        Self { access, identity_rejected, ..self }
    }

    /// The gRPC service, taking frames of up to `max_frame_bytes`.
    pub(crate) fn into_server(self, max_frame_bytes: usize) -> WithPrices<ShardServer<Self>> {
        let server = ShardServer::new(self).max_decoding_message_size(max_frame_bytes);
        WithPrices(server.max_encoding_message_size(bigfleet_net::limits::OPERATOR_FRAME_BYTES))
    }
}

#[tonic::async_trait]
impl Shard for SessionService {
    type SessionStream = Outgoing;

    async fn session(
        &self,
        request: Request<Streaming<OperatorFrame>>,
    ) -> Result<Response<Outgoing>, Status> {
        let (outbox, outgoing) = Outbox::new();
        let (service, connection) = (self.clone(), request.extensions().get::<Connection>().cloned());
        let mut response = Response::new(outgoing);
        response.extensions_mut().insert(outbox.clone());
        // Send the response headers at once, because an operator may wait for them before its Hello.
        let serving = async move {
            let end = service.run(request.into_inner(), connection, &outbox).await;
            outbox.end(end);
        };
        tokio::spawn(serving.instrument(self.span.clone()));
        Ok(response)
    }
}

impl SessionService {
    /// Serves one stream; the status with which it is to end.
    async fn run(
        &self,
        mut stream: Streaming<OperatorFrame>,
        connection: Option<Connection>,
        outbox: &Outbox,
    ) -> Status {
        let (cluster, hello) = match tokio::time::timeout(HELLO_WITHIN, hello(&mut stream)).await {
            Ok(Ok(hello)) => hello,
            Ok(Err(status)) => return status,
            Err(_) => {
                let seconds = HELLO_WITHIN.as_secs();
                return Status::invalid_argument(format!(
                    "no Hello within {seconds} s of opening the session"
                ));
            }
        };
        // Before the session is installed, which would end the cluster's real one.
        if let Err(refusal) =
            self.access.require_own(connection.as_ref(), "Session", Role::Cluster, cluster.as_str())
        {
            self.identity_rejected.inc();
            return refusal;
        }
        let key = self.keys.presented(connection.as_ref(), cluster.as_str());
        let refuse_key = |replaced: Replaced| {
            self.identity_rejected.inc();
            self.access.note_replaced_key(connection.as_ref(), "Session");
            Status::permission_denied(replaced.to_string())
        };
        if let Err(replaced) = key.check() {
            return refuse_key(replaced);
        }
        let (id, uid) = (cluster.clone(), hello.cluster_uid.clone());
        match ask(&self.inputs, move |core, now| core.check_identity(now, &id, &uid)).await {
            Some(Ok(())) => {}
            Some(Err(refusal)) => return Status::permission_denied(refusal.message),
            None => return stopping(),
        }
        // Only now, so that a new key that is installed in the wrong cluster does not lock out the right one.
        key.record().await;
        let installed = self.sessions.install(&cluster, hello, outbox, &self.inputs).await;
        let (session, ended) = match installed {
            Ok(installed) => installed,
            Err(status) => return status,
        };
        let workloads = self.workloads.open(&cluster, session);
        let reader = Reader {
            session,
            cluster: &cluster,
            inputs: &self.inputs,
            rollups: Mailbox::default(),
            workloads: &workloads,
            answers: 0,
            warned: false,
        };
        let end = tokio::select! {
            replaced = key.replaced() => refuse_key(replaced),
            end = reader.run(&mut stream, &ended, self) => end,
            never = workloads.serve() => match never {},
        };
        drop(workloads);
        self.sessions.remove(session);
        // The send fails only if the decision thread has ended, which ends the process.
        let _ = self.inputs.send(Input::SessionClosed { session }.into()).await;
        end
    }
}

/// Reads and validates the first frame.
async fn hello(stream: &mut Streaming<OperatorFrame>) -> Result<(ClusterId, Hello), Status> {
    let first = match stream.message().await {
        Ok(Some(OperatorFrame { payload })) => payload,
        Ok(None) => return Err(Status::invalid_argument("the session ended before it said Hello")),
        Err(status) => return Err(transport_end(&status)),
    };
    let Some(Payload::Hello(hello)) = first else {
        return Err(Status::invalid_argument("the first frame of a session must be hello"));
    };
    validate::session::hello(&hello).map(|cluster| (cluster, hello)).map_err(|error| match error.problem {
        Problem::UnknownVersion(_) => {
            tracing::warn!(%error, "refused a session of an unknown protocol version");
            Status::unimplemented(format!("hello.{error}; upgrade the shard before the operator"))
        }
        _ => Status::invalid_argument(format!("hello.{error}")),
    })
}

/// The reading side of an installed session.
struct Reader<'a> {
    session: SessionId,
    cluster: &'a ClusterId,
    inputs: &'a mpsc::Sender<Message>,
    rollups: Mailbox,
    workloads: &'a Inbox<'a>,
    /// Bootstrap responses and reclaim acknowledgements handed on so far.
    answers: u64,
    warned: bool,
}

impl Reader<'_> {
    async fn run(
        mut self,
        stream: &mut Streaming<OperatorFrame>,
        ended: &CancellationToken,
        service: &SessionService,
    ) -> Status {
        let task = self.rollups.clone().serve(
            self.cluster.clone(),
            self.inputs.clone(),
            service.decode_budget.clone(),
            service.sessions.clone(),
        );
        let _rollups = AbortOnDropHandle::new(tokio::spawn(task.in_current_span()));
        loop {
            let frame = tokio::select! {
                // The code that ended the session has already put its status in the outbox, and the first
                // status wins.
                () = ended.cancelled() => return Status::aborted("the session was ended"),
                frame = stream.message() => frame,
            };
            match frame {
                Ok(Some(OperatorFrame { payload })) => {
                    if let Err(end) = self.route(payload).await {
                        return end;
                    }
                }
                Ok(None) => return Status::new(Code::Ok, ""),
                Err(status) => {
                    let end = transport_end(&status);
                    if end.code() == Code::ResourceExhausted {
                        tracing::error!(
                            cluster = %self.cluster, error = %status.message(),
                            "session closed because a frame exceeds --max-rollup-bytes; keeping the \
                             cluster's previous demand. Raise the limit"
                        );
                    }
                    return end;
                }
            }
        }
    }

    /// Forwards a frame. An error ends the session with that status.
    async fn route(&mut self, payload: Option<Payload>) -> Result<(), Status> {
        let session = self.session;
        let input = match payload {
            Some(Payload::Rollup(mut rollup)) => {
                self.workloads.take_from(&mut rollup);
                self.rollups.put(Position { session, answers: self.answers }, rollup);
                return Ok(());
            }
            Some(Payload::BootstrapResponse(mut response)) => {
                if response.request_id.len() > ANSWER_ID_BYTES_MAX {
                    self.warn("a bootstrap response with an unknown request id");
                    return Ok(());
                }
                let request_id = std::mem::take(&mut response.request_id);
                // After this only the answer holds the secret, so the receive buffer can be zeroed.
                let answer = validate::session::blob(response)
                    .map(|validate::session::Blob { user_data, ttl }| Blob {
                        user_data: user_data.into(),
                        ttl,
                    })
                    .map_err(|error| error.to_string());
                self.answers += 1;
                Input::Blob { session, request_id, answer }
            }
            Some(Payload::ReclaimAck(ack)) => {
                if ack.instruction_id.len() > ANSWER_ID_BYTES_MAX {
                    self.warn("a reclaim ack with an unknown instruction id");
                    return Ok(());
                }
                self.answers += 1;
                Input::ReclaimAck { session, ack }
            }
            Some(Payload::Hello(hello)) if hello.cluster_id == self.cluster.as_str() => {
                Input::HelloAgain { session }
            }
            Some(Payload::Hello(_)) => {
                tracing::error!(
                    target: "security", cluster = %self.cluster,
                    "closing a session that sent a second Hello for another cluster"
                );
                return Err(Status::invalid_argument(format!(
                    "hello.cluster_id differs from the session's cluster {:?}",
                    self.cluster
                )));
            }
            Some(Payload::NodeObservation(observation))
                if observation.released || observation.evidence.is_some() =>
            {
                Input::NodeObservation { session, observation: Box::new(observation) }
            }
            Some(Payload::Status(status)) => Input::OperatorStatus { session, status },
            Some(Payload::NodeObservation(_)) => return Ok(()),
            None => {
                self.warn("a frame of an unknown kind");
                return Ok(());
            }
        };
        self.inputs.send(input.into()).await.map_err(|_| stopping())
    }

    /// Logs once per session, so that a peer cannot flood the log.
    fn warn(&mut self, ignored: &'static str) {
        if !std::mem::replace(&mut self.warned, true) {
            tracing::warn!(
                cluster = %self.cluster, ignored,
                "ignored a frame; further ones are ignored silently"
            );
        }
    }
}

/// Converts a transport error to the session's final status.
fn transport_end(status: &Status) -> Status {
    match status.code() {
        // The transport's own limit; its message has both sizes.
        Code::OutOfRange => Status::resource_exhausted(format!(
            "the frame is above the shard's --max-rollup-bytes: {}; send fewer rows, or raise the limit",
            status.message()
        )),
        code => Status::new(code, status.message()),
    }
}

fn stopping() -> Status {
    Status::unavailable("the shard is stopping; connect again")
}
