//! What only placement reads and writes, its settings and its statistics.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::Resources;
use serde_json::Value;

use super::device_objects::{DeviceClaim, DeviceClass, DeviceTaintRule, ResourceSlice};
use super::gate::Gate;
use super::node_pool::NodePool;
use super::objects::{Budget, Claim, Labels, Pod, PodSpec, Scale, StorageClass, Volume};
use super::policy::DisruptionPolicy;
use super::pool::{CapacityPool, PoolStatus};
use super::reason::Reason;
use super::reservation_objects::{PodTemplate, PriorityClass, Reservation};
use crate::node_labels::short_hash;
use crate::node_taints::NodeTaints;
use crate::objects::{LabelSelector, Uid};

/// A change in the cluster that only placement reads. A `None` value means that the object is gone.
#[derive(Debug, Clone)]
pub enum Observation {
    /// A pod of any namespace, bound or not, appeared or changed.
    Pod(Pod),
    /// A pod is gone or has finished.
    PodGone(Uid),
    /// A DaemonSet by uid: its pod template.
    DaemonSet(Uid, Option<Arc<PodSpec>>),
    /// A ReplicaSet or StatefulSet by uid: the requests of its pod template.
    Controller(Uid, Option<Resources>),
    /// A PodDisruptionBudget by namespace and name.
    Budget((String, String), Option<Budget>),
    /// A PersistentVolumeClaim by namespace and name.
    Claim((String, String), Option<Claim>),
    /// A PersistentVolume by name.
    Volume(String, Option<Volume>),
    /// A StorageClass by name.
    StorageClass(String, Option<StorageClass>),
    /// A Namespace by name: its labels.
    Namespace(String, Option<Labels>),
    /// The text of the last [`Effect::SaveState`] of a previous process. Sent before the first
    /// [`Self::Synced`].
    SavedState(String),
    /// Every kind above has been listed. No roll-up is sent before this.
    Synced,
    /// A permission, or something else that placement needs, is missing. The text names it, and how to provide it. No
    /// roll-up is sent until the next [`Self::Synced`].
    Forbidden(String),
    /// A ReplicaSet or StatefulSet by uid: its size. [`Self::Controller`] with `None` removes it, so send this
    /// after that.
    Scale(Uid, Scale),
    /// The disruption file has changed. `None` means that it is now invalid; the last policy then stays in force.
    DisruptionFile(Option<Arc<DisruptionPolicy>>),
    /// A CSINode by name: how many volumes each driver with a limit can attach.
    AttachLimits(String, Option<BTreeMap<String, u32>>),
    /// Whether CSINodes are listed and watched. New nodes wait for their CSI drivers only while they are.
    AttachLimitsWatched(bool),
    /// A DeviceClass by name.
    DeviceClass(String, Option<DeviceClass>),
    /// A ResourceSlice by name.
    ResourceSlice(String, Option<ResourceSlice>),
    /// A ResourceClaim by namespace and name.
    DeviceClaim((String, String), Option<DeviceClaim>),
    /// A ResourceClaimTemplate by namespace and name.
    DeviceClaimTemplate((String, String), Option<DeviceClaim>),
    /// Whether those four kinds are listed and watched. Otherwise pods with claims get no machine and are not moved.
    DevicesWatched(bool),
    /// A CapacityBuffer or ProvisioningRequest by uid.
    Reservation(Uid, Option<Box<Reservation>>),
    /// A PodTemplate, Deployment, StatefulSet, ReplicaSet or Job by kind, namespace and name, for reservations.
    PodTemplate((&'static str, String, String), Option<PodTemplate>),
    /// A PriorityClass by name, for reservations.
    PriorityClass(String, Option<PriorityClass>),
    /// A Service by namespace and name: whether it exists and has the type `LoadBalancer` or `NodePort`.
    NodeService((String, String), bool),
    /// Whether Services are listed and watched. After `false`, every node is taken to be behind a load balancer.
    ServicesWatched(bool),
    /// A DeviceTaintRule by name.
    DeviceTaintRule(String, Option<DeviceTaintRule>),
    /// A CapacityPool by name.
    Pool(String, Option<Box<CapacityPool>>),
    /// One of Karpenter's NodePools by name.
    NodePool(String, Option<Box<NodePool>>),
    /// The result of an [`Effect::RenewGate`]: the NodePools whose claims the API server now refuses, or why it refuses none.
    Gate(Result<Vec<String>, String>),
    /// What the provider reports about Karpenter's NodePools. It follows each [`Self::Gate`].
    NodePoolPrices(super::activity::NodePoolPrices),
    /// A LimitRange by namespace and name: the default requests of a container.
    LimitRange((String, String), Option<Resources>),
    /// A ResourceQuota without scopes, by namespace and name: what is left of each resource that it limits, in the units of
    /// [`Resources`].
    ResourceQuota((String, String), Option<BTreeMap<String, i64>>),
    /// A PodGroup with the gang policy, by namespace and name: how many of its pods must start together.
    PodGroup((String, String), Option<u32>),
    /// `false` if the saved state cannot be read, so that none may be saved. `true` follows once it has been read, after its
    /// [`Self::SavedState`] if there is one.
    SavedStateRead(bool),
    /// Follows [`Self::Pod`] for an Unschedulable pod: a hash of the scheduler's message. That counts the nodes by their
    /// obstacle, so a new hash shows that the scheduler has tried the pod again. Without it, only time shows that.
    SchedulingFailure(Uid, u64),
}

/// A write whose result the core does not need. Placement repeats a node patch until the watch shows it, and
/// the I/O layer retries the others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Record an Event on a pod.
    PodEvent(PodEvent),
    /// Change a node.
    PatchNode(NodePatch),
    /// Persist this text and return it as [`Observation::SavedState`] after a restart. At most 512 KiB.
    SaveState(String),
    /// Restart a Deployment, unless its old pod would stop before the new one is Ready. It is not repeated.
    RestartDeployment(DeploymentRestart),
    /// Store the status of the reservation with this uid, if it still has this version. Placement repeats it.
    SetStatus(Uid, Box<Reservation>),
    /// Record an Event on a reservation of this kind.
    ReservationEvent(&'static str, PodEvent),
    /// Add a toleration to a pod. Placement repeats it until the watch shows it.
    Tolerate(PodToleration),
    /// Evict a DaemonSet's pod with its own grace period. Placement repeats it until the pod is terminating.
    EvictDaemon(PodEviction),
    /// Return a Deployment to the pod template that it had before this [`Self::RestartDeployment`], unless it has been
    /// restarted since. It is not repeated.
    UndoRestart(DeploymentRestart),
    /// Replace the status of the CapacityPool with this name. Placement repeats it.
    SetPoolStatus(String, Box<PoolStatus>),
    /// Create, change or delete the CapacityPool of a NodePool. Placement repeats it.
    WritePool(Box<PoolWrite>),
    /// Renew the gate's Lease once, and answer with [`Observation::Gate`].
    RenewGate(Box<Gate>),
}

/// A change of the CapacityPool that follows a NodePool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolWrite {
    /// The name of both.
    pub name: String,
    /// The spec that it must still have; `None` if it must not exist.
    pub before: Option<Value>,
    /// Its new spec, and the text for [`super::pool::FOLLOWED`]; `None` deletes it.
    pub after: Option<(Value, String)>,
}

/// A pod to evict.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PodEviction {
    /// The pod's uid.
    pub uid: Uid,
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub name: String,
}

/// The key of the `NoSchedule` taint on an emptied node that is about to go. Unlike a cordon, it keeps DaemonSets away.
pub const SHUTDOWN_TAINT: &str = "bigfleet.lucy.sh/shutting-down";

/// The key of the `NoSchedule` taint that keeps a new node for the pods that were planned for it. Its value is that of
/// the node's machine label.
pub const STEERING_TAINT: &str = "bigfleet.lucy.sh/planned-pods";

/// A toleration of [`STEERING_TAINT`] for one pod.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PodToleration {
    /// The pod's uid.
    pub uid: Uid,
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub name: String,
    /// The taint's value.
    pub value: String,
}

/// A Deployment with one replica, which is to move to another node.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DeploymentRestart {
    /// Its uid.
    pub uid: Uid,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The value for the pod template's `restartedAt` annotation, in RFC 3339.
    pub at: String,
}

/// An Event on a pod.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PodEvent {
    /// The pod's uid.
    pub uid: Uid,
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub name: String,
    /// `true` for Warning.
    pub warning: bool,
    /// CamelCase reason.
    pub reason: &'static str,
    /// The human-readable message.
    pub message: String,
}

/// The key of the `PreferNoSchedule` taint that keeps new pods off nodes that are to be removed next.
pub const CANDIDATE_TAINT: &str = "bigfleet.lucy.sh/scale-down-candidate";

/// The key of the `PreferNoSchedule` taint that keeps lasting pods off the nodes of pods that end by themselves.
pub const SHORT_LIVED_TAINT: &str = "bigfleet.lucy.sh/short-lived-pods";

/// A patch for one node. Fields that it does not set are unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodePatch {
    /// The node's name.
    pub node: String,
    /// Its UID, so that a recreated node with the same name is not modified.
    pub uid: Uid,
    /// Annotations to set.
    pub annotations: BTreeMap<String, String>,
    /// Whether to add or remove [`CANDIDATE_TAINT`].
    pub candidate: Option<bool>,
    /// Whether to add or remove [`SHORT_LIVED_TAINT`].
    pub short_lived: Option<bool>,
    /// The keys of annotations to remove.
    pub removed_annotations: Vec<String>,
    /// Whether to remove [`STEERING_TAINT`].
    pub ends_steering: bool,
    /// Whether to add or remove [`SHUTDOWN_TAINT`].
    pub shutting_down: Option<bool>,
    /// Labels to set, or with `None` to remove.
    pub labels: BTreeMap<String, Option<String>>,
    /// Taints to add, each as key, value and effect, unless the node has one with that key and effect.
    pub added_taints: Vec<(String, String, String)>,
    /// Taints to remove before that, each as key, value and effect.
    pub removed_taints: Vec<(String, String, String)>,
}

impl NodePatch {
    /// Whether a taint is one of [`Self::removed_taints`]. A missing value counts as empty.
    #[must_use]
    pub fn removes(&self, key: &str, value: Option<&str>, effect: &str) -> bool {
        let taint = (key, value.unwrap_or_default(), effect);
        self.removed_taints.iter().any(|one| (&*one.0, &*one.1, &*one.2) == taint)
    }

    /// The key of each taint that it changes, with the effect if it is added and `None` if it is removed.
    pub fn taints(&self) -> impl Iterator<Item = (&'static str, Option<&'static str>)> {
        let changes = [
            (CANDIDATE_TAINT, "PreferNoSchedule", self.candidate),
            (SHORT_LIVED_TAINT, "PreferNoSchedule", self.short_lived),
            (STEERING_TAINT, "NoSchedule", self.ends_steering.then_some(false)),
            (SHUTDOWN_TAINT, "NoSchedule", self.shutting_down),
        ];
        changes.into_iter().filter_map(|(key, effect, is_added)| Some((key, is_added?.then_some(effect))))
    }
}

/// Placement's settings. [`Config::default`] gives the defaults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// How long pods may stay Unschedulable although they seem to fit on a node, before a machine is
    /// requested.
    pub scheduler_timeout: Duration,
    /// How long a Ready node may keep an unknown taint before the taint counts as permanent.
    pub startup_taint_timeout: Duration,
    /// How long a node may be unready, deleted or missing before its machine is reported as failed.
    pub node_failure_timeout: Duration,
    /// How long a scale-down may make no progress before it is cancelled.
    pub drain_stall_timeout: Duration,
    /// How long a node's pods must be unchanged before a cheaper machine is requested for them.
    pub replace_after: Duration,
    /// Identifies the bootstrap template and taints. When it differs from that of the saved state, what was learned
    /// about new nodes is discarded.
    pub bootstrap_fingerprint: String,
    /// Whether pods count as demand by their [`PodSpec::demand`]. CapacityRequests that pods own are then ignored.
    pub pod_demand: bool,
    /// With `pod_demand`, pods on these nodes do not count. `None` selects no node.
    pub unmanaged_nodes: Option<LabelSelector>,
    /// With `pod_demand`, how long a terminating pod still counts after its grace period.
    pub terminating_grace: Duration,
    /// Namespaces whose pods are known not to count, so that the lack of their demand is no fault.
    pub excluded_namespaces: BTreeSet<String>,
    /// Whether the shard is sent the names of namespaces, workloads and pods, for display.
    pub report_names: bool,
    /// Any text. A change makes the existing nodes count as drifted, as one of the bootstrap template does.
    pub bootstrap_revision: String,
    /// Which nodes are replaced, and how many at once.
    pub disruption: Arc<DisruptionPolicy>,
    /// How long a ProvisioningRequest keeps its room, and how long a part of it may be unavailable.
    pub reservation_timeout: Duration,
    /// Whether new nodes are kept for the pods that were planned for them, with [`STEERING_TAINT`].
    pub steering: bool,
    /// Whether machines are chosen by CapacityPools.
    pub pools: PoolMode,
    pub(crate) node_taints: NodeTaints,
    /// The core's `force_delete_at_deadline`.
    pub(crate) deletes_at_deadline: bool,
    /// The core's `cluster`.
    pub(crate) cluster_id: String,
}

/// Whether machines are chosen by CapacityPools.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PoolMode {
    /// Once the cluster has had a pool.
    #[default]
    Auto,
    /// Always, so nothing is bought before the first pool exists.
    Required,
    /// Never. Pools are ignored.
    Off,
}

impl Config {
    /// Sets [`Self::bootstrap_fingerprint`] from the texts of the bootstrap template and of `--node-taints`. Those taints
    /// then count before a machine is bought.
    pub fn set_bootstrap(&mut self, template: &str, taints: &str) {
        self.node_taints = taints.parse().unwrap_or_default();
        self.bootstrap_fingerprint = short_hash(template, taints);
    }

    /// Identifies everything whose change makes nodes count as drifted.
    pub(crate) fn revision(&self) -> String {
        short_hash(&self.bootstrap_fingerprint, &self.bootstrap_revision)
    }
}

impl Default for Config {
    fn default() -> Self {
        Self {
            scheduler_timeout: Duration::from_secs(30),
            startup_taint_timeout: Duration::from_secs(60),
            node_failure_timeout: Duration::from_secs(600),
            drain_stall_timeout: Duration::from_secs(120),
            replace_after: Duration::from_secs(60),
            bootstrap_fingerprint: String::new(),
            pod_demand: false,
            unmanaged_nodes: None,
            terminating_grace: Duration::from_secs(300),
            excluded_namespaces: BTreeSet::new(),
            report_names: true,
            bootstrap_revision: String::new(),
            disruption: Arc::default(),
            reservation_timeout: Duration::from_secs(600),
            steering: false,
            pools: PoolMode::Auto,
            node_taints: NodeTaints::default(),
            deletes_at_deadline: false,
            cluster_id: String::new(),
        }
    }
}

/// Placement's gauges and counters, which the I/O layer exports as metrics.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Stats {
    /// Gauge: whether roll-ups carry units and node reports.
    pub active: bool,
    /// Gauge: unbound pods that count as demand, by state: `waiting`, `assigned`, `listed`, `unserved`, `blocked`, and `karpenter` for those that it serves.
    pub pending_pods: BTreeMap<&'static str, u64>,
    /// Gauge: the cluster's machines by use, and `joining`.
    pub nodes: BTreeMap<&'static str, u64>,
    /// Gauge: whether replacement of failed nodes is suspended because too many are unready.
    pub mass_failure: bool,
    /// Counter: reclaim proposals by result: `accepted`, `refused`, `cancelled`.
    pub proposals: BTreeMap<&'static str, u64>,
    /// Gauge: Unschedulable pods that nothing reports as demand.
    pub unreported_pods: u64,
    /// Gauge: nodes that are due for replacement, by reason and obstacle. The obstacle `none` means progress.
    pub due_nodes: BTreeMap<(&'static str, &'static str), u64>,
    /// Counter: nodes that the operator began to empty, by reason, including `interrupted`.
    pub disruptions: BTreeMap<&'static str, u64>,
    /// Counter: how often the provider announced the interruption of every spot machine at once.
    pub mass_interruptions: u64,
    /// Gauge: whether the disruption file is invalid, so that an earlier version is in force.
    pub disruption_file_invalid: bool,
    /// Counter: steered nodes that were opened to all pods, by cause: their pods were `bound`, or a `timeout`.
    pub steered_nodes: BTreeMap<&'static str, u64>,
    /// Gauge: the NodePools that are taken over, by who buys for them: `bigfleet` or `karpenter`.
    pub node_pools: BTreeMap<&'static str, u64>,
    /// Counter: pods that were offered to Karpenter because BigFleet had no machine for them.
    pub fallback_pods: u64,
    /// The CapacityPools by name.
    pub pools: BTreeMap<String, PoolStats>,
}

/// The figures of one CapacityPool.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PoolStats {
    /// Gauge: its machines that have joined.
    pub nodes: u64,
    /// Gauge: those that no longer match its template.
    pub drifted_nodes: u64,
    /// Gauge: what is paid for them in an hour.
    pub price: bigfleet_types::NanoDollars,
    /// Gauge: their resources, as its limits count them.
    pub resources: Resources,
    /// Gauge: its limits, and how much of each is used.
    pub limits: Vec<bigfleet_types::pool::Limit>,
    /// Counter: pods that anyone has evicted from its nodes.
    pub evictions: u64,
}

impl Stats {
    /// The reasons that [`Self::due_nodes`] can have.
    pub fn due_reasons() -> impl Iterator<Item = &'static str> {
        Reason::ALL.into_iter().filter(|reason| reason.is_due()).map(Reason::name)
    }
}
