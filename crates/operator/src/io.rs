//! The inputs and outputs of the operator core. The I/O layer (Kubernetes, or the in-memory cluster) produces the
//! former and executes the latter.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::{BootstrapRequest, ClusterCapacityNeeds, OperatorMessage, ShardMessage};
use bigfleet_types::{MachineId, UnixNanos};
use bytes::Bytes;

/// An event that the I/O layer passes to the core.
#[derive(Debug, Clone)]
pub enum Input {
    /// A CapacityRequest appeared or changed.
    Request(Arc<CapacityRequest>),
    /// A `CapacityRequest` exists but cannot be parsed. Its previous contribution, if any, is kept.
    RequestUnreadable(Uid),
    /// A CapacityRequest is gone.
    RequestGone(Uid),
    /// A list of the `CapacityRequest`s begins. Required only for a relist.
    ///
    /// The requests that follow replace all known ones at [`Input::Synced`]. Until then the old ones apply.
    Listing,
    /// Every object has been seen once: from now on the aggregate is the cluster's whole demand.
    Synced,
    /// The `CapacityRequest`s can no longer be read (forbidden, or the CRD is missing). No roll-up is sent
    /// until the next [`Input::Synced`]. Do not send this for a merely interrupted watch.
    Unsynced,
    /// One of the operator's `UpcomingNode`s, sent at start-up and when it changes.
    UpcomingNode(Box<UpcomingNode>),
    /// An UpcomingNode is gone.
    UpcomingNodeGone(MachineId),
    /// One of the operator's `AvailableCapacity` objects, sent at start-up.
    AvailableCapacity(Box<AvailableCapacity>),
    /// The AvailableCapacity of this key is gone.
    AvailableCapacityGone(String),
    /// All `DaemonSet`s of the cluster, sent periodically. Used only with `Config::daemonset_overhead`.
    DaemonSets(Vec<DaemonSet>),
    /// The version of the API server, such as `v1.33.1`.
    ServerVersion(String),
    /// A node appeared or changed.
    Node(Arc<Node>),
    /// A node is gone.
    NodeGone(String),
    /// A pod that is bound to a node appeared or changed. Kept only for nodes under [`Output::WatchPods`]; others may
    /// be sent and are ignored.
    Pod(Arc<Pod>),
    /// All pods of the node have been sent since [`Output::WatchPods`]. A drain cannot complete before this.
    PodsListed(String),
    /// A pod is gone.
    PodGone(Uid),
    /// The session is up, and the I/O layer has sent Hello.
    Connected,
    /// The session ended.
    Disconnected,
    /// A message from the shard.
    Frame(Box<ShardMessage>),
    /// A roll-up was written to the stream.
    RollupWritten {
        /// The roll-up's timestamp.
        timestamp_unix_nanos: i64,
    },
    /// A write that the core requested has completed.
    Done {
        /// The write's ID.
        write: WriteId,
        /// The write's result.
        result: Result<(), WriteError>,
    },
}

/// The uid of a Kubernetes object.
pub type Uid = Arc<str>;

/// The ID of a write, counted from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u64);

/// The fields of a `CapacityRequest` that the operator uses.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct CapacityRequest {
    /// Its uid.
    pub uid: Uid,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Whether it is being deleted.
    pub deleting: bool,
    /// `spec.requirements`: key, operator as text, values.
    pub requirements: Vec<(String, String, Vec<String>)>,
    /// `spec.resources`: quantity strings by name.
    pub resources: BTreeMap<String, String>,
    /// `spec.priority`.
    pub priority: i32,
    /// `spec.interruptionPenalty`, a quantity of dollars.
    pub interruption_penalty: Option<String>,
    /// `spec.reclamationPenalty`, a quantity of dollars.
    pub reclamation_penalty: Option<String>,
    /// `spec.topologySpread`: topology key, max skew, when unsatisfiable as text.
    pub topology_spread: Vec<(String, i32, String)>,
    /// `spec.coLocation`.
    pub co_location: Option<CoLocation>,
    /// Whether its status marks it as acknowledged.
    pub acknowledged: bool,
}

/// Pods that must run within one domain.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct CoLocation {
    /// The node label whose value the pods must share.
    pub topology_key: String,
    /// Selects the pods of the gang. `None` differs from an empty selector.
    pub selector: Option<LabelSelector>,
}

/// A label selector.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct LabelSelector {
    /// Exact labels.
    pub match_labels: BTreeMap<String, String>,
    /// Key, operator as text, values.
    pub match_expressions: Vec<(String, String, Vec<String>)>,
}

/// A node of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Node {
    /// Its name.
    pub name: String,
    /// Its uid.
    pub uid: Uid,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Its annotations.
    pub annotations: BTreeMap<String, String>,
    /// `spec.providerID`; empty when unset.
    pub provider_id: String,
    /// Whether it is cordoned.
    pub unschedulable: bool,
    /// Whether its Ready condition is true.
    pub ready: bool,
    /// Its taints: key, value, effect.
    pub taints: Vec<(String, String, String)>,
    /// Its allocatable CPU and memory.
    pub allocatable: Amounts,
}

/// Amounts of CPU and memory, in nano-units.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Amounts {
    /// Nano-cores.
    pub cpu: i128,
    /// Nano-bytes.
    pub memory: i128,
}

impl Amounts {
    /// Adds `more`, saturating on overflow.
    pub fn add(&mut self, more: Self) {
        self.cpu = self.cpu.saturating_add(more.cpu);
        self.memory = self.memory.saturating_add(more.memory);
    }
}

/// The fields of a `DaemonSet` that determine where its pods run and what they request.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DaemonSet {
    /// The requests of one pod.
    pub requests: Amounts,
    /// The pod template's `nodeName`, if set.
    pub node: Option<String>,
    /// Labels that a node must have.
    pub selector: BTreeMap<String, String>,
    /// The terms of the required node affinity, of which one must match. `None` if there is no affinity.
    pub terms: Option<Vec<NodeTerm>>,
    /// The pods' tolerations.
    pub tolerations: Vec<Toleration>,
    /// Whether the pods use `hostNetwork`.
    pub host_network: bool,
}

/// Conditions on a node that must all hold.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct NodeTerm {
    /// Conditions on node labels.
    pub labels: Vec<NodeCondition>,
    /// Conditions on node fields.
    pub fields: Vec<NodeCondition>,
}

/// One condition on a node.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct NodeCondition {
    /// The label or field.
    pub key: String,
    /// The operator as text.
    pub operator: String,
    /// The operator's operands.
    pub values: Vec<String>,
}

/// A toleration. Unset fields are empty strings.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Toleration {
    /// The taint's key.
    pub key: String,
    /// `Exists`; any other value means `Equal`.
    pub operator: String,
    /// The taint's value.
    pub value: String,
    /// The taint's effect.
    pub effect: String,
}

/// A pod bound to a node.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Pod {
    /// Its uid.
    pub uid: Uid,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The node that it is bound to.
    pub node: String,
    /// Whether its phase is Succeeded or Failed.
    pub finished: bool,
    /// Whether it is being deleted.
    pub deleting: bool,
    /// Whether a DaemonSet owns it.
    pub daemon_set: bool,
    /// Whether it mirrors a static pod.
    pub mirror: bool,
    /// Whether it is this operator itself.
    pub operator_itself: bool,
    /// Whether it has no controller, and so will not be recreated.
    pub naked: bool,
    /// Its termination grace period.
    pub termination_grace: Duration,
}

/// How a write failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriteError {
    /// The object was deleted, or replaced by another with the same name.
    Gone,
    /// A disruption budget forbids it for now, or the server is throttling.
    TooMany {
        /// The retry delay, if the server specified one.
        retry_after: Option<Duration>,
        /// The server's error message.
        message: String,
    },
    /// The object was modified concurrently.
    Conflict,
    /// Any other error, with its message.
    Other(String),
}

/// An action for the I/O layer to execute.
#[derive(Debug, Clone)]
pub enum Output {
    /// Queue a roll-up for the shard, replacing any unsent one.
    Rollup(Box<ClusterCapacityNeeds>),
    /// Queue a frame for the shard.
    Send(Box<OperatorMessage>),
    /// Write to the cluster; answered by [`Input::Done`].
    Write {
        /// The ID to return with the result.
        id: WriteId,
        /// The write to perform.
        write: Write,
    },
    /// Send the pods of a node as [`Input::Pod`] (also those sent before), then [`Input::PodsListed`], then their
    /// changes.
    WatchPods {
        /// The node.
        node: String,
    },
    /// Stop sending the node's pods.
    UnwatchPods {
        /// The node.
        node: String,
    },
    /// Emit a Kubernetes Event.
    Event {
        /// The kind and name of the involved object.
        about: (String, String),
        /// `true` for Warning.
        warning: bool,
        /// CamelCase reason.
        reason: &'static str,
        /// One sentence.
        message: String,
    },
    /// Close the session: the shard has stopped answering although the stream is open.
    DropSession {
        /// The reason, for the log.
        reason: String,
    },
}

/// A write to the cluster.
#[derive(Debug, Clone, PartialEq)]
pub enum Write {
    /// Mark a CapacityRequest as acknowledged.
    AcknowledgeRequest {
        /// The request's UID.
        uid: Uid,
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
    /// Cordon a node and set the drain annotations and [`Write::cordon_label`], in one patch.
    Cordon {
        /// The node.
        node: String,
        /// Its UID, so that a recreated node with the same name is not modified.
        uid: Uid,
        /// Annotations to set.
        annotations: BTreeMap<String, String>,
    },
    /// Uncordon a node that we cordoned and remove our annotations and [`Write::cordon_label`].
    Uncordon {
        /// The node.
        node: String,
        /// Its UID, so that a recreated node with the same name is not modified.
        uid: Uid,
        /// Annotations to remove.
        annotations: Vec<String>,
    },
    /// Set labels on a node.
    LabelNode {
        /// The node.
        node: String,
        /// Its UID, so that a recreated node with the same name is not modified.
        uid: Uid,
        /// Labels to set.
        labels: BTreeMap<String, String>,
    },
    /// Ask for a pod's eviction, with its uid as precondition.
    Evict {
        /// The pod.
        pod: Uid,
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
        /// The grace period for the eviction.
        grace: Duration,
    },
    /// Delete a pod with a grace period of zero, with its UID as precondition.
    DeletePod {
        /// The pod.
        pod: Uid,
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
    /// Delete a node whose machine has left, with its uid as precondition.
    DeleteNode {
        /// The node.
        node: String,
        /// Its uid.
        uid: Uid,
    },
    /// Create or update the UpcomingNode of a machine.
    PutUpcomingNode(Box<UpcomingNode>),
    /// Delete the UpcomingNode of a machine.
    DeleteUpcomingNode {
        /// The machine.
        machine: MachineId,
    },
    /// Create or update an AvailableCapacity.
    PutAvailableCapacity(Box<AvailableCapacity>),
    /// Delete an AvailableCapacity.
    DeleteAvailableCapacity {
        /// The hint's key, from which the object's name is derived.
        key: String,
    },
}

/// A machine's progress in joining or leaving the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub enum Phase {
    /// The machine is being created.
    #[default]
    Provisioning,
    /// The machine exists but is not bound.
    Launched,
    /// The machine is joining the cluster.
    Registered,
    /// The machine has joined.
    Ready,
    /// The machine is leaving the cluster.
    Draining,
    /// The machine's node is empty.
    Drained,
    /// The machine failed, or its drain timed out.
    Failed,
}

impl Phase {
    /// All phases, in lifecycle order.
    pub const ALL: [Self; 7] = [
        Self::Provisioning,
        Self::Launched,
        Self::Registered,
        Self::Ready,
        Self::Draining,
        Self::Drained,
        Self::Failed,
    ];
}

/// The contents of an `UpcomingNode` object, which shows a machine's state in the cluster.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct UpcomingNode {
    /// The machine.
    pub machine: Option<MachineId>,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Its allocatable resources, as quantity strings.
    pub resources: BTreeMap<String, String>,
    /// Its taints: key, value, effect.
    pub taints: Vec<(String, String, String)>,
    /// When the operator first saw the machine.
    pub provisioning_start: Option<UnixNanos>,
    /// Its provider id; empty when unknown.
    pub provider_id: String,
    /// Its lifecycle phase.
    pub phase: Phase,
    /// The node, once known.
    pub node: Option<String>,
    /// Why it failed; empty otherwise.
    pub last_error: String,
}

/// The contents of an `AvailableCapacity` object: a hint about machines that the cluster could get.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AvailableCapacity {
    /// The hint's key, from which the object's name is derived.
    pub key: String,
    /// Requirements as text: key, operator, values.
    pub requirements: Vec<(String, String, Vec<String>)>,
    /// The number of available machines.
    pub count: u32,
    /// `None`, `Low`, `Medium` or `High`.
    pub confidence: &'static str,
    /// Dollars per hour, as a decimal.
    pub cost_per_hour: String,
    /// The resources of one machine, as quantity strings.
    pub resources: BTreeMap<String, String>,
}

/// Renders the bootstrap data with which a machine joins the cluster. It must do no I/O, because the shard is
/// waiting.
pub trait Render: Send + Sync {
    /// Renders the data for one machine.
    ///
    /// # Errors
    /// Returns a one-line message, which must not contain secrets.
    fn render(&self, request: &BootstrapRequest) -> Result<Rendered, String>;

    /// The providers whose machines can join with this data. Empty for only the shard's unnamed provider.
    fn providers(&self) -> Vec<String> {
        Vec::new()
    }
}

/// Bootstrap data. It is a secret and must not be logged or stored.
pub struct Rendered {
    /// The data.
    pub user_data: Bytes,
    /// How long the data remains valid.
    pub ttl: Duration,
}
