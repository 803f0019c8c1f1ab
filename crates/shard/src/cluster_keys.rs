//! Refuses the keys that a cluster has replaced.
//!
//! The shard's own record is in its data directory, and goes to its standby. The issuer merges those of all shards into
//! the fleet's record, which each reads from `--cluster-keys-file`. That one outlasts a lost data directory, and needs
//! no running issuer. A key must pass both.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::backoff::Backoff;
use bigfleet_net::describe;
use bigfleet_net::grpc::Connection;
use bigfleet_net::tls::keys::{Key, Keys, Replaced};
use bigfleet_proto::v1alpha1::RecordKeysRequest;
use bigfleet_proto::v1alpha1::cluster_keys_client::ClusterKeysClient;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

use crate::durable_file;
use crate::election::Store;

/// The time between two readings of the fleet's record, and the least between two reports to the issuer.
const INTERVAL: Duration = Duration::from_secs(1);
/// How long a session waits for its new key to be stored. A slow disk must not keep clusters out.
const SAVED_WITHIN: Duration = Duration::from_secs(2);
const REPORTED_WITHIN: Duration = Duration::from_secs(10);
/// The longest pause after a failure.
const RETRY_MAX: Duration = Duration::from_secs(60);
/// Keeps a report below gRPC's default limit of 4 MiB.
const REPORT_CLUSTERS: usize = 500;

/// A record of keys cannot be used.
#[derive(Debug, thiserror::Error)]
#[error(
    "cannot read the clusters' keys from {path}: {source}; restore the file, or delete it, after which each cluster's \
     earlier keys are accepted until it connects again"
)]
pub struct Unreadable {
    path: PathBuf,
    source: io::Error,
}

/// A missing file has no keys. Blocks on the disk.
fn read(path: &Path) -> Result<Keys, Unreadable> {
    let parse =
        |json: Option<Vec<u8>>| Ok(json.as_deref().map(Keys::from_json).transpose()?.unwrap_or_default());
    durable_file::read(path).and_then(parse).map_err(|source| Unreadable { path: path.to_owned(), source })
}

/// The records. Clones share them.
#[derive(Debug, Clone)]
pub(crate) struct ClusterKeys(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// Its receivers are woken only by a change that may refuse an open session.
    state: watch::Sender<State>,
    fleet_file: Option<PathBuf>,
    to_save: Notify,
    /// The last `State::version` whose write has ended, with or without success.
    saved: watch::Sender<u64>,
}

#[derive(Debug, Default)]
struct State {
    own: Keys,
    /// Counts the changes of `own`.
    version: u64,
    fleet: Keys,
    /// The certificates that the issuer has not acknowledged yet, by cluster.
    unreported: BTreeMap<String, Arc<[u8]>>,
}

impl State {
    fn check(&self, cluster: &str, key: &Key) -> Result<(), Replaced> {
        self.own.check(cluster, key).and(self.fleet.check(cluster, key))
    }
}

/// The key with which a cluster is calling. Without TLS there is none, and every check passes.
pub(crate) struct Presented<'a> {
    shared: &'a Shared,
    cluster: &'a str,
    key: Option<(Key, Arc<[u8]>)>,
}

impl Presented<'_> {
    /// Fails if the cluster has connected with a newer key.
    pub(crate) fn check(&self) -> Result<(), Replaced> {
        self.key.iter().try_for_each(|(key, _)| self.shared.state.borrow().check(self.cluster, key))
    }

    /// Completes when [`Self::check`] fails.
    pub(crate) async fn replaced(&self) -> Replaced {
        let mut changes = self.shared.state.subscribe();
        loop {
            if let Err(replaced) = self.check() {
                return replaced;
            }
            // `shared` holds the sender, so the channel cannot close.
            let _ = changes.changed().await;
        }
    }

    /// Refuses the cluster's earlier keys from now on.
    pub(crate) async fn record(&self) {
        let Some((key, certificate)) = &self.key else { return };
        let mut version = 0;
        self.shared.state.send_if_modified(|state| {
            if state.check(self.cluster, key).is_err() {
                return false;
            }
            // Also a known key, so that the issuer learns what it has missed or lost.
            state.unreported.insert(self.cluster.to_owned(), certificate.clone());
            let had_key = state.own.knows(self.cluster);
            if !state.own.record(self.cluster, *key) {
                return false;
            }
            state.version += 1;
            version = state.version;
            self.shared.to_save.notify_one();
            if had_key {
                tracing::info!(
                    cluster = self.cluster,
                    "connected with a newer key; refusing its earlier ones"
                );
            }
            had_key
        });
        let _ =
            timeout(SAVED_WITHIN, self.shared.saved.subscribe().wait_for(|saved| *saved >= version)).await;
    }

    /// Records only a cluster's first key, whose age a renewal would hide. A newer one may be that of a replica that is
    /// not the leader yet, and the leader's session must stay.
    pub(crate) async fn record_if_first(&self) {
        let is_known = self.shared.state.borrow().own.knows(self.cluster);
        if !is_known {
            self.record().await;
        }
    }
}

impl ClusterKeys {
    /// Reads both records. Blocks on the disk.
    pub(crate) fn open(data_dir: &Path, fleet_file: Option<PathBuf>) -> Result<Self, Unreadable> {
        let fleet = fleet_file.as_deref().map(read).transpose()?.unwrap_or_default();
        let state = State { own: read(&data_dir.join(Keys::FILE))?, fleet, ..State::default() };
        let (state, saved) = (watch::Sender::new(state), watch::Sender::new(0));
        Ok(Self(Arc::new(Shared { state, fleet_file, to_save: Notify::new(), saved })))
    }

    /// The key of `connection`, whose identity must already be known to be that of `cluster`.
    pub(crate) fn presented<'a>(
        &'a self,
        connection: Option<&Connection>,
        cluster: &'a str,
    ) -> Presented<'a> {
        let certificate = connection.and_then(|connection| connection.certificate.clone());
        let key = certificate.and_then(|certificate| Some((Key::of(&certificate)?, certificate)));
        Presented { shared: &self.0, cluster, key }
    }

    /// Stores the own record, reports it to the issuer and follows the fleet's. It never returns.
    pub(crate) async fn run(self, store: Store, issuer: Option<Channel>) {
        tokio::join!(self.save(store), Box::pin(self.report(issuer)), self.follow());
    }

    async fn save(&self, store: Store) {
        let disk = Store { election: None, ..store.clone() };
        loop {
            self.0.to_save.notified().await;
            let (version, json) = {
                let state = self.0.state.borrow();
                (state.version, state.own.to_json().into_bytes())
            };
            let written = disk.write(Keys::FILE, Some(json.clone())).await;
            let written = written.and(store.replicate(Keys::FILE, Some(json)).await);
            self.0.saved.send_replace(version);
            if let Err(error) = written {
                tracing::warn!(%error, "cannot store the clusters' keys in {}; trying again", Keys::FILE);
                let _ = timeout(RETRY_MAX, self.0.to_save.notified()).await;
                self.0.to_save.notify_one();
            }
        }
    }

    async fn report(&self, issuer: Option<Channel>) {
        let Some(mut issuer) = issuer.map(ClusterKeysClient::new) else { return };
        let mut retries = Backoff::new(INTERVAL, RETRY_MAX);
        loop {
            sleep(INTERVAL).await;
            let certificates: BTreeMap<_, bytes::Bytes> = {
                let state = self.0.state.borrow();
                let batch = state.unreported.iter().take(REPORT_CLUSTERS);
                batch.map(|(cluster, der)| (cluster.clone(), bytes::Bytes::from_owner(der.clone()))).collect()
            };
            if certificates.is_empty() {
                continue;
            }
            let call = issuer.record_keys(RecordKeysRequest { certificates: certificates.clone() });
            let error = match timeout(REPORTED_WITHIN, call).await {
                Ok(Ok(_)) => {
                    retries.reset();
                    self.0.state.send_if_modified(|state| {
                        state
                            .unreported
                            .retain(|id, der| certificates.get(id).is_none_or(|sent| **sent != **der));
                        false
                    });
                    continue;
                }
                Ok(Err(status)) => describe::status(&status),
                Err(_) => "it does not answer".to_owned(),
            };
            tracing::warn!(
                error,
                "cannot give the clusters' keys to the issuer, so other shards may accept replaced ones; check the pod \
                 bigfleet-certs and its release"
            );
            sleep(retries.next_delay_os()).await;
        }
    }

    async fn follow(&self) {
        let Some(path) = &self.0.fleet_file else { return };
        let mut seen = None;
        loop {
            sleep(INTERVAL).await;
            let file = path.clone();
            let read_if_changed = move || {
                let stamp = std::fs::metadata(&file).and_then(|it| Ok((it.modified()?, it.len()))).ok();
                (stamp != seen).then(|| (stamp, read(&file)))
            };
            let Ok(Some((stamp, keys))) = tokio::task::spawn_blocking(read_if_changed).await else {
                continue;
            };
            seen = stamp;
            match keys {
                Ok(keys) => self.0.state.send_modify(|state| state.fleet = keys),
                Err(error) => tracing::warn!(%error, "the previous --cluster-keys-file stays in use"),
            }
        }
    }
}
