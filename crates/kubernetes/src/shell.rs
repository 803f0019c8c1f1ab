//! The operator's I/O layer for Kubernetes: watches become inputs, and writes become API calls.
//!
//! * Call [`KubernetesShell::new`], then [`KubernetesShell::prime`], which lists Nodes, UpcomingNodes and
//!   AvailableCapacities, then `bigfleet_operator::service::start`. Placement saves its
//!   state in the client's default namespace.
//! * A broken watch resumes from its last version, or relists; the cache is replaced only when the list is
//!   complete. A refused list (403, 404) is never treated as empty.
//! * An unreadable object is reported and ignored.

mod daemon_sets;
mod events;
mod identity;
mod metrics;
mod placement;
mod pods;
mod requests;
mod sink;
mod small;
mod synced;
mod unreadable;
mod write;

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use bigfleet_net::admin::Readiness;
use bigfleet_operator::io::{Input, Write, WriteError};
use bigfleet_operator::placement::Effect;
use bigfleet_operator::service::{ClusterShell, Note};
use bigfleet_types::Clock;
use futures::future::BoxFuture;
use kube::Client;
use prometheus_client::registry::Registry;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::crd::OPERATOR;
use crate::default_pool::DefaultPool;
use crate::disruption_file::DisruptionFile;
use crate::events::Reporter;
use crate::pods::direct::PodDemand;
use events::Events;
use metrics::Metrics;
use sink::Sink;
use synced::Synced;
use unreadable::Unreadable;

use crate::api_error;

/// The capacity of the channel from the watches to the operator.
const INPUTS: usize = 4096;
/// How often the API server is asked for its version.
const VERSION_EVERY: Duration = Duration::from_secs(5 * 60);
/// The retry delay after a failed version request.
const VERSION_RETRY: Duration = Duration::from_secs(5);

/// The shell's settings.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// The namespace and name of the operator's own pod, which is evicted last. `None` outside a cluster.
    pub own_pod: Option<(String, String)>,
    /// Whether to list `DaemonSet` objects, which needs an additional RBAC permission.
    pub daemon_sets: bool,
    /// Adds their demand to the observations of pods. Placement's settings must come from [`PodDemand::configure`].
    pub pod_demand: Option<PodDemand>,
    /// The file from which placement's disruption policy is reloaded.
    pub disruption_file: Option<DisruptionFile>,
    /// Whether placement serves CapacityBuffers. Another autoscaler may serve them.
    pub capacity_buffers: bool,
    /// Whether placement serves ProvisioningRequests. Another autoscaler may serve them.
    pub provisioning_requests: bool,
    /// Whether placement can do without the pools.
    pub ignores_pools: bool,
    /// The pool that a new cluster gets.
    pub default_pool: Option<DefaultPool>,
}

/// The operator's connection to a Kubernetes cluster. Dropping it ends its watches.
pub struct KubernetesShell {
    inner: Arc<Inner>,
    /// The caches and watches that `prime` started, kept until the operator starts reading inputs.
    primed: Mutex<Option<small::Small>>,
    first: Mutex<Vec<Input>>,
    cluster_uid: Mutex<String>,
    /// Whether the first lists showed machines of the fleet.
    has_machines: AtomicBool,
    writers: OnceLock<placement::Writers>,
    tasks: Mutex<Vec<AbortOnDropHandle<()>>>,
    pods: Mutex<BTreeMap<String, AbortOnDropHandle<()>>>,
}

impl fmt::Debug for KubernetesShell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KubernetesShell").finish_non_exhaustive()
    }
}

/// State shared by the watches and the writes.
struct Inner {
    client: Client,
    clock: Arc<dyn Clock>,
    options: Options,
    events: Events,
    reporter: Reporter,
    /// When a dropped Event on a pod was last logged.
    dropped_event_logged: Mutex<Option<Instant>>,
    metrics: Metrics,
    synced: Synced,
    unreadable: Unreadable,
    /// No write starts after this is cancelled.
    halt: CancellationToken,
    uids: Mutex<Uids>,
    /// A counter that gives each pod watch its id.
    watches: AtomicU64,
    /// The `UpcomingNode` objects stored in the cluster, by name.
    upcoming: Mutex<HashMap<String, write::Stored>>,
    /// Cancelled when a watch task ends, which should never happen.
    ended: CancellationToken,
    /// The destination of inputs. Each new reader replaces the previous one.
    sender: Mutex<Option<Sink>>,
    version: watch::Sender<Option<String>>,
    /// Set if pods are the demand. A change makes the watch of pods list them again.
    pod_demand: watch::Sender<Option<PodDemand>>,
}

impl Inner {
    fn check_leading(&self) -> Result<(), WriteError> {
        if self.halt.is_cancelled() {
            return Err(WriteError::Other("this replica is no longer the leader".to_owned()));
        }
        Ok(())
    }
}

/// Uids of objects that Events may be about, by name.
#[derive(Debug, Default)]
struct Uids {
    nodes: HashMap<String, String>,
    /// Pods on draining nodes by `namespace/name`: the uid, and the id of the watch that saw the pod.
    pods: HashMap<String, (String, u64)>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // No holder leaves the data half-updated, so a poisoned lock is safe to use.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl KubernetesShell {
    /// Creates a shell without reading anything yet. Must run on a tokio runtime.
    ///
    /// `client` must have its own retries disabled and must apply timeouts. Once `halt` is cancelled, new
    /// writes are refused. `readiness` reflects whether every watched kind has been listed.
    #[must_use]
    pub fn new(
        client: Client,
        options: Options,
        clock: Arc<dyn Clock>,
        registry: &mut Registry,
        readiness: Readiness,
        halt: CancellationToken,
    ) -> Self {
        let metrics = Metrics::register(registry);
        let instance = options.own_pod.as_ref().map(|(_, name)| name.clone());
        let reporter = Reporter { controller: OPERATOR, instance };
        let events = Events::start(client.clone(), reporter.clone());
        let inner = Inner {
            synced: Synced::new(
                metrics.cache_synced.clone(),
                readiness,
                options.daemon_sets.then_some(daemon_sets::KIND),
            ),
            unreadable: Unreadable::new(metrics.invalid_objects.clone(), events.clone()),
            pod_demand: watch::Sender::new(options.pod_demand.clone()),
            client,
            clock,
            options,
            events,
            reporter,
            dropped_event_logged: Mutex::default(),
            metrics,
            halt,
            uids: Mutex::default(),
            watches: AtomicU64::new(0),
            upcoming: Mutex::default(),
            ended: CancellationToken::new(),
            sender: Mutex::default(),
            version: watch::Sender::new(None),
        };
        Self {
            inner: Arc::new(inner),
            primed: Mutex::default(),
            first: Mutex::default(),
            cluster_uid: Mutex::default(),
            has_machines: AtomicBool::new(false),
            writers: OnceLock::new(),
            tasks: Mutex::default(),
            pods: Mutex::default(),
        }
    }

    /// Reads the API server's version, the cluster's identity, the nodes, and BigFleet's `UpcomingNode` and `AvailableCapacity`
    /// objects.
    ///
    /// There is no timeout: handling a frame from the shard without these objects could overwrite the state
    /// in them.
    pub async fn prime(&self) {
        let version = first_version(&self.inner).await;
        let mut small = small::Small::new(&self.inner);
        self.inner.synced.publish();
        let primed = small.prime(&self.inner).await;
        self.has_machines.store(placement::has_machines(&self.inner, &primed), Ordering::Relaxed);
        let mut first = vec![Input::ServerVersion(version)];
        first.extend(primed);
        *lock(&self.first) = first;
        let cluster_uid = identity::cluster_uid(&self.inner.client).await;
        *lock(&self.cluster_uid) = cluster_uid;
        *lock(&self.primed) = Some(small);
    }

    /// Cancelled when a watch has ended permanently. Only a bug can cause that, and the caches would then go
    /// stale.
    #[must_use]
    pub fn ended(&self) -> &CancellationToken {
        &self.inner.ended
    }

    /// The version of the API server; `None` until it is known.
    #[must_use]
    pub fn version(&self) -> watch::Receiver<Option<String>> {
        self.inner.version.subscribe()
    }

    /// The watches that both roll-up modes need. From now on the pods of draining nodes go to `sink` too.
    fn watches(&self, sink: &Sink) -> Vec<BoxFuture<'static, ()>> {
        *lock(&self.inner.sender) = Some(sink.clone());
        let small = lock(&self.primed).take().unwrap_or_else(|| small::Small::new(&self.inner));
        let inner = || Arc::clone(&self.inner);
        let mut watches = small.follow(&self.inner, sink);
        watches.push(Box::pin(requests::follow(inner(), sink.clone())));
        if self.inner.options.daemon_sets {
            watches.push(Box::pin(daemon_sets::follow(inner(), sink.clone())));
        }
        watches.push(Box::pin(follow_version(inner(), sink.clone())));
        watches
    }

    /// Runs each watch as a task, in place of the earlier ones.
    fn spawn(&self, watches: impl IntoIterator<Item = BoxFuture<'static, ()>>) {
        let guarded = watches.into_iter().map(|watch| {
            let guard = self.inner.ended.clone().drop_guard();
            AbortOnDropHandle::new(tokio::spawn(async move {
                watch.await;
                drop(guard);
            }))
        });
        *lock(&self.tasks) = guarded.collect();
    }
}

async fn ask_version(inner: &Inner) -> Option<String> {
    match inner.client.apiserver_version().await {
        Ok(info) => Some(info.git_version),
        Err(error) => {
            tracing::warn!(
                error = api_error::describe(&error),
                "cannot get the API server's version; retrying"
            );
            None
        }
    }
}

async fn first_version(inner: &Inner) -> String {
    loop {
        if let Some(version) = ask_version(inner).await {
            inner.version.send_replace(Some(version.clone()));
            return version;
        }
        tokio::time::sleep(VERSION_RETRY).await;
    }
}

/// Polls the version, because the control plane can be upgraded while the operator runs.
async fn follow_version(inner: Arc<Inner>, sender: Sink) {
    loop {
        tokio::time::sleep(VERSION_EVERY).await;
        let Some(version) = ask_version(&inner).await else {
            continue;
        };
        let changed = inner.version.send_if_modified(|known| {
            let changed = known.as_ref() != Some(&version);
            *known = Some(version.clone());
            changed
        });
        if changed && sender.send(Input::ServerVersion(version)).await.is_err() {
            return;
        }
    }
}

impl ClusterShell for KubernetesShell {
    fn first_inputs(&self) -> Vec<Input> {
        std::mem::take(&mut *lock(&self.first))
    }

    fn cluster_uid(&self) -> String {
        lock(&self.cluster_uid).clone()
    }

    fn inputs(&self, for_placement: bool) -> mpsc::Receiver<Input> {
        let (sender, reader) = mpsc::channel(INPUTS);
        let sink = Sink(sender);
        let mut watches = self.watches(&sink);
        if for_placement {
            watches.extend(placement::watches(&self.inner, &sink, self.has_machines.load(Ordering::Relaxed)));
        }
        self.spawn(watches);
        reader
    }

    fn watch_pods(&self, node: &str) {
        let Some(sender) = lock(&self.inner.sender).clone() else {
            return;
        };
        let task = tokio::spawn(pods::follow(Arc::clone(&self.inner), node.to_owned(), sender));
        // This aborts any existing watch of the node; the new one sends every pod again.
        lock(&self.pods).insert(node.to_owned(), AbortOnDropHandle::new(task));
    }

    fn unwatch_pods(&self, node: &str) {
        lock(&self.pods).remove(node);
    }

    async fn write(&self, write: Write) -> Result<(), WriteError> {
        self.inner.check_leading()?;
        write::execute(&self.inner, write).await
    }

    async fn apply(&self, effect: Effect) -> Result<(), WriteError> {
        self.inner.check_leading()?;
        self.writers.get_or_init(|| placement::Writers::start(&self.inner)).apply(&self.inner, effect).await
    }

    fn note(&self, note: Note) {
        let uids = lock(&self.inner.uids);
        let (kind, name) = &note.about;
        let uid = match kind.as_str() {
            "Node" => uids.nodes.get(name).cloned(),
            "Pod" => uids.pods.get(name).map(|(uid, _)| uid.clone()),
            _ => None,
        };
        drop(uids);
        self.inner.events.send(note, uid);
    }

    fn rollup_took(&self, build: Duration, enqueue: Duration) {
        self.inner.metrics.rollup(build, enqueue);
    }

    fn plans_in_background(&self) -> bool {
        true
    }

    fn plan_took(&self, duration: Duration) {
        self.inner.metrics.plan_seconds.observe(duration.as_secs_f64());
    }

    fn upcoming_unchanged(&self, frames: u64) {
        self.inner.metrics.unchanged(frames);
    }
}
