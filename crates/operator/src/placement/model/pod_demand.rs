//! Takes demand from pods directly. A pod that counts has a request under its own uid, which exists only in memory.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::UnixNanos;

use super::cluster::Cluster;
use super::io::Config;
use super::matching::selects;
use super::objects::Pod;
use crate::objects::{CapacityRequest, Uid};

/// A pod's new demand, or `None` if it has stopped counting.
pub(crate) type Change = (Uid, Option<Arc<CapacityRequest>>);

#[derive(Debug, Default)]
pub(crate) struct PodDemand {
    /// Terminating pods by the time at which they stop counting.
    expiring: BTreeSet<(UnixNanos, Uid)>,
    /// Changes that the core has not added to the aggregate yet.
    pub(crate) changes: Vec<Change>,
}

impl PodDemand {
    /// Re-evaluates a pod that has changed or is gone.
    pub(crate) fn update(&mut self, now: UnixNanos, config: &Config, cluster: &mut Cluster, uid: &Uid) {
        if !config.pod_demand {
            return;
        }
        let pod = cluster.pods.get(uid).map(|pod| &pod.pod);
        let end = pod.and_then(|pod| pod.deletion).map(|at| at.after(config.terminating_grace));
        let counting = pod.filter(|pod| is_served(config, cluster, pod) && end.is_none_or(|end| now < end));
        match counting.and_then(|pod| pod.spec.demand.clone()) {
            Some(request) => {
                self.expiring.extend(end.map(|end| (end, uid.clone())));
                cluster.requests.put(uid, &request, uid);
                self.changes.push((uid.clone(), Some(request)));
            }
            None => self.changes.extend(cluster.requests.remove(uid).map(|uid| (uid, None))),
        }
    }

    /// Re-evaluates the pods of a node that has entered or left the unmanaged ones.
    pub(crate) fn update_node(&mut self, now: UnixNanos, config: &Config, cluster: &mut Cluster, node: &str) {
        let pods = cluster.nodes.get(node).map(|node| node.pods.clone()).unwrap_or_default();
        pods.iter().for_each(|uid| self.update(now, config, cluster, uid));
    }

    /// Withdraws the demand of pods that have been terminating for too long.
    pub(crate) fn expire(&mut self, now: UnixNanos, config: &Config, cluster: &mut Cluster) {
        while self.expiring.first().is_some_and(|(end, _)| *end <= now)
            && let Some((_, uid)) = self.expiring.pop_first()
        {
            self.update(now, config, cluster, &uid);
        }
    }
}

/// Whether a node is in [`Config::unmanaged_nodes`].
pub(crate) fn is_unmanaged(config: &Config, cluster: &Cluster, node: &str) -> bool {
    cluster.node(node).is_some_and(|(_, node)| selects(config.unmanaged_nodes.as_ref(), &node.labels))
}

/// Whether a pod runs on a node of the fleet, or waits for one.
fn is_served(config: &Config, cluster: &Cluster, pod: &Pod) -> bool {
    match &pod.node {
        Some(node) => !is_unmanaged(config, cluster, node),
        None => !pod.gated && pod.deletion.is_none(),
    }
}
