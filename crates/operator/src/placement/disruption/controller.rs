//! The scale-down half of a plan: runs the methods, answers the shard's proposals, and advances the evacuations.

pub(crate) mod dispositions;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bigfleet_types::{MachineId, UnixNanos};
use serde::{Deserialize, Serialize};

use super::backlog::Backlog;
use super::command::Command;
use super::context::DisruptionContext;
use super::grace;
use super::holds::Holds;
use super::interruptions::Interruptions;
use super::lifecycle::Lifecycle;
use super::method::{NodeCandidate, Planner};
use super::methods::METHODS;
use super::node_marks::NodeMarks;
use super::obstacle::Obstacle;
use super::offers::{is_candidate, rank};
use super::protection;
use super::record::{Disruption, Move, Stage};
use super::revision_watch::RevisionWatch;
use super::successors::Evicted;
use crate::objects::Uid;
use crate::placement::model::cluster::Cluster;
use crate::placement::model::io::{Effect, Stats};
use crate::placement::model::reason::Reason;
use crate::placement::model::supply::Supply;
use crate::placement::orders::Orders;
use crate::placement::pools::Statuses;
use crate::placement::provisioning::assign::{Offered, Outcomes};
use crate::placement::scheduling::requirements::RequirementBuilder;
use crate::placement::scheduling::simulation::Simulation;

/// The maximum number of new candidates that one scan checks.
const CHECKS_PER_SCAN: usize = 100;

/// What has happened since the last plan.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Progress<'p> {
    /// Whether the periodic timers are due.
    pub(crate) tick: bool,
    pub(crate) pools_changed: bool,
    /// The machines that have just stopped joining.
    pub(crate) settled: &'p [MachineId],
    /// The machines whose interruption has just been announced.
    pub(crate) announced: &'p [MachineId],
}

/// What survives a restart, apart from the holds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SavedDisruption {
    /// By the workload's UID.
    evicted: BTreeMap<String, Evicted>,
    revisions: RevisionWatch,
}

impl SavedDisruption {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

#[derive(Debug, Default)]
pub(crate) struct DisruptionController {
    lifecycle: Lifecycle,
    revisions: RevisionWatch,
    /// Whether the bootstrap data has changed since the last plan.
    is_bootstrap_revised: bool,
    /// Whether all machines of a replacement have joined since the offers were last checked.
    is_delivered: bool,
    interruptions: Interruptions,
    backlog: Backlog,
    marks: NodeMarks,
    /// The nodes whose invalid annotation has been reported.
    misannotated: BTreeSet<Arc<str>>,
    /// The node of each machine that is reported as empty.
    empty_machines: BTreeMap<MachineId, Arc<str>>,
    /// The due nodes among those that nothing but their pool's minimum can keep.
    empty_and_due: BTreeSet<Arc<str>>,
    /// The candidates that the current pass over all nodes has not reached.
    queue: VecDeque<Arc<str>>,
    /// When the next pass over all nodes is due.
    next_pass: UnixNanos,
    /// Unanswered proposals: instruction ID and machines.
    proposals: Vec<(String, Vec<MachineId>)>,
    commands: Vec<Command>,
    /// How many proposals had each result.
    results: BTreeMap<&'static str, u64>,
    /// How many evacuations have begun for each reason.
    started: BTreeMap<Reason, u64>,
    /// The due nodes by reason and obstacle, as of the last tick.
    due_nodes: BTreeMap<(&'static str, &'static str), u64>,
}

impl DisruptionController {
    /// Schedules a new pass, because a change in the cluster may have made other nodes movable.
    pub(crate) fn invalidate(&mut self) {
        self.next_pass = UnixNanos(i64::MIN);
    }

    pub(crate) fn node_changed(&mut self, now: UnixNanos, cluster: &Cluster, name: &Arc<str>) {
        self.lifecycle.offers.short_lived.observe(now, cluster, name);
        self.marks.observe(cluster, name);
        let object = cluster.node(name).map(|(_, node)| node);
        object.into_iter().for_each(|node| self.interruptions.observe(name, node));
        match object.and_then(|node| protection::invalid_annotation(node)) {
            Some(key) if self.misannotated.insert(name.clone()) => {
                let message = format!(
                    "the node is not scaled down, because its annotation {key} is invalid; write \"true\" or \"false\""
                );
                self.commands.push(Command::Warn {
                    node: name.clone(),
                    reason: "BigFleetInvalidAnnotation",
                    message,
                });
            }
            Some(_) => {}
            None => drop(self.misannotated.remove(name)),
        }
    }

    pub(crate) fn holds(&mut self) -> &mut Holds {
        &mut self.lifecycle.offers.holds
    }

    pub(crate) fn saved(&self) -> SavedDisruption {
        SavedDisruption {
            evicted: self.lifecycle.offers.successors.saved(),
            revisions: self.revisions.clone(),
        }
    }

    pub(crate) fn restore(&mut self, saved: &SavedDisruption) {
        self.lifecycle.offers.successors.restore(&saved.evicted);
        self.revisions.clone_from(&saved.revisions);
    }

    /// Whether the last plan has moves that await [`Self::confirm`].
    pub(crate) fn has_planned_moves(&self) -> bool {
        self.lifecycle.evictions.has_planned_moves()
    }

    /// Starts the moves of the last plan that are still right, or none if it `is_outdated`. Returns their effects.
    pub(crate) fn confirm(&mut self, context: DisruptionContext<'_>, is_outdated: bool) -> Vec<Effect> {
        let Lifecycle { evictions, offers, .. } = &mut self.lifecycle;
        self.commands.extend(evictions.confirm(context, offers, is_outdated));
        std::mem::take(&mut evictions.effects)
    }

    /// Makes the next plan end the waits of the previous rollout.
    pub(crate) fn revise_bootstrap(&mut self) {
        self.is_bootstrap_revised = true;
    }

    /// Whether the bootstrap data, a pool or a provider has a new revision. Each source must be read, so that it
    /// reports a change once.
    fn is_revised(&mut self, context: DisruptionContext<'_>, progress: Progress<'_>) -> bool {
        std::mem::take(&mut self.is_bootstrap_revised)
            | (progress.pools_changed && self.revisions.is_pool_revised(context))
            | (progress.tick && self.revisions.is_provider_revised(context, &self.lifecycle.offers))
    }

    /// The movable and the empty nodes.
    pub(crate) fn offered(&self) -> Offered<'_> {
        Offered { movable: self.lifecycle.offers.disruptions.offered(), empty: &self.lifecycle.offers.empty }
    }

    /// Whether a node's pods have a place to go to, so that at most its pool's minimum keeps it.
    pub(crate) fn is_ready_to_go(&self, node: &str) -> bool {
        let offers = &self.lifecycle.offers;
        matches!(offers.obstacles.get(node), Some(Obstacle::Minimum { .. }))
            || self.empty_and_due.contains(node)
            || offers.disruptions.offered().contains(node)
            || !offers.disruptions.targets_of(node).is_empty()
    }

    /// Whether the budgets let an empty node of a pool give way to a cheaper one.
    pub(crate) fn may_replace_empty(&self, pool: &str) -> bool {
        !self.lifecycle.offers.budgets.forbids_in_pool(pool, &[Reason::Empty, Reason::Cheaper])
    }

    /// Whether a machine is requested for some node, or has joined and waits for its pods.
    pub(crate) fn is_replacing(&self) -> bool {
        self.lifecycle.offers.disruptions.all().any(Disruption::is_replacement)
    }

    /// The nodes for which cheaper machines are requested, and when their pods last changed, in Unix nanoseconds.
    pub(crate) fn awaiting_cheaper(&self, cluster: &Cluster) -> BTreeMap<String, i64> {
        let is_waiting = |record: &&Disruption| {
            record.purchase().is_some_and(|one| !one.request.purpose.reason().is_due())
        };
        let sources =
            self.lifecycle.offers.disruptions.all().filter(is_waiting).flat_map(|record| &record.sources);
        sources
            .filter_map(|(name, _)| Some((name.to_string(), cluster.nodes.get(name)?.pods_changed.0)))
            .collect()
    }

    pub(crate) fn propose(&mut self, instruction: String, machines: Vec<MachineId>) {
        self.proposals.push((instruction, machines));
    }

    pub(crate) fn next_wake(&self, last_plan: UnixNanos) -> Option<UnixNanos> {
        self.lifecycle
            .offers
            .disruptions
            .evacuations()
            .map(|(_, one)| one.settles())
            .filter(|at| *at > last_plan)
            .min()
    }

    /// Whether no evacuation, replacement or node patch is in progress.
    pub(crate) fn is_idle(&self) -> bool {
        self.lifecycle.offers.disruptions.all().all(|record| matches!(record.stage, Stage::Moving { .. }))
            && self.evacuating().next().is_none()
            && self.lifecycle.evictions.is_idle()
            && self.marks.is_idle()
    }

    /// The earliest time at which a tick scans for removable nodes.
    pub(crate) fn next_scan(&self) -> UnixNanos {
        if self.queue.is_empty() && !self.lifecycle.needs_scan { self.next_pass } else { UnixNanos(i64::MIN) }
    }

    /// See [`super::budgets::Budgets::general`].
    pub(crate) fn general_budgets(&self) -> Vec<(usize, Option<&str>)> {
        self.lifecycle.offers.budgets.general()
    }

    /// The nodes that are being emptied.
    pub(crate) fn evacuating(&self) -> impl Iterator<Item = &Arc<str>> {
        self.lifecycle.offers.disruptions.evacuations().map(|(node, _)| node)
    }

    /// The workloads whose pending pods replace evicted ones.
    pub(crate) fn moving(&self, now: UnixNanos) -> BTreeSet<&Uid> {
        self.lifecycle.evictions.moving(now, &self.lifecycle.offers.disruptions)
    }

    /// Drops the evacuations of these nodes, and returns the nodes.
    pub(crate) fn end_evacuations(&mut self, is_ended: impl Fn(&str) -> bool) -> Vec<Arc<str>> {
        self.lifecycle.end_evacuations(is_ended)
    }

    pub(crate) fn permitted(&self, node: &str) -> Option<&BTreeSet<Uid>> {
        Some(&self.lifecycle.offers.disruptions.evacuation(node)?.permitted)
    }

    /// Discards all proposals and evacuations. Returns their machines, each with whether it was reported as drained.
    pub(crate) fn disconnected(&mut self) -> Vec<(MachineId, bool)> {
        self.proposals.clear();
        self.commands.clear();
        self.lifecycle.disconnected()
    }

    /// Follows interruptions, revisions, purchases and budgets.
    pub(crate) fn follow(
        &mut self,
        context: DisruptionContext<'_>,
        progress: Progress<'_>,
        orders: &Orders,
        supply: &Supply,
    ) {
        for command in self.interruptions.update(context, progress.announced) {
            if let Command::Interrupt { node, .. } = &command
                && let Some(evacuation) = self.lifecycle.offers.disruptions.evacuation_mut(node)
            {
                evacuation.follows_interruption = true;
            }
            self.commands.push(command);
        }
        if self.is_revised(context, progress) {
            self.lifecycle.begin_revision(context);
        }
        self.is_delivered |= self.lifecycle.follow_purchases(context, orders, supply, progress.settled);
        let offers = &mut self.lifecycle.offers;
        // A window may have opened since the last tick, so a proposal is checked against the present budgets.
        if (progress.tick || progress.pools_changed || !self.proposals.is_empty())
            && offers.budgets.refresh(context)
        {
            offers.changed.extend(offers.empty.iter().cloned());
            self.lifecycle.needs_scan = true;
        }
        let requested =
            || context.cluster.nodes.values().map(|node| node.used.get("cpu")).fold(0, i64::saturating_add);
        offers.growth.record(context.now, requested);
    }

    /// Gives the pods of each evacuation room, and takes its next step.
    pub(crate) fn advance<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        outcomes: &Outcomes<'_>,
    ) {
        for command in self.lifecycle.advance(simulation, context, outcomes) {
            if matches!(command, Command::Cancel { .. }) {
                *self.results.entry("cancelled").or_default() += 1;
            }
            self.commands.push(command);
        }
    }

    fn is_scan_due(&self, now: UnixNanos, tick: bool) -> bool {
        tick && now >= self.next_scan()
    }

    /// Whether this plan must call [`Self::offer`]. The offers of earlier plans stand otherwise.
    pub(crate) fn must_offer(&self, now: UnixNanos, tick: bool) -> bool {
        self.is_scan_due(now, tick) || self.is_delivered || !self.proposals.is_empty()
    }

    /// Checks the offers again and, if a scan is due, looks for further removable nodes.
    pub(crate) fn offer<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        builder: RequirementBuilder<'a>,
        statuses: &Statuses,
        orders: &mut Orders,
        tick: bool,
    ) {
        let scan = self.is_scan_due(context.now, tick);
        let machines = self.proposals.iter().flat_map(|(_, machines)| machines);
        let proposed = machines.filter_map(|id| context.machines.all.get(id)?.node.as_deref()).collect();
        self.is_delivered = false;
        self.lifecycle.offers.find_deleted_node(context.cluster);
        self.lifecycle.drop_unprofitable(context);
        self.lifecycle.recheck_offers(simulation, context, &proposed);
        self.lifecycle.accept_deliveries(simulation, context);
        self.lifecycle.review_targets(simulation, context);
        if scan {
            self.scan(simulation, context, builder, statuses, &mut orders.label_keys);
        }
        self.lifecycle.offers.assert_consistent(simulation, context);
    }

    /// Orders the machines of the replacements, frees the room of removals that have ended, and on a `tick` reviews the
    /// due nodes.
    pub(crate) fn conclude(&mut self, context: DisruptionContext<'_>, orders: &mut Orders, tick: bool) {
        let offers = &mut self.lifecycle.offers;
        offers.disruptions.assert_consistent();
        offers.disruptions.order_machines(orders);
        offers.release_room(context);
        if tick {
            self.due_nodes = self.backlog.review(context, offers, &mut self.commands);
        }
    }

    /// See [`grace::turns`].
    pub(crate) fn grace_turns(&self, context: DisruptionContext<'_>) -> Vec<Arc<str>> {
        grace::turns(context, &self.lifecycle.offers)
    }

    /// The nodes whose disposition may have changed since the last call.
    pub(crate) fn take_changed(&mut self) -> BTreeSet<Arc<str>> {
        std::mem::take(&mut self.lifecycle.offers.changed)
    }

    /// Runs the methods on the next batch of candidates.
    fn scan<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        builder: RequirementBuilder<'a>,
        statuses: &Statuses,
        label_keys: &mut BTreeSet<String>,
    ) {
        self.lifecycle.offers.finish_rollouts(context);
        let Self { lifecycle, backlog, queue, next_pass, .. } = self;
        let offers = &mut lifecycle.offers;
        if queue.is_empty() {
            (*next_pass, lifecycle.needs_scan) = (context.now.after(context.config.replace_after), false);
            let (mut nodes, others): (Vec<_>, Vec<_>) =
                context.cluster.nodes.values().partition(|node| is_candidate(context, node));
            nodes.sort_by_cached_key(|node| rank(context, node));
            *queue = nodes.into_iter().map(|node| node.name.clone()).collect();
            // A protection may have ended with time alone, and no other check revisits a node without workload.
            offers.changed.extend(others.into_iter().map(|node| node.name.clone()));
            let waits = context
                .cluster
                .nodes
                .values()
                .filter_map(|node| {
                    context.consolidates_at(node).or_else(|| offers.short_lived.releases_at(context, node))
                })
                .filter(|at| *at > context.now);
            *next_pass = waits.fold(*next_pass, Ord::min);
            offers.prune(context);
        }
        // A node whose machines are requested waits for them, so that no purchase is wasted.
        let is_open = |name: &Arc<str>| {
            offers.disruptions.step(name).is_none_or(|step| matches!(step, Move::Waiting))
                && offers
                    .disruptions
                    .of(name)
                    .and_then(Disruption::purchase)
                    .is_none_or(|one| one.limit.is_some())
        };
        // Due nodes have a queue of their own, so that a long pass does not delay them.
        let mut candidates: Vec<NodeCandidate<'a>> = (backlog
            .next(context, offers, CHECKS_PER_SCAN)
            .into_iter())
        .chain(
            queue.drain(..CHECKS_PER_SCAN.min(queue.len())).filter(|name| context.due.reason(name).is_none()),
        )
        .filter(|name| !offers.is_full() && !simulation.vacated.contains(&**name) && is_open(name))
        .filter_map(|name| context.cluster.nodes.get(&name))
        .map(|node| NodeCandidate {
            node,
            due: context.due.reason(&node.name),
            blocked: offers.screen(context, node).err(),
        })
        .collect();
        let were_finishing =
            candidates.iter().filter_map(|one| offers.finishing.take(&one.node.name)).collect();
        let mut planner = Planner {
            context,
            builder,
            statuses,
            simulation,
            lifecycle,
            label_keys,
            were_finishing,
            next_pass,
        };
        for method in METHODS {
            method.plan(&mut planner, candidates.iter_mut().filter(|one| method.selects(one)).collect());
            let disruptions = &planner.lifecycle.offers.disruptions;
            let is_buying = |node: &str| {
                disruptions.of(node).and_then(Disruption::purchase).is_some_and(|one| one.limit.is_none())
            };
            candidates
                .retain(|one| !disruptions.offered().contains(&one.node.name) && !is_buying(&one.node.name));
        }
        for NodeCandidate { node, blocked, .. } in candidates {
            blocked.into_iter().for_each(|obstacle| planner.lifecycle.offers.explain(&node.name, obstacle));
        }
    }

    /// The node patches, restarts and Events that are due.
    pub(crate) fn effects(&mut self, context: DisruptionContext<'_>) -> Vec<Effect> {
        let patches = self.marks.due(context, &self.lifecycle.offers).into_iter().map(Effect::PatchNode);
        patches.chain(self.lifecycle.evictions.effects.drain(..)).collect()
    }

    pub(crate) fn drain_commands(&mut self) -> Vec<Command> {
        self.commands.append(&mut self.lifecycle.warnings);
        std::mem::take(&mut self.commands)
    }

    pub(crate) fn update_stats(&self, stats: &mut Stats) {
        let count = |result| (result, self.results.get(result).copied().unwrap_or(0));
        stats.proposals = ["accepted", "refused", "cancelled"].map(count).into();
        let started =
            Reason::ALL.map(|reason| (reason.name(), self.started.get(&reason).copied().unwrap_or(0)));
        let (interrupted, at_once) = self.interruptions.counts;
        stats.disruptions = started.into_iter().chain([("interrupted", interrupted)]).collect();
        stats.mass_interruptions = at_once;
        stats.due_nodes.clone_from(&self.due_nodes);
    }
}
