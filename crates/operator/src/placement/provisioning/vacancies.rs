//! Nodes that have just joined or lost their last pod.
//!
//! The scheduler then retries the waiting pods, and prefers such a node to the one in the plan. If the node were
//! reported as empty meanwhile, any priority could preempt it, with the pod that has just arrived.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use crate::placement::assignments::{Assignment, Assignments, Owner};
use crate::placement::model::cluster::{Cluster, NodeState};
use crate::placement::model::requests::Importance;

/// The scheduler's longest default back-off.
const RETRY_WITHIN: Duration = Duration::from_secs(10);

/// Keeps these nodes while any pending pod has room. `changed` are the managed nodes that may have become vacant.
pub(super) fn hold<'n>(
    now: UnixNanos,
    cluster: &Cluster,
    table: &mut Assignments,
    changed: impl Iterator<Item = &'n Arc<str>>,
) {
    let pending = table.all(|owner| matches!(owner, Owner::Nominated | Owner::Pending));
    let Some(highest) = Importance::highest(pending.filter_map(|one| one.importance)) else { return };
    let is_vacant = |node: &&NodeState| {
        let opened = node.schedulable_since.and(node.schedulable_since.max(node.jobs.changed));
        opened.is_some_and(|at| now.since(at.max(node.pods_changed)) < RETRY_WITHIN)
            && !cluster.has_workload(node)
            && !table.expects_pods(&node.name)
    };
    let mut names = BTreeSet::from_iter(changed.cloned());
    names.extend(table.of(&Owner::Vacant).iter().map(|one| one.node.clone()));
    let vacant = names.iter().filter_map(|name| cluster.nodes.get(name)).filter(is_vacant);
    let held =
        vacant.map(|node| Assignment { importance: Some(highest), ..Assignment::without_pod(&node.name) });
    table.assign(Owner::Vacant, held.collect());
}
