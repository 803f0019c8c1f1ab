//! The scale-down half of a plan: which nodes are offered, the shard's proposals, and the evacuations that follow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_types::{MachineId, UnixNanos};

use super::alternatives::Translator;
use super::assign::Outcomes;
use super::cluster::Cluster;
use super::evacuation::{DrainState, Evacuation, Step};
use super::io::NodePatch;
use super::machines::{Health, Machines};
use super::node_marks::NodeMarks;
use super::replacement::Replacement;
use super::report::Report;
use super::scale_down::{Kept, Purpose, ScaleDown, View};
use super::trial::Trial;
use super::{ByNode, Config, protection};
use crate::io::Uid;

/// After a cancelled evacuation its pods wait this long for the uncordon, instead of getting a new machine.
const UNCORDON_WAIT: Duration = Duration::from_secs(10);

/// An action for the operator's core to execute.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Command {
    /// Cordon these nodes, then acknowledge the proposal. An empty list refuses it.
    Answer { instruction: String, accepted: Vec<(Arc<str>, MachineId)> },
    /// Evict these pods of a node.
    Evict { node: Arc<str>, pods: Vec<Uid> },
    /// Stop evicting and uncordon.
    Cancel { node: Arc<str>, machine: MachineId, reason: String },
}

#[derive(Debug, Default)]
pub(super) struct Removal {
    pub(super) scale_down: ScaleDown,
    pub(super) replacement: Replacement,
    pub(super) evacuations: ByNode<Evacuation>,
    pub(super) marks: NodeMarks,
    /// Unanswered proposals: instruction ID and machines.
    pub(super) proposals: Vec<(String, Vec<MachineId>)>,
    pub(super) commands: Vec<Command>,
    /// How many proposals had each result.
    pub(super) results: BTreeMap<&'static str, u64>,
    /// The workloads of cancelled evacuations, and until when they wait for the uncordon.
    returning: BTreeMap<Uid, UnixNanos>,
    /// The node whose replacement has joined, until it is gone.
    replaced: Option<Arc<str>>,
    /// When the next pass over all nodes is due.
    next_pass: UnixNanos,
}

impl Removal {
    /// Schedules a new pass, because a change in the cluster may have made other nodes movable.
    pub(super) fn invalidate(&mut self) {
        self.next_pass = UnixNanos(i64::MIN);
    }

    pub(super) fn next_wake(&self, last_plan: UnixNanos) -> Option<UnixNanos> {
        self.evacuations.values().map(Evacuation::settles).filter(|at| *at > last_plan).min()
    }

    /// Whether no evacuation, replacement or node patch is in progress.
    pub(super) fn is_idle(&self) -> bool {
        self.evacuations.is_empty() && self.replacement.current.is_none() && self.marks.is_idle()
    }

    /// The earliest time at which a tick scans for removable nodes.
    pub(super) fn next_scan(&self) -> UnixNanos {
        if self.scale_down.is_mid_pass() { UnixNanos(i64::MIN) } else { self.next_pass }
    }

    /// The workloads whose pending pods replace evicted ones.
    pub(super) fn moving(&self, now: UnixNanos) -> BTreeSet<&Uid> {
        let evacuating = self.evacuations.values().filter(|one| !one.finished).flat_map(|one| &one.workloads);
        evacuating
            .chain(self.returning.iter().filter(|(_, until)| now < **until).map(|(uid, _)| uid))
            .collect()
    }

    /// Updates each evacuation's drain state and drops those whose drain ended. Returns `true` if any
    /// changed.
    pub(super) fn sync_drains(
        &mut self,
        state: impl Fn(&str) -> Option<DrainState>,
        machines: &mut Machines,
    ) -> bool {
        let mut changed = false;
        self.evacuations.retain(|node, evacuation| {
            let state = state(node);
            if state != Some(evacuation.state) {
                changed = true;
                machines.touch(node);
            }
            evacuation.state = state.unwrap_or(evacuation.state);
            state.is_some()
        });
        changed
    }

    /// Discards all proposals and evacuations. Returns the machines whose evacuation had not finished.
    pub(super) fn disconnected(&mut self, machines: &mut Machines, report: &mut Report) -> Vec<MachineId> {
        self.proposals.clear();
        self.commands.clear();
        let mut unfinished = Vec::new();
        for (node, evacuation) in std::mem::take(&mut self.evacuations) {
            machines.touch(&node);
            report.withdraw(&evacuation.machine);
            unfinished.extend((!evacuation.finished).then_some(evacuation.machine));
        }
        unfinished
    }

    /// Advances the evacuations and, if a scan is due, looks for removable nodes.
    pub(super) fn plan<'a>(
        &mut self,
        mut trial: Trial<'a>,
        (view, translator): (View<'a>, Translator<'a>),
        config: &Config,
        outcomes: &Outcomes<'_>,
        (tick, settled): (bool, &[MachineId]),
    ) {
        let trial = &mut trial;
        self.returning.retain(|_, until| view.now < *until);
        let delivered = self.follow_replacement(view, translator, settled);
        let pass = tick && view.now >= self.next_scan();
        let recheck = pass || delivered.is_some() || !self.proposals.is_empty();
        if recheck {
            self.scale_down.begin();
        }
        self.evacuate(trial, view, config, outcomes);
        if recheck {
            let machines = self.proposals.iter().flat_map(|(_, machines)| machines);
            let proposed = machines.filter_map(|id| view.machines.all.get(id)?.node.as_deref()).collect();
            let evacuating = self.evacuations.keys().map(|node| &**node).collect();
            self.scale_down.recheck(trial, view, &proposed, &evacuating);
        }
        if let Some(node) = delivered {
            self.use_replacement(trial, view, node);
        }
        if pass {
            self.scan(trial, view, translator, config);
        }
    }

    /// Tracks the current replacement request. Returns its node if the new machine has just joined or failed
    /// to.
    fn follow_replacement(
        &mut self,
        view: View<'_>,
        translator: Translator<'_>,
        settled: &[MachineId],
    ) -> Option<Arc<str>> {
        let request = self.replacement.current.as_ref()?;
        if settled.iter().any(|id| request.machine.as_ref().is_none_or(|machine| machine == id)) {
            return self.replacement.current.take().map(|request| request.node);
        }
        let node = view.cluster.nodes.get(&request.node).filter(|node| node.schedulable_since.is_some());
        let needed = !self.scale_down.offered.contains(&request.node)
            && node.is_some_and(|node| view.cluster.workload_pods(node).next().is_some());
        if !needed {
            self.replacement.current = None;
        } else if self.replacement.read_verdict(view.now, translator.supply) {
            self.invalidate();
        }
        None
    }

    fn use_replacement<'a>(&mut self, trial: &mut Trial<'a>, view: View<'a>, node: Arc<str>) {
        if !self.scale_down.offered.contains(&node) && !self.evacuations.contains_key(&node) {
            self.scale_down.consider(trial, view, &node);
            if !self.scale_down.offered.contains(&node) {
                tracing::warn!(%node, "the cheaper machine that was added cannot take this node's pods; retrying in an hour");
                self.scale_down.keep(
                    view.now,
                    &node,
                    "its replacement failed, so it is kept for an hour".to_owned(),
                );
            }
        }
        self.replaced = Some(node);
    }

    fn scan<'a>(
        &mut self,
        trial: &mut Trial<'a>,
        view: View<'a>,
        translator: Translator<'a>,
        config: &Config,
    ) {
        if !self.scale_down.is_mid_pass() {
            self.next_pass = view.now.after(config.replace_after);
        }
        let without_room = self.scale_down.scan(trial, view);
        self.replaced
            .take_if(|node| !self.scale_down.offered.contains(node) && !self.evacuations.contains_key(node));
        // A joining machine would be counted as the replacement, whatever it costs.
        let joining = |id| view.machines.all.get(id).is_some_and(|machine| machine.health == Health::Joining);
        if self.replacement.current.is_some()
            || self.replaced.is_some()
            || view.machines.unsettled.iter().any(joining)
        {
            return;
        }
        let nodes = without_room.iter().filter(|name| !self.scale_down.reserved.contains(*name));
        let (stable, changing): (Vec<_>, Vec<_>) = nodes
            .filter_map(|name| view.cluster.nodes.get(name))
            .partition(|node| view.now.since(node.pods_changed) >= config.replace_after);
        self.next_pass = changing
            .iter()
            .map(|node| node.pods_changed.after(config.replace_after))
            .fold(self.next_pass, Ord::min);
        self.replacement.start(trial, view, translator, stable.into_iter());
    }

    fn evacuate<'a>(
        &mut self,
        trial: &mut Trial<'a>,
        view: View<'a>,
        config: &Config,
        outcomes: &Outcomes<'_>,
    ) {
        let mut cancelled = Vec::new();
        // Once a node is reported drained the shard may call Drain at any moment, so it can no longer be
        // cancelled.
        for (name, evacuation) in self.evacuations.iter_mut().filter(|(_, evacuation)| !evacuation.finished) {
            let Some((node, object)) = view.cluster.node(name) else {
                cancelled.push((name.clone(), "the node was deleted".to_owned()));
                continue;
            };
            let protected = protection::of_node(object).or_else(|| protection::of_pods(view.cluster, node));
            let step = || {
                let room =
                    self.scale_down.relocate(trial, view, node, Purpose::Evacuation).map_err(Kept::reason);
                evacuation.step(view.now, config.drain_stall_timeout, (view.cluster, node), outcomes, room)
            };
            match protected.map_or_else(step, Step::Cancel) {
                Step::Wait => {}
                Step::Evict(pods) => self.commands.push(Command::Evict { node: name.clone(), pods }),
                Step::Cancel(reason) => cancelled.push((name.clone(), reason)),
            }
            if evacuation.finished {
                self.scale_down.changed.insert(name.clone());
            }
        }
        for (node, reason) in cancelled {
            let Some(evacuation) = self.evacuations.remove(&node) else { continue };
            let until = view.now.after(UNCORDON_WAIT);
            self.returning.extend(evacuation.workloads.into_iter().map(|workload| (workload, until)));
            self.scale_down.keep(view.now, &node, format!("its scale-down was cancelled: {reason}"));
            self.commands.push(Command::Cancel { node, machine: evacuation.machine, reason });
            *self.results.entry("cancelled").or_default() += 1;
        }
    }

    /// Accepts the proposals for nodes that the report, which must be current, still offers.
    pub(super) fn answer_proposals(&mut self, now: UnixNanos, machines: &mut Machines, report: &Report) {
        for (instruction, ids) in std::mem::take(&mut self.proposals) {
            let mut accepted = Vec::new();
            for id in ids {
                let offered = report
                    .get(&id)
                    .is_some_and(|usage| matches!(usage.r#use(), Use::Empty | Use::Movable | Use::Drained));
                let machine =
                    machines.all.get(&id).filter(|machine| offered && machine.binding.may_be_proposed());
                let node = machine.and_then(|machine| machine.node.clone());
                *self.results.entry(if node.is_some() { "accepted" } else { "refused" }).or_default() += 1;
                if let Some(node) = node {
                    machines.touch(&node);
                    self.scale_down.offered.remove(&node);
                    self.evacuations.entry(node.clone()).or_insert_with(|| Evacuation::new(now, id.clone()));
                    accepted.push((node, id));
                }
            }
            self.commands.push(Command::Answer { instruction, accepted });
        }
    }

    /// The node patches that are due.
    pub(super) fn patches(&mut self, now: UnixNanos, cluster: &Cluster, report: &Report) -> Vec<NodePatch> {
        let mut nodes = self.evacuations.keys().filter_map(|name| cluster.nodes.get(name));
        let evicting = nodes.any(|node| cluster.workload_pods(node).next().is_some());
        let ScaleDown { offered, kept_until, .. } = &mut self.scale_down;
        self.marks.due(now, cluster, [offered, &report.empty], evicting, kept_until)
    }
}
