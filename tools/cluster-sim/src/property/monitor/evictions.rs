//! Checks each eviction, and where the successor of the evicted pod is bound.

use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::{EMPTY_LIMIT, HOLD, Monitor, RACE, protection, services, slot_of, successor_key};
use crate::kube::filter::View;
use crate::kube::objects::{Node, Pod};
use crate::property::{Rule, Violation, pools, preferences, violated};
use crate::time::seconds;
use crate::world::World;

/// How long the new nodes of a merge are kept for a node that is blocked.
const MERGE_WAITS: Duration = seconds(600);

impl Monitor {
    pub(super) fn judge_eviction(
        &mut self,
        world: &World,
        at: usize,
        name: &str,
        node: &str,
    ) -> Result<(), Violation> {
        let cluster = &world.sites[at].cluster;
        let is_alive = cluster.nodes.get(node).is_some_and(|node| node.kubelet_runs);
        let Some(pod) = cluster.pods.get(name).filter(|_| is_alive) else { return Ok(()) };
        // A pool's `terminationGracePeriod` ends the protections of pods, and nothing else.
        if let Some(why) = protection(pod).filter(|_| !self.renewals.is_overdue(node)) {
            return violated(Rule::ScaleDownIsHarmless, format!("{name} is evicted although {why}"));
        }
        let memory = &mut self.clusters[at];
        memory.evictions.check(cluster, pod, world.now.since(memory.change_of(pod)) <= RACE)?;
        if pod.ready && self.renewals.may_be_due(node) {
            services::judge_rollout(cluster, memory, pod, self.renewals.drifted.unwrap_or_default())?;
        } else if pod.ready {
            services::judge_saving(world, cluster, memory, pod)?;
        }
        let was_met = memory.met_at_cordon.remove(pod.name()).flatten();
        memory.was_met.extend(successor_key(pod).map(|key| (key.to_owned(), was_met)));
        if let Some((owner, (_, replicas))) = pod.owner_uid().zip(cluster.scale_of(pod)) {
            if self.renewals.may_be_due(node)
                && was_met.is_some()
                && !preferences::can_be_bought(world, at, pod)
            {
                memory.lacked_machine.insert(owner.to_owned(), world.now);
            }
            let moved = memory.moved.entry(owner.to_owned()).or_default();
            *moved += 1.0 / f64::from(replicas.max(1));
            // A workload that has been moved three times is left alone for an hour.
            if *moved > 2.99 {
                self.busy_until = self.busy_until.max(world.now.after(HOLD));
            }
        }
        memory.evicted.extend(successor_key(pod).map(|owner| (owner.to_owned(), world.now)));
        successor_key(pod)
            .into_iter()
            .for_each(|key| *memory.unreplaced.entry(key.to_owned()).or_default() += 1);
        match pod.owner_uid() {
            Some(_) => memory.last_eviction.insert(node.to_owned(), world.now),
            None => memory.ownerless_evicted.insert(node.to_owned(), world.now),
        };
        let price = |node: &str| slot_of(world, node).map_or(0.0, |slot| slot.class.price_per_hour);
        // An empty node at half the price or less may be the replacement that this eviction makes use of. One for a due
        // node or a merge may cost more, and have to wait.
        let skipped = memory.empty_since.iter().find(|(empty, since)| {
            world.now.since((**since).max(self.down_until)) > EMPTY_LIMIT && 2.0 * price(empty) > price(node)
        });
        memory.evicted_from.retain(|(at, _)| world.now.since(*at) <= EMPTY_LIMIT);
        let was_destination = skipped.is_some_and(|(empty, _)| {
            memory.evicted_from.iter().any(|(_, other)| 2.0 * price(empty) <= *other)
        });
        let worth = if self.renewals.may_be_due(node) { f64::INFINITY } else { price(node) };
        memory.evicted_from.push((world.now, worth));
        let is_merging =
            memory.merged.iter().any(|name| cluster.nodes.get(name).is_some_and(Node::is_cordoned))
                || memory.merge_cancelled.is_some_and(|at| world.now.since(at) <= RACE)
                || world.shards.iter().flatten().any(|one| one.offers_replaced_node.get(&at) == Some(&true));
        let replacement = skipped
            .and_then(|(empty, _)| slot_of(world, empty))
            .filter(|slot| memory.replacements.contains_key(slot.machine.id.as_str()));
        let sources = replacement.and_then(|slot| memory.replacements.get(slot.machine.id.as_str()));
        let kept = sources.and_then(|sources| sources.latest(&memory.kept));
        let excuses = [
            (
                replacement.is_some_and(|slot| pools::nodes_of_lower_weight(world, slot).contains(node)),
                "it was bought for a return to its pool",
            ),
            (
                kept.is_some_and(|at| world.now.since(at) <= MERGE_WAITS + EMPTY_LIMIT),
                "it was bought for a merge, and waits for a node whose drain was cancelled",
            ),
            (
                replacement.is_some()
                    && world
                        .shards
                        .iter()
                        .flatten()
                        .any(|one| one.replacements.get(&at).is_some_and(|asked| !asked.is_empty())),
                "other machines of its replacement are joining",
            ),
            (self.renewals.has_due_node(cluster), "a node of the cluster is due"),
            (is_merging, "a merge is under way"),
            (was_destination, "it was kept for the pods of a due node, or one of twice its price"),
            (
                memory.pending.values().any(|seen| world.now.since(*seen) <= EMPTY_LIMIT),
                "it may be kept for a Pending pod",
            ),
        ];
        Rule::ScaleDownIsHarmless.require("empty nodes go first", skipped.is_none(), &excuses, || {
            format!("{name} is evicted while {} is empty", skipped.map_or("", |(empty, _)| empty))
        })
    }

    /// Checks the successor of an evicted pod when it is bound.
    pub(super) fn judge_preference(
        &self,
        world: &World,
        at: usize,
        pod: &Pod,
        evicted: UnixNanos,
    ) -> Result<(), Violation> {
        let (cluster, memory) = (&world.sites[at].cluster, &self.clusters[at]);
        let Some(cordoned) = successor_key(pod).and_then(|key| *memory.was_met.get(key)?) else {
            return Ok(());
        };
        let mut replicas = cluster.pods.values().filter(|other| other.owner_uid() == pod.owner_uid());
        // The spread is complete only once all replicas have been recreated.
        if replicas.any(|other| other.node().is_none()) || preferences::awaits_replica(cluster, pod) {
            return Ok(());
        }
        let lacked_machine = pod.owner_uid().and_then(|owner| memory.lacked_machine.get(owner));
        let is_misplaced = |other: &Pod| {
            other.owner_uid() == pod.owner_uid()
                && other.created >= cordoned
                && preferences::is_misplaced(cluster, other)
        };
        // The scheduler places a new replica without counting the terminating ones.
        let is_added = |other: &Pod| {
            other.owner_uid() == pod.owner_uid()
                && other.created >= cordoned
                && memory.newcomers.contains(other.name())
                && !memory.was_met.contains_key(other.name())
        };
        let [workload, target, node] = self.changes_since(cluster, at, pod, evicted);
        let excuses = [
            workload,
            target,
            node,
            (
                !preferences::could_be_met(&View::of(cluster), pod)
                    && preferences::could_be_met(&memory.view_at(cluster, evicted), pod),
                "a pod that was created since took the room that keeps it",
            ),
            // A due node has to go even if that breaks a preference.
            (
                lacked_machine.is_some_and(|at| at.after(pod.grace()) >= cordoned),
                "no machine could keep it for a replica of a due node",
            ),
            // The scheduler weighs a preference against free resources, and a spread counts less the more replicas there are.
            (cluster.pods.values().any(is_misplaced), "the scheduler passed over a node that keeps it"),
            (cluster.pods.values().any(is_added), "a replica was added during the drain"),
        ];
        Rule::ScaleDownIsHarmless.require(
            "a preference stays met",
            preferences::is_met(cluster, pod),
            &excuses,
            || format!("{} breaks a preference that was met before the eviction", pod.name()),
        )
    }
}
