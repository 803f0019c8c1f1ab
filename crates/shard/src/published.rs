//! The results of a cycle, as the core publishes them for inspection services and audits.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::Decisions;
use bigfleet_engine::fleet_policy::FleetPolicy;
use bigfleet_proto::v1alpha1::CommitmentStatus;
use bigfleet_proto::v1alpha1::RowVerdict;
use bigfleet_proto::validate::rollup::Extension;
use bigfleet_types::{ClusterId, NeedKey, Resources, UnixNanos};

/// The results of the last cycle.
#[derive(Debug, Default)]
pub struct Published {
    /// The cycle; 0: nothing was computed yet.
    pub cycle: u64,
    /// When it was computed.
    pub computed_at: UnixNanos,
    /// The engine's decision.
    pub decisions: Decisions,
    /// For how many cycle intervals each unmet Need has been unmet.
    pub unmet_age: Arc<BTreeMap<NeedKey, u32>>,
    /// What keeps decided machines from coming, by the Need's key.
    pub notes: BTreeMap<NeedKey, Note>,
}

/// Why machines that were decided for a Need are not coming.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Note {
    /// A human-readable explanation.
    pub cause: Arc<str>,
    /// The resulting deficit, if the Need counts as unmet regardless of its verdict.
    pub missing: Option<Resources>,
}

/// What the shard's machines cost, in dollars an hour.
#[derive(Debug, Default)]
pub(crate) struct Bills {
    /// Every cluster that has machines.
    pub(crate) clusters: BTreeMap<ClusterId, f64>,
    /// The machines without a cluster, and the commitments that no machine uses.
    pub(crate) idle: f64,
    pub(crate) commitments: Vec<CommitmentStatus>,
}

impl Bills {
    /// What the shard pays.
    pub(crate) fn total(&self) -> f64 {
        self.clusters.values().sum::<f64>() + self.idle
    }
}

/// What the fleet policy adds to list prices.
#[derive(Debug, Default)]
pub(crate) struct CostTerms {
    pub(crate) policy: Option<Arc<FleetPolicy>>,
    pub(crate) commitments: Vec<CommitmentStatus>,
}

/// Units, pending pods and deliveries as of the last cycle.
#[derive(Debug, Clone, Default)]
pub struct PlacementView {
    /// The rows that have units or pending pods.
    pub pending: Arc<BTreeMap<NeedKey, Arc<Extension>>>,
    /// What was decided for each row that has units.
    pub verdicts: BTreeMap<NeedKey, RowVerdict>,
    /// Machines chosen for a Need that are not yet configured for its cluster; zeros are left out.
    pub undelivered: BTreeMap<NeedKey, u32>,
}
