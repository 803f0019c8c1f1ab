//! Which clusters a shard may serve.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{ClusterId, Machine, UnixNanos};

use super::Ownership;
use crate::control::state::inventory::Inventory;
use crate::io::Refusal;
use crate::ownership::ClusterRecord;

/// A refusal is reported to the coordinator for this long. Operators try again sooner.
const REFUSAL_LIFETIME: Duration = Duration::from_secs(120);
const MAX_REFUSED: usize = 5_000;

impl Ownership {
    pub(crate) fn record_of(&self, cluster: &ClusterId) -> Option<&ClusterRecord> {
        self.state.extension.bound.get(cluster.as_str())
    }

    /// Whether the cluster's operator will say if the provider is right about a machine.
    pub(crate) fn has_evidence(&self, cluster: &ClusterId) -> bool {
        self.evidence.operator(cluster).is_some_and(|operator| operator.has_answered)
            || self.record_of(cluster).is_some_and(|record| record.has_evidence)
    }

    /// The cluster of each claimed machine that no List had in it, and for which a Get is outstanding.
    pub(crate) fn unverified_claims(&self) -> impl Iterator<Item = &ClusterId> {
        self.awaited.iter().filter_map(|id| self.evidence.claims.get(id))
    }

    pub(crate) fn has_given_up(&self, cluster: &ClusterId) -> bool {
        self.state.was_moved_here(cluster.as_str()) == Some(false)
    }

    pub(crate) fn has_adopted(&self, cluster: &ClusterId) -> bool {
        [&self.state, &self.durable.1]
            .iter()
            .all(|state| state.was_moved_here(cluster.as_str()) == Some(true))
    }

    /// A provider's record as this shard regards it. An adopted machine keeps the id of the shard that bound it.
    pub(crate) fn regard(&self, reported: &Arc<Machine>) -> Arc<Machine> {
        let is_adopted = reported.other_owner().is_some()
            && reported.cluster.as_ref().is_some_and(|cluster| self.has_adopted(cluster));
        if is_adopted {
            Arc::new(Machine { foreign: None, ..Machine::clone(reported) })
        } else {
            reported.clone()
        }
    }

    /// Whether a cluster that has reported here has machines only at another shard.
    pub(crate) fn is_served_elsewhere(&self, inventory: &Inventory, cluster: &ClusterId) -> bool {
        let is_bound = |id| inventory.machine(id).is_some_and(|machine| machine.cluster.is_some());
        self.bound_elsewhere.contains_key(cluster)
            && self.state.clusters.contains(cluster.as_str())
            && self.state.was_moved_here(cluster.as_str()).is_none()
            && !inventory.of(cluster).any(is_bound)
    }

    /// The shard that this one takes for the cluster's owner, if it is known to have been another's.
    pub(crate) fn presumed_owner(&self, cluster: &ClusterId) -> Option<&str> {
        let moved_to = self.state.extension.moves.get(cluster.as_str()).map(|owner| owner.shard.as_str());
        moved_to.or_else(|| self.bound_elsewhere.get(cluster).map(|owner| &**owner))
    }

    /// Why the cluster may not have a session. Served without its machines, it would get a second set.
    pub(crate) fn refusal(&self, cluster: &ClusterId) -> Option<Refusal> {
        let (id, owner) = (&self.settings.id, self.presumed_owner(cluster)?);
        let message = match self.state.was_moved_here(cluster.as_str()) {
            Some(true) if self.has_adopted(cluster) && !self.arriving.contains(cluster) => return None,
            Some(true) => format!("shard {id} is taking over the machines of cluster {cluster}; try again"),
            Some(false) => {
                format!(
                    "cluster {cluster} has moved to shard {owner}; set the operator's --shard-addr to that shard"
                )
            }
            None if self.serves(cluster) => return None,
            None => {
                let remedy = match self.settings.report_interval {
                    Some(_) => format!("run `bigfleet ctl move-cluster --cluster {cluster} --to {id}`"),
                    None => format!("restart shard {id} with --adopt-machines-of={owner}"),
                };
                format!(
                    "the machines of cluster {cluster} belong to shard {owner}; point the operator's --shard-addr \
                     at that shard, or {remedy}"
                )
            }
        };
        let moved_away =
            self.state.extension.moves.get(cluster.as_str()).filter(|_| self.has_given_up(cluster));
        Some(Refusal { message, redirect: moved_away.map(|owner| owner.address.clone()).unwrap_or_default() })
    }

    /// Tells the coordinator that the cluster asks for this shard.
    pub(crate) fn note_refused(&mut self, now: UnixNanos, cluster: &ClusterId) {
        if self.refused.len() < MAX_REFUSED || self.refused.contains_key(cluster) {
            self.reporting.has_news |= self.refused.insert(cluster.clone(), now).is_none();
        }
    }

    pub(crate) fn expire_refusals(&mut self, now: UnixNanos) {
        let mut refused = std::mem::take(&mut self.refused);
        refused.retain(|cluster, at| now.since(*at) < REFUSAL_LIFETIME && self.refusal(cluster).is_some());
        self.refused = refused;
    }
}
