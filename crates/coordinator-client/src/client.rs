//! Finds the leader among the coordinator's replicas and calls it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::error::Error as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::backoff::Backoff;
use bigfleet_net::describe;
use bigfleet_net::tls::{Expect, Tls};
use bigfleet_net::{channel, limits};
use bigfleet_proto::v1alpha1::coordinator_client::CoordinatorClient;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::time::Instant;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::error::CallError;

/// The trailer in which a replica that is not the leader names the leader's id.
pub const LEADER_ID_TRAILER: &str = "bigfleet-leader-id";
/// The trailer with the leader's gRPC address; empty while the replica knows no leader.
pub const LEADER_ADDR_TRAILER: &str = "bigfleet-leader-addr";

/// How long a replica may be silent before the next one is asked as well. The first request stays open, because a
/// leader with a slow disk looks the same as a replica that is cut off.
const ASK_NEXT_AFTER: Duration = Duration::from_millis(500);
/// The first and the longest pause between two rounds in which no replica was the leader.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(5));
/// For so long the pause does not grow, so that the winner of an ordinary election is found at once.
const ELECTION_TIME: Duration = Duration::from_secs(3);
const NO_ANSWER: &str = "no answer";

/// The `Coordinator` service on `channel`, with the message size limit that the server has.
#[must_use]
pub fn coordinator(channel: Channel) -> CoordinatorClient<Channel> {
    CoordinatorClient::new(channel).max_decoding_message_size(limits::CALL_BYTES)
}

/// Calls whichever replica is the leader. Clones share the connection to it.
#[derive(Debug, Clone)]
pub struct Client {
    names: Arc<[String]>,
    tls: Option<Tls>,
    leader: Arc<Mutex<Option<(SocketAddr, Channel)>>>,
}

/// A name to resolve, or a replica to call.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    Name(String),
    Replica(SocketAddr),
}

impl Target {
    fn new(address: &str) -> Self {
        address.parse().map_or_else(|_| Self::Name(address.to_owned()), Self::Replica)
    }

    fn address(&self) -> String {
        match self {
            Self::Name(name) => name.clone(),
            Self::Replica(address) => address.to_string(),
        }
    }
}

/// What came of one [`Target`].
enum Attempt<T> {
    Resolved(Vec<SocketAddr>),
    Failed { problem: String, leader: Option<Target> },
    Answered(Result<T, Status>),
}

impl Client {
    /// `addresses` is a comma-separated list of `host:port`; a host may resolve to several replicas, and is resolved
    /// again whenever the leader is sought. Opens no connection yet; must run on a tokio runtime.
    ///
    /// # Errors
    /// An item of the list is no address.
    pub fn new(addresses: &str) -> Result<Self, channel::Error> {
        let names = addresses.split(',').map(str::trim).map(|address| {
            channel::connect_lazy(address, &channel::Options::default())?;
            Ok(address.trim_start_matches("http://").trim_start_matches("dns:///").to_owned())
        });
        Ok(Self { names: names.collect::<Result<_, channel::Error>>()?, tls: None, leader: Arc::default() })
    }

    /// Uses TLS, and accepts only servers with a replica's certificate. `None` is plaintext.
    #[must_use]
    pub fn with_tls(self, tls: Option<&Tls>) -> Self {
        Self { tls: tls.map(|tls| tls.expecting(Expect::Replica)), leader: Arc::default(), ..self }
    }

    /// The replica that answered the last call, unless that call failed.
    #[must_use]
    pub fn leader(&self) -> Option<SocketAddr> {
        self.leader.lock().as_ref().map(|(address, _)| *address)
    }

    /// Sends `request` to the leader, trying replicas until one answers or `timeout` has passed. The request may
    /// reach a leader more than once, so it must be idempotent.
    /// It has the form `|channel| async move { coordinator(channel).list_shards(..).await }`.
    ///
    /// # Errors
    /// The leader refused the request, or no leader answered in time.
    pub async fn call<T, F>(&self, timeout: Duration, request: impl Fn(Channel) -> F) -> Result<T, CallError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let mut problems = BTreeMap::new();
        let answer = tokio::time::timeout(timeout, Box::pin(self.search(&request, &mut problems))).await;
        answer.unwrap_or_else(|_| {
            // The connection may be dead without our knowing it.
            *self.leader.lock() = None;
            Err(CallError::Unavailable { timeout, problems })
        })
    }

    /// Sends `request` once to every replica, leader or not. Returns each address with its answer or its problem.
    pub async fn call_each<T, F>(
        &self,
        timeout: Duration,
        request: impl Fn(Channel) -> F,
    ) -> BTreeMap<String, Result<T, String>>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let (deadline, request) = (Instant::now() + timeout, &request);
        let start = |target: Target| async move {
            (target.address(), tokio::time::timeout_at(deadline, self.attempt(&target, request)).await)
        };
        let mut attempts: FuturesUnordered<_> =
            self.names.iter().map(|name| start(Target::new(name))).collect();
        let mut answers = BTreeMap::new();
        while let Some((address, attempt)) = attempts.next().await {
            let answer = match attempt {
                Ok(Attempt::Resolved(replicas)) => {
                    attempts.extend(replicas.into_iter().map(Target::Replica).map(start));
                    continue;
                }
                Ok(Attempt::Answered(answer)) => answer.map_err(|status| describe::status(&status)),
                Ok(Attempt::Failed { problem, .. }) => Err(problem),
                Err(_) => Err(NO_ANSWER.to_owned()),
            };
            answers.insert(address, answer);
        }
        answers
    }

    /// Goes round the last leader and all addresses until one gives a final answer.
    async fn search<T, F>(
        &self,
        request: &impl Fn(Channel) -> F,
        problems: &mut BTreeMap<String, String>,
    ) -> Result<T, CallError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let (mut backoff, started) = (Backoff::new(BACKOFF.0, BACKOFF.1), Instant::now());
        let (mut attempts, mut open) = (FuturesUnordered::new(), BTreeSet::new());
        let (mut queue, mut tried) = (self.round(), BTreeSet::new());
        let mut unimplemented = None;
        loop {
            let next = std::iter::from_fn(|| queue.pop_front())
                .find(|target| !open.contains(target) && tried.insert(target.clone()));
            let is_round_over = next.is_none();
            let pause = if let Some(target) = next {
                open.insert(target.clone());
                problems.entry(target.address()).or_insert_with(|| NO_ANSWER.to_owned());
                attempts.push(async move { (self.attempt(&target, request).await, target) });
                ASK_NEXT_AFTER
            } else if let Some(refusal) = unimplemented.take().filter(|_| open.is_empty()) {
                return Err(refusal);
            } else {
                if started.elapsed() < ELECTION_TIME {
                    backoff.reset();
                }
                backoff.next_delay_os()
            };
            let (attempt, target) = tokio::select! {
                Some(ended) = attempts.next() => ended,
                () = tokio::time::sleep(pause) => {
                    if is_round_over {
                        (queue, tried) = (self.round(), BTreeSet::new());
                    }
                    continue;
                }
            };
            open.remove(&target);
            let address = target.address();
            match attempt {
                Attempt::Resolved(replicas) => {
                    problems.remove(&address);
                    replicas.into_iter().rev().for_each(|replica| queue.push_front(Target::Replica(replica)));
                }
                Attempt::Failed { problem, leader } => {
                    problems.insert(address, problem);
                    leader.into_iter().for_each(|leader| queue.push_front(leader));
                }
                // One wrong address in the list must not hide the replicas after it.
                Attempt::Answered(Err(status)) if status.code() == Code::Unimplemented => {
                    problems.insert(address.clone(), describe::status(&status));
                    unimplemented = Some(CallError::Refused { address, status: Box::new(status) });
                }
                Attempt::Answered(answer) => {
                    return answer.map_err(|status| CallError::Refused { address, status: Box::new(status) });
                }
            }
        }
    }

    fn round(&self) -> VecDeque<Target> {
        let configured = self.names.iter().map(|name| Target::new(name));
        self.leader().map(Target::Replica).into_iter().chain(configured).collect()
    }

    async fn attempt<T, F>(&self, target: &Target, request: &impl Fn(Channel) -> F) -> Attempt<T>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let failed = |problem| Attempt::Failed { problem, leader: None };
        let address = match target {
            Target::Replica(address) => *address,
            Target::Name(name) => {
                return match tokio::net::lookup_host(name).await {
                    Ok(replicas) => Attempt::Resolved(replicas.collect()),
                    Err(error) => failed(error.to_string()),
                };
            }
        };
        let kept = self.leader.lock().clone().filter(|(leader, _)| *leader == address);
        let connect =
            || channel::connect_lazy(&address.to_string(), &channel::Options::with_tls(self.tls.clone()));
        let channel = match kept.map_or_else(connect, |(_, channel)| Ok(channel)) {
            Ok(channel) => channel,
            Err(error) => return failed(error.to_string()),
        };
        match request(channel.clone()).await {
            Err(status) if asks_for_another_replica(&status) => {
                self.leader.lock().take_if(|(leader, _)| *leader == address);
                redirect(&status)
            }
            answer => {
                *self.leader.lock() = Some((address, channel));
                Attempt::Answered(answer.map(Response::into_inner))
            }
        }
    }
}

/// A status with a source was made on our side, from a broken connection.
fn asks_for_another_replica(status: &Status) -> bool {
    use Code::{Cancelled, DeadlineExceeded, FailedPrecondition, Unavailable};
    matches!(status.code(), FailedPrecondition | Unavailable | DeadlineExceeded | Cancelled)
        || status.source().is_some()
}

fn redirect<T>(status: &Status) -> Attempt<T> {
    let trailer = |name| status.metadata().get(name)?.to_str().ok().filter(|value| !value.is_empty());
    let leader = trailer(LEADER_ADDR_TRAILER);
    let problem = match (status.code(), leader) {
        (Code::FailedPrecondition, None) => "not the leader, and knows of no leader".to_owned(),
        (Code::FailedPrecondition, Some(address)) => {
            format!(
                "not the leader; the leader is {} at {address}",
                trailer(LEADER_ID_TRAILER).unwrap_or("a replica")
            )
        }
        _ => describe::status(status),
    };
    Attempt::Failed { problem, leader: leader.map(Target::new) }
}
