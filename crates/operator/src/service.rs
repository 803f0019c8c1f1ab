//! Runs the operator: one task owns the core and connects it to a session and a cluster.
//!
//! * [`ClusterShell`]: the I/O interface of a cluster, implemented for Kubernetes and in memory.
//! * [`start`]: starts an operator; its [`Handle`] inspects and stops it.

mod run;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::Clock;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::core::{Config, Core, Counters};
use crate::io::{Input, Render, Write, WriteError};
use crate::placement::{self, Effect};
use crate::session;

/// A Kubernetes Event to record on an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Note {
    /// The kind and name of the involved object.
    pub about: (String, String),
    /// `true` for Warning.
    pub warning: bool,
    /// CamelCase reason.
    pub reason: &'static str,
    /// One sentence.
    pub message: String,
}

/// The operator's I/O interface to a cluster: it delivers watch events as inputs and executes writes.
pub trait ClusterShell: Send + Sync + 'static {
    /// The initial state that the core needs before any frame from the shard: nodes and the operator's own
    /// objects. Called once, before [`Self::inputs`]. Empty for a new cluster.
    fn first_inputs(&self) -> Vec<Input> {
        Vec::new()
    }

    /// The UID of the namespace `kube-system`, which identifies the cluster. Empty if it is not known.
    fn cluster_uid(&self) -> String {
        String::new()
    }

    /// Starts watching: sends every object, then [`Input::Synced`], then changes. A later call ends the
    /// earlier watch. `for_placement` adds pods and everything else that affects scheduling.
    fn inputs(&self, for_placement: bool) -> mpsc::Receiver<Input>;

    /// Sends the pods of a node, then [`Input::PodsListed`], then their changes, as inputs.
    fn watch_pods(&self, node: &str);

    /// Stops sending the pods of a node.
    fn unwatch_pods(&self, node: &str);

    /// Executes one write.
    ///
    /// # Errors
    /// Returns the API server's error.
    fn write(&self, write: Write) -> impl Future<Output = Result<(), WriteError>> + Send;

    /// Executes one effect. Only those that patch an object may wait for the API server. The others must only be queued,
    /// because they are applied in order.
    ///
    /// # Errors
    /// Returns the API server's error.
    fn apply(&self, effect: Effect) -> impl Future<Output = Result<(), WriteError>> + Send;

    /// Records an Event, without waiting.
    fn note(&self, note: Note);

    /// Metrics hook: how long a roll-up took to build and to queue.
    fn rollup_took(&self, build: Duration, enqueue: Duration) {
        let _ = (build, enqueue);
    }

    /// Whether plans run on a thread of their own. That needs a real clock, so the default is `false`.
    fn plans_in_background(&self) -> bool {
        false
    }

    /// Metrics hook: how long a plan took on that thread.
    fn plan_took(&self, duration: Duration) {
        let _ = duration;
    }

    /// Metrics hook: `frames` more node state updates left their `UpcomingNode` unchanged.
    fn upcoming_unchanged(&self, frames: u64) {
        let _ = frames;
    }
}

/// The configuration of an operator.
#[derive(Debug, Clone)]
pub struct Options {
    /// The core's configuration, including the cluster ID.
    pub core: Config,
    /// The session's configuration, including the shard's address.
    pub session: session::Options,
    /// The maximum number of concurrent writes. Acknowledgements are limited separately by
    /// `core.ack_concurrency`.
    pub write_concurrency: usize,
}

impl Options {
    /// The defaults, for one cluster and its shard at `host:port`.
    #[must_use]
    pub fn new(cluster: bigfleet_types::ClusterId, shard_addr: impl Into<String>) -> Self {
        Self {
            core: Config::new(cluster.clone()),
            session: session::Options::new(cluster, shard_addr),
            write_concurrency: 32,
        }
    }
}

/// Why an operator cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The shard's address is invalid.
    #[error("invalid shard address: {0}")]
    Address(#[from] bigfleet_net::channel::Error),
}

/// A running operator. Dropping it stops the operator.
#[derive(Debug)]
pub struct Handle {
    session: session::Handle,
    counters: watch::Receiver<Counters>,
    placement: watch::Receiver<placement::Stats>,
    stop: CancellationToken,
    tasks: Vec<tokio::task::JoinHandle<()>>,
}

impl Handle {
    /// The session's counters.
    #[must_use]
    pub fn session_stats(&self) -> session::Stats {
        self.session.stats()
    }

    /// The core's counters, as of its last poll.
    #[must_use]
    pub fn counters(&self) -> Counters {
        self.counters.borrow().clone()
    }

    /// The gauges and counters of placement; all zero without it.
    #[must_use]
    pub fn placement_stats(&self) -> placement::Stats {
        self.placement.borrow().clone()
    }

    /// Stops the session and the core, and waits for them. Writes in flight are not cancelled.
    pub async fn stop(mut self) {
        self.stop.cancel();
        for task in std::mem::take(&mut self.tasks) {
            if let Err(error) = task.await {
                tracing::error!(%error, "an operator task failed");
            }
        }
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// Starts an operator, which runs until `stop` is cancelled or its handle is dropped. Must be called on a
/// tokio runtime.
///
/// # Errors
/// Fails without starting anything if the shard's address is invalid.
pub fn start<S: ClusterShell>(
    options: Options,
    render: Arc<dyn Render>,
    shell: Arc<S>,
    clock: Arc<dyn Clock>,
    stop: &CancellationToken,
) -> Result<Handle, StartError> {
    let (providers, for_placement) = (render.providers(), options.core.placement.is_some());
    let core = Core::new(options.core.clone(), render);
    let stop = stop.child_token();
    let (session, events, session_task) =
        session::start(options.session, (shell.cluster_uid(), providers), stop.clone())?;
    let (publish, counters) = watch::channel(Counters::default());
    let ack_concurrency = options.core.ack_concurrency;
    let (stats, placement) = watch::channel(placement::Stats::default());
    // The channel can be unbounded because the core limits the rate of effects.
    let (effects, queue) = mpsc::unbounded_channel();
    // The task ends when the core's task drops the sender.
    tokio::spawn(run::apply_effects(Arc::clone(&shell), queue));
    let outlets = run::Publishers { counters: publish, stats, effects };
    let runner = run::Runner::new(core, session.clone(), shell, clock, outlets)
        .with_concurrency(ack_concurrency, options.write_concurrency);
    let task = tokio::spawn(runner.run(for_placement, events, stop.clone()));
    Ok(Handle { session, counters, placement, stop, tasks: vec![session_task, task] })
}
