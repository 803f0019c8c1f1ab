//! Checks the fleet once it is at rest.

use bigfleet_cluster_sim::{World, coverage};
use bigfleet_types::Machine;

use super::{Checks, Rule, Violation, cluster_of, has_host, machines_of};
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
            // A machine outside its shard's domains cannot be drained without a loan.
            let excuses = [
                (
                    admin.has_moved_domains || self.clusters.iter().any(|one| one.has_moved),
                    "a move may have left a machine without a loan",
                ),
                (
                    self.lost_disks.len() + usize::from(self.has_wrong_lists) > 1,
                    "lost records may have left a machine without a loan",
                ),
            ];
            let is_judged = is_below_share && excuses.iter().all(|(applies, _)| !applies);
            let victim = || self.victim(world, at).filter(|_| is_judged);
            let usable = machines.iter().find(is_free).or_else(victim).map(|machine| machine.id.to_string());
            let limit = policy.rules(at).limit.map_or(usize::MAX, |limit| limit as usize);
            let (running, pods) = (world.running(at), cluster.pods.latest.total().min(limit));
            if running < pods && is_below_share {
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

    /// A machine that a cluster may preempt.
    fn victim<'w>(&self, world: &'w World, cluster: usize) -> Option<&'w Machine> {
        let (policy, own) = (&self.policy.latest, &self.clusters[cluster]);
        let priority = own.priority.min(policy.rules(cluster).ceiling.unwrap_or(i32::MAX));
        self.clusters.iter().enumerate().find_map(|(at, other)| {
            let may_drain = other.pods.latest.runaway == 0 && priority > other.priority;
            machines_of(world, at).nth(policy.rules(at).floor as usize).filter(|_| may_drain)
        })
    }
}
