//! Hints to operators: how much could be had for what they ask for.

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
    /// Whether the change is worth a write in every cluster that asks for the profile. In a large fleet the count changes
    /// with every bind, so it has to move by more than a tenth.
    pub(crate) fn differs_from(self, before: Self) -> bool {
        (self.confidence, self.cost) != (before.confidence, before.cost)
            || self.count.abs_diff(before.count) > self.count.max(before.count) / 10
    }
}

/// What was sent last, and which classes a profile accepts.
#[derive(Debug, Default)]
pub(crate) struct SentHints {
    pub(crate) sent: BTreeMap<ClusterId, BTreeMap<Fingerprint, (CapacityHint, UnixNanos)>>,
    pub(crate) matching: BTreeMap<Fingerprint, Matching>,
    /// Clusters that connected or changed their demand since the last cycle.
    pub(crate) stale: BTreeSet<ClusterId>,
}

/// The classes that a profile accepts, of those with a number below `seen`.
#[derive(Debug, Default)]
pub(crate) struct Matching {
    pub(crate) seen: usize,
    pub(crate) classes: Vec<usize>,
}

impl SentHints {
    /// The cluster's hints are looked at in the next cycle.
    pub(crate) fn refresh(&mut self, cluster: &ClusterId) {
        self.stale.insert(cluster.clone());
    }

    /// The operator is away: when it comes back it hears everything again.
    pub(crate) fn forget(&mut self, cluster: &ClusterId) {
        self.sent.remove(cluster);
    }
}
