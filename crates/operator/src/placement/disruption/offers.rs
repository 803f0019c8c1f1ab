//! Decides whether a node may be offered to the shard, and reserves the destinations of its pods. Because of the
//! reservations, all offered nodes can be removed together.

mod destinations;
pub(super) mod roles;
pub(super) mod saving;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::NanoDollars;

use super::budgets::Budgets;
use super::context::DisruptionContext;
use super::due::Due;
use super::growth::Growth;
use super::holds::Holds;
use super::interruptions::is_interrupted;
use super::obstacle::Obstacle;
use super::payback::Payback;
use super::protection;
use super::record::{Disruptions, Move};
use super::relocation::{Moves, PlacementStrategy, assignments};
use super::short_lived::ShortLived;
use super::successors::Successors;
use crate::placement::assignments::Owner;
use crate::placement::model::cluster::{ByNode, Cluster, NodeState, PodState};
use crate::placement::model::machines::Health;
use crate::placement::model::reason::{Cause, Reason, Rollout};
use crate::placement::scheduling::simulation::Simulation;

/// The maximum number of nodes offered at once. Each scan rechecks all of them.
const MAX_OFFERED: usize = 200;
/// While this many cordoned nodes wait for their turn to evict, no further one is offered to save money.
const MAX_QUEUED: usize = 2;

#[derive(Debug, Default)]
pub(super) struct Offers {
    pub(super) disruptions: Disruptions,
    pub(super) holds: Holds,
    pub(super) successors: Successors,
    pub(super) budgets: Budgets,
    pub(super) growth: Growth,
    pub(super) short_lived: ShortLived,
    pub(super) empty: BTreeSet<Arc<str>>,
    /// Nodes that will be movable or empty once their Jobs have finished.
    pub(super) finishing: BTreeSet<Arc<str>>,
    /// The due nodes that go in spite of their pods' preferences, because no machine keeps them. Each has a record.
    pub(super) relaxed: BTreeSet<Arc<str>>,
    /// The due nodes that go although their pods have no room, because no machine is to be had until then. Each has a record.
    pub(super) removed_first: BTreeSet<Arc<str>>,
    /// A deleted node that still had pods in the last simulation.
    deleted_node: Option<Arc<str>>,
    /// Why each node that was checked stays.
    pub(super) obstacles: ByNode<Obstacle>,
    /// Nodes whose disposition may have changed.
    pub(super) changed: BTreeSet<Arc<str>>,
}

/// Whether a node is healthy, has pods to move, and expects no other.
pub(super) fn is_candidate(context: DisruptionContext<'_>, node: &NodeState) -> bool {
    let machine = context.machines.of_node(&node.name);
    machine.is_some_and(|(_, machine)| machine.binding.may_be_proposed() && machine.health == Health::Healthy)
        && context.table().importance(&node.name).is_none()
        && context.cluster.has_workload(node)
}

/// The order of removal: the lowest weight of the pool first, then the lowest reclamation penalty, then the highest saving
/// for each eviction, then the least used.
pub(super) fn rank(context: DisruptionContext<'_>, node: &NodeState) -> impl Ord + use<> {
    let penalties = context.penalties(node);
    let used = (node.used.get("cpu"), node.used.get("memory"));
    let pods = i64::try_from(context.cluster.workload_pods(node).count()).unwrap_or(i64::MAX).max(1);
    let saving = context.cost(&node.name, penalties.interruption).map(|cost| cost.nano() / pods);
    (context.weight(&node.name), penalties.reclamation, Reverse(saving), used)
}

impl Offers {
    pub(super) fn is_full(&self) -> bool {
        self.disruptions.offered().len() >= MAX_OFFERED
    }

    /// Whether the pods of another node are to move to this one, or it was bought for them.
    pub(super) fn is_destination(&self, context: DisruptionContext<'_>, node: &str) -> bool {
        context.table().is_destination(node) || self.disruptions.is_target(node)
    }

    /// # Errors
    /// What keeps the node from being removed for this reason now.
    pub(super) fn admit(
        &self,
        context: DisruptionContext<'_>,
        node: &str,
        reason: Reason,
    ) -> Result<(), Obstacle> {
        let obstacle = self.successors.rollout_obstacle(&context.rollout(node, reason));
        if let Some(obstacle) = obstacle.filter(|_| !(reason.is_due() && self.is_remedy(context, node))) {
            return Err(obstacle);
        }
        self.budgets.admit(context, (&self.disruptions, &self.holds), node, reason)?;
        let queued = self.disruptions.evacuations().filter(|(_, evacuation)| evacuation.is_queued);
        if matches!(reason, Reason::Cheaper | Reason::Underused)
            && queued.take(MAX_QUEUED).count() == MAX_QUEUED
        {
            return Err(Obstacle::OthersStarting);
        }
        Ok(())
    }

    /// See [`Successors::is_remedy`].
    pub(super) fn is_remedy(&self, context: DisruptionContext<'_>, node: &str) -> bool {
        context.cluster.nodes.get(node).is_some_and(|node| self.successors.is_remedy(context, node))
    }

    /// Forgets how some rollouts have fared, because their cause has changed or ended.
    pub(super) fn restart_slowly(&mut self, restarts: impl Fn(&Rollout) -> bool) {
        self.budgets.restart_slowly(&restarts);
        self.holds.end_backoffs(restarts);
    }

    /// Forgets the rollouts for which no node is due.
    pub(super) fn finish_rollouts(&mut self, context: DisruptionContext<'_>) {
        let due = context.due.nodes.iter().map(|(node, (reason, _))| context.rollout(node, *reason));
        let open = BTreeSet::from_iter(due);
        self.restart_slowly(|rollout| rollout.reason.is_due() && !open.iter().any(|one| rollout.covers(one)));
        let is_over = |reason: &Reason| reason.is_due() && open.iter().all(|one| one.reason != *reason);
        for reason in Reason::ALL.into_iter().filter(is_over) {
            self.successors.finish_rollout(context.now, reason);
        }
    }

    /// Records why a node stays.
    pub(super) fn explain(&mut self, node: &Arc<str>, obstacle: Obstacle) {
        if self.obstacles.get(node) != Some(&obstacle) {
            self.obstacles.insert(node.clone(), obstacle);
            self.changed.insert(node.clone());
        }
    }

    pub(super) fn end_wait_for_machine(&mut self, node: &Arc<str>) {
        if matches!(self.obstacles.get(node), Some(Obstacle::AwaitsMachine(_))) {
            self.explain(node, Obstacle::InUse);
        }
    }

    pub(super) fn lacks_room(&self, node: &str) -> bool {
        self.obstacles.get(node).is_some_and(Obstacle::is_lack_of_room)
    }

    pub(super) fn is_queued(&self, node: &str) -> bool {
        self.obstacles.get(node).is_some_and(Obstacle::is_queue)
    }

    /// What a due node waits for, or `None` while it makes progress.
    pub(super) fn obstacle(&self, context: DisruptionContext<'_>, name: &str) -> Option<Obstacle> {
        if self.disruptions.step(name).and_then(Move::cause).is_some() {
            return None;
        }
        if self.empty.contains(name) {
            return context.check_minimum(name).err();
        }
        let protected = context
            .cluster
            .nodes
            .get(name)
            .and_then(|node| context.due.node_protection(context.cluster, node));
        let has_pods = context.cluster.nodes.get(name).is_some_and(|node| context.cluster.has_workload(node));
        protected.map(Obstacle::Protected).or_else(|| self.obstacles.get(name).filter(|_| has_pods).cloned())
    }

    /// Drops what no longer applies, before a pass over all nodes.
    pub(super) fn prune(&mut self, context: DisruptionContext<'_>) {
        let nodes = &context.cluster.nodes;
        self.obstacles.retain(|name, _| nodes.contains_key(name));
        self.finishing.retain(|name| nodes.get(name).is_some_and(|node| is_candidate(context, node)));
        self.holds.expire(context);
        self.short_lived.refresh(context.now, context.cluster);
    }

    /// Looks for a deleted node whose pods still exist. No node is offered meanwhile, because their replacements need room.
    pub(super) fn find_deleted_node(&mut self, cluster: &Cluster) {
        // Kubernetes removes such pods after about a minute. One that never ran may name a node that never existed.
        let has_run = |pod: &PodState| pod.pod.started.is_some() && pod.pod.deletion.is_none();
        let mut deleted = cluster.nodes.values().filter(|node| node.object.is_none());
        self.deleted_node =
            deleted.find(|node| cluster.workload_pods(node).any(has_run)).map(|node| node.name.clone());
    }

    /// Applies the protections.
    ///
    /// # Errors
    /// The node's pods must not be evicted now.
    pub(super) fn screen(&self, context: DisruptionContext<'_>, node: &NodeState) -> Result<(), Obstacle> {
        let DisruptionContext { now, cluster, .. } = context;
        let object = node.object.as_deref().filter(|_| is_candidate(context, node)).ok_or(Obstacle::InUse)?;
        if is_interrupted(now, object) {
            return Err(Obstacle::Interrupted);
        }
        if let Some(until) = self.holds.kept_until(node).filter(|until| now < *until) {
            let why = "its last scale-down failed, so it is kept".to_owned();
            return Err(Obstacle::Held(why, Some(until)));
        }
        let (is_overdue, is_remedy) =
            (context.due.is_overdue(&node.name), self.successors.is_remedy(context, node));
        let of_workload = |pod: &PodState| {
            let held =
                protection::of_workload(cluster, pod).map(|why| format!("pod {} {why}", pod.display()));
            (self.holds.harm_obstacle(cluster, pod).or(held.map(Obstacle::Protected)))
                .or_else(|| self.successors.pod_obstacle(pod).filter(|_| !is_remedy))
                .or_else(|| self.holds.move_obstacle(pod))
        };
        // Looking the pods up is most of the cost of a scan, so it is done once.
        let (pods, staying): (Vec<_>, Vec<_>) = cluster.pods_on(node).partition(|pod| pod.must_leave());
        let protected_pod = |runs_once: bool| {
            let all = pods.iter().chain(&staying).copied().filter(|_| !is_overdue);
            protection::of_some_pods(now, cluster, all.filter(|pod| pod.template.runs_once() == runs_once))
        };
        let by_budget = || {
            let budget =
                protection::of_budgets(now, cluster, &pods).filter(|_| !context.deletes_pods(&node.name));
            budget.or_else(|| protection::of_spread(cluster, &pods))
        };
        (context.due.node_protection(cluster, node).or_else(|| protected_pod(false)).map(Obstacle::Protected))
            .or_else(|| pods.iter().copied().filter(|pod| pod.pod.deletion.is_none()).find_map(of_workload))
            .or_else(|| by_budget().map(Obstacle::Protected))
            .or_else(|| protected_pod(true).map(Obstacle::Unfinished))
            .map_or(Ok(()), Err)
    }

    /// Where a node's pods would go if it were removed for its cost. It reserves nothing.
    ///
    /// # Errors
    /// A pod has no destination.
    pub(super) fn try_moves<'a>(
        &self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        node: &'a NodeState,
    ) -> Result<Moves<'a>, Obstacle> {
        let checkpoint = simulation.checkpoint();
        let moves = self.place(simulation, context, node, PlacementStrategy::Fullest, false)?;
        simulation.roll_back(checkpoint);
        simulation.vacated.remove(&*node.name);
        Ok(moves)
    }

    /// Reserves the destinations for the pods of a node that has passed [`Self::screen`], and returns why it may go.
    ///
    /// # Errors
    /// Another node needs it, a budget is used up, or one of its pods fits nowhere else.
    pub(super) fn reserve_destinations<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        node: &'a NodeState,
    ) -> Result<Cause, Obstacle> {
        if self.is_destination(context, &node.name) {
            return Err(Obstacle::Destination);
        }
        if self.is_full() && !self.disruptions.offered().contains(&node.name) {
            return Err(Obstacle::InUse);
        }
        let Some(reason) = context.due.reason(&node.name) else {
            return self.reserve_for(simulation, context, node, None);
        };
        let mut result = self
            .admit(context, &node.name, reason)
            .and_then(|()| self.reserve_for(simulation, context, node, Some(reason)));
        // If its own machines do not keep the preferences, further ones would not either.
        if result.as_ref().is_err_and(Obstacle::is_lack_of_room)
            && self.has_idle_targets(context, &node.name)
            && self.relaxed.insert(node.name.clone())
        {
            result = self.reserve_for(simulation, context, node, Some(reason));
            // Then the machines are of no use for another reason, and the next ones may keep the preferences.
            if result.as_ref().is_err_and(Obstacle::is_lack_of_room) {
                self.relaxed.remove(&node.name);
            }
        }
        let obstacle = match result {
            Ok(cause) => return Ok(cause),
            Err(obstacle) => obstacle,
        };
        // A due node that has to wait may still be waste, but then every protection applies.
        let has_exemption = context.due.is_overdue(&node.name) || self.successors.is_remedy(context, node);
        if context.due.displacing(&node.name).is_some()
            || (has_exemption
                && self.screen(DisruptionContext { due: &Due::default(), ..context }, node).is_err())
        {
            return Err(obstacle);
        }
        self.reserve_for(simulation, context, node, None).map_err(|_| obstacle)
    }

    /// Whether all machines for a node have joined, and no other pods have taken their room.
    fn has_idle_targets(&self, context: DisruptionContext<'_>, node: &str) -> bool {
        let is_idle = |name: &Arc<str>| {
            let target = context.cluster.nodes.get(name).filter(|_| !context.table().is_destination(name));
            target.is_some_and(|target| target.schedulable_since.is_some() && context.is_unused(target))
        };
        let record = self.disruptions.of(node).filter(|record| record.purchase().is_none());
        record.is_some_and(|record| !record.targets.is_empty() && record.targets.iter().all(is_idle))
    }

    /// Reserves destinations for a node that goes because it is `due`, or else for its cost.
    fn reserve_for<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        node: &'a NodeState,
        due: Option<Reason>,
    ) -> Result<Cause, Obstacle> {
        // After a failed scale-down the pods must fit wherever the scheduler puts them, because it may have given one pod
        // the room that was meant for another. Otherwise the evictions would be repeated every hour.
        let is_retry = self.holds.kept_until(node).is_some();
        let strategy = if is_retry { PlacementStrategy::Any } else { PlacementStrategy::Fullest };
        let checkpoint = simulation.checkpoint();
        let moves = self.place(simulation, context, node, strategy, due.is_some())?;
        let (cause, unprofitable) = match due {
            Some(reason) => (Cause::new(reason, None), None),
            None => (self.saving(context, node, &moves), self.check_payback(context, node, &moves).err()),
        };
        // This obstacle is checked last, so that the user is told of any that outlasts it.
        let deleted_node = self.deleted_node.clone().map(Obstacle::DeletedNode);
        let obstacle = self
            .admit(context, &node.name, cause.reason)
            .and_then(|()| {
                if self.removed_first.contains(&node.name) {
                    Ok(())
                } else {
                    context.check_minimum(&node.name)
                }
            })
            .err()
            .or(deleted_node);
        // A lower `evictionCost` would not help a node that its pool keeps.
        let obstacle = match obstacle {
            Some(Obstacle::Protected(_)) => obstacle,
            _ => unprofitable.or(obstacle),
        };
        // While it waits for its turn, the nodes of a preferred pool must not take that room from each other.
        let keeps_room = |obstacle: &Obstacle| {
            due.is_none()
                && obstacle.is_queue()
                && moves.iter().any(|(_, to)| context.is_preferred(&to.name, &node.name))
        };
        if obstacle.as_ref().is_none_or(keeps_room) {
            let room = assignments(context.cluster, &moves);
            context.assignments.borrow_mut().assign(Owner::Offered(node.name.clone()), room);
        } else {
            simulation.roll_back(checkpoint);
            simulation.vacated.remove(&*node.name);
        }
        obstacle.map_or(Ok(cause), Err)
    }

    /// # Errors
    /// These moves would be made for their saving, and that does not pay for their evictions.
    fn check_payback(
        &self,
        context: DisruptionContext<'_>,
        node: &NodeState,
        moves: &Moves<'_>,
    ) -> Result<(), Obstacle> {
        // The review of its record judges a node together with the others that share its machines.
        if !self.disruptions.targets_of(&node.name).is_empty() {
            return Ok(());
        }
        let destinations = Vec::from_iter(moves.iter().map(|(_, to)| *to));
        let joins_short_lived =
            destinations.iter().any(|to| self.short_lived.has_passing_room(context.cluster, to));
        saving::check_saving(context, self, (&[node], &destinations), |node| {
            let payback = Payback::of(context, &self.successors, node);
            if joins_short_lived { payback.in_passing_room() } else { payback }
        })
    }

    /// Why a node that is not due may go after these moves, and what that saves.
    fn saving(&self, context: DisruptionContext<'_>, node: &NodeState, moves: &Moves<'_>) -> Cause {
        let destinations = moves.iter().map(|(_, to)| *to);
        let unused = Vec::from_iter(destinations.filter(|to| saving::would_be_released(context, self, to)));
        let price = |node: &str| context.machines.of_node(node).and_then(|(_, machine)| machine.price());
        if unused.is_empty() {
            return Cause::new(Reason::Underused, price(&node.name));
        }
        let replacement = self.disruptions.of(&node.name).filter(|record| !record.targets.is_empty());
        if let Some(record) = replacement.filter(|record| !record.cause.reason.is_due()) {
            return record.cause;
        }
        if unused.iter().any(|one| context.is_preferred(&one.name, &node.name)) {
            return Cause::RETURN;
        }
        let added = saving::kept_for(context, self, &[node], unused.into_iter())
            .into_iter()
            .filter_map(|one| price(one));
        let added: i64 = added.map(NanoDollars::nano).sum();
        let saving = price(&node.name).map(|price| NanoDollars::from_nano((price.nano() - added).max(0)));
        Cause::new(Reason::Cheaper, saving)
    }

    /// Frees the room of the nodes that are no longer offered or being emptied.
    pub(super) fn release_room(&mut self, context: DisruptionContext<'_>) {
        self.relaxed.retain(|node| self.disruptions.of(node).is_some());
        self.removed_first
            .retain(|node| self.disruptions.of(node).is_some() && context.may_remove_first(node));
        context.assignments.borrow_mut().retain(|owner| match owner {
            Owner::Evicted(node) => matches!(self.disruptions.step(node), Some(Move::Evicting(_))),
            Owner::Offered(node) => self.disruptions.offered().contains(node),
            _ => true,
        });
    }

    /// Asserts, in debug builds, what must hold after the offers have been checked again.
    pub(super) fn assert_consistent(&self, simulation: &Simulation<'_>, context: DisruptionContext<'_>) {
        for node in self.disruptions.offered() {
            debug_assert!(
                !context.table().is_destination(node),
                "the offered {node} is the destination of another node"
            );
            debug_assert!(
                simulation.vacated.contains(&**node),
                "the pods of the offered {node} have no destination"
            );
        }
    }
}
