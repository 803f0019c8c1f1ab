//! Checks the decision to remove a node.

use super::{ANNOTATED, Monitor, STALENESS, protection};
use crate::kube::objects::Pod;
use crate::property::pools;
use crate::property::{Rule, Violation};
use crate::provider::Slot;
use crate::world::World;

impl Monitor {
    /// Checks a node that the operator has just cordoned, and that is neither preempted nor interrupted.
    pub(super) fn judge_cordon(&self, world: &World, at: usize, node: &str) -> Result<(), Violation> {
        let cluster = &world.sites[at].cluster;
        let Some(slot) = world.provider.bound_to(at).find(|slot| slot.is_in_use_as(node)) else {
            return Ok(());
        };
        if !cluster.nodes.get(node).is_some_and(|node| node.kubelet_runs) {
            return Ok(());
        }
        let is_paused = self.paused_since.is_some_and(|since| world.now.since(since) > STALENESS);
        Rule::ScaleDownIsHarmless.require("a pause stops removals", !is_paused, &[], || {
            format!("{node} is cordoned while the shard is paused")
        })?;
        let old = self.pool_may_be_old(world, at, slot);
        pools::judge_minimum(
            world,
            slot,
            &self.cordoned_by_user,
            self.renewals.requested.contains(node),
            old,
        )?;
        if self.renewals.may_be_due(node) { Ok(()) } else { pools::judge_orphan(world, at, slot, old) }
    }

    /// Only the end of its host overrides a pod's annotation.
    pub(super) fn judge_forced_eviction(
        &self,
        world: &World,
        at: usize,
        name: &str,
        node: &str,
    ) -> Result<(), Violation> {
        let cluster = &world.sites[at].cluster;
        let works = cluster.nodes.get(node).is_some_and(|node| node.kubelet_runs && node.is_ready());
        let Some(pod) = cluster.pods.get(name).filter(|_| works && !self.renewals.interrupted.contains(node))
        else {
            return Ok(());
        };
        Rule::ScaleDownIsHarmless.require(
            "a preemption spares protected pods",
            protection(pod) != Some(ANNOTATED),
            &[],
            || format!("{name} is preempted although {ANNOTATED}"),
        )
    }

    /// A forced drain is acceptable only for a broken or empty node, or if a higher-priority pod is waiting.
    pub(super) fn judge_preemption(&self, world: &World, at: usize, machine: &str) -> Result<(), Violation> {
        let cluster = &world.sites[at].cluster;
        let node = world.provider.slots.get(machine).and_then(Slot::node).unwrap_or_default();
        if self.renewals.interrupted.contains(&node) {
            return Ok(());
        }
        let is_known = |pod: &&Pod| {
            self.clusters[at].bound.get(pod.name()).is_some_and(|at| world.now.since(*at) > STALENESS)
        };
        let victims =
            cluster.pods_on(&node).filter(|pod| pod.is_workload() && pod.is_active()).filter(is_known);
        let Some(highest) = victims.map(Pod::priority).max() else { return Ok(()) };
        let waiting = self.clusters.iter().flat_map(|memory| &memory.pending);
        let seen = waiting.filter(|(priority, _)| **priority > highest).map(|(_, seen)| *seen).max();
        let is_right = seen.is_some_and(|seen| world.now.since(seen) <= STALENESS)
            || !cluster.nodes.get(&node).is_some_and(|node| node.kubelet_runs);
        let was_waiting = seen.is_some_and(|seen| self.may_believe(world, seen));
        let excuses = [(was_waiting, "a higher priority waited when a process went down")];
        Rule::ScaleDownIsHarmless.require("a forced drain has a reason", is_right, &excuses, || {
            format!("{machine} is preempted, but no pod above priority {highest} waits")
        })
    }
}
