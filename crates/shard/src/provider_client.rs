//! The provider client. It adds a fencing token to every lifecycle call, never retries a call, and validates
//! every response.
//!
//! The channel connects at the first call. An unreachable provider is redialled with exponential back-off,
//! and calls wait for the back-off within their own deadline.

mod dial;
mod list;
mod status;

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use bigfleet_net::metrics::code_label;
use bigfleet_net::{channel, limits};
use bigfleet_proto::v1alpha1::capacity_provider_client::CapacityProviderClient;
use bigfleet_proto::v1alpha1::{
    ConfigureRequest, CreateRequest, DeleteRequest, DrainRequest, ListFilter, MachineRef,
};
use bigfleet_proto::validate::machine::{self, IDENTITY_KEY, OWNER_KEY, OwnIds, PROVIDER_KEY};
use bigfleet_proto::validate::metadata;
use bigfleet_types::{MachineId, ShardId, provider};
use tokio::time::Instant;
use tonic::client::Grpc;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

use crate::io::{Acknowledged, CallError, Known, Listing, Mutation, Reported};
use crate::metrics::Metrics;
use dial::Dial;

/// How long every call but List may take. It bounds the acceptance; the change itself may take hours.
const CALL_DEADLINE: Duration = Duration::from_secs(30);
/// How long a List may take.
const LIST_DEADLINE: Duration = Duration::from_secs(120);

/// How much earlier than the shard a provider may consider a deadline expired.
const DEADLINE_SKEW: Duration = Duration::from_millis(100);

/// The provider's address and the caller's identity.
#[derive(Debug, Clone)]
pub struct Options {
    /// `host:port`.
    pub addr: String,
    /// The calling shard.
    pub shard: ShardId,
    /// The epoch of this process.
    pub epoch: i64,
    /// The largest List answer that is taken, in bytes.
    pub max_list_bytes: usize,
}

/// A client of one provider. Cheap to clone; clones share the sequence of tokens.
#[derive(Debug, Clone)]
pub struct ProviderClient {
    inner: Arc<Inner>,
    own_ids: OwnIds,
}

#[derive(Debug)]
struct Inner {
    calls: CapacityProviderClient<Channel>,
    lists: Grpc<Channel>,
    shard: ShardId,
    epoch: i64,
    next_sequence: AtomicI64,
    dial: Dial,
    metrics: Metrics,
}

/// A fencing token, used for one attempt of one call.
struct Token {
    shard_id: String,
    shard_epoch: i64,
    sequence_number: i64,
}

impl ProviderClient {
    /// Creates a client without connecting. Must run on a tokio runtime. Call durations are recorded in
    /// `metrics`.
    ///
    /// # Errors
    /// The address is invalid.
    pub fn new(options: Options, metrics: Metrics) -> Result<Self, channel::Error> {
        let own_ids = OwnIds::new([&options.shard]);
        Self::with_own_ids(options, own_ids, None, metrics)
    }

    /// [`Self::new`] for a shard that also owns the machines bound under other ids, or uses TLS.
    pub(crate) fn with_own_ids(
        options: Options,
        own_ids: OwnIds,
        tls: Option<bigfleet_net::tls::Tls>,
        metrics: Metrics,
    ) -> Result<Self, channel::Error> {
        let channel = channel::connect_lazy(&options.addr, &channel::Options::with_tls(tls))?;
        let calls = CapacityProviderClient::new(channel.clone())
            .max_encoding_message_size(limits::CALL_BYTES)
            .max_decoding_message_size(limits::CALL_BYTES);
        let lists = Grpc::new(channel)
            .max_encoding_message_size(limits::CALL_BYTES)
            .max_decoding_message_size(options.max_list_bytes);
        let inner = Arc::new(Inner {
            calls,
            lists,
            shard: options.shard,
            epoch: options.epoch,
            next_sequence: AtomicI64::new(1),
            dial: Dial::new(options.addr),
            metrics,
        });
        Ok(Self { inner, own_ids })
    }

    /// A clone that validates records with `own_ids`, which gain an identity with each cluster that the shard verifies.
    pub(crate) fn reading_as(&self, own_ids: OwnIds) -> Self {
        Self { inner: self.inner.clone(), own_ids: own_ids.at_provider(self.own_ids.provider()) }
    }

    /// Lists all machines, or the changes since [`Known::since_revision`], and compares them with `known`,
    /// which is returned in every case.
    ///
    /// # Errors
    /// The classified error of the call.
    pub async fn list(&self, known: Box<Known>) -> (Box<Known>, Result<Listing, CallError>) {
        let (mut lists, own_ids) = (self.inner.lists.clone(), self.own_ids.clone());
        let since_revision = known.since_revision().cloned().unwrap_or_default();
        let filter = ListFilter { since_revision, ..ListFilter::default() };
        let mut held = Some(known);
        let place = &mut held;
        let send = |left| async move {
            let answer = list::call(&mut lists, within(left, filter)).await?;
            let mut known = place.take().unwrap_or_default();
            if list::says_full(answer.metadata()) {
                known.expect_delta(false);
            }
            let answer = answer.into_inner();
            // Parsing 500,000 records takes about a second, which would block an async worker.
            let read = tokio::task::spawn_blocking(move || {
                let listing = Listing::read(&mut known, &answer, &own_ids);
                (known, listing)
            });
            let (known, listing) = read.await.map_err(|error| {
                Status::internal(format!("cannot parse the provider's List response: {error}"))
            })?;
            *place = Some(known);
            listing.map(Response::new).map_err(|error| Status::internal(error.to_string()))
        };
        let result = self.call("List", LIST_DEADLINE, send).await;
        // If the task failed, the cache is lost and the next List is applied in full.
        (held.unwrap_or_default(), result)
    }

    /// Reads one machine.
    ///
    /// # Errors
    /// The classified error of the call.
    pub async fn get(&self, id: &MachineId) -> Result<Reported, CallError> {
        let mut client = self.inner.calls.clone();
        let request = MachineRef { id: self.bare_id(id)? };
        let answer = self
            .call("Get", CALL_DEADLINE, |left| async move { client.get(within(left, request)).await })
            .await?;
        Ok(machine::record(&answer, &self.own_ids).into())
    }

    /// Makes one lifecycle call with a new token. The caller must have at most one call outstanding per
    /// machine.
    ///
    /// # Errors
    /// The classified error of the call.
    pub async fn mutate(&self, id: &MachineId, mutation: Mutation) -> Result<Acknowledged, CallError> {
        let (mut client, machine_id) = (self.inner.calls.clone(), self.bare_id(id)?);
        let token = || self.inner.token();
        let ack = match mutation {
            Mutation::Create => {
                let send = |left| async move {
                    let Token { shard_id, shard_epoch, sequence_number } = token();
                    client
                        .create(within(
                            left,
                            CreateRequest { machine_id, shard_id, shard_epoch, sequence_number },
                        ))
                        .await
                };
                self.call("Create", CALL_DEADLINE, send).await
            }
            Mutation::Configure { cluster, blob, attribution, identity } => {
                let mut shard_metadata = metadata::encode(&attribution);
                shard_metadata.insert(OWNER_KEY.to_owned(), self.inner.shard.to_string());
                let name = Some(self.own_ids.provider()).filter(|name| *name != provider::DEFAULT);
                shard_metadata.extend(name.map(|name| (PROVIDER_KEY.to_owned(), name.to_owned())));
                shard_metadata.extend(identity.map(|identity| (IDENTITY_KEY.to_owned(), identity)));
                let send = |left| async move {
                    let Token { shard_id, shard_epoch, sequence_number } = token();
                    client
                        .configure(within(
                            left,
                            ConfigureRequest {
                                machine_id,
                                cluster_id: cluster.to_string(),
                                bootstrap_blob: blob.into_bytes(),
                                shard_id,
                                shard_epoch,
                                sequence_number,
                                shard_metadata,
                            },
                        ))
                        .await
                };
                self.call("Configure", CALL_DEADLINE, send).await
            }
            Mutation::Drain { grace } => {
                let grace_period_seconds = i64::try_from(grace.as_secs()).unwrap_or(i64::MAX);
                let send = |left| async move {
                    let Token { shard_id, shard_epoch, sequence_number } = token();
                    client
                        .drain(within(
                            left,
                            DrainRequest {
                                machine_id,
                                grace_period_seconds,
                                shard_id,
                                shard_epoch,
                                sequence_number,
                            },
                        ))
                        .await
                };
                self.call("Drain", CALL_DEADLINE, send).await
            }
            Mutation::Delete { release_failed } => {
                let send = |left| async move {
                    let Token { shard_id, shard_epoch, sequence_number } = token();
                    client
                        .delete(within(
                            left,
                            DeleteRequest {
                                machine_id,
                                shard_id,
                                shard_epoch,
                                sequence_number,
                                release_failed,
                            },
                        ))
                        .await
                };
                self.call("Delete", CALL_DEADLINE, send).await
            }
        };
        let machine::Acknowledged { operation_id, record } = machine::acknowledged(&ack?, &self.own_ids);
        Ok(Acknowledged { operation_id, machine: record.into() })
    }

    /// The provider's own id of a machine.
    fn bare_id(&self, id: &MachineId) -> Result<String, CallError> {
        provider::bare_id(self.own_ids.provider(), id.as_str()).map(str::to_owned).ok_or(CallError::NotFound)
    }

    /// Waits for the reconnection back-off, makes the call and classifies its error.
    async fn call<T, F>(
        &self,
        rpc: &'static str,
        limit: Duration,
        send: impl FnOnce(Duration) -> F,
    ) -> Result<T, CallError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let inner = &*self.inner;
        let begun = Instant::now();
        let attempt = async {
            inner.dial.pause().await;
            let dialled = Instant::now();
            let result = send(limit.saturating_sub(dialled - begun)).await;
            // Either side may notice the deadline first, each with a code of its own.
            if result
                .as_ref()
                .is_err_and(|status| matches!(status.code(), Code::DeadlineExceeded | Code::Cancelled))
                && begun.elapsed() + DEADLINE_SKEW >= limit
            {
                std::future::pending::<()>().await;
            }
            inner.dial.record(dialled, result.as_ref().err());
            result
        };
        let (code, result) = match tokio::time::timeout(limit, attempt).await {
            Ok(Ok(response)) => (Code::Ok, Ok(response.into_inner())),
            Ok(Err(status)) => (status.code(), Err(status::classify(&status))),
            Err(_) => {
                let message = format!("no answer to {rpc} within {} s", limit.as_secs());
                (Code::DeadlineExceeded, Err(CallError::Ambiguous { deadline: true, message }))
            }
        };
        let labels = [("rpc", rpc), ("code", code_label(code))];
        inner
            .metrics
            .provider_rpc_duration_seconds
            .get_or_create(&labels)
            .observe(begun.elapsed().as_secs_f64());
        result
    }
}

/// A request that tells the provider how much time is left for it.
fn within<T>(left: Duration, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(left);
    request
}

impl Inner {
    fn token(&self) -> Token {
        Token {
            shard_id: self.shard.to_string(),
            shard_epoch: self.epoch,
            sequence_number: self.next_sequence.fetch_add(1, Ordering::Relaxed),
        }
    }
}
