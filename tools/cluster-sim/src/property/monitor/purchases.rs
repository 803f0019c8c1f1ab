//! Checks that every purchase has a cause, and that its machine is used.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::{UnixNanos, keys};

use super::{Monitor, PROCESS_WAS_DOWN, RACE, STALENESS};
use crate::class::MachineClass;
use crate::coverage::{self, Excuse};
use crate::kube::Cluster;
use crate::kube::objects::{Node, Pod};
use crate::property::scenario::HOPELESS;
use crate::property::{Rule, Violation, pools};
use crate::provider::Slot;
use crate::world::World;

/// What a machine was bought to replace.
#[derive(Debug, Default, Clone)]
pub(super) struct Replacement {
    /// The nodes for which a machine of its price was requested.
    nodes: Vec<String>,
    /// Their pods at that time.
    pods: BTreeSet<String>,
}

impl Replacement {
    /// The latest of some times by node that concerns one of its nodes.
    pub(super) fn latest(&self, times: &BTreeMap<String, UnixNanos>) -> Option<UnixNanos> {
        self.nodes.iter().filter_map(|node| times.get(node)).max().copied()
    }

    fn present_pods<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = &'a Pod> {
        let pods = self.nodes.iter().flat_map(|node| cluster.pods_on(node));
        pods.filter(|pod| pod.is_workload() && pod.is_active())
    }
}

impl Monitor {
    /// Notes the replacements that the last roll-ups ask for.
    pub(super) fn read_requests(&mut self, world: &World) {
        for (at, requests) in world.shards.iter().flatten().flat_map(|shard| &shard.replacements) {
            let memory = &mut self.clusters[*at];
            let limit = requests.iter().map(|(limit, _)| *limit).reduce(f64::max);
            memory
                .asked
                .retain(|(before, seen)| Some(*before) > limit && world.now.since(*seen) <= STALENESS);
            memory.asked.extend(limit.map(|limit| (limit, world.now)));
            for (limit, machines) in requests {
                memory.asked_for.extend(machines.iter().map(|id| (id.clone(), (*limit, world.now))));
            }
        }
    }

    /// What a machine of this price may have been bought to replace.
    fn replacement(&self, world: &World, at: usize, price: f64) -> Replacement {
        let asked = self.clusters[at].asked_for.iter();
        let asked =
            asked.filter(|(_, (limit, seen))| price <= limit + 1e-9 && self.may_believe(world, *seen));
        let nodes = asked.filter_map(|(id, _)| world.provider.slots.get(id.as_str())?.node()).collect();
        let found = Replacement { nodes, pods: BTreeSet::new() };
        let pods = found.present_pods(&world.sites[at].cluster).map(|pod| pod.name().to_owned()).collect();
        Replacement { pods, ..found }
    }

    /// Whether a node of the cluster is due or in a pool of lower weight, or all of them cost a fifteenth more than a machine
    /// of this price.
    fn may_replace(&self, world: &World, at: usize, machine: &str, price: f64) -> bool {
        let others = || world.provider.bound_to(at).filter(|other| other.machine.id.as_str() != machine);
        others().map(|other| other.class.price_per_hour).sum::<f64>() * 15.0 / 16.0 > price
            || others().filter_map(Slot::node).any(|node| self.renewals.may_be_due(&node))
            || world
                .provider
                .slots
                .get(machine)
                .is_some_and(|slot| !pools::nodes_of_lower_weight(world, slot).is_empty())
    }

    /// Excuses a decision about a machine that may be older than a change of its pool, or of one whose nodes that pool has
    /// adopted.
    pub(super) fn pool_may_be_old(&self, world: &World, at: usize, slot: &Slot) -> Excuse {
        let (memory, pool) = (&self.clusters[at], pools::name_of(world, slot));
        let members = world
            .provider
            .bound_to(at)
            .filter(|other| pools::name_of(world, other) == pool || pools::is_orphan(world, at, other));
        let names = members.filter_map(|one| one.labels.get(keys::POOL).map(String::as_str)).chain(pool);
        let changed = names.filter_map(|name| memory.changed.get(name)).max().copied();
        // It was bought before the cluster's first pool.
        let changed = changed.max(pool.is_none().then_some(memory.pools_changed));
        (changed.is_some_and(|at| self.may_believe(world, at)), "its pool has just changed")
    }

    pub(super) fn judge_purchase(
        &mut self,
        world: &World,
        at: usize,
        machine: &str,
    ) -> Result<(), Violation> {
        let price = world.provider.slots.get(machine).map_or(0.0, |slot| slot.class.price_per_hour);
        let memory = &self.clusters[at];
        let is_replacement = memory.asked.iter().any(|(limit, _)| price <= limit + 1e-9)
            && self.may_replace(world, at, machine, price);
        let was_wanted =
            memory.pending.values().chain(&memory.reserved.1).any(|seen| world.now.since(*seen) <= STALENESS);
        if is_replacement {
            let replacement = self.replacement(world, at, price);
            self.clusters[at].replacements.insert(machine.to_owned(), replacement);
            self.last_replacement = world.now;
        }
        if let Some(slot) = world.provider.slots.get(machine) {
            self.clusters[at]
                .pools
                .insert(machine.to_owned(), pools::name_of(world, slot).unwrap_or_default().to_owned());
            let is_replacing = !self.clusters[at].asked.is_empty();
            pools::judge_purchase(
                world,
                at,
                slot,
                (is_replacement, is_replacing),
                self.pool_may_be_old(world, at, slot),
            )?;
        }
        let excuses = [(self.knowledge_may_be_old(world), PROCESS_WAS_DOWN)];
        let check = "a pod or a requested replacement needs the machine";
        Rule::PurchasesAreBounded.require(check, was_wanted || is_replacement, &excuses, || {
            format!("{machine} joins c{at}, where nothing needs it")
        })
    }

    /// Counts a machine that is released without ever having held a pod against the phase that bought it.
    pub(super) fn judge_release(&mut self, world: &World, at: usize, machine: &str) {
        let (now, memory) = (world.now, &mut self.clusters[at]);
        let node = world.provider.slots.get(machine).and_then(Slot::node).unwrap_or_default();
        let replaced = memory.replacements.remove(machine);
        let (is_replacement, replaced) = (replaced.is_some(), replaced.unwrap_or_default());
        let is_tainted =
            |id: &str| world.provider.slots.get(id).is_some_and(|slot| slot.class.name == "dedicated");
        // Providers do not declare taints, so the cluster learns them from a node.
        let bought = memory.configured.get(machine).copied().unwrap_or_default();
        let is_due = self.renewals.may_be_due(&node);
        let pool = memory.pools.get(machine).cloned().unwrap_or_default();
        // A machine that never joined has shown neither its taints nor its size.
        let has_joined = memory.joined.contains_key(&node);
        let is_first_taint = is_tainted(machine)
            && has_joined
            && !is_due
            && bought < *memory.learned_taint.entry(pool.clone()).or_insert(now);
        if is_first_taint && memory.learned_taint.get(&pool) == Some(&now) {
            memory.first_tainted.insert(pool.clone(), machine.to_owned());
        }
        // A replacement by several machines needs all of them. One may be exchanged for a cheaper one while it is created.
        let is_partner = |at: UnixNanos| at <= bought.after(2 * RACE) && bought <= at.after(2 * RACE);
        let has_tainted_partner = memory.learned_taint.get(&pool).is_none_or(|at| bought < *at)
            && memory.configured.iter().any(|(id, at)| is_tainted(id) && is_partner(*at));
        let class = world.provider.slots.get(machine).map(|slot| &slot.class);
        let mut is_first_of = |class: &MachineClass| {
            has_joined
                && bought < *memory.learned_sizes.entry(format!("{pool}/{}", class.name)).or_insert(now)
        };
        let is_first_size = class.is_some_and(|class| !class.reserved.is_empty() && is_first_of(class));
        let cluster = &world.sites[at].cluster;
        let pod_limit =
            class.and_then(|class| class.resources.get("pods")?.parse().ok()).unwrap_or(usize::MAX);
        let lacks_slots = is_replacement
            && replaced.nodes.iter().any(|other| cluster.pods_on(other).count() > pod_limit)
            && class.is_some_and(|class| is_first_of(class));
        // Crashing pods are Ready now and then, and only then does their budget allow an eviction.
        let has_closed_budget = |(name, node): (&String, &Node)| {
            node.pod_lifetime.is_some()
                && replaced.nodes.contains(name)
                && cluster.pods_on(name).any(|pod| cluster.disruptions_allowed(pod) == Some(0))
        };
        let is_overtaken = replaced.pods
            != replaced.present_pods(cluster).map(|pod| pod.name().to_owned()).collect()
            || replaced.present_pods(cluster).any(|pod| {
                let changed =
                    memory.bound.get(pod.name()).copied().unwrap_or_default().max(memory.change_of(pod));
                bought < changed.after(STALENESS)
            })
            || (replaced.pods.is_empty() && !replaced.nodes.is_empty());
        let excuses = [
            (
                cluster.nodes.iter().any(has_closed_budget),
                "the budget of a due node's crashing pods has closed again",
            ),
            (lacks_slots, "the first machines of a type whose pod limit is not declared"),
            (is_first_size, "the first machines of a type that is smaller than declared"),
            (is_first_taint, "the cluster's first tainted machines"),
            (is_replacement && has_tainted_partner, "it was bought with the first tainted machine"),
            (is_due, "the user made it due"),
            (is_replacement && memory.rolled_out == bought, "a rollout stopped its pod at that moment"),
            // Open replacements are not saved, and a rollout starts again with one node. A machine that was created meanwhile is
            // configured as soon as the operator is back.
            (is_replacement && self.down_until.after(RACE) > bought, "a process restarted meanwhile"),
            // Room may have become free elsewhere, and the scheduler may prefer it.
            (
                replaced.latest(&memory.last_eviction).is_some_and(|at| at.after(STALENESS) > bought),
                "the pods of its node went elsewhere",
            ),
            // A program that sets no owner reference may recreate its pod, so the pod gets room like any other.
            (
                replaced.latest(&memory.ownerless_evicted) > Some(bought),
                "nothing recreated an ownerless pod of its node",
            ),
            (is_overtaken, "the pods that it was to take have changed"),
            // Its real size, its attach limits, and how its pods start show only once it has joined.
            (replaced.latest(&memory.kept) > Some(bought), "its replacement failed, and the node is kept"),
        ];
        let is_used = memory.joined.get(&node).is_none_or(|(_, used)| *used);
        let check = "a machine was used, or counts against its phase";
        let excuses = if is_used { &[][..] } else { &excuses };
        if coverage::judges(Rule::PurchasesAreBounded, check, excuses) && !is_used {
            // A cordon by the user keeps an unused machine beyond the phase that bought it.
            match memory.past_phases.iter_mut().find(|(end, _)| bought <= *end) {
                Some((_, allowed @ 1..)) => *allowed -= 1,
                _ => memory.unused_machines += 1,
            }
        }
    }

    /// Limits the unused machines of a phase to one per Unschedulable or reserved pod.
    pub(crate) fn end_phase(&mut self, world: &World) -> Result<(), Violation> {
        for (cluster, memory) in self.clusters.iter_mut().enumerate() {
            // A pod that still waits may get another trial of a type that was unsuitable, in each pool.
            let waiting = world.pending_pods(cluster).filter(|pod| !pod.name().starts_with(HOPELESS)).count();
            let waiting = waiting * pools::Pool::all(&world.sites[cluster].cluster).len();
            let (unused, pods) = (
                std::mem::take(&mut memory.unused_machines),
                std::mem::replace(&mut memory.unschedulable, waiting),
            );
            let reserved = std::mem::replace(&mut memory.reserved_pods, memory.reserved.0);
            let pods = pods + reserved;
            memory.past_phases.push((world.now, pods.saturating_sub(unused)));
            // The scheduler may bind a pod to another node while its machine boots.
            let excuses = [
                (unused <= pods, "one for each Pending pod"),
                (unused <= pods + reserved, "headroom may have moved to a cheaper machine"),
            ];
            Rule::PurchasesAreBounded.require(
                "a phase has no unused machine",
                unused == 0,
                &excuses,
                || format!("c{cluster} released {unused} unused machines for {pods} Unschedulable pods"),
            )?;
        }
        Ok(())
    }
}
