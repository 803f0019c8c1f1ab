//! What the Karpenter provider says about a cluster's NodePools, so that a takeover can be checked beforehand.

use serde::{Deserialize, Serialize};

/// The name of the Lease, in Karpenter's namespace, that the provider renews while it serves the cluster. Its holder is the
/// cluster's id.
pub const REPORT_LEASE: &str = "bigfleet-karpenter-provider";
/// Its annotation with a [`PoolReport`] for each NodePool by name, in JSON.
pub const REPORT_ANNOTATION: &str = "bigfleet.lucy.sh/node-pools";

/// Whether the provider could serve a NodePool.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PoolReport {
    /// The NodePool's uid.
    pub uid: String,
    /// The generation that was checked.
    pub generation: i64,
    /// The list price of its launched hosts, whoever manages them. `None` if one has no price.
    pub nano_dollars_per_hour: Option<i64>,
    /// Why it could not, and what to do.
    pub problems: Vec<String>,
    /// What would work less well.
    pub warnings: Vec<String>,
}
