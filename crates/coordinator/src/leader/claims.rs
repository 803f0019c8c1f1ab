//! Which shards claim which clusters, according to their reports.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::{ClusterOwner, ShardReport};
use bigfleet_types::ShardId;

/// A generation and the shard that it names. The greater record counts.
pub(super) type Record = (u64, String);

/// How a shard holds a cluster, the weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Claim {
    /// It has machines of the cluster in its inventory, and has never heard from its operator.
    Machines,
    /// It serves the cluster, which has no session.
    Silent,
    Connected,
}

/// What one shard reports about clusters.
#[derive(Debug, Default)]
pub(super) struct Clusters {
    /// From the last report that listed any, because an empty list means that nothing changed.
    pub(super) connected: BTreeSet<String>,
    pub(super) silent: BTreeSet<String>,
    pub(super) unserved: BTreeSet<String>,
    /// With the shard that it takes for the owner.
    pub(super) refused: BTreeMap<String, String>,
    pub(super) records: BTreeMap<String, Record>,
    /// Where it sends the operators of the clusters that it has given up.
    pub(super) redirects: BTreeMap<String, String>,
}

impl Clusters {
    pub(super) fn update(&mut self, report: &mut ShardReport) {
        use std::mem::take;
        if !report.cluster_ids.is_empty() {
            self.connected = take(&mut report.cluster_ids).into_iter().collect();
        }
        self.silent = take(&mut report.silent_clusters).into_iter().collect();
        self.unserved = take(&mut report.unserved_clusters).into_iter().collect();
        let refused = take(&mut report.refused_clusters).into_iter();
        self.refused = refused.map(|owner| (owner.cluster_id, owner.shard_id)).collect();
        let elsewhere = report.moved_clusters.iter().filter(|owner| owner.shard_id != report.shard_id);
        self.redirects =
            elsewhere.map(|owner| (owner.cluster_id.clone(), owner.shard_address.clone())).collect();
        let moved = take(&mut report.moved_clusters).into_iter();
        self.records = moved.map(|owner| (owner.cluster_id, (owner.generation, owner.shard_id))).collect();
        let given_up = self.records.iter().filter(|(_, (_, owner))| *owner != report.shard_id);
        for cluster in self.silent.iter().chain(given_up.map(|(cluster, _)| cluster)) {
            self.connected.remove(cluster);
        }
    }

    pub(super) fn has_no_session(&self) -> bool {
        self.connected.is_empty()
    }

    /// `id` is the reporting shard's.
    pub(super) fn claim(&self, id: &ShardId, cluster: &str) -> Option<Claim> {
        let owner = self.records.get(cluster).map(|(_, owner)| owner.as_str());
        match owner {
            Some(owner) if owner != id.as_str() => None,
            _ if self.connected.contains(cluster) => Some(Claim::Connected),
            _ if owner.is_some() || self.silent.contains(cluster) => Some(Claim::Silent),
            _ => self.unserved.contains(cluster).then_some(Claim::Machines),
        }
    }
}

/// What the leader knows about moves.
#[derive(Debug, Default)]
pub(super) struct Moves {
    /// By cluster, the greatest record that any shard has reported.
    pub(super) newest: BTreeMap<String, Record>,
    /// By cluster, where an administrator asked this leader to move it. A binding alone may be out of date, so it
    /// never takes a cluster from a shard that has its session.
    pub(super) ordered: BTreeMap<String, ShardId>,
    /// The orders whose target has not reported all of its records since. An answer of this leader or of an earlier one
    /// may have taken the cluster from it.
    pub(super) unconfirmed: BTreeMap<String, ShardId>,
}

impl Moves {
    pub(super) fn learn(&mut self, owners: &[ClusterOwner]) {
        for owner in owners {
            let known = self.newest.entry(owner.cluster_id.clone()).or_default();
            if (owner.generation, &owner.shard_id) > (known.0, &known.1) {
                *known = (owner.generation, owner.shard_id.clone());
            }
        }
    }
}
