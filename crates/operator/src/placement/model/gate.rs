//! The gate: an admission policy that refuses Karpenter's NodeClaims for the *held* NodePools while a Lease is fresh.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What the operator stores in the gate's Lease.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Gate {
    /// The cluster's id.
    pub cluster: String,
    /// Why BigFleet cannot buy for any pool, if it cannot.
    pub problem: Option<String>,
    /// The NodePools for which BigFleet buys.
    pub held: Vec<String>,
    /// The others that it has taken over, each with why Karpenter buys for it.
    pub released: BTreeMap<String, String>,
}
