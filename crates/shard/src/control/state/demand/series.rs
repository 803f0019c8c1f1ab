//! Bounds the number of metric series with a `cluster` label.

use std::collections::BTreeSet;

use bigfleet_types::ClusterId;

use crate::metrics::{Metrics, OTHER_CLUSTERS};

/// The most clusters that have their own series.
const MAX_CLUSTERS: usize = 500;

/// The clusters that have series of their own: the first to send a roll-up.
#[derive(Debug, Default)]
pub(crate) struct ClusterSeries(BTreeSet<ClusterId>);

pub(crate) fn cluster_labels(value: &str) -> [(&'static str, String); 1] {
    [("cluster", value.to_owned())]
}

impl ClusterSeries {
    /// Gives the cluster its own series if there is room. Returns whether it has them.
    pub(crate) fn admit(&mut self, cluster: &ClusterId, metrics: &Metrics) -> bool {
        if self.0.len() < MAX_CLUSTERS && self.0.insert(cluster.clone()) {
            drop(metrics.rollups_rejected.get_or_create(&cluster_labels(cluster.as_str())));
            drop(metrics.rollup_quarantined.get_or_create(&cluster_labels(cluster.as_str())));
            if self.0.len() == MAX_CLUSTERS {
                drop(metrics.rollups_rejected.get_or_create(&cluster_labels(OTHER_CLUSTERS)));
            }
        }
        self.has(cluster)
    }

    pub(crate) fn has(&self, cluster: &ClusterId) -> bool {
        self.0.contains(cluster)
    }

    pub(crate) fn forget(&mut self, cluster: &ClusterId, metrics: &Metrics) {
        if self.0.remove(cluster) {
            let cluster_labels = cluster_labels(cluster.as_str());
            metrics.rollup_quarantined.remove(&cluster_labels);
            metrics.rollups_rejected.remove(&cluster_labels);
            metrics.rollup_age_seconds.remove(&cluster_labels);
        }
    }
}
