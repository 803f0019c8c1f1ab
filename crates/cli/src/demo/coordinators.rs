//! Three coordinator replicas in this process, for the `rebalance` scenario.

use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use bigfleet_coordinator::{Coordinator, Handle, Options};
use bigfleet_coordinator_client::Client;
use bigfleet_proto::v1alpha1::coordinator_admin_client::CoordinatorAdminClient;
use tonic::transport::Channel;
use tonic::{Response, Status};

const REPLICAS: usize = 3;
/// Long enough for an election on a busy machine.
const CALL_TIMEOUT: Duration = Duration::from_secs(60);

/// Longer than the default, because the replicas share one process and disk with everything else.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(2);

/// The timers that the demo shortens.
pub(crate) const REPORT_INTERVAL: Duration = Duration::from_secs(1);
const REBALANCE_WAIT: Duration = Duration::from_secs(2);
pub(crate) const SHORTENED: &str = "shortened timers: shards report every 1 s (default 10 s) and cycle at least \
    every 1 s (10 s); the rebalancer runs every 2 s (30 s), 2 s after an election (60 s), for shortfalls of 2 s (30 s)";

pub(crate) struct Coordinators {
    /// The value of `--coordinator`.
    pub(crate) addresses: String,
    pub(crate) client: Client,
    /// The replicas that have not been killed, with their ids.
    replicas: Mutex<Vec<(String, Handle)>>,
}

impl Coordinators {
    /// Starts the replicas, which then form their quorum by themselves.
    pub(crate) async fn start(data_dir: &Path) -> anyhow::Result<Self> {
        let mut bound = Vec::new();
        for ordinal in 0..REPLICAS {
            let id = format!("coordinator-{ordinal}");
            let options = Options::new(&id, data_dir.join(&id));
            bound.push((id, Coordinator::bind(&options.listen).await?, options));
        }
        let join = Vec::from_iter(bound.iter().map(|(_, listener, _)| listener.addr().to_string()));
        let mut replicas = Vec::new();
        for (id, listener, mut options) in bound {
            options.join.clone_from(&join);
            options.election_timeout = ELECTION_TIMEOUT;
            options.leader.rebalance_interval = REBALANCE_WAIT;
            options.leader.grace = REBALANCE_WAIT;
            options.leader.min_age = REBALANCE_WAIT;
            let handle = Box::pin(listener.start(options)).await.with_context(|| id.clone())?;
            replicas.push((id, handle));
        }
        let addresses = join.join(",");
        Ok(Self { client: Client::new(&addresses)?, addresses, replicas: Mutex::new(replicas) })
    }

    fn replicas(&self) -> MutexGuard<'_, Vec<(String, Handle)>> {
        self.replicas.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls the leader over gRPC.
    pub(crate) async fn call<T, F>(
        &self,
        request: impl Fn(CoordinatorAdminClient<Channel>) -> F,
    ) -> anyhow::Result<T>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        Ok(self.client.call(CALL_TIMEOUT, |channel| request(CoordinatorAdminClient::new(channel))).await?)
    }

    /// The id of the replica that leads, if one does.
    pub(crate) fn leader(&self) -> Option<String> {
        self.replicas().iter().find(|(_, handle)| handle.is_leader()).map(|(id, _)| id.clone())
    }

    /// Stops a replica abruptly, without a leadership handover.
    pub(crate) fn kill(&self, id: &str) {
        self.replicas().retain(|(other, _)| other != id);
    }

    pub(crate) fn kill_all(&self) {
        self.replicas().clear();
    }
}
