//! Checks each call that reaches the provider.

use std::time::Duration;

use bigfleet_cluster_sim::coverage::Excuse;
use bigfleet_cluster_sim::{Attempt, Call, World};
use bigfleet_types::{Machine, MachineId, MachineState, UnixNanos};

use super::{Buyer, Checks, Rule, SEEMS_NEW, Violation, cluster_of, has_host, machines_of};
use crate::admin::Admin;
use crate::link::Link;
use crate::scenario::{index_of, shard_id};

/// From an uncordon until the shard has the roll-up that counts the node's room again.
const UNCORDON_LAG: Duration = Duration::from_secs(3);

const HAS_MOVED: &str = "a hand-over, abort or restore has moved machines";
const LOAN_IS_LOST: &str = "two records of a loan may be lost";
const VANISHED: &str = "a List may have omitted a vanished host";
const OVERLOOKED: &str = "a List hid a host without a cluster from a restarted shard";
const UNSEEN: &str = "the provider forgot a host before it joined";

/// Until its Node is Ready, nobody can know that such a host is joining.
fn forgotten_before_joining(world: &World, cluster: usize) -> usize {
    let is_used = |machine: &Machine| {
        let is_own = |node: &&String| world.machine_of(node).is_some_and(|one| one.id == machine.id);
        world.nodes(cluster).iter().filter(is_own).any(|node| world.has_pods(cluster, node))
    };
    machines_of(world, cluster).filter(|one| world.is_forgotten(&one.id) && !is_used(one)).count()
}

impl Checks {
    pub(crate) fn call(
        &mut self,
        world: &mut World,
        admin: &Admin<'_>,
        links: &[Link],
        attempt: &Attempt,
    ) -> Result<(), Violation> {
        let Attempt { shard, call, machine, owner, is_accepted } = attempt;
        let cluster = world.provider_machines().find(|one| one.id == *machine).and_then(cluster_of);
        if owner.is_none() && *is_accepted {
            let mut others = self.holders(world, machine, true);
            // A refused process uses no machine, which another check makes sure of.
            others.retain(|other| links[index_of(other)].status.refused_since.is_none());
            Rule::SingleOwner.require(
                "a call is for an own machine",
                others.iter().all(|other| other == shard),
                || format!("{shard} calls {call:?} for {machine}, which belongs to {others:?}"),
            )?;
        }
        if let Some(cluster) = cluster {
            self.acts_for(cluster, attempt)?;
        }
        match (call, cluster) {
            _ if !is_accepted => Ok(()),
            (Call::Create, _) => {
                self.note_overlooked(world, index_of(shard), links[index_of(shard)].started_at);
                self.check_fleet_size(world, admin, index_of(shard), machine)?;
                self.check_purchase(world, index_of(shard), machine)
            }
            (Call::Configure, Some(cluster)) => self.check_binding(world, index_of(shard), cluster, machine),
            (Call::Drain, Some(cluster)) => self.check_drain(world, cluster, machine),
            _ => Ok(()),
        }
    }

    /// Shards act for a cluster one after the other, in the order of its moves.
    fn acts_for(
        &mut self,
        cluster: usize,
        Attempt { shard, call, machine, .. }: &Attempt,
    ) -> Result<(), Violation> {
        let shards = &mut self.clusters[cluster].shards;
        let position = shards.iter().position(|one| *one == index_of(shard));
        shards.drain(..position.unwrap_or(0));
        Rule::SingleOwner.require("a call is for an own cluster", position.is_some(), || {
            format!("{shard} calls {call:?} for {machine} of c{cluster}, which belongs to s{}", shards[0])
        })
    }

    /// Forgets who bought the hosts that have gone or may have moved with a cluster.
    pub(crate) fn review_buyers(&mut self, world: &World) {
        let has_moved = |machine: &Machine| cluster_of(machine).is_some_and(|at| self.clusters[at].has_moved);
        for machine in world.provider_machines().filter(|machine| !has_host(machine) || has_moved(machine)) {
            self.buyers.remove(&machine.id);
        }
    }

    /// Only the provider knows a host that an earlier process bought and did not bind.
    fn note_overlooked(&mut self, world: &mut World, shard: usize, started_at: UnixNanos) {
        let is_earlier = |buyer: &Buyer| buyer.shard == shard && buyer.bought_at < started_at;
        for (id, buyer) in
            self.buyers.iter_mut().filter(|(_, buyer)| self.has_wrong_lists && is_earlier(buyer))
        {
            buyer.has_overlooked_it |=
                world.provider_machines().any(|one| one.id == *id && one.cluster.is_none())
                    && world.shard(shard).is_some_and(|control| !control.machine(id).is_some_and(has_host));
        }
    }

    fn check_fleet_size(
        &mut self,
        world: &mut World,
        admin: &Admin<'_>,
        shard: usize,
        machine: &MachineId,
    ) -> Result<(), Violation> {
        self.review_buyers(world);
        self.buyers
            .insert(machine.clone(), Buyer { shard, bought_at: world.now(), has_overlooked_it: false });
        let is_bought = world.provider_machines().any(|one| one.capacity_type.label() != Some("reserved"));
        let share = if is_bought { self.loosest(world.now(), |policy| policy.share) } else { usize::MAX };
        let mut is_held = |id| world.shard(shard).is_some_and(|control| control.machine(id).is_some());
        let own = self.buyers.iter().filter(|(id, buyer)| buyer.shard == shard && is_held(id)).count();
        let require = |check, hosts: usize, bound: usize, excuses: &[Excuse]| {
            Rule::QuotaIsConserved.require_unless(check, hosts <= bound, excuses, || {
                format!("{} creates {machine} as host {hosts}, but {check} is {bound}", shard_id(shard))
            })
        };
        require("the shard's share", own, share, &[])?;
        // A shard keeps the hosts that it bought under a higher share, and that does not lower the share of another.
        let highest =
            self.policy.within(UnixNanos(0), Duration::ZERO).map(|one| one.share.unwrap_or(u32::MAX)).max();
        let highest = highest.filter(|_| is_bought).map_or(usize::MAX, |share| share as usize);
        let hosts = self.buyers.len();
        let has_vanished = |one: &&Machine| self.buyers.contains_key(&one.id) && self.is_interrupted(one);
        let vanished = world.provider_machines().filter(has_vanished).count();
        // Without its disk a shard may lose the quota of its hosts: to a List that omits them, or to an older backup.
        let of_blank_shards =
            self.buyers.values().filter(|buyer| self.lost_disks.contains(&buyer.shard)).count();
        let overlooked = self.buyers.values().filter(|buyer| buyer.has_overlooked_it).count();
        let limit = highest.saturating_mul(self.shards);
        let limits = [("the fleet's limit", limit), ("the sum of the slices", admin.most_hosts())];
        limits.into_iter().try_for_each(|(check, bound)| {
            let is_explained = of_blank_shards > 0 && hosts - of_blank_shards <= bound;
            let excuses = [
                (admin.has_moved_domains, HAS_MOVED),
                (self.has_wrong_lists && self.lost_disks.contains(&shard), LOAN_IS_LOST),
                (self.has_wrong_lists && is_explained, "a List hid hosts from a shard that lost its disk"),
                (admin.has_restored && is_explained, "a shard lost its disk, and the coordinator its state"),
                (self.has_wrong_lists && hosts - vanished <= bound, VANISHED),
                (overlooked > 0 && hosts - overlooked <= bound, OVERLOOKED),
            ];
            require(check, hosts, bound, &excuses)
        })
    }

    /// A machine that arrives while a Create is under way may be used first; only a new Create is one too many.
    fn check_purchase(&self, world: &mut World, shard: usize, machine: &MachineId) -> Result<(), Violation> {
        let creating = world.shard(shard).map_or(0, |control| control.machines_in(MachineState::Creating));
        let (mut missing, mut allowed, mut unlisted, mut unseen) = (0, 0, 0, 0);
        for (at, cluster) in self.clusters.iter().enumerate() {
            let (pods, limit) =
                (cluster.most_pods(world.now()), self.loosest(world.now(), |p| p.rules(at).limit));
            let seems_new = cluster.seems_new_to(shard, world.now());
            if !cluster.shards.contains(&shard) {
                // The call may have been under way when the cluster left.
                unlisted += if seems_new { pods } else { 0 };
                continue;
            }
            let staying = self.staying(world, at);
            missing += pods.saturating_sub(staying);
            allowed += pods.min(limit).saturating_sub(staying);
            unseen += forgotten_before_joining(world, at);
            if seems_new {
                unlisted += staying.min(pods);
            }
        }
        let require = |rule: Rule, check, count: usize| {
            rule.require_unless(
                check,
                creating <= count,
                &[(creating <= count + unlisted, SEEMS_NEW), (creating <= count + unseen, UNSEEN)],
                || format!("with {machine}, s{shard} creates {creating} machines for {count} {check}"),
            )
        };
        require(Rule::NoDoublePurchase, "pods without a machine", missing)?;
        require(Rule::QuotaIsConserved, "pods within the limits", allowed)
    }

    fn check_binding(
        &mut self,
        world: &World,
        shard: usize,
        cluster: usize,
        machine: &MachineId,
    ) -> Result<(), Violation> {
        self.leaving.remove(machine.as_str());
        self.preempted.remove(machine);
        self.review_buyers(world);
        let (staying, pods) = (self.staying(world, cluster), self.clusters[cluster].most_pods(world.now()));
        let own = &self.clusters[cluster];
        let excuses = [
            (staying <= pods + forgotten_before_joining(world, cluster), UNSEEN),
            (own.seems_new_to(shard, world.now()), SEEMS_NEW),
        ];
        Rule::NoDoublePurchase.require_unless(
            "a cluster has a pod for each machine",
            staying <= pods,
            &excuses,
            || format!("with {machine}, c{cluster} has {staying} machines for {pods} pods"),
        )?;
        // No Drain is sent for a forgotten host, so it has left once it is emptied.
        let has_left = |one: &&Machine| world.is_forgotten(&one.id) && self.preempted.contains(&one.id);
        let all = machines_of(world, cluster).filter(|one| !has_left(one)).count();
        if machines_of(world, cluster).all(|one| one.state == MachineState::Configuring) {
            let own = &mut self.clusters[cluster];
            (own.first_bound, own.first_bound_by) = (world.now(), shard);
        }
        let limit = self.loosest(world.now(), |policy| policy.rules(cluster).limit);
        let vanished =
            machines_of(world, cluster).filter(|one| !has_left(one) && self.is_interrupted(one)).count();
        let excuses = [(self.has_wrong_lists && all - vanished <= limit, VANISHED)];
        Rule::QuotaIsConserved.require_unless("the cluster's limit", all <= limit, &excuses, || {
            format!("with {machine}, c{cluster} has {all} machines and a limit of {limit}")
        })
    }

    fn check_drain(&mut self, world: &World, cluster: usize, machine: &MachineId) -> Result<(), Violation> {
        let left = machines_of(world, cluster).filter(|one| one.state != MachineState::Draining).count();
        let pods = self.clusters[cluster].fewest_pods(world.now());
        let is_interrupted =
            machines_of(world, cluster).any(|one| one.id == *machine && self.is_interrupted(one));
        let is_justified = left >= pods
            || is_interrupted
            || self.preempted.contains(machine)
            || self.may_preempt(world, cluster);
        // Such a pod is no demand until Kubernetes has replaced it.
        let (in_use, nodes) = (world.nodes(cluster), world.node_objects(cluster));
        let names = Vec::from_iter(nodes.filter_map(|node| node.metadata.name.as_ref()));
        let is_stranded = |name: &&String| {
            !in_use.contains(name) && (names.contains(name) || world.has_bound_pods(cluster, name))
        };
        let stranded = self.interrupted.keys().filter(is_stranded).count();
        let excuses = [(left + stranded >= pods, "a pod is still bound to the Node of a vanished host")];
        Rule::NoHarmfulEviction.require_unless("a drain has a reason", is_justified, &excuses, || {
            format!("the drain of {machine} leaves c{cluster} {left} machines for {pods} pods, and nobody may preempt")
        })
    }

    fn staying(&self, world: &World, cluster: usize) -> usize {
        let is_staying = |machine: &&Machine| {
            let is_news =
                self.uncordoned.get(&machine.id).is_some_and(|at| world.now().since(*at) < UNCORDON_LAG);
            machine.state != MachineState::Draining
                && !self.leaving.contains_key(machine.id.as_str())
                && !is_news
                && !self.is_interrupted(machine)
        };
        machines_of(world, cluster).filter(is_staying).count()
    }
}
