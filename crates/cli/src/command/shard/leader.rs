//! What the holder of a shard's Lease knows of the election, and the state that it hands to the next holder.

use std::io;
use std::path::Path;
use std::pin::Pin;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use bigfleet_kubernetes::lease::state::{self, Store};
use bigfleet_kubernetes::lease::{self, Leadership, Term};
use bigfleet_net::clock::SystemClock;
use bigfleet_net::metrics::gauge;
use bigfleet_shard::{election, epoch};
use bigfleet_types::Clock as _;
use prometheus_client::registry::Registry;
use tokio_util::sync::CancellationToken;

use crate::outcome::Failure;

/// Together they last about one lease duration.
const CLAIM_ATTEMPTS: u32 = 8;

pub(super) fn register_leader(registry: &mut Registry, is_active: bool) {
    let help = "1 if this process holds the shard's Lease, 0 if it is a standby; only with --leader-elect";
    gauge(registry, "bigfleet_shard_leader", help).set(i64::from(is_active));
}

/// The election as the active shard sees it.
#[derive(Debug)]
pub(super) struct Leader {
    /// The namespace and name of `ID-leader`.
    lease: String,
    retry: Duration,
    term: Term,
    lost: CancellationToken,
    store: Store,
}

impl Leader {
    pub(super) fn new(
        client: kube::Client,
        election: &lease::Options,
        state: lease::Options,
        leadership: &Leadership,
    ) -> Self {
        Self {
            lease: format!("{}/{}", election.namespace, election.name),
            retry: election.retry,
            term: leadership.term(),
            lost: leadership.lost().clone(),
            store: Store::new(client, state, leadership.term()),
        }
    }

    /// Completes when the Lease is lost, with the error to exit with.
    pub(super) async fn lost(&self) -> Failure {
        self.lost.cancelled().await;
        anyhow!(
            "the Lease {} was lost; the shard has stopped acting; start it again as a standby",
            self.lease
        )
        .into()
    }

    /// Stores the next epoch, which is at least `min_epoch`, and restores the files to `data_dir`. Returns the epoch.
    pub(super) async fn claim(&self, data_dir: &Path, min_epoch: i64) -> Result<i64, Failure> {
        let context = |verb| format!("--data-dir: cannot {verb} the shard's files in {}", data_dir.display());
        let local_epoch = epoch::stored(data_dir)?;
        let local_files = election::stored(data_dir).with_context(|| context("read"))?;
        let min_epoch = min_epoch.max(SystemClock::start().now().0 / 1_000_000);
        // A process that cannot store the state must not keep the Lease from one that can.
        for _ in 0..CLAIM_ATTEMPTS {
            match self.store.claim(local_epoch, &local_files, min_epoch).await {
                Ok((epoch, files)) => {
                    election::restore(data_dir, &files).with_context(|| context("write"))?;
                    return Ok(epoch);
                }
                Err(error @ state::Error::Api { .. }) => {
                    tracing::warn!(%error, "cannot take over the shard's state")
                }
                Err(error) => return Err(error.into()),
            }
            tokio::time::sleep(self.retry).await;
        }
        Err(anyhow!("cannot take over the shard's state; check that this process may get, create and update its Leases").into())
    }
}

impl election::Election for Leader {
    fn is_leader(&self) -> bool {
        self.term.is_held()
    }

    fn save(
        &self,
        file: &'static str,
        content: Option<Vec<u8>>,
    ) -> Pin<Box<dyn Future<Output = io::Result<()>> + Send + '_>> {
        Box::pin(async move {
            let save = || self.store.save(file, content.as_deref());
            let mut saved = save().await;
            for other in election::DISPENSABLE.into_iter().take_while(|other| *other != file) {
                if matches!(saved, Err(state::Error::TooLarge { .. })) {
                    saved = self.store.save(other, None).await.and(save().await);
                }
            }
            saved.map_err(io::Error::other)
        })
    }
}
