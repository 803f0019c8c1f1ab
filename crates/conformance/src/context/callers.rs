//! Caller identities. Without TLS all calls share one client. With TLS each shard id needs its own certificate, so a
//! call without a token borrows an unused shard id from a pool.

use std::collections::BTreeMap;
use std::sync::Mutex;

use bigfleet_net::{channel, limits};
use bigfleet_proto::v1alpha1::capacity_provider_client::CapacityProviderClient;
use tonic::Status;
use tonic::transport::Channel;

use super::{Context, Token, lock};
use crate::authority::Authority;
use crate::check::{Check, Stop};

pub(super) type Client = CapacityProviderClient<Channel>;

/// The shard id that the suite uses for Get and List.
const READER: &str = "conformance-reader";

/// A shard id for calls without a token. Only one call uses it at a time.
#[derive(Debug)]
pub(super) struct PooledId {
    shard: String,
    next: i64,
}

/// Clients under TLS, by address and shard id, and the pooled shard ids that are free.
#[derive(Debug, Default)]
pub(super) struct Callers {
    clients: Mutex<BTreeMap<(String, String), Client>>,
    pool: Mutex<Vec<PooledId>>,
}

/// The client and fencing token for one call.
pub(super) struct Caller {
    pub(super) grpc: Client,
    pub(super) token: Token,
    pooled: Option<PooledId>,
}

/// Opens a channel to `addr`. Under TLS it authenticates as `shard`.
pub(super) fn open(addr: &str, shard: &str, authority: Option<&Authority>) -> Check<Channel> {
    let skipped = |error: &dyn std::fmt::Display| Stop::Skipped(error.to_string());
    let tls = authority.map(|authority| authority.shard(shard)).transpose().map_err(|e| skipped(&e))?;
    let options = channel::Options { tls, ..channel::Options::default() };
    channel::connect_lazy(addr, &options).map_err(|e| skipped(&e))
}

pub(super) fn client(channel: Channel) -> Client {
    CapacityProviderClient::new(channel)
        .max_decoding_message_size(limits::LIST_BYTES)
        .max_encoding_message_size(limits::LIST_BYTES)
}

/// The client for all reads and, without TLS, for all other calls too.
pub(super) fn reader(addr: &str, authority: Option<&Authority>) -> Check<Client> {
    open(addr, READER, authority).map(client)
}

impl Context {
    /// Whether callers have certificates.
    pub(crate) fn secured(&self) -> bool {
        self.authority.is_some()
    }

    /// A raw channel to the same provider, for its other gRPC services.
    pub(crate) fn channel(&self) -> Check<Channel> {
        open(&self.addr, READER, self.authority.as_deref())
    }

    /// The client of a shard.
    pub(super) fn client_of(&self, shard: &str) -> Result<Client, Status> {
        let Some(authority) = &self.authority else { return Ok(self.grpc.clone()) };
        let key = (self.addr.clone(), shard.to_owned());
        if let Some(known) = lock(&self.run.callers.clients).get(&key) {
            return Ok(known.clone());
        }
        let made = open(&self.addr, shard, Some(authority))
            .map(client)
            .map_err(|stop| Status::internal(stop.into_reason()))?;
        lock(&self.run.callers.clients).insert(key, made.clone());
        Ok(made)
    }

    /// Returns the caller for `token`. A cancelled call does not give back its pooled id, because it may still
    /// arrive.
    pub(super) fn caller(&self, token: &Token) -> Result<Caller, Status> {
        if !self.secured() {
            return Ok(Caller { grpc: self.grpc.clone(), token: token.clone(), pooled: None });
        }
        if *token != Token::default() {
            return Ok(Caller { grpc: self.client_of(&token.shard)?, token: token.clone(), pooled: None });
        }
        let free = lock(&self.run.callers.pool).pop();
        let mut pooled = free.unwrap_or_else(|| PooledId { shard: self.unique("lane"), next: 0 });
        pooled.next += 1;
        let token = Token { shard: pooled.shard.clone(), epoch: 1, sequence: pooled.next };
        Ok(Caller { grpc: self.client_of(&pooled.shard)?, token, pooled: Some(pooled) })
    }

    /// Returns the caller's shard id to the pool after its call has been answered.
    pub(super) fn answered(&self, caller: Caller) {
        if let Some(pooled) = caller.pooled {
            lock(&self.run.callers.pool).push(pooled);
        }
    }
}
