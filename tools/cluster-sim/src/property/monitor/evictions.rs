//! Checks each eviction, and where the successor of the evicted pod is bound.

use super::{EMPTY_LIMIT, HOLD, Monitor, RACE, protection, services, slot_of, successor_key};
use crate::kube::objects::Pod;
use crate::property::{Rule, Violation, preferences, violated};
use crate::world::World;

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
        let is_repeated =
            memory.evictions.check(cluster, pod, world.now.since(memory.change_of(pod)) <= RACE)?;
        if pod.ready && self.renewals.may_be_due(node) {
            services::judge_rollout(cluster, memory, pod, self.renewals.drifted.unwrap_or_default())?;
        } else if pod.ready {
            services::judge_saving(world, cluster, memory, pod)?;
        }
        let was_met = memory.met_at_cordon.remove(pod.name()).unwrap_or(false);
        memory.was_met.extend(successor_key(pod).map(|key| (key.to_owned(), was_met)));
        if let Some((owner, (_, replicas))) = pod.owner_uid().zip(cluster.scale_of(pod)) {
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
        let price = |node: &str| slot_of(world, node).map_or(0.0, |slot| slot.class.price_per_hour);
        // An empty node at half the price or less may be the replacement that this eviction makes use of.
        let skips_empty_node = memory.empty_since.iter().any(|(empty, since)| {
            world.now.since((*since).max(self.down_until)) > EMPTY_LIMIT && 2.0 * price(empty) > price(node)
        });
        self.waste.extra_evictions += usize::from(is_repeated || skips_empty_node);
        Ok(())
    }

    /// Adds the successor of an evicted pod to the waste if it breaks a preference that was met.
    pub(super) fn count_preference(&mut self, world: &World, at: usize, pod: &Pod) {
        let (cluster, memory) = (&world.sites[at].cluster, &self.clusters[at]);
        let was_met = successor_key(pod).is_some_and(|key| memory.was_met.get(key) == Some(&true));
        let mut replicas = cluster.pods.values().filter(|other| other.owner_uid() == pod.owner_uid());
        // The spread is complete only once all replicas have been recreated.
        if was_met
            && replicas.all(|other| other.node().is_some())
            && !preferences::awaits_replica(cluster, pod)
        {
            self.waste.broken_preferences += usize::from(!preferences::is_met(cluster, pod));
        }
    }
}
