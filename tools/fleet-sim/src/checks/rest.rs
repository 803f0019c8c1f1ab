//! Checks the fleet once it is at rest.

use bigfleet_cluster_sim::World;
use bigfleet_coordinator::state::State;
use bigfleet_types::{Machine, keys};

use super::{Checks, Rule, Violation, cluster_of, has_host, machines_of};
use crate::admin::{Admin, RACK};
use crate::link::Link;
use crate::scenario::{index_of, shard_id};

impl Checks {
    /// `shards` has the shard of each cluster.
    pub(crate) fn at_rest(
        &self,
        world: &mut World,
        (admin, state): (&Admin<'_>, &State),
        links: &[Link],
        shards: &[usize],
        spare_quota: bool,
    ) -> Result<(), Violation> {
        let machines: Vec<_> = world.provider_machines().cloned().collect();
        // A lent machine counts against the shares of both shards.
        let mut hosts: Vec<_> = links.iter().map(|link| link.status.lent).collect();
        for machine in &machines {
            let holders = self.holders(world, &machine.id, false);
            let owner = cluster_of(machine).map(|cluster| shard_id(shards[cluster]));
            let is_right = holders.len() == 1 && owner.iter().all(|owner| *owner == holders[0]);
            Rule::SingleOwner.require("at rest a machine has one owner", is_right, || {
                format!("at rest, {holders:?} have {}", machine.id)
            })?;
            hosts[index_of(&holders[0])] += usize::from(has_host(machine));
            let known = world.shard(index_of(&holders[0])).and_then(|control| control.machine(&machine.id));
            let bill = |one: &Machine| has_host(one).then(|| (one.price, one.cluster.clone()));
            let (known, real) = (known.and_then(bill), bill(machine));
            Rule::QuotaIsConserved.require("at rest the shard has the true bill", known == real, || {
                format!("{} is billed as {real:?}, and its shard has {known:?}", machine.id)
            })?;
        }
        let policy = &self.policy.latest;
        for (at, cluster) in self.clusters.iter().enumerate() {
            let is_below_share = policy.share.is_none_or(|share| hosts[shards[at]] < share as usize);
            let may_buy = spare_quota && is_below_share;
            let is_free = |machine: &&Machine| machine.cluster.is_none() && (has_host(machine) || may_buy);
            let limit = policy.rules(at).limit.map_or(usize::MAX, |limit| limit as usize);
            let (running, pods) = (world.running(at), cluster.pods.latest.total().min(limit));
            let describe = |machine: Option<&Machine>| {
                let id = machine.map(|machine| machine.id.as_str()).unwrap_or_default();
                format!("{running} of {pods} pods run in c{at}, which could have {id}")
            };
            let free = machines.iter().find(is_free).filter(|_| running < pods);
            Rule::DemandIsServed.require(
                "at rest no machine is free for a waiting pod",
                free.is_none(),
                || describe(free),
            )?;
            if running >= pods || !is_below_share {
                continue;
            }
            // After its drain such a machine would leave the shard, which so cannot keep it for the higher priority.
            let is_stray = |(owner, machine): &(usize, &Machine)| {
                let shard = shards[*owner];
                domain_owner(state, machine) != Some(shard)
                    && !links[shard].status.borrowed.iter().any(|id| id == machine.id.as_str())
            };
            let victim = self.victims(world, at).min_by_key(is_stray);
            let is_stray = victim.as_ref().is_some_and(is_stray);
            let has_moved =
                admin.has_moved_domains || victim.is_some_and(|(owner, _)| self.clusters[owner].has_moved);
            let may_be_lost = self.lost_disks.len() + usize::from(self.has_wrong_lists) > 1;
            let excuses = [
                (is_stray && has_moved, "a move has left each victim outside its shard's domains"),
                (is_stray && may_be_lost, "the records of each victim's loan were lost"),
            ];
            Rule::DemandIsServed.require_unless(
                "waiting pods could preempt no machine",
                victim.is_none(),
                &excuses,
                || describe(victim.map(|(_, machine)| machine)),
            )?;
        }
        Ok(())
    }

    /// The machines that a cluster may preempt, each with its cluster.
    fn victims<'w>(&'w self, world: &'w World, cluster: usize) -> impl Iterator<Item = (usize, &'w Machine)> {
        let (policy, own) = (&self.policy.latest, &self.clusters[cluster]);
        let priority = own.priority.min(policy.rules(cluster).ceiling.unwrap_or(i32::MAX));
        let may_lose = move |at: &usize| {
            let other = &self.clusters[*at];
            other.pods.latest.runaway == 0
                && priority > other.priority
                && machines_of(world, *at).count() > policy.rules(*at).floor as usize
        };
        (0..self.clusters.len())
            .filter(may_lose)
            .flat_map(|at| machines_of(world, at).map(move |machine| (at, machine)))
    }
}

/// The shard to which the administrator has assigned a machine's rack, or else its zone.
fn domain_owner(state: &State, machine: &Machine) -> Option<usize> {
    let domain = [RACK, keys::ZONE].into_iter().find_map(|key| state.domain(key, machine.attribute(key)?))?;
    Some(index_of(&domain.shard_id))
}
