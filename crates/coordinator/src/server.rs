//! A replica as a component: [`Coordinator::start`] gives a [`Handle`].

use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bigfleet_consensus::{Fatal, Replica};
use bigfleet_net::admin::{self, BuildInfo, Pages, Readiness, Supervised};
use bigfleet_net::listen::{self, Listener};
use bigfleet_net::{grpc, tls};
use prometheus_client::registry::Registry;
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::AbortOnDropHandle;

use crate::node::Node;
use crate::options::Options;
use crate::probes::{NO_LEADER, Probes};
use crate::scrape::Scrape;
use crate::{leadership, rpc};

/// How long calls in flight may take after a shutdown.
const CALL_GRACE: Duration = Duration::from_secs(5);
/// How long the start waits to learn the port of the metrics listener, which is retried for ever if it is taken.
const METRICS_BOUND_WITHIN: Duration = Duration::from_secs(1);

/// Why a replica did not start. Nothing is left running.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The settings are invalid or contradict each other.
    #[error("{0}")]
    Options(String),
    /// The gRPC listener cannot be bound.
    #[error(transparent)]
    Listen(#[from] listen::Error),
    /// The data directory cannot be created, read or written.
    #[error("{0}")]
    DataDir(String),
    /// The Raft port is taken, or the store is in use, corrupt, or not this replica's.
    #[error(transparent)]
    Raft(bigfleet_consensus::StartError),
    /// The built-in schema is invalid.
    #[error("cannot start the gRPC reflection service: {0}")]
    Reflection(#[from] tonic_reflection::server::Error),
}

impl From<bigfleet_consensus::StartError> for StartError {
    fn from(error: bigfleet_consensus::StartError) -> Self {
        match error {
            bigfleet_consensus::StartError::Config(message) => Self::Options(message),
            error @ bigfleet_consensus::StartError::Io { .. } => Self::DataDir(error.to_string()),
            error => Self::Raft(error),
        }
    }
}

/// Why a replica ended although nobody asked it to.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// Raft stopped, for example on a full disk.
    #[error(transparent)]
    Raft(#[from] Fatal),
    /// A part of the process ended.
    #[error("the coordinator's {0} ended unexpectedly; start this replica again")]
    Ended(String),
}

/// The component.
#[derive(Debug)]
pub struct Coordinator;

impl Coordinator {
    /// Loads the data directory and starts to listen. Forming or joining the group continues in the background.
    ///
    /// # Errors
    /// Every variant of [`StartError`].
    pub async fn start(options: Options) -> Result<Handle, StartError> {
        Self::bind(&options.listen).await?.start(options).await
    }

    /// Binds the gRPC listener first, for a caller that needs its port to write the options of several replicas.
    ///
    /// # Errors
    /// [`StartError::Listen`].
    pub async fn bind(listen: impl AsRef<str>) -> Result<Bound, StartError> {
        Ok(Bound(listen::bind(listen.as_ref()).await?))
    }
}

/// The gRPC listener of a replica that has not started.
#[derive(Debug)]
pub struct Bound(Listener);

impl Bound {
    /// Where a client on this machine reaches it.
    #[must_use]
    pub fn addr(&self) -> SocketAddr {
        self.0.dial_addr()
    }

    /// As [`Coordinator::start`]; `options.listen` is not used.
    ///
    /// # Errors
    /// Every variant of [`StartError`] but `Listen`.
    pub async fn start(self, options: Options) -> Result<Handle, StartError> {
        let config = options.consensus(&self.0.local_addr().to_string());
        let node = Arc::new(Node::new(Box::pin(Replica::start(config)).await?));
        let (grpc_addr, raft_addr) = (self.addr(), node.replica.raft_addr().to_owned());
        let (health, health_service) = tonic_health::server::health_reporter();
        let probes = Probes { readiness: Readiness::settable(NO_LEADER), health };
        probes.set(Some(NO_LEADER)).await;
        let mut registry = Registry::default();
        let tls = options.tls.as_ref().inspect(|tls| tls.register_rejections(&mut registry));
        let _transport = tls::monitor(tls, Some(self.0.local_addr()), &mut registry);
        let server = rpc::add_services(grpc::Server::new(self.0), &node, tls)?.add_service(health_service);

        let (readiness, stop, stop_metrics) =
            (probes.readiness.clone(), CancellationToken::new(), CancellationToken::new());
        let _stop_metrics = stop_metrics.clone().drop_guard();
        let metrics = serve_metrics(&options.metrics_addr, registry, &node, &readiness, stop_metrics).await;
        tracing::info!(
            version = env!("CARGO_PKG_VERSION"),
            id = %options.id,
            addr = %grpc_addr,
            %raft_addr,
            data_dir = %options.data_dir.display(),
            "coordinator started"
        );
        let weak = Arc::downgrade(&node);
        let task = AbortOnDropHandle::new(tokio::spawn(run(node, options, server, probes, stop.clone())));
        Ok(Handle {
            grpc_addr,
            raft_addr,
            metrics,
            readiness,
            node: weak,
            stop,
            task,
            _stop_metrics,
            _transport,
        })
    }
}

async fn serve_metrics(
    addr: &admin::Addr,
    mut registry: Registry,
    node: &Arc<Node>,
    readiness: &Readiness,
    stop: CancellationToken,
) -> Option<Supervised> {
    let admin::Addr::On(addr) = addr else { return None };
    let build = BuildInfo::this("coordinator");
    build.register(&mut registry);
    registry.register_collector(Box::new(Scrape(Arc::downgrade(node))));
    let pages = Pages { registry: Arc::new(registry), readiness: readiness.clone(), build };
    let mut listener = admin::supervise(addr.clone(), pages, stop);
    let _ = tokio::time::timeout(METRICS_BOUND_WITHIN, listener.wait_bound()).await;
    Some(listener)
}

async fn run(
    node: Arc<Node>,
    options: Options,
    server: grpc::Server,
    probes: Probes,
    stop: CancellationToken,
) -> Result<(), Failure> {
    // A guard, so that the leader's background commits also end when this task is aborted.
    struct StopLeading<'a>(&'a Node);
    impl Drop for StopLeading<'_> {
        fn drop(&mut self) {
            self.0.stop_leading();
        }
    }
    let leading = StopLeading(&node);
    let (serving, is_serving) = watch::channel(false);
    let stop_server = CancellationToken::new();
    let mut server = Box::pin(server.serve(stop_server.clone(), CALL_GRACE));
    let result = tokio::select! {
        biased;
        () = stop.cancelled() => Ok(()),
        fatal = node.replica.failed() => Err(Failure::Raft(fatal)),
        ended = &mut server => {
            let cause = ended.err().map(|error| format!(" ({error})")).unwrap_or_default();
            return Err(Failure::Ended(format!("gRPC listener{cause}")));
        }
        () = Box::pin(leadership::run(&node, &options, &serving)) => Err(Failure::Ended("Raft replica".into())),
        () = probes.follow(node.replica.leadership(), is_serving) => Err(Failure::Ended("Raft replica".into())),
    };
    drop(leading);
    probes.set(Some("stopping")).await;
    stop_server.cancel();
    // The handover waits for commits only, so that an idle stream does not leave the group without a leader.
    let hand_over = async {
        node.finish_commits().await;
        node.replica.shutdown().await;
    };
    let _ = tokio::join!(server, hand_over);
    result
}

/// A running replica. Dropping it stops the replica abruptly, as a crash would.
#[derive(Debug)]
pub struct Handle {
    grpc_addr: SocketAddr,
    raft_addr: String,
    metrics: Option<Supervised>,
    readiness: Readiness,
    node: Weak<Node>,
    stop: CancellationToken,
    task: AbortOnDropHandle<Result<(), Failure>>,
    _stop_metrics: DropGuard,
    _transport: AbortOnDropHandle<()>,
}

impl Handle {
    /// Where a client on this machine reaches the gRPC services.
    #[must_use]
    pub fn grpc_addr(&self) -> SocketAddr {
        self.grpc_addr
    }

    /// Where peers reach this replica.
    #[must_use]
    pub fn raft_addr(&self) -> &str {
        &self.raft_addr
    }

    /// Where metrics and probes are served; `None` while that listener is off or cannot be bound.
    #[must_use]
    pub fn metrics_addr(&self) -> Option<SocketAddr> {
        self.metrics.as_ref()?.local_addr()
    }

    /// The replica's metrics, for another component's listener.
    #[must_use]
    pub fn metrics(&self) -> impl prometheus_client::collector::Collector + use<> {
        Scrape(self.node.clone())
    }

    /// Whether this replica serves as the leader at this instant.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.node.upgrade().is_some_and(|node| node.check_leader().is_ok())
    }

    /// Whether a leader is known.
    #[must_use]
    pub fn readiness(&self) -> &Readiness {
        &self.readiness
    }

    /// Asks the replica to stop: it refuses new calls, finishes its commits and hands leadership over.
    pub fn shutdown(&self) {
        self.stop.cancel();
    }

    /// Waits for the end. The ports of gRPC and Raft and the data directory are then free. Call it to its end once.
    ///
    /// # Errors
    /// Why the replica ended although nobody asked it to.
    pub async fn wait(&mut self) -> Result<(), Failure> {
        (&mut self.task).await.unwrap_or_else(|error| Err(Failure::Ended(format!("main task ({error})"))))
    }
}
