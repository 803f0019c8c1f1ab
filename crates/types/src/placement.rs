//! Demand in whole pods, and what a cluster reports about its nodes.
//!
//! Exactly one side counts each machine's free capacity: the engine until the machine appears in its
//! cluster's [`NodeReport`], and the cluster's operator afterwards.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::{MachineId, NanoDollars, PenaltyBucket, Protections, Requirement, Resources, pool};

/// The maximum number of units in one row.
pub const MAX_UNITS: usize = 64;
/// The maximum number of machines that one row replaces.
pub const MAX_REPLACED: usize = 64;

/// The maximum number of terms in all of a row's [`ConditionalOverhead`].
pub const MAX_OVERHEAD_TERMS: usize = 64;

/// Followed by a CSI driver's name: the resource that counts the volumes which a node can attach.
pub const ATTACHABLE_VOLUMES: &str = "attachable-volumes-csi-";

/// Pods of one shape that need another machine.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Unit {
    /// The requests of one pod. A pod takes one `pods` slot unless this names `pods`.
    pub resources: Resources,
    /// The number of pods; at least 1.
    pub count: u64,
    /// The maximum number of these pods on one machine; 0 for no limit.
    pub max_per_machine: u32,
}

impl Unit {
    /// `count` pods that each request `resources`.
    #[must_use]
    pub fn new(resources: Resources, count: u64, max_per_machine: u32) -> Self {
        Self { resources, count, max_per_machine }
    }
}

/// Extends a [`crate::Need`] with whole pods. Such a Need acquires machines only for its units, never for its
/// aggregate.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct UnitDemand {
    /// At most [`MAX_UNITS`]; two may have the same resources. Empty when every pod has a node.
    pub units: Vec<Unit>,
    /// The resources that DaemonSets request on every new machine.
    pub overhead: Resources,
    /// If set, this is a replacement row: it accepts only machines up to this effective cost per hour, is
    /// served last, never preempts and is never a shortfall.
    pub max_effective_cost: Option<NanoDollars>,
    /// Whether the row takes no machine that has pods from another cluster. Its priority still decides who gets a
    /// free machine.
    pub never_preempts: bool,
    /// Whether it and the other atomic rows of its group get machines for all of their units or for none.
    pub atomic: bool,
    /// With `max_effective_cost`: whether the units are spare room. Such a row never passes a policy limit, and other
    /// rows may use its joining machines.
    pub headroom: bool,
    /// With `max_effective_cost`: whether the replaced nodes are not in the row's pool. Such a row never passes that
    /// pool's limits.
    pub grows_pool: bool,
    /// With `max_effective_cost`: the machines that it replaces, by id, each with the marginal hourly price that the limit
    /// assumes, without a node cost. Only such a row's limit is compared with marginal prices.
    pub replaces: Vec<(MachineId, NanoDollars)>,
    /// Whether the scheduler will put the pods where they are planned. Otherwise plans leave it some slack.
    pub steered: bool,
    /// What further DaemonSets request on some machines.
    pub conditional_overhead: Vec<ConditionalOverhead>,
}

/// The requests of DaemonSets that select some machines only.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConditionalOverhead {
    /// It applies to a machine that meets all requirements of one term.
    pub terms: Vec<Vec<Requirement>>,
    /// The requests on each such machine.
    pub resources: Resources,
}

/// How a machine's node is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum NodeUse {
    /// No pod apart from DaemonSet and mirror pods.
    Empty,
    /// Its pods may be evicted and fit on other nodes.
    Movable,
    /// Cordoned by the operator and empty.
    Drained,
    /// Unready, deleted or never joined for too long.
    Failed,
    /// Everything else.
    Busy,
}

impl NodeUse {
    /// The name in files, logs and metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "empty",
            Self::Movable => "movable",
            Self::Drained => "drained",
            Self::Failed => "failed",
            Self::Busy => "busy",
        }
    }
}

/// An operator's report on one machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct NodeUsage {
    /// How its node is used.
    pub node_use: NodeUse,
    /// The highest priority of its pods; `i32::MIN` without pods.
    pub priority: i32,
    /// The highest interruption penalty of its pods.
    pub interruption: PenaltyBucket,
    /// The highest reclamation penalty of its pods.
    pub reclamation: PenaltyBucket,
    /// Whether the operator has applied the waiting time of the node's pool, so that the shard adds none.
    pub has_waited: bool,
    /// What protects the node from preemption.
    pub protections: Protections,
}

impl NodeUsage {
    /// Creates the report for a node without pods. Set the other fields if it has pods.
    #[must_use]
    pub fn new(node_use: NodeUse) -> Self {
        Self {
            node_use,
            priority: i32::MIN,
            interruption: PenaltyBucket::ZERO,
            reclamation: PenaltyBucket::ZERO,
            has_waited: false,
            protections: Protections::NONE,
        }
    }
}

/// The actual capacity of a node of one instance type in one cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TypeAllocatable {
    /// The Node's `status.allocatable`.
    pub allocatable: Resources,
    /// The resources that DaemonSets request on this type, in addition to [`UnitDemand::overhead`].
    pub overhead: Resources,
    /// The amount by which `allocatable` is below the capacity that the provider declares.
    pub reserved: Resources,
}

/// A cluster's report on all its machines.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeReport {
    /// Every machine that has finished joining.
    pub nodes: BTreeMap<MachineId, NodeUsage>,
    /// The actual node capacity, by instance type.
    pub types: BTreeMap<Arc<str>, TypeAllocatable>,
    /// The cluster's pools with their limits, by name.
    pub pools: BTreeMap<Arc<str>, Vec<pool::Limit>>,
    /// The specs of the valid ones in JSON, by name. The engine does not read them.
    pub pool_specs: BTreeMap<Arc<str>, Arc<str>>,
}
