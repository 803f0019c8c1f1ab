//! The configuration and object types of the in-memory cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use crate::core::Order;
use crate::objects::{CoLocation, Uid};

/// The latencies and injected faults of the in-memory cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// The minimum delay of a watch event.
    pub watch_latency: Duration,
    /// The maximum random extra delay, which reorders the events of different objects.
    pub watch_jitter: Duration,
    /// How long a write takes.
    pub write_latency: Duration,
    /// Every nth write fails with a conflict. 0 disables this.
    pub conflict_every: u32,
    /// How long a node takes from joining to Ready.
    pub node_ready: Duration,
    /// How long a pod takes from binding to running.
    pub pod_start: Duration,
    /// The version of the API server.
    pub server_version: String,
    /// Seeds the jitter.
    pub seed: u64,
}

impl Default for Config {
    /// A fast cluster without write conflicts.
    fn default() -> Self {
        Self {
            watch_latency: Duration::from_millis(5),
            watch_jitter: Duration::from_millis(20),
            write_latency: Duration::from_millis(2),
            conflict_every: 0,
            node_ready: Duration::from_millis(200),
            pod_start: Duration::from_millis(50),
            server_version: "v1.33.1".to_owned(),
            seed: 1,
        }
    }
}

/// The pod template of a deployment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodSpec {
    /// Quantity strings by resource name.
    pub requests: BTreeMap<String, String>,
    /// Node requirements: key, operator as text, values. If empty, the request gets the pod controller's
    /// default, which requires the instance-type label to exist.
    pub requirements: Vec<(String, String, Vec<String>)>,
    /// Kubernetes priority.
    pub priority: i32,
    /// The interruption penalty, a quantity of dollars.
    pub interruption_penalty: Option<String>,
    /// The reclamation penalty, a quantity of dollars.
    pub reclamation_penalty: Option<String>,
    /// Topology key, max skew, and `whenUnsatisfiable` as text. The simulated scheduler ignores it.
    pub topology_spread: Vec<(String, i32, String)>,
    /// The gang constraint. The simulated scheduler ignores it.
    pub co_location: Option<CoLocation>,
    /// The termination grace period.
    pub termination_grace: Duration,
    /// How long the pod takes to shut down, capped by the grace period.
    pub shutdown: Duration,
}

impl Default for PodSpec {
    /// A pod that requests nothing and shuts down immediately.
    fn default() -> Self {
        Self {
            requests: BTreeMap::new(),
            requirements: Vec::new(),
            priority: 0,
            interruption_penalty: None,
            reclamation_penalty: None,
            topology_spread: Vec::new(),
            co_location: None,
            termination_grace: Duration::from_secs(30),
            shutdown: Duration::ZERO,
        }
    }
}

/// A controller that maintains a number of identical pods.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Deployment {
    /// Its namespace.
    pub namespace: String,
    /// Its name, unique in the cluster.
    pub name: String,
    /// The desired number of pods.
    pub replicas: u32,
    /// The pod template. A change applies only to pods created afterwards.
    pub pod: PodSpec,
    /// Whether to ignore `replicas` and run one pre-bound pod on every node.
    pub daemon_set: bool,
}

/// A PodDisruptionBudget over the pods of one deployment.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Budget {
    /// Its namespace.
    pub namespace: String,
    /// Its name, unique in the cluster.
    pub name: String,
    /// The deployment whose pods it protects.
    pub deployment: String,
    /// The number of pods that must stay healthy.
    pub min_available: u32,
}

/// Why a bound pod was terminated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DisruptionReason {
    /// It was evicted.
    Evicted,
    /// It was deleted with a grace period of zero.
    Deleted,
    /// Its node was removed.
    NodeLost,
    /// Its deployment was scaled down.
    ScaledDown,
}

/// The termination of one bound pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Disruption {
    /// When it happened.
    pub at: UnixNanos,
    /// The pod.
    pub pod: Uid,
    /// Its namespace and name.
    pub name: String,
    /// The node that it ran on.
    pub node: String,
    /// Why it was terminated.
    pub reason: DisruptionReason,
    /// The kind of drain that the node was under at the time.
    pub order: Order,
}

/// Counts of terminated bound pods by reason, and of refused evictions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Disruptions {
    /// Evicted on request.
    pub evicted: u64,
    /// Deleted without grace.
    pub deleted: u64,
    /// Killed with their node.
    pub node_lost: u64,
    /// Terminated by a scale-down of their deployment.
    pub scaled_down: u64,
    /// Evictions that a budget refused.
    pub refused: u64,
}

/// A recorded Kubernetes Event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventNote {
    /// When it was recorded.
    pub at: UnixNanos,
    /// Kind and name of the object.
    pub about: (String, String),
    /// `true` for Warning.
    pub warning: bool,
    /// CamelCase reason.
    pub reason: String,
    /// One sentence.
    pub message: String,
}
