//! Checks the fleet once it is at rest.

use bigfleet_cluster_sim::{World, coverage};
use bigfleet_types::Machine;

use super::{Checks, HAS_MOVED, Rule, Violation, cluster_of, has_host, machines_of};
use crate::admin::Admin;
use crate::link::Link;
use crate::scenario::{index_of, shard_id};

impl Checks {
    /// `shards` has the shard of each cluster.
    pub(crate) fn at_rest(
        &self,
        world: &mut World,
        admin: &Admin<'_>,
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
        }
        let policy = &self.policy.latest;
        for (at, cluster) in self.clusters.iter().enumerate() {
            let is_below_share = policy.share.is_none_or(|share| hosts[shards[at]] < share as usize);
            let may_buy = spare_quota && is_below_share;
            let is_free = |machine: &&Machine| machine.cluster.is_none() && (has_host(machine) || may_buy);
            let victim = || self.victim(world, at).filter(|_| !admin.has_moved_domains && is_below_share);
            let usable = machines.iter().find(is_free).or_else(victim).map(|machine| machine.id.to_string());
            let limit = policy.rules(at).limit.map_or(usize::MAX, |limit| limit as usize);
            let (running, pods) = (world.running(at), cluster.pods.latest.total().min(limit));
            if running < pods && is_below_share {
                let excuses = [
                    (admin.has_moved_domains || self.clusters.iter().any(|one| one.has_moved), HAS_MOVED),
                    (self.clusters.len() > 2, "there are more than two clusters"),
                ];
                coverage::judges(Rule::DemandIsServed, "waiting pods could preempt no machine", &excuses);
            }
            Rule::DemandIsServed.require(
                "at rest no machine is free for a waiting pod",
                running >= pods || usable.is_none(),
                || {
                    format!(
                        "{running} of {pods} pods run in c{at}, which could have {}",
                        usable.unwrap_or_default()
                    )
                },
            )?;
        }
        Ok(())
    }

    /// A machine that a cluster may preempt. One that is bound outside its shard's domains cannot be drained for
    /// another shard, and with three shards it may be borrowed from a third.
    fn victim<'w>(&self, world: &'w World, cluster: usize) -> Option<&'w Machine> {
        let ([first, second], 0) = (&self.clusters[..], cluster) else { return None };
        let (own, other) = (self.policy.latest.rules(0), self.policy.latest.rules(1));
        let may_drain = !first.has_moved
            && !second.has_moved
            && second.pods.latest.runaway == 0
            && own.ceiling.is_none_or(|ceiling| ceiling > second.priority);
        machines_of(world, 1).nth(other.floor as usize).filter(|_| may_drain)
    }
}
