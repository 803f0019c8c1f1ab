//! Checks that every purchase has a cause, and that machines are not bought in vain again and again.

use std::time::Duration;

use bigfleet_types::keys;

use super::{Monitor, PROCESS_WAS_DOWN, STALENESS};
use crate::coverage::Excuse;
use crate::property::{Rule, Violation, pools};
use crate::provider::Slot;
use crate::time::seconds;
use crate::world::World;

/// Machines that were bought within this time of each other are one attempt.
const ONE_ATTEMPT: Duration = seconds(30);
/// More attempts than this in an hour, whose machines all go unused, are a loop. Each pool may have to learn the taints and
/// the size of several types.
const MOST_USELESS_ATTEMPTS: usize = 8;

impl Monitor {
    /// Notes the replacements that the last roll-ups ask for.
    pub(super) fn read_requests(&mut self, world: &World) {
        for (at, limits) in world.shards.iter().flatten().flat_map(|shard| &shard.replacements) {
            let memory = &mut self.clusters[*at];
            let limit = limits.iter().copied().reduce(f64::max);
            memory
                .asked
                .retain(|(before, seen)| Some(*before) > limit && world.now.since(*seen) <= STALENESS);
            memory.asked.extend(limit.map(|limit| (limit, world.now)));
        }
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

    /// Adds a machine that is released without ever having held a pod to the waste.
    pub(super) fn judge_release(&mut self, world: &World, at: usize, machine: &str) -> Result<(), Violation> {
        let (now, memory) = (world.now, &mut self.clusters[at]);
        let Some(slot) = world.provider.slots.get(machine) else { return Ok(()) };
        let (node, bought) =
            (slot.node().unwrap_or_default(), memory.configured.get(machine).copied().unwrap_or(now));
        let Some((_, is_used)) = memory.joined.get(&node) else { return Ok(()) };
        // Providers do not declare taints, so the cluster learns them from a node.
        let pool = memory.pools.get(machine).cloned().unwrap_or_default();
        if slot.class.name == "dedicated"
            && !self.renewals.may_be_due(&node)
            && *memory.learned_taint.entry(pool.clone()).or_insert(now) == now
        {
            memory.first_tainted.insert(pool, machine.to_owned());
        }
        // A machine for headroom or a minimum has served without a pod.
        if *is_used || memory.reserved.1.is_some_and(|until| until >= bought) {
            return Ok(());
        }
        self.waste.unused_cents +=
            (slot.cents() * usize::try_from(now.since(bought).as_secs()).unwrap_or(0)).div_ceil(3600);
        let attempts = &mut memory.useless_attempts;
        attempts.retain(|other| {
            now.since(*other) < seconds(3600) && bought.since(*other).max(other.since(bought)) > ONE_ATTEMPT
        });
        attempts.push(bought);
        Rule::PurchasesAreBounded.require(
            "machines are not bought in vain in a loop",
            attempts.len() <= MOST_USELESS_ATTEMPTS,
            &[],
            || {
                format!(
                    "c{at} has bought machines in vain {} times within an hour, last {machine}",
                    attempts.len()
                )
            },
        )
    }
}
