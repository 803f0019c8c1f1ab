//! Runs a shard: [`Shard::start`] takes [`Options`] and returns a [`Handle`].
//!
//! The decision thread ([`decide`]) owns the control core and never waits for a peer or the disk. Async tasks
//! read sessions, call the provider and serve inspection; they reach the thread through one bounded queue.
//! The shard ends if the decision thread or the session listener fails, or if a newer process takes the
//! epoch. A failure of the admin listener does not end it.

mod assignments;
mod certificates;
mod commands;
mod costs;
mod decide;
mod health;
mod link;
mod pause;
mod pinned_group;
mod policy_file;
mod providers;
mod supervise;
mod tunnels;
mod used_hosts;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_net::admin::{self, BuildInfo, Pages, Readiness, Supervised};
use bigfleet_net::clock::SystemClock;
use bigfleet_net::tls::access::{ADMINS, READERS, Rule};
use bigfleet_net::tls::{self, Access, Role};
use bigfleet_net::{channel, grpc, ids, listen};
use bigfleet_proto::v1alpha1::shard_admin_server::ShardAdminServer;
use bigfleet_types::Clock;
use prometheus_client::registry::Registry;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::{AbortOnDropHandle, TaskTracker};
use tracing::Instrument as _;

use crate::audit::{self, Audit, Reopen, Ring};
use crate::cluster_keys::ClusterKeys;
pub use crate::cluster_keys::Unreadable;
use crate::control::{self, Control};
use crate::cost_history::CostHistory;
use crate::election::Store;
use crate::epoch::{self, Epoch, Superseded};
use crate::inspect::{InspectService, ReadService, Sources};
use crate::io::Published;
use crate::metrics::{CostMetrics, Metrics};
use crate::options::{Invalid, Options};
use crate::session::{Intake, SessionService, Sessions};
use crate::workload_reports::WorkloadReports;
use costs::Sampler;
use decide::{OsRng, Shell};
pub use link::CoordinatorLink;
use supervise::{Running, STREAMS_GRACE, Stops};

/// The capacity of the decision thread's queue. Senders wait when it is full.
const INPUTS: usize = 4096;
/// How long the start waits to learn the admin listener's port.
const ADMIN_BOUND_WITHIN: Duration = Duration::from_secs(1);

/// A cluster is told only about itself.
const READERS_AND_CLUSTERS: &[Role] = &[Role::Readonly, Role::Admin, Role::Cluster];
/// Who may call what under TLS. A session must also be for the certificate's own cluster.
const ACCESS: &[Rule] = &[
    ("bigfleet.v1alpha1.Shard", &["Session"], &[Role::Cluster]),
    ("bigfleet.v1alpha1.ClusterCertificates", &["RenewCertificate"], &[Role::Cluster]),
    ("bigfleet.v1alpha1.ClusterCertificates", &["JoinCluster"], &[Role::Join]),
    ("bigfleet.v1alpha1.ClusterTunnel", &["OpenTunnel"], &[Role::Cluster]),
    ("bigfleet.v1alpha1.ShardAdmin", &["ReleaseCluster", "ForgetProvider"], ADMINS),
    ("bigfleet.v1alpha1.ShardRead", &["InspectNeeds"], READERS),
    (
        "bigfleet.v1alpha1.ShardInspect",
        &["ListDomains", "ExportState", "FollowActions", "GetHistory"],
        READERS,
    ),
    (
        "bigfleet.v1alpha1.ShardInspect",
        &["ListNeeds", "ListMachines", "ListSessions", "GetCost", "ListActions", "GetStatus"],
        READERS_AND_CLUSTERS,
    ),
    (
        "bigfleet.v1alpha1.WorkloadInspect",
        &["ListWorkloads", "GetCostHistory", "GetComparison"],
        READERS_AND_CLUSTERS,
    ),
];

/// Why a shard did not start. Nothing is left running.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// An option is invalid.
    #[error(transparent)]
    Options(#[from] Invalid),
    /// No epoch could be taken.
    #[error(transparent)]
    Epoch(#[from] epoch::Error),
    /// The provider's address is invalid.
    #[error("--provider-addr: {0}")]
    Provider(#[from] channel::Error),
    /// The session listener cannot be bound.
    #[error("--listen: {0}")]
    Listen(#[from] listen::Error),
    /// The audit log cannot be opened.
    #[error(transparent)]
    Audit(#[from] audit::OpenError),
    /// A record of the clusters' keys cannot be read.
    #[error(transparent)]
    Keys(#[from] Unreadable),
    /// The operating system provides no random numbers.
    #[error(transparent)]
    Chance(#[from] ids::Error),
    /// The decision thread cannot be started.
    #[error("cannot start the decision thread: {0}")]
    Thread(std::io::Error),
}

/// Why a shard ended without a shutdown request.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// Another process of this shard runs.
    #[error(transparent)]
    Superseded(#[from] Superseded),
    /// The decision thread panicked or ended.
    #[error("the decision thread ended unexpectedly; report the panic logged above as a bug")]
    Decisions,
    /// The session listener ended.
    #[error("the session listener ended unexpectedly: {0}")]
    Listener(String),
}

/// The component.
#[derive(Debug)]
pub struct Shard;

/// A running shard. Dropping it stops the shard without waiting for the end.
#[derive(Debug)]
pub struct Handle {
    grpc_addr: SocketAddr,
    admin: watch::Receiver<Option<SocketAddr>>,
    readiness: Readiness,
    epoch: i64,
    reopen: Option<Reopen>,
    link: CoordinatorLink,
    wanted_epoch: watch::Sender<Option<i64>>,
    stop: CancellationToken,
    _stop_on_drop: DropGuard,
    ended: JoinHandle<Result<(), Failure>>,
    _transport: AbortOnDropHandle<()>,
}

impl Shard {
    /// Validates the options, locks the data directory, takes an epoch and starts the shard. Returns once
    /// sessions are accepted, possibly before the first List. Must run on a tokio runtime, preferably
    /// multi-threaded. It also serves the caller's metrics that are in `registry`.
    ///
    /// # Errors
    /// Every variant of [`StartError`]. An unreachable provider is not an error: the shard stays unready.
    pub async fn start(options: Options, registry: Registry) -> Result<Handle, StartError> {
        // The future is too large for its callers' stacks.
        Box::pin(Self::start_parts(options, registry)).await
    }

    async fn start_parts(options: Options, mut registry: Registry) -> Result<Handle, StartError> {
        options.validate()?;
        let issuer = certificates::issuer(&options)?;
        let entries = options.all_providers();
        providers::refuse_aliases(&entries).await?;
        let rng = OsRng::new()?;
        let clock = SystemClock::start();
        // The election has recorded the epoch already.
        let now = if options.election.is_some() { bigfleet_types::UnixNanos(0) } else { clock.now() };
        let epoch = Arc::new(Epoch::take_at_least(&options.data_dir, now, options.min_epoch)?);
        // Adds the shard's id to every log line of its tasks.
        let span = tracing::error_span!("shard", id = %options.id, epoch = epoch.value());
        let metrics = Metrics::register(&mut registry);
        let mut config = control::Config { epoch: epoch.value(), ..options.control.clone() };
        if options.election.is_some() && config.reconnect_wait.is_zero() {
            config.reconnect_wait = crate::election::RECONNECT_WAIT;
        }
        let origin = Instant::now();
        let mut core = Control::new(config, Box::new(rng), metrics.clone())
            .with_providers(&entries)
            .measured_by(Box::new(move || origin.elapsed()));
        let build = BuildInfo::this("shard");
        build.register(&mut registry);

        let listener = listen::bind_addr(&options.listen).await?;
        let tls = options.tls.as_ref().inspect(|tls| tls.register_rejections(&mut registry));
        let transport = tls::monitor(tls, Some(listener.local_addr()), &mut registry);
        let server = grpc::Server::new(listener).tls_with_rules(tls, "shard", ACCESS);
        let grpc_addr = server.dial_addr();
        let mut ownership = options.ownership.clone();
        (ownership.id, ownership.provider_addr) = (options.id.clone(), options.provider_addr.clone());
        if ownership.advertise_addr.is_empty() {
            ownership.advertise_addr = grpc_addr.to_string();
        }
        assignments::load(&mut core, &options.data_dir, ownership)?;
        let used_hosts = used_hosts::UsedHosts::load(&mut core, &options.data_dir)?;
        let policy = span.in_scope(|| policy_file::Poller::begin(&options, &mut core, clock.now()))?;

        providers::refuse_removals(&core, &options.forgotten_providers)?;
        let providers = entries
            .iter()
            .map(|entry| providers::connect(entry, &options, &core))
            .collect::<Result<_, _>>()?;
        let audit = options.audit_log.as_deref().map(|path| {
            let lost = metrics.audit_records_lost.clone();
            Audit::open(path, &options.id, epoch.value(), lost, options.audit_log_max_bytes)
        });
        let audit = audit.transpose()?;
        let reopen = audit.as_ref().map(Audit::reopener);

        let keys = ClusterKeys::open(&options.data_dir, options.cluster_keys_file.clone())?;

        let (inputs, incoming) = mpsc::channel(INPUTS);
        let (published, readers) = watch::channel(Arc::new(Published::default()));
        let (placement, placement_readers) = watch::channel(Arc::default());
        let sessions = Sessions::new(metrics.clone());
        let (stops, ring) = (Stops::default(), Ring::default());
        let needs = ReadService::new(readers.clone()).with_placement(placement_readers);
        let store = Store { data_dir: options.data_dir.clone(), election: options.election.clone() };
        let (reports, data_dir, logged) =
            (WorkloadReports::default(), options.data_dir.clone(), span.clone());
        let has_standby = store.election.is_some();
        let open = move || logged.in_scope(|| CostHistory::open(&data_dir, has_standby));
        let history = tokio::task::spawn_blocking(open).await.unwrap_or_default();
        let certificates = entries.iter().filter_map(|entry| Some((entry.name.clone(), entry.tls.clone()?)));
        let checks = health::check_regularly(certificates.collect(), history.clone(), inputs.clone());
        let sampler = Sampler {
            store: store.clone(),
            history: history.clone(),
            reports: reports.clone(),
            metrics: CostMetrics::register(&mut registry),
            clock,
            inputs: inputs.clone(),
        };
        let workloads = Intake::new(reports.clone(), clock);
        let sources = Sources {
            clock,
            epoch: epoch.value(),
            needs: needs.clone(),
            ring: ring.clone(),
            sessions: sessions.clone(),
            inputs: inputs.clone(),
            reports: reports.clone(),
            costs: history,
            keys: keys.clone(),
            stop: stops.streams.clone(),
        };
        let (shard_inspect, workload_inspect) = InspectService::start(sources, &options);
        let keeping_keys = Box::pin(keys.clone().run(store.clone(), issuer.clone()).instrument(span.clone()));
        let server = server
            .add_service(
                SessionService::new(sessions.clone(), inputs.clone(), workloads, keys.clone(), span.clone())
                    .checking(Access::new("shard", tls), metrics.session_identity_rejected.clone())
                    .into_server(options.max_rollup_bytes),
            )
            .add_service(ShardAdminServer::new(commands::AdminService(inputs.clone())))
            .add_service(tunnels::server(
                Access::new("shard", tls),
                keys.clone(),
                entries.clone(),
                stops.streams.clone(),
            ))
            .add_service(certificates::server(Access::new("shard", tls), keys, issuer))
            .add_service(needs.into_server())
            .add_service(shard_inspect)
            .add_service(workload_inspect);

        let paused = pause::Poller::begin(&options, store.clone(), inputs.clone(), readers)
            .instrument(span.clone())
            .await;
        let readiness = Readiness::latched("first provider reconcile not yet complete");
        let link = CoordinatorLink {
            inputs: inputs.clone(),
            report_due: watch::Sender::new(false),
            group: pinned_group::PinnedGroup(store.clone()),
        };
        let (tell_superseded, superseded) = mpsc::channel(1);
        let mutations = TaskTracker::new();
        let shell = Shell {
            reports,
            clock,
            runtime: tokio::runtime::Handle::current(),
            providers,
            sessions: sessions.clone(),
            unread_timeout: options.unread_timeout,
            audit,
            ring,
            store,
            published,
            placement,
            inputs: inputs.clone(),
            mutations: mutations.clone(),
            epoch: epoch.clone(),
            superseded: tell_superseded,
            readiness: readiness.clone(),
            report_due: link.report_due.clone(),
            wanted_epoch: watch::Sender::new(None),
        };
        let wanted_epoch = shell.wanted_epoch.clone();
        let decided =
            shell.spawn(core, incoming, stops.decisions.clone(), span.clone()).map_err(StartError::Thread)?;
        tokio::spawn(paused.run(stops.decisions.clone()).instrument(span.clone()));
        tokio::spawn(stops.decisions.clone().run_until_cancelled_owned(checks));
        let saving = used_hosts.save_regularly(inputs.clone()).instrument(span.clone());
        tokio::spawn(stops.decisions.clone().run_until_cancelled_owned(saving));
        tokio::spawn(stops.decisions.clone().run_until_cancelled_owned(keeping_keys));
        if let Some(policy) = policy {
            tokio::spawn(policy.run(inputs.clone(), stops.decisions.clone()).instrument(span.clone()));
        }
        let serving = tokio::spawn(server.serve(stops.streams.clone(), STREAMS_GRACE));
        let (admin, bound) = serve_admin(&options, registry, &readiness, build, &stops.admin).await;
        span.in_scope(|| announce(&options, grpc_addr));

        let stop = CancellationToken::new();
        let costs = Some(sampler.spawn(options.control.cycle_interval, span.clone()));
        let running = Running {
            stop: stop.clone(),
            stops,
            inputs,
            sessions,
            mutations,
            admin,
            costs,
            _epoch: epoch.clone(),
        };
        let ended = tokio::spawn(running.supervise(decided, serving, superseded).instrument(span));
        Ok(Handle {
            grpc_addr,
            admin: bound,
            readiness,
            epoch: epoch.value(),
            reopen,
            link,
            wanted_epoch,
            _stop_on_drop: stop.clone().drop_guard(),
            stop,
            ended,
            _transport: transport,
        })
    }
}

impl Handle {
    /// Where sessions and readers are served, as a client on this machine dials it.
    #[must_use]
    pub fn grpc_addr(&self) -> SocketAddr {
        self.grpc_addr
    }

    /// Where metrics and probes are served; `None` while that listener is off or cannot be bound.
    #[must_use]
    pub fn metrics_addr(&self) -> Option<SocketAddr> {
        *self.admin.borrow()
    }

    /// Whether the first List has been applied.
    #[must_use]
    pub fn readiness(&self) -> &Readiness {
        &self.readiness
    }

    /// This process's epoch.
    #[must_use]
    pub fn epoch(&self) -> i64 {
        self.epoch
    }

    /// What a report client needs to connect this shard to the coordinator.
    #[must_use]
    pub fn coordinator_link(&self) -> CoordinatorLink {
        self.link.clone()
    }

    /// Completes when the coordinator wants the shard to start again with an epoch above the value, because the
    /// process with that epoch is not in use. See [`Options::min_epoch`].
    pub fn restart_wanted(&self) -> impl Future<Output = i64> + Send + use<> {
        let sender = self.wanted_epoch.clone();
        // The future holds a sender, so the channel cannot close.
        async move {
            sender.subscribe().wait_for(Option::is_some).await.ok().and_then(|epoch| *epoch).unwrap_or(0)
        }
    }

    /// Reopens the audit log, after it was moved aside (SIGHUP).
    pub fn reopen_audit_log(&self) {
        if let Some(reopen) = &self.reopen
            && !reopen.reopen()
        {
            tracing::error!("cannot reopen the audit log because its write queue is full; send SIGHUP again");
        }
    }

    /// Asks the shard to stop: no new work, up to 10 s for provider calls in flight, then sessions end.
    /// Changes no machine.
    pub fn shutdown(&self) {
        self.stop.cancel();
    }

    /// Waits until the shard has ended.
    ///
    /// # Errors
    /// The shard ended without a shutdown request.
    pub async fn wait(&mut self) -> Result<(), Failure> {
        match (&mut self.ended).await {
            Ok(result) => result,
            Err(error) => Err(Failure::Listener(format!("its supervisor ended: {error}"))),
        }
    }
}

/// Starts the supervised admin listener and returns its address.
async fn serve_admin(
    options: &Options,
    registry: Registry,
    readiness: &Readiness,
    build: BuildInfo,
    stop: &CancellationToken,
) -> (Option<Supervised>, watch::Receiver<Option<SocketAddr>>) {
    let admin::Addr::On(addr) = &options.metrics_addr else { return (None, watch::channel(None).1) };
    let pages = Pages { registry: Arc::new(registry), readiness: readiness.clone(), build };
    let mut admin = admin::supervise(addr.clone(), pages, stop.clone());
    // A port in use is retried indefinitely, and start-up does not wait for that.
    let _ = tokio::time::timeout(ADMIN_BOUND_WITHIN, admin.wait_bound()).await;
    let bound = admin.bound();
    (Some(admin), bound)
}

/// Logs the start-up line with the main settings.
fn announce(options: &Options, addr: SocketAddr) {
    let control = &options.control;
    tracing::info!(
        version = env!("CARGO_PKG_VERSION"),
        %addr,
        provider = %options.provider_addr,
        reclaim_cap_fraction = control.reclaim_cap_fraction,
        reclaim_after = %bigfleet_types::duration::print(control.policy.reclaim_after),
        max_actions_per_cycle = control.max_actions_per_cycle,
        empty_rollup_guard = control.empty_rollup_guard,
        "shard started"
    );
    if control.actuation_paused {
        tracing::warn!("actuation is paused by --actuation-paused: actions are decided and not executed");
    }
    if control.dry_run {
        tracing::info!("dry run: actions are decided and logged, and not executed");
    }
}
