//! The record of which shard serves which cluster.

use std::collections::BTreeSet;

use bigfleet_types::{ClusterId, ShardId};

use super::command::BindClusters;
use super::limits;
use super::refusal::{Refusal, check_room};
use super::store::State;

type Conflicts = Vec<(ClusterId, ShardId)>;

impl State {
    /// Returns how many clusters were bound, and those that another shard has.
    pub(super) fn bind_clusters(&mut self, bind: &BindClusters) -> Result<(usize, Conflicts), Refusal> {
        let id = self.registered(&bind.shard)?;
        let (mut new, mut conflicts) = (BTreeSet::new(), Vec::new());
        for cluster in &bind.clusters {
            match self.clusters.get_key_value(cluster.as_str()) {
                None => drop(new.insert(ClusterId::trusted(cluster.as_str()))),
                Some((cluster, owner)) if *owner != id => conflicts.push((cluster.clone(), owner.clone())),
                Some(_) => {}
            }
        }
        let bound = new.len();
        check_room("cluster bindings", self.clusters.len() + bound, limits::CLUSTERS)?;
        self.clusters.extend(new.iter().map(|cluster| (cluster.clone(), id.clone())));
        self.shards.entry(id).or_default().clusters.extend(new);
        Ok((bound, conflicts))
    }

    pub(super) fn unbind_cluster(&mut self, cluster: &str) -> usize {
        let shard = self.clusters.remove(cluster).and_then(|id| self.shards.get_mut(&id));
        usize::from(shard.is_some_and(|shard| shard.clusters.remove(cluster)))
    }
}
