//! Caches the capacity hints sent to each cluster, and the machine classes that each profile matches.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::available_capacity_update::Confidence;
use bigfleet_types::{ClusterId, Fingerprint, NanoDollars, UnixNanos};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CapacityHint {
    pub(crate) count: u32,
    pub(crate) confidence: Confidence,
    pub(crate) cost: NanoDollars,
}

impl CapacityHint {
    /// Whether the change is worth a write in every cluster that asks for the profile. In a large fleet the
    /// count changes with every bind, so it has to move by more than a tenth.
    pub(crate) fn differs_from(self, before: Self) -> bool {
        (self.confidence, self.cost) != (before.confidence, before.cost)
            || self.count.abs_diff(before.count) > self.count.max(before.count) / 10
    }
}

/// A cluster's sent hints are dropped when its session ends. A profile's matches are extended as classes
/// appear, and dropped when no cluster asks for the profile.
#[derive(Debug, Default)]
pub(crate) struct SentHints {
    pub(crate) sent: BTreeMap<ClusterId, BTreeMap<Fingerprint, (CapacityHint, UnixNanos)>>,
    pub(crate) matching: BTreeMap<Fingerprint, Matching>,
    /// Clusters that connected or changed their demand since the last cycle.
    pub(crate) stale: BTreeSet<ClusterId>,
}

/// The classes numbered below `seen` that a profile matches.
#[derive(Debug, Default)]
pub(crate) struct Matching {
    pub(crate) seen: usize,
    pub(crate) classes: Vec<usize>,
}

impl SentHints {
    /// Has the next cycle recompute the cluster's hints.
    pub(crate) fn refresh(&mut self, cluster: &ClusterId) {
        self.stale.insert(cluster.clone());
    }

    /// Drops the cluster's sent hints, so that its next session receives all of them.
    pub(crate) fn forget(&mut self, cluster: &ClusterId) {
        self.sent.remove(cluster);
    }
}
