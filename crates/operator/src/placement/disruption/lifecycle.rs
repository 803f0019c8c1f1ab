//! One removal from start to end. Every change of a [`Disruption`] is in this module, in the order in which it happens:
//!
//! 1. [`Lifecycle::request`] asks for machines, if the node's pods fit nowhere else.
//! 2. [`Lifecycle::follow_purchases`] and [`Lifecycle::accept_deliveries`] make them the targets once they have joined.
//! 3. [`Lifecycle::offer`] reports the node as movable, and [`Lifecycle::recheck_offers`] keeps that true.
//! 4. [`Lifecycle::begin`] starts the evictions when the shard has proposed it.
//! 5. [`Lifecycle::advance`] takes each step of the evacuation, and then of the `shutdown`, until the node is drained or the attempt is cancelled.
//! 6. [`Lifecycle::verify`] waits for the pods of a due node to be Ready, and [`Lifecycle::end_evacuations`] drops the record
//!    when the shard has taken the machine.
//!
//! Steps 2, 3 and 5 begin with a [`review`]. Every `failure` becomes a hold, and a new `revision` ends it.

mod failure;
mod revision;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

use self::failure::Failure;
use super::budgets::backoff;
use super::command::Command;
use super::context::DisruptionContext;
use super::deliveries::{self, Judgement};
use super::evacuation::Evacuation;
use super::evictions::{Ended, Evictions};
use super::holds::Harm;
use super::obstacle::Obstacle;
use super::offers::Offers;
use super::packing::Packings;
use super::purchase::{Answer, Purchase};
use super::record::{Disruption, Move, Stage};
use super::replacement_request::ReplacementRequest;
use super::review;
use crate::objects::Uid;
use crate::placement::model::cluster::NodeState;
use crate::placement::model::reason::{Cause, Reason};
use crate::placement::model::supply::Supply;
use crate::placement::orders::{Buyer, Orders};
use crate::placement::provisioning::assign::Outcomes;
use crate::placement::scheduling::simulation::Simulation;

#[derive(Debug, Default)]
pub(super) struct Lifecycle {
    pub(super) offers: Offers,
    pub(super) evictions: Evictions,
    pub(super) packings: Packings,
    /// Whether something has ended that may have kept other nodes from being removed.
    pub(super) needs_scan: bool,
    /// The Events that the controller has not taken yet.
    pub(super) warnings: Vec<Command>,
    turns: u64,
    /// When this process last saw a new revision.
    revised: UnixNanos,
}

impl Lifecycle {
    pub(super) fn request(
        &mut self,
        context: DisruptionContext<'_>,
        nodes: Vec<Arc<str>>,
        request: ReplacementRequest,
    ) {
        let cause = request.purpose.cause();
        let awaited = Cause { saving: request.least_saving, ..cause };
        nodes.iter().for_each(|node| self.offers.explain(node, Obstacle::AwaitsMachine(awaited)));
        let stage = Stage::Requested(Box::new(Purchase::new(context.now, request)));
        self.offers.disruptions.insert(Disruption::new(context, cause, nodes, Vec::new(), stage));
    }

    /// Starts a replacement whose machines have joined already.
    pub(super) fn adopt(
        &mut self,
        context: DisruptionContext<'_>,
        nodes: Vec<Arc<str>>,
        targets: Vec<Arc<str>>,
    ) {
        self.offers.changed.extend(targets.iter().cloned());
        let cause = deliveries::with_saving(context, Cause::new(Reason::Cheaper, None), &nodes, &targets);
        self.offers.disruptions.insert(Disruption::new(
            context,
            cause,
            nodes,
            targets,
            Stage::moving(context.now),
        ));
    }

    /// Reads the shard's verdicts, and ends the requests that are refused or no longer needed. Returns whether all
    /// machines of one have joined. `settled` are the machines that have just stopped joining.
    pub(super) fn follow_purchases(
        &mut self,
        context: DisruptionContext<'_>,
        orders: &Orders,
        supply: &Supply,
        settled: &[MachineId],
    ) -> bool {
        let (mut is_delivered, has_stray) = (false, supply.claimed(settled).len() < settled.len());
        for id in self.offers.disruptions.ids(|record| record.purchase().is_some()) {
            let Some(mut record) = self.offers.disruptions.take(id) else { continue };
            let (nodes, rollout) = (record.names(), record.rollout());
            let is_bound = orders
                .coming(&Buyer::Replacement(id))
                .any(|order| context.machines.all.contains_key(&order.machine));
            let request = record.purchase().map(|purchase| (&record, &purchase.request));
            let objection =
                request.and_then(|request| review::of_request(context, &self.offers, request, is_bound));
            let Stage::Requested(purchase) = &mut record.stage else { continue };
            let answer = purchase.follow(context.now, &Buyer::Replacement(id), orders, supply, has_stray);
            let joined = purchase.delivered.iter().filter_map(|id| deliveries::usable_node(context, id));
            record.targets = joined.cloned().collect();
            let is_of_old_revision =
                |id| context.machines.all.get(id).is_some_and(|machine| machine.bound_at < self.revised);
            match answer {
                _ if record.targets.len() < purchase.delivered.len() => {
                    if !(record.cause.reason.is_due() && purchase.delivered.iter().all(is_of_old_revision)) {
                        self.fail(context, &nodes, &rollout, Failure::Unusable);
                        self.warn_of_abandonment(
                            context,
                            &record,
                            "a new machine has not joined, or is due itself",
                        );
                    }
                    self.release(context.now, &mut record);
                }
                Answer::Delivered => is_delivered = true,
                _ if let Some(why) = objection => {
                    if is_bound || !record.targets.is_empty() {
                        self.warn_of_abandonment(context, &record, &why);
                    }
                    self.release(context.now, &mut record);
                }
                Answer::Open => {}
                Answer::Refused => {
                    self.fail(context, &nodes, &rollout, Failure::Refused(&purchase.request));
                    self.release(context.now, &mut record);
                }
                Answer::Overtaken => self.release(context.now, &mut record),
            }
            self.offers.changed.extend(record.targets.iter().cloned());
            self.offers.disruptions.put(id, record);
        }
        is_delivered
    }

    /// Lets the sources move, if the machines that have joined are what was asked for.
    pub(super) fn accept_deliveries<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
    ) {
        let is_delivered =
            |record: &Disruption| record.purchase().is_some_and(|purchase| purchase.request.units.is_empty());
        for id in self.offers.disruptions.ids(is_delivered) {
            let Some(mut record) = self.offers.disruptions.take(id) else { continue };
            let judgement = deliveries::judge_delivery(simulation, context, &self.offers, &record);
            record.cause = deliveries::with_saving(context, record.cause, &record.names(), &record.targets);
            record.stage = Stage::moving(context.now);
            self.conclude(context, &mut record, judgement);
            self.offers.disruptions.put(id, record);
        }
    }

    /// Offers the nodes that have targets, and gives up the targets that have served or failed. It must run before the
    /// proposals are answered, so that no pod is evicted for a machine that has lost its saving.
    pub(super) fn review_targets<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
    ) {
        let has_targets = |record: &Disruption| !record.targets.is_empty() && record.purchase().is_none();
        let records = self.offers.disruptions.all().filter(|record| has_targets(record));
        let sources =
            records.flat_map(|record| &record.sources).filter(|(_, step)| matches!(step, Move::Waiting));
        for node in Vec::from_iter(sources.map(|(node, _)| node.clone())) {
            self.consider(simulation, context, &node);
        }
        for id in self.offers.disruptions.ids(has_targets) {
            let Some(mut record) = self.offers.disruptions.take(id) else { continue };
            let judgement = deliveries::judge_progress(context, &self.offers, &mut record);
            self.conclude(context, &mut record, judgement);
            self.offers.disruptions.put(id, record);
        }
    }

    /// Gives up the targets that would not be chosen again. A drain is reviewed at each of its steps instead.
    pub(super) fn drop_unprofitable(&mut self, context: DisruptionContext<'_>) {
        let is_open = |record: &Disruption| {
            !record.targets.is_empty()
                && record.purchase().is_none()
                && record.sources.iter().all(|(_, step)| step.evacuation().is_none())
        };
        for id in self.offers.disruptions.ids(is_open) {
            let disruptions = &self.offers.disruptions;
            let Some(why) =
                disruptions.get(id).and_then(|record| review::of_moves(context, &self.offers, record))
            else {
                continue;
            };
            let Some(mut record) = self.offers.disruptions.take(id) else { continue };
            self.warn_of_abandonment(context, &record, &why);
            self.release(context.now, &mut record);
            self.offers.disruptions.put(id, record);
        }
    }

    fn conclude(&mut self, context: DisruptionContext<'_>, record: &mut Disruption, judgement: Judgement) {
        let waiting = record.sources.iter().filter(|(_, step)| matches!(step, Move::Waiting));
        let (nodes, rollout) = (Vec::from_iter(waiting.map(|(node, _)| node.clone())), &record.rollout());
        if matches!(judgement, Judgement::Unusable | Judgement::Unused | Judgement::AskAgain) {
            let is_cause = |obstacle: &&Obstacle| !matches!(obstacle, Obstacle::AwaitsMachine(_));
            let obstacle = nodes.iter().find_map(|node| self.offers.obstacles.get(node).filter(is_cause));
            let why = obstacle.map_or_else(
                || "the new machines no longer hold its pods at a saving".to_owned(),
                ToString::to_string,
            );
            self.warn_of_abandonment(context, record, &why);
        }
        match judgement {
            Judgement::Continue => return,
            // A due node is judged by its pods, in `verify`.
            Judgement::Served if !rollout.reason.is_due() => self.succeed(context.now, rollout),
            Judgement::Served | Judgement::AskAgain => {}
            Judgement::Unusable => self.fail(context, &nodes, rollout, Failure::Unusable),
            // Machines that other pods have taken were not bought in vain, so the node is tried again at once.
            Judgement::Unused if deliveries::are_all_targets_used(context, record) => {}
            Judgement::Unused => self.fail(context, &nodes, rollout, Failure::Unused),
        }
        self.release(context.now, record);
    }

    /// Tells why the sources that are not cordoned yet will not move to the machines that were bought for them.
    fn warn_of_abandonment(&mut self, context: DisruptionContext<'_>, record: &Disruption, why: &str) {
        let has_pods = |name: &str| {
            context.cluster.nodes.get(name).is_some_and(|node| context.cluster.has_workload(node))
        };
        let waiting =
            record.sources.iter().filter(|(name, step)| step.evacuation().is_none() && has_pods(name));
        self.warnings.extend(waiting.map(|(node, _)| Command::Warn {
            node: node.clone(),
            reason: "BigFleetReplacementAbandoned",
            message: format!("the node's replacement is given up for now: {why}"),
        }));
    }

    /// Ends a record's request and gives up its targets. Sources that are offered or cordoned carry on.
    fn release(&mut self, now: UnixNanos, record: &mut Disruption) {
        if record.purchase().is_some() {
            record.stage = Stage::moving(now);
        }
        record.sources.iter().for_each(|(node, _)| self.offers.end_wait_for_machine(node));
        self.offers.changed.extend(record.targets.drain(..));
        self.needs_scan = true;
    }

    /// Checks the offered nodes again. The `proposed` ones choose their destinations first.
    pub(super) fn recheck_offers<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        proposed: &BTreeSet<&str>,
    ) {
        let turns = self.offers.disruptions.steps().filter_map(|(node, step)| match step {
            Move::Offered { turn, cause, pods } => {
                Some((!proposed.contains(&**node), *turn, node.clone(), cause.reason, *pods))
            }
            _ => None,
        });
        let turns = BTreeSet::from_iter(turns);
        // Each offer counts against the others, so a budget that has shrunk would otherwise withdraw the first ones.
        for (.., node, reason, _) in turns.iter().rev() {
            if let Some(obstacle) = self.offers.admit(context, node, *reason).err().filter(Obstacle::is_queue)
            {
                self.block(context.now, node, obstacle);
            }
        }
        // Nodes stay offered until their turn, so that earlier ones do not choose them as destinations.
        for (.., node, reason, pods) in turns {
            if reason == Reason::Underused
                && review::gives_way(simulation, context, &self.offers, &node, pods)
            {
                self.block(context.now, &node, Obstacle::InUse);
                self.needs_scan = true;
            } else {
                self.consider(simulation, context, &node);
            }
        }
    }

    /// Offers a node if it is not protected and its pods fit elsewhere. Otherwise records why it stays.
    fn consider<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        name: &Arc<str>,
    ) {
        let result = context.cluster.nodes.get(name).ok_or(Obstacle::InUse).and_then(|node| {
            self.offers.screen(context, node)?;
            self.offer(simulation, context, node)
        });
        if let Err(obstacle) = result {
            self.block(context.now, name, obstacle);
        }
    }

    /// Offers a node that has passed [`Offers::screen`].
    ///
    /// # Errors
    /// Another node needs it, a budget is used up, or one of its pods fits nowhere else.
    pub(super) fn offer<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        node: &'a NodeState,
    ) -> Result<(), Obstacle> {
        let cause = self.offers.reserve_destinations(simulation, context, node)?;
        self.turns += 1;
        let pods = context.cluster.workload_pods(node).count();
        self.activate(context, &node.name, Move::Offered { cause, turn: self.turns, pods });
        self.offers.obstacles.remove(&node.name);
        Ok(())
    }

    /// Records why a node stays, and withdraws its offer.
    fn block(&mut self, now: UnixNanos, node: &Arc<str>, obstacle: Obstacle) {
        self.set(now, node, Move::Waiting);
        self.offers.explain(node, obstacle);
    }

    /// Offers or cordons a node. One without a record gets one.
    fn activate(&mut self, context: DisruptionContext<'_>, node: &Arc<str>, step: Move) {
        let (None, Some(cause)) = (self.offers.disruptions.id_of(node), step.cause()) else {
            return drop(self.set(context.now, node, step));
        };
        let record =
            Disruption::new(context, cause, vec![node.clone()], Vec::new(), Stage::moving(context.now));
        self.offers.disruptions.insert(Disruption { sources: vec![(node.clone(), step)], ..record });
        self.offers.changed.insert(node.clone());
    }

    /// Changes the step of a node that has a record, and returns the previous one.
    fn set(&mut self, now: UnixNanos, node: &Arc<str>, step: Move) -> Move {
        let (id, cause) = (self.offers.disruptions.id_of(node), step.cause());
        let Some((id, mut record)) = id.and_then(|id| Some((id, self.offers.disruptions.take(id)?))) else {
            return Move::Waiting;
        };
        // Its pods have found room, or have ended, while it waited for a machine.
        if cause.is_some() && record.purchase().is_some() {
            self.release(now, &mut record);
        }
        let source = record.sources.iter_mut().find(|(name, _)| name == node);
        let before = source.map_or(Move::Waiting, |(_, old)| std::mem::replace(old, step));
        self.offers.disruptions.put(id, record);
        if before.cause() != cause {
            self.offers.changed.insert(node.clone());
        }
        before
    }

    /// Starts to empty a node that the shard has proposed.
    pub(super) fn begin(
        &mut self,
        context: DisruptionContext<'_>,
        node: &Arc<str>,
        machine: MachineId,
        cause: Cause,
    ) {
        let mut evacuation = Evacuation::new(context, node, machine, cause);
        evacuation.is_remedy = cause.reason.is_due() && self.offers.is_remedy(context, node);
        self.activate(context, node, Move::Evicting(evacuation));
        context.assignments.borrow_mut().begin_evacuation(node);
    }

    /// Takes the next step of each evacuation, and returns the resulting commands.
    pub(super) fn advance<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        outcomes: &Outcomes<'_>,
    ) -> Vec<Command> {
        let overdue = self.evictions.end_rounds(context, &mut self.offers);
        // A pod that keeps crashing is Ready now and then, and the rollout must not use those moments.
        for rollout in &self.evictions.check_successors(context, &mut self.offers) {
            if backoff(&self.offers.holds, context.now, rollout).is_none() {
                self.fail(context, &[], rollout, Failure::Harmful);
            }
        }
        self.verify(context, &overdue);
        let (mut commands, ended) =
            self.evictions.advance(simulation, context, &mut self.offers, outcomes, &overdue);
        for (node, ended) in ended {
            self.needs_scan = true;
            self.offers.changed.insert(node.clone());
            let (Move::Evicting(evacuation) | Move::Drained(evacuation)) =
                self.set(context.now, &node, Move::Waiting)
            else {
                continue;
            };
            let rollout = &evacuation.rollout;
            if ended.is_harmful && rollout.reason.is_due() {
                self.fail(context, &[], rollout, Failure::Harmful);
            }
            let Ended { cancelled: Some(why), is_failure, .. } = ended else {
                self.finish(context.now, &node, evacuation);
                continue;
            };
            self.offers.explain(&node, Obstacle::Cancelled(why.clone()));
            if is_failure {
                self.fail(context, std::slice::from_ref(&node), rollout, Failure::Cancelled(why.clone()));
            } else if evacuation.makes_room && !ended.is_harmful && context.due.reason(&node).is_none() {
                self.succeed(context.now, rollout);
            }
            self.evictions.await_uncordon(context.now, &evacuation);
            commands.push(Command::Cancel {
                node,
                machine: evacuation.machine,
                reason: why,
                is_kept: is_failure,
            });
        }
        commands
    }

    /// Reports a node as drained. It leaves its record, whose other sources and targets carry on.
    fn finish(&mut self, now: UnixNanos, node: &Arc<str>, evacuation: Evacuation) {
        self.drop_source(node);
        let (cause, workloads) = (evacuation.cause, evacuation.workloads.keys().cloned().collect());
        let stage = if cause.reason.is_due() { Stage::Verifying(workloads) } else { Stage::moving(now) };
        let (pool, sources) =
            (evacuation.rollout.pool.clone(), vec![(node.clone(), Move::Drained(evacuation))]);
        self.offers.disruptions.insert(Disruption {
            cause,
            pool,
            horizon: Duration::ZERO,
            sources,
            targets: Vec::new(),
            stage,
        });
    }

    fn drop_source(&mut self, node: &str) {
        let id = self.offers.disruptions.id_of(node);
        if let Some((id, mut record)) = id.and_then(|id| Some((id, self.offers.disruptions.take(id)?))) {
            record.sources.retain(|(name, _)| &**name != node);
            self.offers.disruptions.put(id, record);
        }
    }

    /// Judges the replacements of due nodes by how their pods have fared.
    fn verify(&mut self, context: DisruptionContext<'_>, overdue: &[(Uid, Harm)]) {
        for id in self.offers.disruptions.ids(|record| matches!(record.stage, Stage::Verifying(_))) {
            let Some(mut record) = self.offers.disruptions.take(id) else { continue };
            let rollout = &record.rollout();
            let Stage::Verifying(workloads) = &mut record.stage else { continue };
            let is_harmed = overdue.iter().any(|(workload, _)| workloads.contains(workload));
            workloads.retain(|workload| self.evictions.is_starting(workload));
            if is_harmed {
                self.fail(context, &[], rollout, Failure::Harmful);
            } else if workloads.is_empty() {
                self.succeed(context.now, rollout);
            }
            if is_harmed || workloads.is_empty() {
                (record.stage, self.needs_scan) = (Stage::moving(context.now), true);
            }
            self.offers.disruptions.put(id, record);
        }
    }

    /// Drops the evacuations of these nodes, and returns the nodes.
    pub(super) fn end_evacuations(&mut self, is_ended: impl Fn(&str) -> bool) -> Vec<Arc<str>> {
        let nodes = self.offers.disruptions.evacuations().map(|(node, _)| node);
        let ended = Vec::from_iter(nodes.filter(|node| is_ended(node)).cloned());
        for node in &ended {
            self.set(UnixNanos(0), node, Move::Waiting);
        }
        ended
    }

    /// Discards all evacuations, because proposals end with their session. Returns their machines, each with whether it
    /// was reported as drained.
    pub(super) fn disconnected(&mut self) -> Vec<(MachineId, bool)> {
        let steps = self.offers.disruptions.steps();
        let machines = steps.filter_map(|(_, step)| {
            Some((step.evacuation()?.machine.clone(), matches!(step, Move::Drained(_))))
        });
        let machines = machines.collect();
        self.end_evacuations(|_| true);
        machines
    }
}
