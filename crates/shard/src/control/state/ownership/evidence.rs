//! What clusters say about their own identity and nodes. It is the second source, beside the provider, on whether a
//! host may be drained, deleted or given to another cluster.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::{ClusterId, MachineId, MachineState, UnixNanos};
use sha2::{Digest as _, Sha256};

use crate::control::state::inventory::record::Record;

/// The operator of a cluster's latest session.
#[derive(Debug, Default)]
pub(crate) struct Operator {
    /// See [`identity_of`].
    pub(crate) identity: String,
    /// Whether it has sent evidence in that session.
    pub(crate) has_answered: bool,
    /// Whether it has a node of one of the cluster's machines, or the cluster had no machine.
    pub(crate) is_proven: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Evidence {
    pub(crate) operators: BTreeMap<ClusterId, Operator>,
    /// The machines on which a cluster has a node, and which the inventory does not have in that cluster.
    pub(crate) claims: BTreeMap<MachineId, ClusterId>,
    /// The claims whose machine is not found yet, by the hash of its id.
    pub(crate) hashed_claims: BTreeMap<String, ClusterId>,
    /// When the Idle hosts are next searched for those.
    pub(crate) next_search: UnixNanos,
    /// The machines on which a cluster has reported an unready node since the last decision.
    pub(crate) unready: BTreeMap<MachineId, ClusterId>,
    /// The clusters of the stored state whose machines this process has not accounted for.
    pub(crate) unaccounted: BTreeSet<ClusterId>,
    /// How many machines they had, or clusters claim, that the provider has not shown. These count against limits.
    pub(crate) unlisted: usize,
    /// Whether their machines may be among the Idle hosts.
    pub(crate) holds_idle_hosts: bool,
    /// The silent clusters that a host may have joined although the provider denies it. Their last demand may be met.
    pub(crate) may_have_grown: BTreeSet<ClusterId>,
    /// When a second cluster last asked for each id.
    pub(crate) conflicts: BTreeMap<ClusterId, UnixNanos>,
    /// The clusters whose machines are being released.
    pub(crate) released: BTreeSet<ClusterId>,
    /// When the stored records were last brought up to date, and the number of clusters and whether there was a
    /// dispute. `None` if that is due at once.
    pub(crate) stored: Option<(UnixNanos, (usize, bool))>,
}

/// A short digest of a cluster's UID, because those of all clusters must fit in a Lease. Empty for an empty UID.
pub(crate) fn identity_of(uid: &str) -> String {
    let length = if uid.is_empty() { 0 } else { 5 };
    Sha256::digest(uid).iter().take(length).map(|byte| format!("{byte:02x}")).collect()
}

impl Evidence {
    /// Whether the cluster's operator may belong to a second cluster with the same id.
    pub(crate) fn doubts(&self, cluster: &ClusterId) -> bool {
        self.operators.get(cluster).is_some_and(|one| !one.identity.is_empty() && !one.is_proven)
    }

    /// Whether a host is withheld because it may be that of a cluster which has not said so yet.
    pub(crate) fn holds(&self, record: &Record) -> bool {
        record.extra().may_have_joined.is_some()
            || (self.holds_idle_hosts && record.state() == MachineState::Idle && !record.is_emptied)
    }
}
