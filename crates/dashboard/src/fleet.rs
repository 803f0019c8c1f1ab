//! The dashboard's peers: one connection to each shard, and the coordinator.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_coordinator_client::Client;
use bigfleet_net::channel;
use bigfleet_net::tls::{Expect, Role, Tls};
use bigfleet_proto::v1alpha1::ListShardStatusesRequest;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tonic::Status;
use tonic::transport::Channel;

use crate::cache::{Cache, Reading};
use crate::query::Query;
use crate::{Error, Options};

/// Half of what a shard serves at once, so that `ctl` still gets answers.
const CALLS_PER_SHARD: usize = 8;
/// How long the leader is sought; less than a request waits.
const LEADER_TIMEOUT: Duration = Duration::from_millis(2500);
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(crate) struct Shard {
    pub(crate) address: String,
    /// An error for a registered address that cannot be dialled.
    pub(crate) channel: Result<Channel, Status>,
    /// As the coordinator or the shard itself last gave it.
    pub(crate) id: Mutex<Option<String>>,
    calls: Semaphore,
}

#[derive(Debug)]
pub(crate) struct Fleet {
    pub(crate) cache: Cache,
    pub(crate) tls: Option<Tls>,
    /// With the addresses that it was given.
    pub(crate) coordinator: Option<(String, Client)>,
    given: Vec<Arc<Shard>>,
    /// By id. They stay known while the coordinator is down.
    registered: Mutex<BTreeMap<String, Arc<Shard>>>,
}

impl Shard {
    fn new(address: &str, id: Option<&str>, tls: Option<&Tls>) -> Arc<Self> {
        let options = channel::Options::with_tls(tls.map(|tls| tls.expecting(Expect::Role(Role::Shard))));
        Arc::new(Self {
            address: address.to_owned(),
            channel: channel::connect_lazy(address, &options)
                .map_err(|error| Status::unavailable(error.to_string())),
            id: Mutex::new(id.map(str::to_owned)),
            calls: Semaphore::new(CALLS_PER_SHARD),
        })
    }

    /// Its id, or its address while that is unknown.
    pub(crate) fn name(&self) -> String {
        self.id.lock().clone().unwrap_or_else(|| self.address.clone())
    }
}

impl Fleet {
    pub(crate) fn new(options: &Options) -> Result<Self, Error> {
        let tls = options.tls.clone();
        let given =
            Vec::from_iter(options.shards.iter().map(|address| Shard::new(address, None, tls.as_ref())));
        if let Some(error) = given.iter().find_map(|shard| shard.channel.as_ref().err()) {
            return Err(Error::Setting(format!("--shard-addr: {}", error.message())));
        }
        let client =
            |addresses: &String| Ok((addresses.clone(), Client::new(addresses)?.with_tls(tls.as_ref())));
        let coordinator = options.coordinator.as_ref().map(client).transpose();
        let coordinator = coordinator
            .map_err(|error: channel::Error| Error::Setting(format!("--coordinator-addr: {error}")))?;
        Ok(Self { cache: Cache::new(), tls, coordinator, given, registered: Mutex::default() })
    }

    pub(crate) async fn ask_shard<Q: Query>(&self, shard: &Arc<Shard>, query: Q) -> Reading<Q::Answer> {
        let peer = shard.clone();
        let call = |query: Q| async move {
            let _turn = peer.calls.acquire().await;
            Ok(query.send(peer.channel.clone()?).await?.into_inner())
        };
        self.cache.read(&shard.address, query, call).await
    }

    /// `None` without a coordinator.
    pub(crate) async fn ask_coordinator<Q: Query>(&self, query: Q) -> Option<Reading<Q::Answer>> {
        let (addresses, client) = self.coordinator.clone()?;
        let call = |query: Q| async move {
            let answer = client.call(LEADER_TIMEOUT, move |channel| query.clone().send(channel)).await;
            answer.map_err(|error| Status::unavailable(error.to_string()))
        };
        Some(self.cache.read(&addresses, query, call).await)
    }

    /// The shards that were given, then the registered ones. One shard may be among both.
    pub(crate) fn known_shards(&self) -> (Vec<Arc<Shard>>, Vec<Arc<Shard>>) {
        (self.given.clone(), self.registered.lock().values().cloned().collect())
    }

    /// Takes the coordinator's list of shards, if it answers.
    pub(crate) async fn discover(&self) {
        let reading = self.ask_coordinator(ListShardStatusesRequest::default()).await;
        let Some((list, _)) = reading.and_then(|reading| reading.value) else { return };
        let mut registered = self.registered.lock();
        let shards = list.shards.iter().map(|entry| {
            let known =
                registered.get(&entry.shard_id).filter(|shard| shard.address == entry.address).cloned();
            let shard =
                known.unwrap_or_else(|| Shard::new(&entry.address, Some(&entry.shard_id), self.tls.as_ref()));
            (entry.shard_id.clone(), shard)
        });
        *registered = shards.collect();
    }

    /// Also runs while nobody watches, so that the shards are known when the coordinator fails. It never calls a shard.
    pub(crate) async fn keep_discovering(self: Arc<Self>) {
        loop {
            self.discover().await;
            self.cache.drop_unused();
            tokio::time::sleep(DISCOVERY_INTERVAL).await;
        }
    }
}
