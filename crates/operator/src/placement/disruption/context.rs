//! The inputs of every scale-down decision.

use std::cell::{Ref, RefCell};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{CapacityType, MachineId, NanoDollars, PenaltyBucket, UnixNanos, keys};

use super::due::Due;
use super::obstacle::Obstacle;
use crate::drain::{Drain, DrainState, Drains};
use crate::placement::assignments::{Assignments, Owner};
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::instance_types::InstanceTypes;
use crate::placement::model::io::Config;
use crate::placement::model::machines::Machines;
use crate::placement::model::outages::MassFailure;
use crate::placement::model::policy::DisruptionPolicy;
use crate::placement::model::pools::Pools;
use crate::placement::model::reason::{Reason, Rollout};
use crate::placement::model::requests::Penalties;
use crate::placement::model::reservations::Reservations;
use crate::placement::model::supply::Supply;
use crate::placement::scheduling::preferences::{self, Rule};
use crate::placement::scheduling::simulation::Simulation;

/// The state of the cluster during a plan.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DisruptionContext<'a> {
    pub(crate) now: UnixNanos,
    pub(crate) config: &'a Config,
    pub(crate) cluster: &'a Cluster,
    pub(crate) machines: &'a Machines,
    /// In a cell, because offers and evacuations add to the table that their searches read.
    pub(crate) assignments: &'a RefCell<Assignments>,
    pub(crate) mass_failure: MassFailure,
    pub(crate) due: &'a Due,
    pub(crate) reservations: &'a Reservations,
    pub(crate) types: &'a InstanceTypes,
    pub(crate) pools: &'a Pools,
    pub(crate) supply: &'a Supply,
    pub(crate) drains: &'a Drains,
}

impl<'a> DisruptionContext<'a> {
    pub(crate) fn table(&self) -> Ref<'a, Assignments> {
        self.assignments.borrow()
    }

    pub(super) fn frozen_until(&self) -> Option<UnixNanos> {
        self.machines.adjustments.frozen_until.filter(|until| self.now < *until)
    }

    /// Whether a due node's pool lets it go before its pods have other room, because its successor needs its place in a reservation.
    pub(super) fn may_remove_first(&self, node: &str) -> bool {
        self.policy(node).remove_first
            && matches!(self.due.reason(node), Some(Reason::Requested | Reason::Drifted | Reason::Expired))
            && self.due.displacing(node).is_none()
            && !matches!(self.check_minimum(node), Err(Obstacle::Minimum { can_buy: false, .. }))
            && self.machines.of_node(node).is_some_and(|(_, machine)| {
                machine.label(keys::CAPACITY_TYPE) == CapacityType::Reserved.label()
            })
    }

    /// How far the drain of a node that is being emptied has come.
    pub(super) fn drain_state(&self, node: &str) -> DrainState {
        self.drains.get(node).and_then(Drain::proposal_state).unwrap_or(DrainState::Cordoning)
    }

    /// The name of a node's pool.
    pub(crate) fn pool(&self, node: &str) -> Option<&'a str> {
        self.pool_of_machine(self.machines.of_node(node)?.0)
    }

    pub(crate) fn pool_of_machine(&self, id: &MachineId) -> Option<&'a str> {
        self.machines.all.get(id)?.pool_in_force(self.pools)
    }

    /// The value of [`Rollout::pool`] for a node.
    pub(super) fn rollout_pool(&self, node: &str) -> Option<Arc<str>> {
        let pool = || self.machines.of_node(node).and_then(|(_, machine)| machine.pool.clone());
        self.pools.were_used.then(|| pool().unwrap_or_default())
    }

    pub(super) fn rollout(&self, node: &str, reason: Reason) -> Rollout {
        Rollout { reason, pool: self.rollout_pool(node) }
    }

    /// The weight of a node's pool. A pool with fixed replicas is never chosen by weight, so it has none.
    pub(super) fn weight(&self, node: &str) -> Option<i64> {
        self.pools.get(self.pool(node)).filter(|pool| !pool.spec.is_static).map(|pool| pool.spec.weight)
    }

    /// Whether the pool of one node has a higher weight than that of another.
    pub(super) fn is_preferred(&self, node: &str, other: &str) -> bool {
        self.pools.have_weights()
            && self.weight(node).zip(self.weight(other)).is_some_and(|(own, other)| own > other)
    }

    pub(crate) fn policy(&self, node: &str) -> &'a DisruptionPolicy {
        self.pools.policy(self.pool(node))
    }

    /// From when a node's pool lets it go for its cost, if the pool has a waiting time.
    pub(super) fn consolidates_at(&self, node: &NodeState) -> Option<UnixNanos> {
        let wait = self.policy(&node.name).consolidation.after?;
        // Jobs do not count beside other pods, or a CronJob would keep every node that it visits.
        let last_job = node.jobs.changed.filter(|_| !self.cluster.has_workload(node));
        Some(last_job.into_iter().fold(node.pods_changed, Ord::max).after(wait))
    }

    /// `has_waited` is whether its removal was decided after the pool's waiting time, which then does not begin again.
    ///
    /// # Errors
    /// The node's pool does not let it go for this reason now.
    pub(super) fn check_pool(&self, node: &str, reason: Reason, has_waited: bool) -> Result<(), Obstacle> {
        let Some(pool) = self.pool(node) else { return Ok(()) };
        let (rule, waits) = (
            self.policy(node).consolidation,
            self.cluster.nodes.get(node).and_then(|node| self.consolidates_at(node)),
        );
        let why = match waits.filter(|until| !has_waited && self.now < *until) {
            _ if reason.is_due() || (reason == Reason::Empty && self.due.reason(node).is_some()) => {
                return Ok(());
            }
            _ if self.pools.minimum.contains(node) => "needs it for its minimum of nodes",
            _ if rule.after == Some(Duration::MAX) => match self.pools.get(Some(pool)) {
                Some(_) => "is never consolidated",
                None => "is invalid or cannot be read, so its nodes stay",
            },
            _ if rule.only_empty && reason != Reason::Empty => match self.pools.get(Some(pool)) {
                Some(_) => "removes only empty nodes",
                None => "is gone, so it stays while it has pods",
            },
            // The end would change with every pod, and each change would be reported.
            Some(_) => "waits for consolidateAfter since its pods changed",
            None => return Ok(()),
        };
        Err(Obstacle::Protected(format!("its pool {pool} {why}")))
    }

    /// An unhealthy node is of no use to a minimum. A user's request need not wait for a pool that can buy nothing.
    ///
    /// # Errors
    /// A due node must wait for its successor, because its pool's minimum needs it.
    pub(super) fn check_minimum(&self, node: &str) -> Result<(), Obstacle> {
        let pool = self.pools.get(self.pool(node)).filter(|_| self.pools.minimum.contains(node));
        let Some(pool) = pool.filter(|_| self.due.displacing(node).is_none()) else { return Ok(()) };
        let can_buy = pool.problem.is_none();
        let is_needed = match self.due.reason(node) {
            Some(Reason::Unhealthy) => false,
            Some(Reason::Drifted | Reason::Expired) => true,
            _ => can_buy,
        };
        if is_needed { Err(Obstacle::Minimum { pool: pool.spec.name.clone(), can_buy }) } else { Ok(()) }
    }

    /// Whether a node stays for its pool's minimum, so that room on it costs nothing.
    pub(crate) fn stays_for_minimum(&self, node: &str) -> bool {
        self.pools.minimum.contains(node) && self.due.reason(node).is_none()
    }

    /// Whether a pod of a node is deleted if its eviction is refused.
    pub(super) fn deletes_pods(&self, node: &str) -> bool {
        self.config.deletes_at_deadline && self.due.is_overdue(node)
    }

    /// Whether so many nodes are unready or unhealthy that none is replaced or merged.
    pub(super) fn is_mass_failure(&self) -> bool {
        self.mass_failure != MassFailure::None || self.due.is_mass_failure
    }

    /// Whether moving a node's pods must keep their soft spread and preferred anti-affinity. The pods of an unhealthy
    /// node may not work, so they wait for no machine.
    pub(super) fn keeps_preferences(&self, node: &NodeState) -> bool {
        !self.policy(&node.name).ignore_preferences && self.due.reason(&node.name) != Some(Reason::Unhealthy)
    }

    /// The rules that keep the preferences of a pod which leaves a node.
    pub(super) fn preference_rules(
        &self,
        simulation: &Simulation<'a>,
        pod: &'a PodState,
        node: &'a NodeState,
    ) -> Vec<Rule<'a>> {
        let mut rules = preferences::rules(simulation, &pod.pod.spec, node);
        if self.due.reason(&node.name).is_some() {
            rules.iter_mut().for_each(|rule| rule.open_domain_of(node));
        }
        rules
    }

    /// The highest penalties of a node's pods.
    pub(super) fn penalties(&self, node: &NodeState) -> Penalties {
        let pods = self.cluster.workload_pods(node);
        pods.fold(Penalties::NONE, |highest, pod| highest.max(self.cluster.requests.penalties(&pod.pod)))
    }

    /// The hourly effective cost, or `None` if the node is unmanaged or its cost is unknown or infinite.
    pub(super) fn cost(&self, node: &str, penalty: PenaltyBucket) -> Option<NanoDollars> {
        self.machines.of_node(node)?.1.effective_cost(penalty)
    }

    /// Whether a node's price does not tell what its removal is worth: another cluster could use a machine that the fleet has
    /// anyway, or Pending pods wait for its part of a limit.
    pub(super) fn is_wanted_elsewhere(&self, node: &str) -> bool {
        self.machines.of_node(node).is_some_and(|(_, machine)| machine.is_owned())
            || self.pool(node).is_some_and(|pool| self.supply.holds_pods(pool))
            || self.supply.is_any_limited()
    }

    /// Whether a node has no workload or assigned pods, so that moving pods there would prevent its own removal.
    pub(super) fn is_unused(&self, node: &NodeState) -> bool {
        self.may_be_released(node) && !self.cluster.has_workload(node)
    }

    /// Whether a node is unused once its stopping pods are gone. Their room already counts as free.
    pub(super) fn is_emptying(&self, node: &NodeState) -> bool {
        self.cluster.workload_pods(node).all(|pod| pod.pod.deletion.is_some())
            && self.cluster.has_workload(node)
            && self.may_be_released(node)
    }

    /// Whether only its own pods can keep a node. A new node without a machine may still get one: a host that
    /// joins by itself can register before its provider has reported it.
    fn may_be_released(&self, node: &NodeState) -> bool {
        let is_new = self.now.since(node.status.created) < self.config.node_failure_timeout;
        (is_new || self.machines.of_node(&node.name).is_some())
            && self.table().importance(&node.name).is_none()
            && !self.cluster.holds_volume(node)
    }

    /// Whether a managed node stays for nothing but headroom.
    pub(super) fn is_spare(&self, node: &NodeState) -> bool {
        let table = self.table();
        table.owners(&node.name).any(Owner::is_headroom)
            && !table.expects_pods(&node.name)
            && self.machines.of_node(&node.name).is_some()
            && !self.cluster.has_workload(node)
    }

    /// The virtual pods of the CapacityBuffers that have room on a node, with replicas next to each other.
    pub(super) fn headroom(&self, node: &str) -> Vec<&'a PodState> {
        let (table, mut pods) = (self.table(), Vec::new());
        for owner in table.owners(node) {
            if let Owner::Headroom(uid) = owner
                && let Some(pod) = self.reservations.pod(uid, 0)
            {
                pods.extend(table.of(owner).iter().filter(|one| &*one.node == node).map(|_| pod));
            }
        }
        pods
    }
}
