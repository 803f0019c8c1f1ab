//! Runs the in-memory cluster on a clock: a task steps the store and delivers its watch events.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bigfleet_types::{Clock, ClusterId, MachineId, UnixNanos};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::blob::{Blob, BlobError};
use super::object::{Budget, Config, Deployment, Disruption, EventNote};
use super::store::{ApplyError, Store};
use super::view::View;
use crate::io::{Input, Write, WriteError};
use crate::placement::{CapacityPool, Effect};
use crate::service::{ClusterShell, Note};

/// The capacity of the channel that carries watch events to the operator.
const INPUTS: usize = 4096;
/// The maximum interval between steps, so that a jump of a test clock is noticed.
const IDLE_STEP: Duration = Duration::from_secs(1);

/// Why a machine cannot join.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// Its blob cannot be parsed.
    #[error(transparent)]
    Blob(#[from] BlobError),
    /// Its blob is for another cluster.
    #[error("the bootstrap blob is for cluster {blob}, this is {here}")]
    Cluster {
        /// The cluster in the blob.
        blob: ClusterId,
        /// This cluster.
        here: ClusterId,
    },
    /// Its blob is for another machine.
    #[error("the bootstrap blob is for machine {blob}, this is {machine}")]
    Machine {
        /// The machine in the blob.
        blob: MachineId,
        /// The machine that tried to join.
        machine: MachineId,
    },
    /// The machine's allocatable resources are invalid.
    #[error(transparent)]
    Apply(#[from] ApplyError),
    /// The node was gone before it was Ready, or the cluster stopped.
    #[error("node {node} went away before it was ready")]
    Lost {
        /// The node.
        node: String,
    },
}

struct Inner {
    cluster: ClusterId,
    clock: Arc<dyn Clock>,
    store: Mutex<Store>,
    /// The channel for watch events. Only the most recent subscriber receives them.
    inputs: Mutex<Option<mpsc::Sender<Input>>>,
    /// The step counter. Waiters recheck their condition when it changes.
    steps: watch::Receiver<u64>,
    poke: tokio::sync::Notify,
}

/// A running in-memory cluster. Clones are cheap and share the same state.
#[derive(Clone)]
pub struct MemoryCluster {
    inner: Arc<Inner>,
}

impl fmt::Debug for MemoryCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemoryCluster").field("cluster", &self.inner.cluster).finish_non_exhaustive()
    }
}

impl MemoryCluster {
    /// Starts an empty cluster that runs until `stop` is cancelled. Must be called on a tokio runtime.
    #[must_use]
    pub fn start(cluster: ClusterId, config: Config, clock: Arc<dyn Clock>, stop: CancellationToken) -> Self {
        let (stepped, steps) = watch::channel(0);
        let inner = Arc::new(Inner {
            cluster,
            clock,
            store: Mutex::new(Store::new(config)),
            inputs: Mutex::new(None),
            steps,
            poke: tokio::sync::Notify::new(),
        });
        tokio::spawn(run(Arc::clone(&inner), stepped, stop));
        Self { inner }
    }

    /// The cluster's id.
    #[must_use]
    pub fn id(&self) -> &ClusterId {
        &self.inner.cluster
    }

    fn with<T>(&self, change: impl FnOnce(&mut Store, UnixNanos) -> T) -> T {
        let result = change(&mut self.inner.lock(), self.inner.clock.now());
        self.inner.poke.notify_one();
        result
    }

    /// Stops the pod controller, so that new pods get no `CapacityRequest`. Their demand then reaches only an
    /// operator with [`crate::placement::Config::pod_demand`].
    pub fn stop_pod_controller(&self) {
        self.with(|store, _| store.has_pod_controller = false);
    }

    /// Makes a scale-down start with the nodes that have the most replicas, as a ReplicaSet prefers to, which
    /// leaves nodes partly used. By default it removes the youngest pods.
    pub fn scale_down_evenly(&self) {
        self.with(|store, _| store.even_scale_down = true);
    }

    /// Adds a pool. An operator that already runs does not see it.
    pub fn add_pool(&self, pool: CapacityPool) {
        self.with(|store, _| store.pools.insert(pool.name.clone(), pool));
    }

    /// Creates or replaces a deployment.
    ///
    /// # Errors
    /// Fails if a resource request is not a valid quantity.
    pub fn apply_deployment(&self, deployment: Deployment) -> Result<(), ApplyError> {
        self.with(|store, _| store.apply_deployment(deployment))
    }

    /// Sets a deployment's replica count.
    ///
    /// # Errors
    /// Fails if the deployment does not exist.
    pub fn scale(&self, deployment: &str, replicas: u32) -> Result<(), ApplyError> {
        self.with(|store, _| store.scale(deployment, replicas))
    }

    /// Creates or replaces a disruption budget.
    pub fn apply_budget(&self, budget: Budget) {
        self.with(|store, _| store.apply_budget(budget));
    }

    /// Removes a disruption budget, if there is one of that name.
    pub fn remove_budget(&self, name: &str) {
        self.with(|store, _| store.remove_budget(name));
    }

    /// Joins a machine with its bootstrap blob, and returns the node's name once it is Ready. Idempotent.
    ///
    /// `labels` are the machine's own (type, zone), and the blob's labels override them. `allocatable` holds
    /// quantity strings.
    ///
    /// # Errors
    /// Fails if the blob is malformed or for another machine or cluster, a quantity is invalid, or the node
    /// is removed before it is Ready.
    pub async fn join(
        &self,
        machine: &MachineId,
        blob: &[u8],
        mut labels: BTreeMap<String, String>,
        allocatable: &BTreeMap<String, String>,
    ) -> Result<String, JoinError> {
        let blob = Blob::parse(blob)?;
        if blob.cluster != self.inner.cluster {
            return Err(JoinError::Cluster { blob: blob.cluster, here: self.inner.cluster.clone() });
        }
        if blob.machine != *machine {
            return Err(JoinError::Machine { blob: blob.machine, machine: machine.clone() });
        }
        labels.extend(blob.labels);
        self.join_node(machine, labels, allocatable).await
    }

    /// Like [`Self::join`], without a blob.
    ///
    /// # Errors
    /// Fails if a quantity is invalid or the node is removed before it is Ready.
    pub async fn join_node(
        &self,
        machine: &MachineId,
        labels: BTreeMap<String, String>,
        allocatable: &BTreeMap<String, String>,
    ) -> Result<String, JoinError> {
        let node = self.with(|store, now| store.join_node(now, machine, labels, allocatable))?;
        let mut steps = self.inner.steps.clone();
        loop {
            match self.inner.lock().nodes.get(&node).map(|record| record.node.ready) {
                Some(true) => return Ok(node),
                Some(false) => {}
                None => return Err(JoinError::Lost { node }),
            }
            if steps.changed().await.is_err() {
                return Err(JoinError::Lost { node });
            }
        }
    }

    /// Removes a machine's node and kills its pods. Returns whether the node existed.
    pub fn remove_node(&self, machine: &MachineId) -> bool {
        self.with(|store, now| store.remove_node(now, machine))
    }

    /// Drops watch events for the duration of `outage`, then relists all objects.
    pub fn break_watch(&self, outage: Duration) {
        self.with(|store, now| store.break_watch(now, outage));
    }

    /// Makes the next `count` writes fail with a conflict.
    pub fn conflict_next(&self, count: u32) {
        self.with(|store, _| store.conflict_next(count));
    }

    /// Returns a snapshot of the cluster.
    #[must_use]
    pub fn view(&self) -> View {
        self.inner.lock().view(self.inner.clock.now())
    }

    /// The most recent terminations of bound pods, oldest first. The history is bounded.
    #[must_use]
    pub fn evictions(&self) -> Vec<Disruption> {
        self.inner.lock().evictions()
    }

    /// Waits until `wanted` accepts a snapshot or the cluster stops, and returns that snapshot. It checks
    /// after every step.
    pub async fn wait_for(&self, mut wanted: impl FnMut(&View) -> bool) -> View {
        let mut steps = self.inner.steps.clone();
        loop {
            let view = self.view();
            // A stopped cluster no longer changes, so stop waiting.
            if wanted(&view) || steps.changed().await.is_err() {
                return view;
            }
        }
    }
}

impl Inner {
    fn lock(&self) -> MutexGuard<'_, Store> {
        // Every store method leaves it consistent, so lock poisoning can be ignored.
        self.store.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lock order: the store first, then this.
    fn reader(&self) -> MutexGuard<'_, Option<mpsc::Sender<Input>>> {
        self.inputs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn run(inner: Arc<Inner>, stepped: watch::Sender<u64>, stop: CancellationToken) {
    loop {
        let now = inner.clock.now();
        let (due, wake, reader) = {
            let mut store = inner.lock();
            let due = store.step(now);
            // Read the subscriber under the store lock, so that events for an earlier one do not reach a
            // later one.
            (due, store.next_wake(now), inner.reader().clone())
        };
        stepped.send_modify(|n| *n += 1);
        if let Some(reader) = reader {
            for event in due {
                // If the subscriber is gone, its replacement receives a full list.
                if tokio::select! {
                    sent = reader.send(event) => sent.is_err(),
                    () = stop.cancelled() => true,
                } {
                    break;
                }
            }
        }
        let wait = wake.map_or(IDLE_STEP, |at| at.since(inner.clock.now()).min(IDLE_STEP));
        tokio::select! {
            () = tokio::time::sleep(wait) => {}
            () = inner.poke.notified() => {}
            () = stop.cancelled() => return,
        }
    }
}

impl ClusterShell for MemoryCluster {
    fn inputs(&self, for_placement: bool) -> mpsc::Receiver<Input> {
        let (sender, reader) = mpsc::channel(INPUTS);
        self.with(|store, now| {
            store.start_watch(now, for_placement);
            *self.inner.reader() = Some(sender);
        });
        reader
    }

    fn watch_pods(&self, node: &str) {
        self.with(|store, now| store.watch_pods(now, node));
    }

    fn unwatch_pods(&self, node: &str) {
        self.with(|store, _| store.unwatch_pods(node));
    }

    async fn write(&self, write: Write) -> Result<(), WriteError> {
        let latency = self.inner.lock().config.write_latency;
        tokio::time::sleep(latency).await;
        self.with(|store, now| store.write(now, &write))
    }

    fn note(&self, note: Note) {
        self.with(|store, now| {
            store.record_event(EventNote {
                at: now,
                about: note.about,
                warning: note.warning,
                reason: note.reason.to_owned(),
                message: note.message,
            });
        });
    }

    fn apply(&self, effect: Effect) -> impl Future<Output = Result<(), WriteError>> + Send {
        std::future::ready(self.with(|store, now| store.apply_effect(now, effect)))
    }
}
