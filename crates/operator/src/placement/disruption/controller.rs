//! The scale-down half of a plan: runs the methods, answers the shard's proposals, and advances the evacuations.

pub(crate) mod dispositions;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bigfleet_types::{MachineId, UnixNanos};

use super::backlog::Backlog;
use super::context::DisruptionContext;
use super::deliveries::Deliveries;
use super::evacuation::{Command, DrainState, Evacuation};
use super::evacuations::Evacuations;
use super::interruptions::Interruptions;
use super::method::{NodeCandidate, Planner};
use super::methods::METHODS;
use super::node_marks::NodeMarks;
use super::offers::{Offers, is_candidate};
use super::pacing::Pacing;
use super::protection;
use super::replacement::{Ended, Replacement};
use super::setbacks::Setbacks;
use crate::io::Uid;
use crate::placement::model::cluster::{Cluster, NodeState};
use crate::placement::model::io::{Effect, Stats};
use crate::placement::model::listing::Listing;
use crate::placement::model::reason::Reason;
use crate::placement::provisioning::assign::{Offered, Outcomes};
use crate::placement::scheduling::requirements::RequirementBuilder;
use crate::placement::scheduling::simulation::Simulation;

/// The maximum number of new candidates that one scan checks.
const CHECKS_PER_SCAN: usize = 100;

/// What has happened in a plan before scale-down runs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Progress<'p, 'a> {
    /// Whether the periodic timers are due.
    pub(crate) tick: bool,
    /// The machines that have just stopped joining.
    pub(crate) settled: &'p [MachineId],
    /// The machines whose interruption has just been announced.
    pub(crate) announced: &'p [MachineId],
    pub(crate) outcomes: &'p Outcomes<'a>,
}

#[derive(Debug, Default)]
pub(crate) struct DisruptionController {
    offers: Offers,
    replacement: Replacement,
    deliveries: Deliveries,
    evacuations: Evacuations,
    interruptions: Interruptions,
    backlog: Backlog,
    marks: NodeMarks,
    /// The nodes whose invalid annotation has been reported.
    misannotated: BTreeSet<Arc<str>>,
    /// The node of each machine that is reported as empty.
    empty_machines: BTreeMap<MachineId, Arc<str>>,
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

    pub(crate) fn node_changed(&mut self, cluster: &Cluster, name: &Arc<str>) {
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

    /// The state that survives a restart.
    pub(crate) fn memory(&mut self) -> (&mut Setbacks, &mut Pacing) {
        (&mut self.offers.setbacks, &mut self.offers.budgets.pacing)
    }

    /// The label keys whose values the shard should be asked for, so that a replacement can be requested.
    pub(crate) fn take_label_keys(&mut self) -> BTreeSet<String> {
        std::mem::take(&mut self.replacement.label_keys)
    }

    /// The movable and the empty nodes.
    pub(crate) fn offered(&self) -> Offered<'_> {
        [&self.offers.movable, &self.offers.empty]
    }

    /// Whether a machine is requested for some node, or has joined and waits for its pods.
    pub(crate) fn is_replacing(&self) -> bool {
        self.replacement.requests().next().is_some() || !self.offers.targets.is_empty()
    }

    pub(crate) fn propose(&mut self, instruction: String, machines: Vec<MachineId>) {
        self.proposals.push((instruction, machines));
    }

    pub(crate) fn next_wake(&self, last_plan: UnixNanos) -> Option<UnixNanos> {
        self.evacuations.by_node.values().map(Evacuation::settles).filter(|at| *at > last_plan).min()
    }

    /// Whether no evacuation, replacement or node patch is in progress.
    pub(crate) fn is_idle(&self) -> bool {
        self.evacuations.is_idle() && self.replacement.requests().next().is_none() && self.marks.is_idle()
    }

    /// The earliest time at which a tick scans for removable nodes.
    pub(crate) fn next_scan(&self) -> UnixNanos {
        if self.queue.is_empty() { self.next_pass } else { UnixNanos(i64::MIN) }
    }

    /// The nodes that are being emptied.
    pub(crate) fn evacuating(&self) -> impl Iterator<Item = &Arc<str>> {
        self.evacuations.by_node.keys()
    }

    /// The workloads whose pending pods replace evicted ones.
    pub(crate) fn moving(&self, now: UnixNanos) -> BTreeSet<&Uid> {
        self.evacuations.moving(now)
    }

    /// Updates the drain state of each evacuation. Returns the nodes that changed.
    pub(crate) fn sync_drains(&mut self, state: impl Fn(&str) -> Option<DrainState>) -> Vec<Arc<str>> {
        self.evacuations.sync_drains(state)
    }

    /// Discards all proposals and evacuations. Returns the evacuations.
    pub(crate) fn disconnected(&mut self) -> Vec<Evacuation> {
        self.proposals.clear();
        self.commands.clear();
        std::mem::take(&mut self.evacuations.by_node).into_values().collect()
    }

    /// Advances the evacuations and, if a scan is due, looks for removable nodes. Returns the nodes whose
    /// disposition may have changed.
    pub(crate) fn plan<'a>(
        &mut self,
        mut simulation: Simulation<'a>,
        context: DisruptionContext<'a>,
        builder: RequirementBuilder<'a>,
        progress: Progress<'_, '_>,
    ) -> Vec<Arc<str>> {
        let simulation = &mut simulation;
        self.commands.extend(self.interruptions.update(context, progress.announced));
        let requested = Vec::from_iter(self.replacement.requests().flat_map(|one| &one.nodes).cloned());
        let ended = self.replacement.follow(context, &self.offers, builder.supply, progress.settled);
        self.offers
            .changed
            .extend(requested.iter().filter(|node| !self.replacement.has_request(node)).cloned());
        self.offers.requested = requested;
        if ended.iter().any(|ended| matches!(ended, Ended::Withdrawn)) {
            self.invalidate();
        }
        // A window may have opened since the last tick, so a proposal is checked against the present budgets.
        if (progress.tick || !self.proposals.is_empty()) && self.offers.budgets.refresh(context) {
            self.offers.changed.extend(self.offers.empty.iter().cloned());
            self.invalidate();
        }
        let requested =
            || context.cluster.nodes.values().map(|node| node.used.get("cpu")).fold(0, i64::saturating_add);
        self.offers.growth.record(context.now, requested);
        let scan = progress.tick && context.now >= self.next_scan();
        let is_delivered = ended.iter().any(|ended| matches!(ended, Ended::Delivered(..)));
        let recheck = scan || is_delivered || !self.proposals.is_empty();
        if recheck {
            self.offers.clear_reservations();
        }
        // Evacuations have already evicted pods, so they choose their destinations before the offers do.
        for command in self.evacuations.advance(simulation, context, &mut self.offers, progress.outcomes) {
            if matches!(command, Command::Cancel { .. }) {
                *self.results.entry("cancelled").or_default() += 1;
            }
            self.commands.push(command);
        }
        if self.offers.budgets.causes.values().any(|cause| cause.reason.is_due()) {
            self.offers.last_renewal = Some(context.now);
        }
        self.release_budgets();
        if recheck {
            self.recheck(simulation, context, ended);
            if scan {
                self.scan(simulation, context, builder);
            }
            self.offers.assert_consistent(simulation);
        }
        if progress.tick {
            self.due_nodes = self.backlog.review(context, &self.offers, &mut self.commands);
        }
        Vec::from_iter(std::mem::take(&mut self.offers.changed))
    }

    /// Stops counting the nodes whose removal has ended.
    fn release_budgets(&mut self) {
        let Offers { budgets, movable, .. } = &mut self.offers;
        let count = budgets.causes.len();
        budgets.causes.retain(|node, _| movable.contains(node) || self.evacuations.uses_budget(node));
        if budgets.causes.len() < count {
            self.invalidate();
        }
    }

    /// Checks the offered nodes again, and offers those whose new machine has joined.
    fn recheck<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        ended: Vec<Ended>,
    ) {
        if Deliveries::drop_unprofitable(context, &mut self.offers, |node| self.evacuations.has(node)) {
            self.invalidate();
        }
        let machines = self.proposals.iter().flat_map(|(_, machines)| machines);
        let proposed = machines.filter_map(|id| context.machines.all.get(id)?.node.as_deref()).collect();
        self.offers.recheck(simulation, context, &proposed, |node| self.evacuations.has(node));
        for ended in ended {
            if let Ended::Delivered(request, machine) = ended {
                self.deliveries.accept(simulation, context, &mut self.offers, request, &machine);
            }
        }
        self.offers.budgets.requested = self.replacement.requested(&self.offers);
        if self.deliveries.advance(simulation, context, &mut self.offers) {
            self.offers.budgets.requested = self.replacement.requested(&self.offers);
            self.invalidate();
        }
    }

    /// Runs the methods on the next batch of candidates.
    fn scan<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        builder: RequirementBuilder<'a>,
    ) {
        let Self { offers, replacement, backlog, queue, next_pass, .. } = self;
        if queue.is_empty() {
            *next_pass = context.now.after(context.config.replace_after);
            let (nodes, others): (Vec<_>, Vec<_>) =
                context.cluster.nodes.values().partition(|node| is_candidate(context, node));
            *queue = in_order(context, nodes);
            // A protection may have ended with time alone, and no other check revisits a node without workload.
            offers.changed.extend(others.into_iter().map(|node| node.name.clone()));
            offers.prune(context);
        }
        replacement.expire(context.now);
        let has_node = |reason: &Reason| context.due.nodes.values().any(|(own, _)| own == reason);
        for reason in Reason::ALL.into_iter().filter(|reason| reason.is_due() && !has_node(reason)) {
            offers.budgets.pacing.reset(reason);
        }
        // Due nodes have a queue of their own, so that a long pass does not delay them.
        let mut candidates: Vec<NodeCandidate<'a>> = (backlog.next(context, CHECKS_PER_SCAN).into_iter())
            .chain(
                queue
                    .drain(..CHECKS_PER_SCAN.min(queue.len()))
                    .filter(|name| context.due.reason(name).is_none()),
            )
            .filter(|name| !offers.is_full() && !simulation.vacated.contains(&**name))
            .filter(|name| !offers.budgets.causes.contains_key(name))
            .filter_map(|name| context.cluster.nodes.get(&name))
            .map(|node| NodeCandidate {
                node,
                due: context.due.reason(&node.name),
                blocked: offers.screen(context, node).err(),
            })
            .collect();
        let were_finishing =
            candidates.iter().filter_map(|one| offers.finishing.take(&one.node.name)).collect();
        let mut planner =
            Planner { context, builder, simulation, offers, replacement, were_finishing, next_pass };
        for method in METHODS {
            method.plan(&mut planner, candidates.iter_mut().filter(|one| method.selects(one)).collect());
            candidates.retain(|candidate| !planner.offers.movable.contains(&candidate.node.name));
        }
        for NodeCandidate { node, blocked, .. } in candidates {
            blocked.into_iter().for_each(|blocked| planner.offers.block(&node.name, blocked));
        }
    }

    /// Adds the requests for replacements to the units of a roll-up.
    pub(crate) fn list_replacements(&self, listing: &mut Listing) {
        for request in self.replacement.requests() {
            listing.add(&request.row, &request.key, 0);
        }
    }

    /// The node patches, restarts and Events that are due.
    pub(crate) fn effects(&mut self, context: DisruptionContext<'_>) -> Vec<Effect> {
        let mut nodes = self.evacuations.by_node.keys().filter_map(|name| context.cluster.nodes.get(name));
        let evicting = nodes.any(|node| context.cluster.has_workload(node));
        let patches = self.marks.due(context, &mut self.offers, evicting).into_iter().map(Effect::PatchNode);
        patches.chain(self.evacuations.effects.drain(..)).collect()
    }

    pub(crate) fn drain_commands(&mut self) -> Vec<Command> {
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

/// Lowest reclamation penalty first, then the highest saving for each eviction, then the least used.
fn in_order(context: DisruptionContext<'_>, mut nodes: Vec<&NodeState>) -> VecDeque<Arc<str>> {
    nodes.sort_by_cached_key(|node| {
        let penalties = context.penalties(node);
        let used = (node.used.get("cpu"), node.used.get("memory"));
        let pods = i64::try_from(context.cluster.workload_pods(node).count()).unwrap_or(i64::MAX).max(1);
        let saving = context.cost(&node.name, penalties.interruption).map(|cost| cost.nano() / pods);
        (penalties.reclamation, Reverse(saving), used)
    });
    nodes.into_iter().map(|node| node.name.clone()).collect()
}
