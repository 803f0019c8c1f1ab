//! Nodes that have just joined or lost their last pod.
//!
//! The scheduler then retries the waiting pods, and prefers such a node to the one in the plan. If the node were
//! reported as empty meanwhile, any priority could preempt it, with the pod that has just arrived.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use crate::placement::model::cluster::{ByNode, Cluster};
use crate::placement::model::machines::Machines;
use crate::placement::model::requests::Importance;

/// The scheduler's longest default back-off.
const RETRY_WITHIN: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct Vacancies(BTreeSet<Arc<str>>);

impl Vacancies {
    /// Adds these nodes to `expected` while the plan has `assigned` pods to any node, and marks their machines as changed.
    pub(crate) fn hold(
        &mut self,
        now: UnixNanos,
        cluster: &Cluster,
        machines: &mut Machines,
        assigned: &ByNode<Importance>,
        expected: &mut ByNode<Importance>,
    ) {
        std::mem::take(&mut self.0).iter().for_each(|node| machines.touch(node));
        let Some(highest) =
            assigned.values().copied().reduce(|all, one| all.max(one.priority, one.penalties))
        else {
            return;
        };
        let changed =
            machines.changed.iter().filter_map(|id| cluster.nodes.get(machines.all.get(id)?.node.as_ref()?));
        for node in changed.filter(|node| !cluster.has_workload(node)) {
            let opened = node.schedulable_since.and(node.schedulable_since.max(node.jobs.changed));
            if opened.is_some_and(|at| now.since(at.max(node.pods_changed)) < RETRY_WITHIN) {
                expected.entry(node.name.clone()).or_insert(highest);
                self.0.insert(node.name.clone());
            }
        }
    }
}
