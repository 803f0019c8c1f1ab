//! The Kubernetes objects that every roll-up mode reads or writes, reduced to the fields that the operator uses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{MachineId, Resources, UnixNanos};

/// The uid of a Kubernetes object.
pub type Uid = Arc<str>;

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

/// The fields of a node that only placement reads. They change too often to be part of [`Node`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeStatus {
    /// All of `status.allocatable`.
    pub allocatable: Resources,
    /// The CPU and memory of `status.capacity`.
    pub capacity: Resources,
    /// `metadata.creationTimestamp`.
    pub created: UnixNanos,
    /// When its Ready condition last changed; `None` without that condition.
    pub ready_changed: Option<UnixNanos>,
    /// Whether the Node object is being deleted.
    pub deleting: bool,
    /// The number of volumes that are attached or mounted.
    pub volumes: usize,
    /// The kubelet's version, such as `v1.35.2`.
    pub kubelet_version: String,
    /// The conditions other than Ready: type, status, and since when it has had that status.
    pub conditions: Vec<(String, String, UnixNanos)>,
    /// The latest heartbeat of any condition, by the host's clock.
    pub heartbeat: Option<UnixNanos>,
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
