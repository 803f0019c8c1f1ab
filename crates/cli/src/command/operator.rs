//! `bigfleet operator`.

mod ctl_proxy;
mod joining;
mod membership;
mod renewal;

use std::time::Duration;

use anyhow::Context as _;
use bigfleet_catalogue::karpenter;
use bigfleet_kubernetes::client::Limits;
use bigfleet_kubernetes::default_pool::DefaultPool;
use bigfleet_kubernetes::disruption_file::DisruptionFile;
use bigfleet_kubernetes::operator::{self, Options};
use bigfleet_kubernetes::pods::direct::PodDemand;
use bigfleet_kubernetes::{connect, crd, lease, shell};
use bigfleet_net::tls::{Expect, Role, Tls};
use bigfleet_net::{admin, channel, listen};
use bigfleet_operator::placement::PoolMode;
use bigfleet_operator::{placement, service, session};
use bigfleet_types::ClusterId;
use tokio_util::sync::CancellationToken;

use super::pod_controller::DemandFlags;
use super::{Failure, Outcome, block_on, ready};
use crate::config::kind::{
    AnyDuration, AutoSwitch, Choice, Count, FilePath, Line, ListenOrOff, OneOf, Optional, PositiveDuration,
    Switch,
};
use crate::config::{Program, settings};
use crate::logging::LogFlags;
use crate::outcome::one_line;
use crate::stop::Signals;
use crate::transport::{self, TlsFlags};
use joining::{Joining, JoiningFlags};
use membership::Membership;
use renewal::Renewal;

/// The interval that `--rollup-interval=0` selects.
const ROLLUP_INTERVAL: Duration = Duration::from_secs(10);
/// The range of any other `--rollup-interval`.
const ROLLUP_INTERVALS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(300));
/// The timeout of one call to the API server.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RollupMode {
    Pods,
    Aggregate,
}

impl Choice for RollupMode {
    const WORDS: &'static [(&'static str, Self)] = &[("pods", Self::Pods), ("aggregate", Self::Aggregate)];
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DaemonSetOverhead {
    Off,
    Auto,
}

impl Choice for DaemonSetOverhead {
    const WORDS: &'static [(&'static str, Self)] = &[("off", Self::Off), ("auto", Self::Auto)];
}

impl Choice for PoolMode {
    const WORDS: &'static [(&'static str, Self)] =
        &[("auto", Self::Auto), ("required", Self::Required), ("off", Self::Off)];
}

settings! {
    pub(super) struct Flags {
        /// ID of this cluster in the fleet. It must not change during the cluster's life. Required without --join-token-file
        "cluster-id" => cluster_id: Optional<Line> = "",
        /// Address (host:port) of the shard that serves this cluster. Several, separated by commas, are tried in turn. Required
        /// without --join-token-file
        "shard-addr" => shard_addr: Optional<Line> = "",
        /// File with a token of `bigfleet certs join-token`, which gives the cluster's ID, its shard and its certificate. They are
        /// kept in the Secret bigfleet-operator-identity, so the file is needed only once
        "join-token-file" => join_token_file: Optional<FilePath> = "",
        /// Karpenter's Service, as NAMESPACE/NAME:PORT. The operator then passes the Karpenter provider's requests to the API server,
        /// over a connection to the shard
        "karpenter-service" => karpenter_service: Optional<Line> = "",
        /// Address at which `kubectl bigfleet` can ask the shard about this cluster, without authentication; 0 disables it
        "ctl-addr" => ctl_addr: ListenOrOff = "0",
        /// With TLS, require the shard to present the certificate of shard/ID. By default any shard's certificate is
        /// accepted that names the host of --shard-addr
        "shard-id" => shard_id: Optional<Line> = "",
        /// Renew the certificate through the shard, at the start and twice a day, and store it in the ConfigMap
        /// bigfleet-operator-certificate. The key stays the same
        "renew-certificate" => renew_certificate: Switch = "false",
        /// Kubeconfig file of the cluster; defaults to $KUBECONFIG, then to the pod's service account
        "kubeconfig" => kubeconfig: Optional<FilePath> = "",
        /// Namespace of the operator's Lease and saved state; defaults to that of the pod or the kubeconfig
        "namespace" => namespace: Optional<Line> = "",
        /// Name of the operator's own pod in --namespace, so that a drain evicts it last
        "pod-name" => pod_name: Optional<Line> = "",
        /// Address of the HTTP server for metrics and health probes; 0 disables it
        "metrics-addr" => metrics_addr: ListenOrOff = ":8770",
        /// Maximum sustained rate of writes and lists to the API server, in requests per second
        "qps" => qps: Count<u32, 1> = "200",
        /// Maximum number of requests to the API server in a burst above --qps
        "burst" => burst: Count<u32, 1> = "400",
        /// Maximum number of CapacityRequests that are acknowledged concurrently
        "ack-concurrency" => ack_concurrency: Count<usize, 1> = "16",
        /// Content of roll-ups: pods lists the pods that need a machine and reports on each node; aggregate sends only
        /// sums of resources
        "rollup-mode" => rollup_mode: OneOf<RollupMode> = "pods",
        /// Take demand from pods directly, so that no pod controller is needed. CapacityRequests that pods own are
        /// ignored; all others still count. auto is true except in aggregate mode
        "pod-demand" => pod_demand: AutoSwitch = "auto",
        /// Whether CapacityPools choose the machines: auto once the cluster has had one, required even before that, or off
        "pools" => pools: OneOf<PoolMode> = "auto",
        /// Give a new cluster the default pool, of up to 100 nodes and 1,000 CPUs. auto is true in a pod with
        /// --pools=auto, and with --default-pool-file
        "default-pool" => default_pool: AutoSwitch = "auto",
        /// Manifest of a CapacityPool that replaces the built-in default pool
        "default-pool-file" => default_pool_file: Optional<FilePath> = "",
        /// Keep each new node for the pods that it was bought for, with a taint and tolerations. auto is true if the
        /// operator may patch pods, except in aggregate mode
        "steering" => steering: AutoSwitch = "auto",
        /// Keep the spare room that CapacityBuffers ask for
        "capacity-buffers" => capacity_buffers: Switch = "false",
        /// Serve ProvisioningRequests, such as those of Kueue
        "provisioning-requests" => provisioning_requests: Switch = "false",
        /// Send the shard the names of namespaces, workloads and nodes, for ctl and the dashboard. They never affect a
        /// decision
        "report-names" => report_names: Switch = "true",
        /// How long pods may stay Unschedulable although a node seems to have room, before a machine is requested
        "scheduler-timeout" => scheduler_timeout: PositiveDuration = "30s",
        /// How long a new Ready node may keep an unknown taint before the taint counts as permanent
        "startup-taint-timeout" => startup_taint_timeout: PositiveDuration = "60s",
        /// How long a node may be unready, deleted or missing before its machine is reported as failed
        "node-failure-timeout" => node_failure_timeout: PositiveDuration = "10m",
        /// How long a scale-down may make no progress before it is cancelled. Replacement pods get five times as
        /// long to become Ready
        "drain-stall-timeout" => drain_stall_timeout: PositiveDuration = "2m",
        /// How long a node's pods must be unchanged before a cheaper machine is requested for them
        "replace-after" => replace_after: PositiveDuration = "60s",
        /// File with the settings for replacing nodes: drift, expiry, unhealthy conditions and budgets. It is reloaded
        /// when it changes
        "disruption-file" => disruption_file: Optional<FilePath> = "",
        /// Any text, such as the name of the node image. With drift enabled, a change replaces the existing nodes
        "bootstrap-revision" => bootstrap_revision: Optional<Line> = "",
        /// Time between two roll-ups, from 1s to 5m; 0 means 10s
        "rollup-interval" => rollup_interval: AnyDuration = "0",
        /// Send a roll-up early when demand grows, instead of waiting for --rollup-interval
        "rollup-on-increase" => rollup_on_increase: Switch = "true",
        /// Elect a leader with a Lease, so that further replicas wait on standby
        "leader-elect" => leader_elect: Switch = "true",
        /// Delete the pods that are still on a node when its drain deadline passes
        "force-delete-at-deadline" => force_delete_at_deadline: Switch = "false",
        /// Delete the Node object of a machine that has left the cluster, once it is no longer Ready and its
        /// pods have stopped
        "delete-node-on-release" => delete_node_on_release: Switch = "true",
        /// With auto, aggregate roll-ups add the resources that DaemonSets use on the fleet's nodes to the demand
        "daemonset-overhead" => daemonset_overhead: OneOf<DaemonSetOverhead> = "off",
        /// Initial delay before reconnecting to the shard
        "reconnect-initial-backoff" => reconnect_initial_backoff: PositiveDuration = "500ms",
        /// Maximum delay before reconnecting to the shard
        "reconnect-max-backoff" => reconnect_max_backoff: PositiveDuration = "30s",
        /// Idle time after which a keepalive ping is sent to the shard
        "keepalive-interval" => keepalive_interval: PositiveDuration = "10s",
        /// Time to wait for the reply to a keepalive ping before reconnecting
        "keepalive-timeout" => keepalive_timeout: PositiveDuration = "10s",
    }
    include { demand: DemandFlags, joining: JoiningFlags, tls: TlsFlags, log: LogFlags }
}

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "operator",
    about: "Run a cluster's operator, which reports demand to the shard and bootstraps and drains nodes for it",
    common: &[
        "cluster-id",
        "shard-addr",
        "join-token-file",
        "bootstrap-template-file",
        "steering",
        "kubeconfig",
        "tls-cert",
        "tls-key",
        "tls-ca",
    ],
    unsupported: &[],
    run,
};

/// The options of the operator's core and of its session with the shard.
fn service_options(flags: &Flags, member: Option<&Membership>) -> Result<service::Options, Failure> {
    let required = |flag: &str, value: Option<&String>| {
        value.cloned().ok_or_else(|| {
            Failure::Usage(format!("--{flag}: is required, unless you give --join-token-file"))
        })
    };
    let cluster_id =
        required("cluster-id", flags.cluster_id.as_ref().or(member.map(|member| &member.cluster)))?;
    let shard_addr =
        required("shard-addr", flags.shard_addr.as_ref().or(member.map(|member| &member.shard_addr)))?;
    let cluster =
        ClusterId::parse(&cluster_id).map_err(|error| Failure::Usage(format!("--cluster-id: {error}")))?;
    let interval = match flags.rollup_interval {
        Duration::ZERO => ROLLUP_INTERVAL,
        other if (ROLLUP_INTERVALS.0..=ROLLUP_INTERVALS.1).contains(&other) => other,
        _ => {
            return Err(Failure::Usage(
                "--rollup-interval: must be from 1s to 5m, or 0 for the default".to_owned(),
            ));
        }
    };
    let tls = if let Some(member) = member {
        Some(
            Tls::guarded(member.files.clone(), flags.tls.guards())
                .map_err(|error| Failure::Usage(error.to_string()))?,
        )
    } else if flags.renew_certificate {
        // The certificate in the files may have expired, so `start_renewal` does the checks.
        let missing =
            "--renew-certificate: there is no certificate; give --tls-cert, --tls-key and --tls-ca too";
        Some(flags.tls.load_unchecked(cluster.as_str())?.ok_or_else(|| Failure::Usage(missing.to_owned()))?)
    } else {
        flags.tls.load_as(Role::Cluster, cluster.as_str())?
    };
    let shard = match member {
        Some(member) => Some(
            transport::identity(Role::Shard, flags.shard_id.as_ref().unwrap_or(&member.shard_id))
                .map_err(Failure::Usage)?,
        ),
        None => flags.tls.server_identity(Role::Shard, flags.shard_id.as_deref())?,
    };
    let mut options = service::Options::new(cluster, &shard_addr);
    let core = &mut options.core;
    core.rollup_interval = interval;
    core.rollup_on_increase = flags.rollup_on_increase;
    core.ack_concurrency = flags.ack_concurrency;
    core.force_delete_at_deadline = flags.force_delete_at_deadline;
    core.delete_node_on_release = flags.delete_node_on_release;
    core.daemonset_overhead = flags.daemonset_overhead == DaemonSetOverhead::Auto;
    core.seed = bigfleet_net::ids::random_u64()?;
    let session = &mut options.session;
    session.channel.tls =
        tls.map(|tls| tls.expecting(shard.map_or(Expect::Role(Role::Shard), Expect::Identity)));
    session.initial_backoff = flags.reconnect_initial_backoff;
    session.max_backoff = flags.reconnect_max_backoff;
    session.channel.keep_alive_interval = flags.keepalive_interval;
    session.channel.keep_alive_timeout = flags.keepalive_timeout;
    Ok(options)
}

/// The settings of pod placement, which aggregate roll-ups do without.
fn placement(
    flags: &Flags,
    joining: &Joining,
) -> Result<(Option<placement::Config>, shell::Options), Failure> {
    let mut shell = shell::Options {
        pod_demand: pod_demand(flags)?,
        default_pool: default_pool(flags)?,
        capacity_buffers: flags.capacity_buffers,
        provisioning_requests: flags.provisioning_requests,
        ignores_pools: flags.pools == PoolMode::Off,
        ..shell::Options::default()
    };
    let mut config = placement::Config::default();
    config.scheduler_timeout = flags.scheduler_timeout;
    config.startup_taint_timeout = flags.startup_taint_timeout;
    config.node_failure_timeout = flags.node_failure_timeout;
    config.drain_stall_timeout = flags.drain_stall_timeout;
    config.replace_after = flags.replace_after;
    config.report_names = flags.report_names;
    (config.steering, config.pools) = (flags.steering != Some(false), flags.pools);
    config.excluded_namespaces = flags.demand.exclude_namespaces.iter().cloned().collect();
    config.set_bootstrap(joining.template_source(), &flags.joining.node_taints);
    config.bootstrap_revision = flags.bootstrap_revision.clone().unwrap_or_default();
    if let Some(path) = &flags.disruption_file {
        if flags.rollup_mode == RollupMode::Aggregate {
            return Err(Failure::Usage("--disruption-file: needs --rollup-mode=pods".to_owned()));
        }
        let (file, policy) = DisruptionFile::open(path).map_err(|error| Failure::Usage(error.to_string()))?;
        (shell.disruption_file, config.disruption) = (Some(file), policy);
    }
    let switches = [
        ("--capacity-buffers", flags.capacity_buffers),
        ("--provisioning-requests", flags.provisioning_requests),
        ("--steering", flags.steering == Some(true)),
        ("--pools", flags.pools == PoolMode::Required),
    ];
    if let Some((flag, _)) =
        switches.iter().find(|(_, is_on)| *is_on && flags.rollup_mode == RollupMode::Aggregate)
    {
        return Err(Failure::Usage(format!("{flag}: needs --rollup-mode=pods")));
    }
    if let Some(demand) = &shell.pod_demand {
        demand.configure(&mut config);
    }
    Ok(((flags.rollup_mode == RollupMode::Pods).then_some(config), shell))
}

/// The settings of `--pod-demand`; `None` if it is off.
fn pod_demand(flags: &Flags) -> Result<Option<PodDemand>, Failure> {
    let is_on = flags.pod_demand.unwrap_or(flags.rollup_mode == RollupMode::Pods);
    if is_on && flags.rollup_mode == RollupMode::Aggregate {
        let message =
            "--pod-demand: needs --rollup-mode=pods; in aggregate mode, run the pod controller instead";
        return Err(Failure::Usage(message.to_owned()));
    }
    let demand = &flags.demand;
    if !is_on && (demand.priority_class_defaults.is_some() || !demand.default_requests.is_empty()) {
        tracing::warn!(
            "--priority-class-defaults and --default-requests have no effect without --pod-demand; give them to \
             the pod controller"
        );
    }
    is_on.then(|| demand.pod_demand()).transpose()
}

/// The pool that a new cluster gets, if any.
fn default_pool(flags: &Flags) -> Result<Option<DefaultPool>, Failure> {
    let has_pools = flags.rollup_mode == RollupMode::Pods && flags.pools != PoolMode::Off;
    let file = flags.default_pool_file.as_deref();
    // A run with someone's kubeconfig is no installation, and should leave no pool behind unasked. With
    // `--pools=required`, the pools come from elsewhere.
    let is_installed = connect::is_in_cluster(flags.kubeconfig.as_deref());
    let is_on = match flags.default_pool {
        Some(true) if !has_pools => {
            return Err(Failure::Usage(
                "--default-pool: needs --rollup-mode=pods, and pools that are not off".to_owned(),
            ));
        }
        Some(is_on) => is_on,
        None => has_pools && (file.is_some() || (is_installed && flags.pools == PoolMode::Auto)),
    };
    is_on.then(|| DefaultPool::read(file)).transpose().map_err(|error| Failure::Usage(error.to_string()))
}

/// The options of leader election; `None` if it is disabled.
fn lease_options(flags: &Flags, namespace: &str) -> Option<lease::Options> {
    let identity = lease::identity(flags.pod_name.as_deref().unwrap_or(crd::OPERATOR));
    flags.leader_elect.then(|| lease::Options::new(namespace, crd::OPERATOR, identity))
}

/// With `--renew-certificate`, checks the certificate as last renewed, and keeps renewing it in the background.
async fn start_renewal(flags: &Flags, session: &session::Options, client: &kube::Client) -> Outcome {
    let renews = flags.renew_certificate || flags.join_token_file.is_some();
    let Some(tls) = session.channel.tls.as_ref().filter(|_| renews) else { return Ok(()) };
    let renewal = Renewal::new(tls.clone(), session.clone(), client.clone());
    let restored = renewal.restore().await;
    match (restored, transport::require_identity(tls, Role::Cluster, session.cluster_id.as_str())) {
        // The stored certificate may be valid, so that error is the one to act on.
        (Err(error), Err(_)) => {
            return Err(error
                .context("the certificate in --tls-cert is not valid without its renewal")
                .into());
        }
        (Err(error), Ok(())) => {
            tracing::warn!(error = one_line(&error), "using the certificate in --tls-cert")
        }
        (Ok(()), checked) => checked?,
    }
    tokio::spawn(renewal.run());
    Ok(())
}

async fn cluster_config(flags: &Flags) -> Result<kube::Config, Failure> {
    let mut config = connect::config(flags.kubeconfig.as_deref()).await?;
    if let Some(namespace) = &flags.namespace {
        config.default_namespace.clone_from(namespace);
    }
    Ok(config)
}

/// With `--join-token-file`, joins the fleet unless the cluster has done so.
fn membership(flags: &Flags) -> Result<Option<Membership>, Failure> {
    let (Some(file), mut member) = (&flags.join_token_file, None) else { return Ok(None) };
    block_on(async {
        let client = connect::client_of(cluster_config(flags).await?)?;
        let address = flags.shard_addr.as_deref().and_then(|all| all.split(',').next());
        member =
            Some(Box::pin(Membership::obtain(client, file, address)).await.context("--join-token-file")?);
        Ok(())
    })?;
    Ok(member)
}

async fn start_ctl_proxy(flags: &Flags, session: &session::Options) -> Outcome {
    let admin::Addr::On(addr) = &flags.ctl_addr else { return Ok(()) };
    let shard = channel::connect_lazy(
        session.shard_addr.split(',').next().unwrap_or_default().trim(),
        &session.channel,
    )?;
    tokio::spawn(ctl_proxy::serve(listen::bind_addr(addr).await.context("--ctl-addr")?, shard));
    Ok(())
}

fn run(flags: &Flags) -> Outcome {
    flags.log.start();
    let karpenter = flags.karpenter_service.as_deref().map(karpenter::Service::parse).transpose();
    let karpenter = karpenter.map_err(|problem| Failure::Usage(format!("--karpenter-service: {problem}")))?;
    let member = membership(flags)?;
    let mut service = service_options(flags, member.as_ref())?;
    let limits = Limits { qps: flags.qps, burst: flags.burst, timeout: CALL_TIMEOUT };
    let metrics_addr = flags.metrics_addr.clone();
    let joining = Joining::read(&flags.joining)?;
    let (placement, shell) = placement(flags, &joining)?;
    service.core.placement = placement;
    let tokens = joining.tokens.clone();
    block_on(async {
        let mut signals = Signals::listen()?;
        // Report a typo before the wait for the Lease.
        service.session.validate().map_err(|error| Failure::Usage(format!("--shard-addr: {error}")))?;
        let config = cluster_config(flags).await?;
        let lease = lease_options(flags, &config.default_namespace);
        let own_pod = flags.pod_name.clone().map(|pod| (config.default_namespace.clone(), pod));
        let client = connect::client_of(config.clone())?;
        let prepare = async {
            start_renewal(flags, &service.session, &client).await?;
            start_ctl_proxy(flags, &service.session).await?;
            joining.bootstrap(service.core.cluster.clone(), &client, &config).await
        };
        let bootstrap = tokio::select! {
            bootstrap = Box::pin(prepare) => bootstrap?,
            _ = signals.next() => return Ok(()),
        };
        transport::warn_of_plaintext(service.session.channel.tls.as_ref(), &[]);
        let stop = CancellationToken::new();
        let stopping = stop.clone();
        tokio::spawn(async move {
            let signal = signals.next().await;
            tracing::info!(signal, "stopping");
            stopping.cancel();
        });
        let shell = shell::Options { own_pod, daemon_sets: service.core.daemonset_overhead, ..shell };
        let steers_if_permitted = flags.steering.is_none() && flags.rollup_mode == RollupMode::Pods;
        let options = Options {
            service,
            limits,
            lease,
            shell,
            metrics_addr,
            bootstrap,
            tokens,
            steers_if_permitted,
            karpenter,
        };
        let listening = |addr| {
            if ready("operator-metrics", addr).is_err() {
                tracing::warn!("standard output is closed; the metrics address was not printed");
            }
        };
        Ok(operator::run(client, options, listening, stop).await?)
    })
}
