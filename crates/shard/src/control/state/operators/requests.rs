//! Bootstrap requests and reclaim instructions that wait for an operator's answer. They hold no worker.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::{ClusterId, MachineId, UnixNanos};

use crate::control::state::inventory::operation::Stage;

/// Unanswered requests delay new actions for at most this long. Without a delay, a large backlog would ask
/// thousands of operators at once, and their blobs would expire while waiting for a worker.
const BURST: Duration = Duration::from_millis(20);

/// The open requests.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    by_id: BTreeMap<String, (ClusterId, MachineId)>,
    by_cluster: BTreeMap<ClusterId, Vec<MachineId>>,
    /// Acknowledged instructions whose evictions have not ended. They can take minutes, so they do not count
    /// against a cluster's limit of open requests.
    pub(crate) evicting: BTreeMap<String, MachineId>,
    /// Clusters of which a request ended since [`Self::take_answered`].
    answered: Vec<ClusterId>,
    burst_start: UnixNanos,
    /// Requests sent since `burst_start`, less the answers since then.
    burst: usize,
}

impl Requests {
    pub(crate) fn insert(&mut self, now: UnixNanos, id: String, cluster: ClusterId, machine: MachineId) {
        if now.since(self.burst_start) >= BURST {
            (self.burst_start, self.burst) = (now, 0);
        }
        self.burst += 1;
        self.by_cluster.entry(cluster.clone()).or_default().push(machine.clone());
        self.by_id.insert(id, (cluster, machine));
    }

    /// The machine that a request to this cluster is about.
    pub(crate) fn machine(&self, id: &str, cluster: &ClusterId) -> Option<&MachineId> {
        self.by_id.get(id).filter(|(asked, _)| asked == cluster).map(|(_, machine)| machine)
    }

    pub(crate) fn remove(&mut self, id: &str) {
        let Some((cluster, machine)) = self.by_id.remove(id) else { return };
        self.burst = self.burst.saturating_sub(1);
        if let Some(machines) = self.by_cluster.get_mut(&cluster) {
            machines.retain(|other| *other != machine);
            if machines.is_empty() {
                self.by_cluster.remove(&cluster);
            }
        }
        self.answered.push(cluster);
    }

    /// Drops the request that a stage waits for; its answer will be ignored.
    pub(crate) fn cancel(&mut self, stage: &Stage) {
        match stage {
            Stage::Blob { request: id, .. } | Stage::Instructed { instruction: id } => self.remove(id),
            Stage::Evicting { instruction } => drop(self.evicting.remove(instruction)),
            Stage::Call { .. } | Stage::Poll(_) => {}
        }
    }

    /// The machines that wait for a cluster's operator, in the order of asking.
    pub(crate) fn of(&self, cluster: &ClusterId) -> &[MachineId] {
        self.by_cluster.get(cluster).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    pub(crate) fn take_answered(&mut self) -> Vec<ClusterId> {
        std::mem::take(&mut self.answered)
    }

    /// Until when no action should start because `limit` requests were just sent.
    pub(crate) fn paused_until(&self, now: UnixNanos, limit: usize) -> Option<UnixNanos> {
        Some(self.burst_start.after(BURST)).filter(|until| self.burst >= limit && *until > now)
    }
}
