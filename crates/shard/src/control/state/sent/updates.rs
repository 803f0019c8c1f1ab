//! Caches the last `PlacementUpdate` of each cluster. An entry is dropped when the cluster's session ends.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_proto::v1alpha1::PlacementUpdate;
use bigfleet_types::ClusterId;

/// The last update that each cluster's session was sent.
#[derive(Debug, Default)]
pub(crate) struct SentUpdates {
    pub(crate) sent: BTreeMap<ClusterId, PlacementUpdate>,
    /// Clusters whose update may change although their verdicts do not.
    pub(crate) stale: BTreeSet<ClusterId>,
    pub(crate) labels_version: u64,
    /// Why the shard acquired no machine at the last update.
    pub(crate) halted: Option<Arc<str>>,
}

impl SentUpdates {
    /// Has the next cycle recompute the cluster's update.
    pub(crate) fn refresh(&mut self, cluster: &ClusterId) {
        self.stale.insert(cluster.clone());
    }

    pub(crate) fn forget(&mut self, cluster: &ClusterId) {
        self.sent.remove(cluster);
    }
}
