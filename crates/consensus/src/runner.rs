//! Runs a node on threads of its own, so that the caller's work cannot delay heartbeats and cause elections.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bigfleet_net::listen::{self, Listener};
use bigfleet_net::tls::Tls;
use bigfleet_net::tls::access::{REPLICAS, Rule};
use bigfleet_net::{grpc, limits};
use tokio::runtime::{Handle, Runtime};
use tokio::sync::oneshot;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::config::Config;
use crate::error::{Fatal, StartError};
use crate::group::discovery::Discovery;
use crate::group::monitor;
use crate::group::service::PeerService;
use crate::health::Health;
use crate::node::Node;
use crate::peers::Peers;
use crate::settings::{self, Settings};
use crate::status::Leadership;
use crate::store::Store;
use crate::store::state::{AnyMachine, State};
use crate::transport::client::Network;
use crate::transport::server::RaftService;
use crate::wire::pb::raft_server::RaftServer;
use crate::wire::{Types, pb};

/// Who may call the Raft port under TLS.
const ACCESS: &[Rule] = &[
    ("bigfleet.raft.v1.Raft", &["Append", "Vote", "InstallSnapshot", "TransferLeader"], REPLICAS),
    PeerService::ACCESS,
];

/// A running node. Dropping it stops the node without handing leadership over.
pub(crate) struct Runner {
    pub(crate) node: Arc<Node>,
    stop: DropGuard,
    /// Cancelled once the Raft port and the data directory are free.
    released: CancellationToken,
}

type Started = oneshot::Sender<Result<Arc<Node>, StartError>>;

fn internal(error: impl ToString) -> Fatal {
    Fatal::Internal(error.to_string())
}

impl Runner {
    pub(crate) async fn start(config: Config, machine: Arc<dyn AnyMachine>) -> Result<Self, StartError> {
        let settings = Settings::new(&config)?;
        let (stop, released) = (CancellationToken::new(), CancellationToken::new());
        let (started, result) = oneshot::channel();
        let (thread_stop, release) = (stop.clone(), released.clone().drop_guard());
        let thread = move || {
            let _release = release;
            let mut started = Some(started);
            if let Err(error) = run(&config, settings, machine, &mut started, &thread_stop)
                && let Some(started) = started
            {
                drop(started.send(Err(error)));
            }
        };
        let stop = stop.drop_guard();
        std::thread::Builder::new().name("raft".into()).spawn(thread).map_err(internal)?;
        let node = result.await.map_err(|_| internal("the Raft thread ended during start-up"))??;
        Ok(Self { node, stop, released })
    }

    pub(crate) async fn shutdown(&self) {
        if !self.node.stopping.swap(true, Ordering::Relaxed) {
            self.node.transfer_leadership().await;
            self.stop.token().cancel();
        }
        self.released.cancelled().await;
    }
}

/// The node's whole life. An error is from start-up; everything is released on return.
fn run(
    config: &Config,
    settings: Settings,
    machine: Arc<dyn AnyMachine>,
    started: &mut Option<Started>,
    stop: &CancellationToken,
) -> Result<(), StartError> {
    let runtime = runtime().map_err(internal)?;
    let listener = runtime.block_on(listen::bind(&config.raft_bind))?;
    let record = settings::own_node(config, listener.local_addr())?;
    let health = Arc::new(Health::default());
    let store = Store::open(&config.data_dir, &config.id, machine, &health)?;
    let log = store.log.clone();
    let result = runtime.block_on(async {
        let node = Box::pin(build(record, &settings, config.tls.as_ref(), store, health)).await?;
        if let Some(started) = started.take() {
            drop(started.send(Ok(node.clone())));
        }
        Box::pin(serve(&node, settings, listener, stop)).await;
        Ok(())
    });
    // Waits for a snapshot that is being written, which must not outlive the directory's lock.
    drop(runtime);
    log.close();
    result
}

fn runtime() -> std::io::Result<Runtime> {
    tokio::runtime::Builder::new_multi_thread().worker_threads(1).thread_name("raft").enable_all().build()
}

async fn build(
    record: pb::Node,
    settings: &Settings,
    tls: Option<&Tls>,
    store: Store,
    health: Arc<Health>,
) -> Result<Arc<Node>, StartError> {
    let (Store { node_id, log, state }, timers) = (store, settings.timers);
    let peers = Arc::new(Peers::new(timers, tls));
    let raft_addr = record.raft_addr.clone();
    let network = Network { node_id, raft_addr, timers, log: log.clone(), peers: peers.clone() };
    let restarted = log.cluster().is_some();
    let config = Arc::new(settings.raft.clone());
    let raft = openraft::Raft::<Types, State>::new(node_id, config, network, log.clone(), state).await;
    let raft = raft.map_err(|error| health.failure().unwrap_or_else(|| internal(error)))?;
    // The first metrics are empty, and would describe a member as a replica without a group.
    let loaded =
        raft.wait(None).metrics(|metrics| !restarted || metrics.last_log_index.is_some(), "start").await;
    loaded.map_err(internal)?;
    Ok(Arc::new(Node {
        id: node_id,
        record,
        timers,
        raft,
        log,
        peers,
        health,
        runtime: Handle::current(),
        votes_from: Instant::now() + if restarted { timers.lease() } else { Duration::ZERO },
        leader_contact: Default::default(),
        has_joined: false.into(),
        stopping: false.into(),
        leadership: tokio::sync::watch::Sender::new(Leadership::Unknown),
        changing_members: Default::default(),
    }))
}

async fn serve(node: &Arc<Node>, settings: Settings, listener: Listener, stop: &CancellationToken) {
    let raft = RaftServer::new(RaftService(node.clone())).max_decoding_message_size(limits::CALL_BYTES);
    let server = grpc::Server::new(listener)
        .tls_with_rules(node.peers.tls.as_ref(), "raft", ACCESS)
        .add_service(raft)
        .add_service(PeerService::new(node.clone()));
    let discovery = Discovery { node: node.clone(), join: settings.join, bootstrap: settings.bootstrap };
    let failure = tokio::select! {
        biased;
        () = stop.cancelled() => None,
        fatal = node.health.failed() => Some(fatal),
        fatal = monitor::publish_leadership(node) => Some(fatal),
        fatal = monitor::send_heartbeats(node) => Some(fatal),
        fatal = monitor::bound_log(node) => Some(fatal),
        fatal = discovery.run() => Some(fatal),
        served = server.serve(stop.clone(), Duration::ZERO) => served.err().map(internal),
    };
    node.stopping.store(true, Ordering::Relaxed);
    node.leadership.send_replace(Leadership::Unknown);
    if let Some(fatal) = failure {
        node.health.fail(fatal);
    }
    if let Err(error) = node.raft.shutdown().await {
        tracing::warn!(%error, "Raft did not stop cleanly");
    }
}
