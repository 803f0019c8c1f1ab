//! The engine's input: changes of machines and of demand.

use std::sync::Arc;

use bigfleet_types::placement::{NodeReport, UnitDemand};
use bigfleet_types::{ClusterId, Fingerprint, Group, Machine, MachineId, Need, NeedKey, UnixNanos};

/// One change of the fleet or of the demand.
#[derive(Debug, Clone)]
pub enum Event {
    /// A machine was added or changed. This replaces everything known about it, except that its excess timer
    /// keeps running while it stays Configured.
    Machine {
        /// The provider's record, with its attribution.
        machine: Arc<Machine>,
        /// The shard's own knowledge about the machine.
        facts: Facts,
    },
    /// A machine was removed.
    Removed(MachineId),
    /// Replaces all demand of a cluster. Rows with equal keys are merged. A row without an arrival time keeps
    /// that of its key, or takes `at` if the key is new.
    Demand {
        /// The cluster.
        cluster: ClusterId,
        /// All rows; empty if the cluster has no demand.
        rows: Vec<Need>,
        /// When it was received.
        at: UnixNanos,
    },
    /// Changes some rows of a cluster's demand and keeps the others. Arrival times are set as for
    /// [`Self::Demand`].
    DemandChanged {
        /// The cluster.
        cluster: ClusterId,
        /// New and modified rows, one per key. A row with units acquires machines for those only, and they may change
        /// while its Need stays equal.
        changed: Vec<(Arc<Need>, Option<Arc<UnitDemand>>)>,
        /// The keys of removed rows. None of them may be in `changed`.
        removed: Vec<(Fingerprint, Group)>,
        /// When it was received.
        at: UnixNanos,
    },
    /// Replaces a cluster's node report. An entry has an effect only while its machine is Configured or Configuring in
    /// that cluster, whichever of the two was applied first.
    NodeReport {
        /// The cluster.
        cluster: ClusterId,
        /// `None` drops the report.
        report: Option<Arc<NodeReport>>,
    },
    /// The cluster has reported its demand, so its excess machines may be reclaimed from now on.
    Heard(ClusterId),
}

/// What the shard knows about a machine beyond the provider's record. None of it survives a restart.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Facts {
    /// What may be done with the machine.
    pub eligibility: Eligibility,
    /// Since when it has been Idle; with `None` it is never deleted. Idle machines only.
    pub idle_since: Option<UnixNanos>,
    /// The Need that it is being created for; `None` if unknown, as after a restart. Creating machines only.
    pub created_for: CreatedFor,
    /// Whether a preemption drains it. Draining machines only.
    pub preempted_for: Purpose,
    /// Overrides the start of the excess timer, for example when restoring a snapshot. Normally `None`,
    /// because the engine keeps that timer itself. Configured machines only.
    pub excess_since: Option<UnixNanos>,
}

/// The Need that a Creating machine was bought for, if known.
pub type CreatedFor = Option<NeedKey>;

/// Why a machine drains.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Purpose {
    /// It drains for a reclaim, or is not draining.
    #[default]
    None,
    /// For a preemption.
    Preemption(PreemptedFor),
    /// Unknown: it was found Draining after a restart.
    Unknown,
}

/// The Need that a machine was preempted for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreemptedFor {
    /// The Need.
    pub need: NeedKey,
    /// Its priority at that time.
    pub priority: i32,
}

/// The operations that the caller allows on a machine. With all flags off the machine is withheld, and the
/// engine ignores it. A Configured machine is never withheld.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Eligibility {
    /// May be bootstrapped or provisioned.
    pub acquirable: bool,
    /// Counts as supply of its cluster.
    pub creditable: bool,
    /// May be preempted.
    pub preemptible: bool,
    /// May be reclaimed or deleted.
    pub releasable: bool,
}

impl Eligibility {
    /// Everything is allowed.
    pub const ALL: Self = Self { acquirable: true, creditable: true, preemptible: true, releasable: true };
    /// The machine is withheld.
    pub const WITHHELD: Self =
        Self { acquirable: false, creditable: false, preemptible: false, releasable: false };
}

impl Default for Eligibility {
    fn default() -> Self {
        Self::ALL
    }
}
