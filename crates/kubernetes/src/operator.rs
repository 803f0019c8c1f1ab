//! The `bigfleet operator` process: leader election, watches, the operator core, metrics and probes.

mod endpoint;
mod metrics;
mod statics;
mod steering;
mod tokens;
mod tunnel;

use std::sync::Arc;
use std::time::Duration;

use bigfleet_catalogue::karpenter;
use bigfleet_net::admin::{Addr, BuildInfo, Pages, Readiness, supervise};
use bigfleet_net::clock::SystemClock;
use bigfleet_net::metrics::{Buckets, histogram};
use bigfleet_operator::io::{Render, Rendered};
use bigfleet_operator::service;
use bigfleet_operator::template::bootstrap::Bootstrap;
use bigfleet_proto::v1alpha1::BootstrapRequest;
use kube::Client;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::client::{self, Limits};
use crate::lease::{self, Elector, Leadership};
use crate::shell::{self, KubernetesShell};
pub use endpoint::external_endpoint;
use metrics::Running;
pub use statics::statics;
pub use tokens::Minting;

/// The shutdown timeout for the session with the shard.
const SESSION_END: Duration = Duration::from_secs(4);
/// The shutdown timeout for the metrics listener.
const ADMIN_END: Duration = Duration::from_secs(2);
/// How often an unready operator logs the reason.
const LOG_UNREADY_EVERY: Duration = Duration::from_secs(10);
/// How long the session waits for the first bootstrap token. Scale-down needs none.
const FIRST_TOKEN_WITHIN: Duration = Duration::from_secs(5);
/// The readiness reason until the first call after the election is answered.
const NO_VERSION: &str = "not read yet: the API server's version";

/// The operator's settings.
#[derive(Debug, Clone)]
pub struct Options {
    /// Settings of the operator core and its session with the shard.
    pub service: service::Options,
    /// Limits on API server requests.
    pub limits: Limits,
    /// Leader election settings. With `None`, the operator leads immediately and must be the only replica.
    pub lease: Option<lease::Options>,
    /// Settings of the Kubernetes I/O layer.
    pub shell: shell::Options,
    /// Where metrics and probes are served.
    pub metrics_addr: Addr,
    /// Renders bootstrap data.
    pub bootstrap: Bootstrap,
    /// Mints bootstrap tokens for `.Token` while this replica is the leader.
    pub tokens: Option<Minting>,
    /// Whether placement steers only if the operator may patch pods when it becomes the leader.
    pub steers_if_permitted: bool,
    /// If set, the leader opens a tunnel for the Karpenter provider.
    pub karpenter: Option<karpenter::Service>,
}

/// The reason that the operator exited without being asked to stop.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The operator failed to start.
    #[error(transparent)]
    Start(#[from] service::StartError),
    /// The leader lease was lost, so another replica may be the leader.
    #[error(
        "the leader lease {namespace}/{name} was lost; the operator has stopped writing and must be \
         restarted"
    )]
    LeaseLost {
        /// The Lease's namespace.
        namespace: String,
        /// The Lease's name.
        name: String,
    },
    /// A watch ended.
    #[error("a watch of the API server ended unexpectedly; restart the operator and report this as a bug")]
    WatchEnded,
}

/// Runs the operator until `stop` is cancelled.
///
/// It acquires the lease, lists the cluster's objects and connects to the shard. `client` must have its own
/// retries disabled. `listening` is called with the metrics address once that is bound. Returns within 10 s
/// after `stop`. Placement saves its state in a ConfigMap in the default namespace of `client`.
///
/// # Errors
/// See [`Error`]; the cluster is left as it is.
pub async fn run(
    client: Client,
    options: Options,
    listening: impl FnOnce(std::net::SocketAddr) + Send + 'static,
    stop: CancellationToken,
) -> Result<(), Error> {
    let clock = Arc::new(SystemClock::start());
    let mut registry = Registry::default();
    BuildInfo::this("operator").register(&mut registry);
    let _transport =
        bigfleet_net::tls::monitor(options.service.session.channel.tls.as_ref(), None, &mut registry);
    let calls = client::calls(&mut registry, "bigfleet_operator");
    let tunnel = options.karpenter.map(|karpenter| tunnel::Tunnel { client: client.clone(), karpenter });
    let client = client::limited(client, options.limits, calls);
    let readiness = Readiness::settable(match &options.lease {
        Some(lease) => format!("not read yet: Lease {}/{}", lease.namespace, lease.name),
        None => NO_VERSION.to_owned(),
    });
    let _logging = AbortOnDropHandle::new(tokio::spawn(log_while_unready(readiness.clone())));
    let running = Running::register(&mut registry, clock.clone());
    let rendering = histogram(
        &mut registry,
        "bigfleet_operator_bootstrap_duration_seconds",
        "Time to render a machine's bootstrap data, in seconds",
        Buckets::A,
    );
    let halt = CancellationToken::new();
    let shell = Arc::new(KubernetesShell::new(
        client.clone(),
        options.shell,
        clock.clone(),
        &mut registry,
        readiness.clone(),
        halt.clone(),
    ));
    let admin_stop = CancellationToken::new();
    let admin = match options.metrics_addr {
        Addr::Off => None,
        Addr::On(addr) => {
            let pages = Pages {
                registry: Arc::new(registry),
                readiness: readiness.clone(),
                build: BuildInfo::this("operator"),
            };
            let supervised = supervise(addr, pages, admin_stop.clone());
            let mut bound = supervised.bound();
            tokio::spawn(async move {
                let addr = bound.wait_for(Option::is_some).await.ok().and_then(|bound| *bound);
                if let Some(addr) = addr {
                    listening(addr);
                }
            });
            Some(supervised)
        }
    };
    let elector =
        options.lease.as_ref().map(|lease| Elector::new(client.clone(), lease.clone(), clock.clone()));
    let leader = Leader {
        client,
        shell,
        running,
        readiness,
        halt,
        clock,
        rendering,
        tokens: options.tokens,
        tunnel,
        steers_if_permitted: options.steers_if_permitted,
        stop: stop.clone(),
    };
    let result = leader.run(elector, options.service, options.bootstrap).await;
    let result = result.map_err(|end| match end {
        End::Error(error) => error,
        End::Lost => {
            let lease = options.lease.unwrap_or_else(|| lease::Options::new("", "", ""));
            Error::LeaseLost { namespace: lease.namespace, name: lease.name }
        }
    });
    admin_stop.cancel();
    if let Some(admin) = admin
        && timeout(ADMIN_END, admin.join()).await.is_err()
    {
        tracing::warn!("shutdown timed out waiting for the metrics listener");
    }
    result
}

async fn log_while_unready(readiness: Readiness) {
    let mut last_ready = Instant::now();
    loop {
        tokio::time::sleep(LOG_UNREADY_EVERY).await;
        match readiness.reason() {
            None => last_ready = Instant::now(),
            Some(reason) => {
                tracing::warn!(seconds = last_ready.elapsed().as_secs(), %reason, "the operator is not ready");
            }
        }
    }
}

enum End {
    Error(Error),
    Lost,
}

struct Leader {
    client: Client,
    shell: Arc<KubernetesShell>,
    running: Running,
    readiness: Readiness,
    halt: CancellationToken,
    clock: Arc<SystemClock>,
    rendering: Histogram,
    tokens: Option<Minting>,
    tunnel: Option<tunnel::Tunnel>,
    steers_if_permitted: bool,
    stop: CancellationToken,
}

impl Leader {
    /// Waits for leadership, then leads until it is stopped or fails.
    async fn run(
        self,
        elector: Option<Elector>,
        options: service::Options,
        bootstrap: Bootstrap,
    ) -> Result<(), End> {
        let leadership = match elector {
            None => None,
            Some(elector) => {
                // A standby replica counts as ready.
                let stand_by = || self.readiness.set_ready();
                let Some(leadership) = elector.acquire(&self.stop, stand_by).await else {
                    return Ok(());
                };
                self.readiness.set_unready(NO_VERSION);
                Some(leadership)
            }
        };
        self.running.leads(true);
        let lost = leadership.as_ref().map_or_else(CancellationToken::new, |leads| leads.lost().clone());
        let result = self.lead(options, bootstrap, &lost).await;
        self.halt.cancel();
        self.running.leads(false);
        if let Some(handle) = self.running.take()
            && timeout(SESSION_END, handle.stop()).await.is_err()
        {
            tracing::warn!("shutdown timed out waiting for the session with the shard");
        }
        match leadership {
            // A lost lease is not released.
            Some(leadership) if !lost.is_cancelled() => Leadership::release(leadership).await,
            _ => {}
        }
        result
    }

    fn start_minting(&self, minting: Minting) -> (watch::Receiver<tokens::Current>, AbortOnDropHandle<()>) {
        let (sender, current) = watch::channel(tokens::Current::default());
        (
            current,
            AbortOnDropHandle::new(tokio::spawn(tokens::mint_forever(self.client.clone(), minting, sender))),
        )
    }

    async fn lead(
        &self,
        mut options: service::Options,
        bootstrap: Bootstrap,
        lost: &CancellationToken,
    ) -> Result<(), End> {
        let tunnel = self.tunnel.clone().map(|tunnel| tunnel.run(options.session.clone()));
        let _tunnel = tunnel.map(|tunnel| AbortOnDropHandle::new(tokio::spawn(tunnel)));
        let (mut token, _minter) = self.tokens.clone().map(|minting| self.start_minting(minting)).unzip();
        let prepare = async {
            self.shell.prime().await;
            if let Some(token) = &mut token {
                let _ = timeout(FIRST_TOKEN_WITHIN, token.wait_for(tokens::Current::is_known)).await;
            }
            !self.steers_if_permitted || steering::is_permitted(&self.client).await
        };
        let may_steer = tokio::select! {
            may_steer = prepare => may_steer,
            () = self.stop.cancelled() => return Ok(()),
            () = lost.cancelled() => return Err(End::Lost),
        };
        let render = Arc::new(VersionedRender {
            bootstrap,
            version: self.shell.version(),
            token,
            rendering: self.rendering.clone(),
        });
        // A separate token, because `Leader::run` ends the session only after writes have stopped.
        let (shell, clock, stop) = (Arc::clone(&self.shell), self.clock.clone(), CancellationToken::new());
        if let Some(placement) = &mut options.core.placement {
            placement.steering &= may_steer;
        }
        let handle =
            service::start(options, render, shell, clock, &stop).map_err(|error| End::Error(error.into()))?;
        self.running.set(handle);
        tokio::select! {
            () = self.stop.cancelled() => Ok(()),
            () = lost.cancelled() => {
                self.halt.cancel();
                Err(End::Lost)
            }
            () = self.shell.ended().cancelled() => Err(End::Error(Error::WatchEnded)),
        }
    }
}

/// Renders bootstrap data for the API server's current version, which can change after start-up.
struct VersionedRender {
    bootstrap: Bootstrap,
    version: watch::Receiver<Option<String>>,
    token: Option<watch::Receiver<tokens::Current>>,
    rendering: Histogram,
}

impl Render for VersionedRender {
    fn providers(&self) -> Vec<String> {
        self.bootstrap.providers()
    }

    fn render(&self, request: &BootstrapRequest) -> Result<Rendered, String> {
        let version = self.version.borrow().clone();
        let began = Instant::now();
        let mut bootstrap = self.bootstrap.for_version(version);
        if let Some(current) = &self.token {
            let (token, ttl) = current.borrow().get()?;
            bootstrap = bootstrap.with_token(&token, ttl);
        }
        let rendered = bootstrap.render(request);
        self.rendering.observe(began.elapsed().as_secs_f64());
        rendered
    }
}
