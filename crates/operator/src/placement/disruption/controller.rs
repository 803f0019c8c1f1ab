//! The scale-down half of a plan: runs the methods, answers the shard's proposals, and advances the evacuations.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bigfleet_types::{MachineId, UnixNanos};

use super::context::DisruptionContext;
use super::evacuation::{Command, DrainState, Evacuation};
use super::evacuations::Evacuations;
use super::method::{Disposition, MachineCandidate, NodeCandidate, Planner};
use super::methods::METHODS;
use super::node_marks::NodeMarks;
use super::offers::{Offers, RESERVED, is_candidate};
use super::protection;
use super::replacement::{Ended, Replacement};
use super::setbacks::Setbacks;
use crate::io::Uid;
use crate::placement::model::cluster::{Cluster, NodeState};
use crate::placement::model::io::NodePatch;
use crate::placement::model::listing::Listing;
use crate::placement::model::machines::{Health, Machine};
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
    pub(crate) outcomes: &'p Outcomes<'a>,
}

#[derive(Debug, Default)]
pub(crate) struct DisruptionController {
    offers: Offers,
    replacement: Replacement,
    evacuations: Evacuations,
    marks: NodeMarks,
    /// The nodes whose invalid annotation has been reported.
    misannotated: BTreeSet<Arc<str>>,
    /// The node of each machine whose disposition is [`Disposition::Empty`].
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
}

impl DisruptionController {
    /// Schedules a new pass, because a change in the cluster may have made other nodes movable.
    pub(crate) fn invalidate(&mut self) {
        self.next_pass = UnixNanos(i64::MIN);
    }

    pub(crate) fn node_changed(&mut self, cluster: &Cluster, name: &Arc<str>) {
        self.marks.observe(cluster, name);
        match cluster.node(name).and_then(|(_, node)| protection::invalid_annotation(node)) {
            Some(key) if self.misannotated.insert(name.clone()) => {
                self.commands.push(Command::WarnOfAnnotation { node: name.clone(), key });
            }
            Some(_) => {}
            None => drop(self.misannotated.remove(name)),
        }
    }

    pub(crate) fn setbacks(&mut self) -> &mut Setbacks {
        &mut self.offers.setbacks
    }

    /// The movable and the empty nodes.
    pub(crate) fn offered(&self) -> Offered<'_> {
        [&self.offers.movable, &self.offers.empty]
    }

    pub(crate) fn propose(&mut self, instruction: String, machines: Vec<MachineId>) {
        self.proposals.push((instruction, machines));
    }

    pub(crate) fn next_wake(&self, last_plan: UnixNanos) -> Option<UnixNanos> {
        self.evacuations.by_node.values().map(Evacuation::settles).filter(|at| *at > last_plan).min()
    }

    /// Whether no evacuation, replacement or node patch is in progress.
    pub(crate) fn is_idle(&self) -> bool {
        self.evacuations.is_idle() && self.replacement.request().is_none() && self.marks.is_idle()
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
        let ended = self.replacement.follow(context, &self.offers, builder.supply, progress.settled);
        if matches!(ended, Some(Ended::Refused)) {
            self.invalidate();
        }
        let scan = progress.tick && context.now >= self.next_scan();
        let recheck = scan || matches!(ended, Some(Ended::Delivered(_))) || !self.proposals.is_empty();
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
        if recheck {
            let machines = self.proposals.iter().flat_map(|(_, machines)| machines);
            let proposed = machines.filter_map(|id| context.machines.all.get(id)?.node.as_deref()).collect();
            self.offers.recheck(simulation, context, &proposed, |node| self.evacuations.has(node));
            if let Some(Ended::Delivered(node)) = ended {
                self.use_replacement(simulation, context, &node);
            }
            if scan {
                self.scan(simulation, context, builder);
            }
            self.offers.assert_consistent(simulation);
        }
        Vec::from_iter(std::mem::take(&mut self.offers.changed))
    }

    fn use_replacement<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        node: &Arc<str>,
    ) {
        if self.offers.movable.contains(node) || self.evacuations.has(node) {
            return;
        }
        self.offers.consider(simulation, context, node);
        if !self.offers.movable.contains(node) {
            tracing::warn!(%node, "the cheaper machine that was added cannot take this node's pods; retrying in an hour");
            self.offers.keep(
                context.now,
                node,
                "its replacement failed, so it is kept for an hour".to_owned(),
            );
        }
    }

    /// Runs the methods on the next batch of candidates.
    fn scan<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        builder: RequirementBuilder<'a>,
    ) {
        let Self { offers, replacement, evacuations, queue, next_pass, .. } = self;
        if queue.is_empty() {
            *next_pass = context.now.after(context.config.replace_after);
            let (nodes, others): (Vec<_>, Vec<_>) =
                context.cluster.nodes.values().partition(|node| is_candidate(context, node));
            *queue = in_order(context, nodes);
            // A protection may have ended with time alone, and no other check revisits a node without workload.
            offers.changed.extend(others.into_iter().map(|node| node.name.clone()));
            offers.prune(context);
        }
        if let Some(node) =
            replacement.finish(context, |node| offers.movable.contains(node) || evacuations.has(node))
        {
            offers.keep(
                context.now,
                &node,
                "its replacements went unused, so it is kept for an hour".to_owned(),
            );
        }
        let mut candidates: Vec<NodeCandidate<'a>> = queue
            .drain(..CHECKS_PER_SCAN.min(queue.len()))
            .filter(|name| !offers.is_full() && !simulation.vacated.contains(&**name))
            .filter_map(|name| context.cluster.nodes.get(&name))
            .map(|node| NodeCandidate { node, blocked: offers.screen(context, node).err() })
            .collect();
        let were_finishing =
            candidates.iter().filter_map(|one| offers.finishing.take(&one.node.name)).collect();
        let mut planner =
            Planner { context, builder, simulation, offers, replacement, were_finishing, next_pass };
        for method in METHODS {
            method.plan(&mut planner, candidates.iter_mut().filter(|one| method.selects(one)).collect());
            candidates.retain(|candidate| !planner.offers.movable.contains(&candidate.node.name));
        }
        for NodeCandidate { node, blocked } in candidates {
            blocked.into_iter().for_each(|blocked| planner.offers.block(&node.name, blocked));
        }
    }

    /// Computes and records the disposition of a machine. `None` if it is joining or unknown.
    pub(crate) fn classify(&mut self, context: DisruptionContext<'_>, id: &MachineId) -> Option<Disposition> {
        if let Some(node) = self.empty_machines.remove(id) {
            self.offers.empty.remove(&node);
        }
        let machine = context.machines.all.get(id)?;
        let disposition = self.disposition(context, machine)?;
        if let (Disposition::Empty, Some(node)) = (&disposition, &machine.node) {
            self.offers.empty.insert(node.clone());
            self.empty_machines.insert(id.clone(), node.clone());
        }
        Some(disposition)
    }

    fn disposition(&self, context: DisruptionContext<'_>, machine: &Machine) -> Option<Disposition> {
        let release = |node: Option<&NodeState>, expects_pods| {
            let candidate = MachineCandidate { machine, node, expects_pods };
            METHODS.iter().find_map(|method| method.release(context, candidate))
        };
        let node = machine.node.as_ref().and_then(|name| context.cluster.nodes.get(name));
        let node = match machine.health {
            Health::Joining => return None,
            Health::Healthy => node?,
            // The pods of a dead node are not running, so they protect nothing.
            Health::Unready(_) | Health::NeverJoined(_) => return release(node, false),
        };
        if let Some(evacuation) = self.evacuations.by_node.get(&node.name) {
            return Some(if evacuation.finished { Disposition::Drained } else { Disposition::Movable });
        }
        let protected = node.object.as_deref().and_then(protection::of_node);
        if let Some(reason) = protected.or_else(|| protection::of_pods(context.now, context.cluster, node)) {
            return Some(Disposition::Keep(reason));
        }
        let expected = if context.assigned.contains_key(&node.name) {
            Some("a pending pod is expected on it")
        } else {
            self.offers.is_reserved(&node.name).then_some(RESERVED)
        };
        let held = node.schedulable_since.is_none().then_some("the node is cordoned").or(expected);
        release(Some(node), expected.is_some()).or_else(|| {
            Some(match held {
                None if self.offers.movable.contains(&node.name) => Disposition::Movable,
                _ => Disposition::Keep(held.unwrap_or_else(|| self.offers.reason(&node.name)).to_owned()),
            })
        })
    }

    /// Accepts the proposals for nodes that are still offered after [`Self::plan`]. Returns those nodes.
    pub(crate) fn answer_proposals(&mut self, context: DisruptionContext<'_>) -> Vec<Arc<str>> {
        let mut nodes = Vec::new();
        for (instruction, ids) in std::mem::take(&mut self.proposals) {
            let mut accepted = Vec::new();
            for id in ids {
                let is_offered = |machine: &&Machine| {
                    let disposition = self.disposition(context, machine);
                    machine.binding.may_be_proposed()
                        && matches!(
                            disposition,
                            Some(Disposition::Empty | Disposition::Movable | Disposition::Drained)
                        )
                };
                let node = context.machines.all.get(&id).filter(is_offered).and_then(|one| one.node.clone());
                *self.results.entry(if node.is_some() { "accepted" } else { "refused" }).or_default() += 1;
                if let Some(node) = node {
                    self.offers.movable.remove(&node);
                    self.evacuations.begin(context.now, node.clone(), id.clone());
                    nodes.push(node.clone());
                    accepted.push((node, id));
                }
            }
            self.commands.push(Command::Answer { instruction, accepted });
        }
        nodes
    }

    /// Adds the request for a replacement, if there is one, to the units of a roll-up.
    pub(crate) fn list_replacement(&self, listing: &mut Listing) {
        if let Some(request) = self.replacement.request() {
            listing.add(&request.row, &request.key, 0);
        }
    }

    /// The node patches that are due.
    pub(crate) fn patches(&mut self, now: UnixNanos, cluster: &Cluster) -> Vec<NodePatch> {
        let evicting = self
            .evacuating()
            .filter_map(|name| cluster.nodes.get(name))
            .any(|node| cluster.has_workload(node));
        let Offers { movable, empty, finishing, awaiting, kept_until, .. } = &mut self.offers;
        self.marks.due(now, cluster, [movable, empty, finishing, awaiting], evicting, kept_until)
    }

    pub(crate) fn drain_commands(&mut self) -> Vec<Command> {
        std::mem::take(&mut self.commands)
    }

    /// How many proposals had each result.
    pub(crate) fn results(&self) -> BTreeMap<&'static str, u64> {
        let count = |result| (result, self.results.get(result).copied().unwrap_or(0));
        ["accepted", "refused", "cancelled"].map(count).into()
    }
}

/// Lowest reclamation penalty first, then the most expensive, then the least used.
fn in_order(context: DisruptionContext<'_>, mut nodes: Vec<&NodeState>) -> VecDeque<Arc<str>> {
    nodes.sort_by_cached_key(|node| {
        let penalties = context.penalties(node);
        let used = (node.used.get("cpu"), node.used.get("memory"));
        (penalties.reclamation, Reverse(context.cost(&node.name, penalties.interruption)), used)
    });
    nodes.into_iter().map(|node| node.name.clone()).collect()
}
