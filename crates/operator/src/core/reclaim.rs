//! Starts drains for reclaim instructions, runs their steps, and resumes drains after a restart.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::ReclaimInstruction;
use bigfleet_types::{MachineId, Protections, UnixNanos, keys};

use super::Core;
use super::counters::bump;
use super::nodes::Resolution;
use super::placement::State;
use super::reclaim_acks::PendingAck;
use super::writes::Key;
use crate::drain::{Cordon, Drain, NO_DEADLINE, Notice, Outcome, Permit, Step};
use crate::io::{Output, Write};
use crate::node_annotations;
use crate::node_labels;

/// The grace period for an instruction that specifies none, and for a drain without an instruction.
const DEFAULT_GRACE: Duration = Duration::from_secs(30);
const MAX_GRACE: Duration = Duration::from_secs(24 * 3600);
/// How long a cordon is postponed while an uncordon of the same node is in flight.
const UNCORDON_WAIT: Duration = Duration::from_millis(100);
/// The nominal deadline written to a proposal's annotation. The annotation's format requires one.
const PROPOSAL_ANNOTATION: Duration = Duration::from_secs(600);
/// The maximum number of drains that evict concurrently.
const PARALLEL: usize = 64;

/// The parameters of a new drain.
#[derive(Debug)]
struct Begin {
    /// The instruction ID, or the marker for a proposal or a drain without an instruction.
    order: String,
    /// Whether an instruction in this session requested the drain.
    ordered: bool,
    deadline: UnixNanos,
    notice: Notice,
    /// See [`Drain::refusable`].
    refusable: Option<Protections>,
}

impl Core {
    pub(super) fn on_reclaim(&mut self, now: UnixNanos, instruction: ReclaimInstruction) {
        let id = instruction.instruction_id;
        let grace = match u64::try_from(instruction.grace_period_seconds) {
            Err(_) | Ok(0) => DEFAULT_GRACE,
            Ok(seconds) => Duration::from_secs(seconds).min(MAX_GRACE),
        };
        let entries =
            if instruction.machine_ids.is_empty() { instruction.nodes } else { instruction.machine_ids };
        let refusable = instruction
            .refusable
            .then(|| bigfleet_proto::protection::ignored(&instruction.ignored_protections));
        let (mut nodes, mut is_refused) = (Vec::new(), false);
        for entry in entries.iter().collect::<BTreeSet<_>>() {
            match self.target(entry) {
                Ok((node, machine)) => {
                    if let Some(why) =
                        refusable.and_then(|ignored| self.preemption_refusal(now, &node, ignored))
                    {
                        self.report_refusal(now, &node, &why);
                        is_refused = true;
                        continue;
                    }
                    let priority = instruction.preemptor_priority;
                    let message = format!(
                        "instruction {id}: draining the node within {}s (preemptor priority {priority})",
                        grace.as_secs()
                    );
                    let notice = Notice { reason: "BigFleetReclaim", message };
                    let (order, deadline) = (id.clone(), now.after(grace));
                    let begin = Begin { order, ordered: true, deadline, notice, refusable };
                    self.begin_drain(now, &node, &machine, begin);
                    if !nodes.contains(&node) {
                        nodes.push(node);
                    }
                }
                Err(reason) => {
                    bump(&mut self.counters.reclaim_unresolved, reason);
                    tracing::warn!(
                        instruction = id,
                        entry,
                        reason,
                        "cannot drain a machine named in a reclaim instruction"
                    );
                }
            }
        }
        self.pending_acks
            .push(PendingAck::new(now, id, nodes, instruction.awaits_evictions).refusing(is_refused));
    }

    /// Cordons the accepted nodes of a proposal. Placement decides which of their pods are evicted, and when.
    pub(super) fn begin_proposal(
        &mut self,
        now: UnixNanos,
        instruction: String,
        accepted: Vec<(Arc<str>, MachineId, String)>,
    ) {
        for (node, machine, cause) in &accepted {
            let order = node_annotations::proposal(&instruction);
            if let Some(drain) = self.drains.get_mut(&**node).filter(|drain| drain.is_proposal()) {
                drain.instruction = order;
                continue;
            }
            let message = format!("{cause}; evicting its pods with their full grace period");
            let notice = Notice { reason: "BigFleetReclaim", message };
            self.begin_drain(
                now,
                node,
                machine,
                Begin { order, ordered: true, deadline: NO_DEADLINE, notice, refusable: None },
            );
        }
        let nodes = accepted.iter().map(|(node, ..)| node.to_string()).collect();
        self.pending_acks.push(PendingAck::new(now, instruction, nodes, false));
    }

    /// Drains a node whose machine the provider is about to take back.
    pub(super) fn begin_interruption(
        &mut self,
        now: UnixNanos,
        node: &str,
        machine: &MachineId,
        deadline: UnixNanos,
    ) {
        self.interruptions.insert(machine.clone(), (node.to_owned(), deadline));
        let seconds = deadline.since(now).as_secs();
        let message =
            format!("the provider has announced an interruption; evicting the node's pods within {seconds}s");
        let notice = || Notice { reason: "BigFleetInterruption", message: message.clone() };
        let order = node_annotations::INTERRUPTION.to_owned();
        self.begin_drain(
            now,
            node,
            machine,
            Begin { order, ordered: false, deadline, notice: notice(), refusable: None },
        );
        // No shard has ordered it, so none can call it off.
        if let Some(drain) = self.drains.get_mut(node).filter(|drain| drain.deadline == deadline) {
            (drain.epoch, drain.ordered_in, drain.notice) = (0, None, Some(notice()));
        }
    }

    /// Drains an interrupted node again if it shared its drain with a reclaim that has been cancelled since.
    fn resume_interruptions(&mut self, now: UnixNanos) {
        self.interruptions.retain(|_, (node, deadline)| now < *deadline && self.nodes.get(node).is_some());
        let undrained = self.interruptions.iter().filter(|(_, (node, _))| !self.drains.contains_key(node));
        for (machine, (node, deadline)) in Vec::from_iter(undrained.map(|(id, it)| (id.clone(), it.clone())))
        {
            self.begin_interruption(now, &node, &machine, deadline);
        }
    }

    /// Resolves an instruction's entry, a machine ID or a node name, to a Node and its machine.
    fn target(&self, entry: &str) -> Result<(String, MachineId), &'static str> {
        let by_machine = MachineId::parse(entry).ok().and_then(|id| {
            let known = self.machines.get(&id);
            let resolution = match known.and_then(|machine| machine.node.clone()) {
                Some(node) => Resolution::One(node),
                None => self.nodes.resolve(&id, ("", ""), |_| false),
            };
            match resolution {
                Resolution::None => None,
                Resolution::Ambiguous => Some(Err("ambiguous")),
                Resolution::One(node) => {
                    let label = self.nodes.get(&node).and_then(|node| node_labels::machine_label(node));
                    let labelled = label == Some(node_labels::of_machine(id.as_str()));
                    Some(if known.is_some() || labelled { Ok((node, id)) } else { Err("not_ours") })
                }
            }
        });
        let (name, machine) = match by_machine {
            Some(found) => found?,
            None => {
                let node = self.nodes.get(entry).ok_or("no_node")?;
                let labelled = node.labels.get(keys::MACHINE_ID).and_then(|id| MachineId::parse(id).ok());
                let machine = labelled.or_else(|| self.owners.get(entry).cloned()).ok_or("not_ours")?;
                (entry.to_owned(), machine)
            }
        };
        match self.nodes.get(&name) {
            Some(node) if node_labels::is_control_plane(node) => Err("protected"),
            _ => Ok((name, machine)),
        }
    }

    /// Starts a drain. If one is already running, the earlier deadline applies.
    fn begin_drain(&mut self, now: UnixNanos, node: &str, machine: &MachineId, begin: Begin) {
        let Begin { order, ordered, deadline, notice, refusable } = begin;
        self.keep_cordon(machine);
        let epoch = self.shard_epoch();
        let ordered_in = ordered.then_some(self.sessions);
        if let Some(drain) = self.drains.get_mut(node) {
            drain.epoch = epoch;
            drain.ordered_in = ordered_in.or(drain.ordered_in);
            // An interruption cannot be refused, whichever of the two came first.
            drain.refusable = refusable.filter(|_| drain.refusable.is_some() || drain.is_proposal());
        }
        match self.drains.get_mut(node).filter(|drain| drain.is_active()) {
            Some(drain) if drain.deadline <= deadline => return,
            Some(drain) => {
                drain.deadline = deadline;
                drain.grace = deadline.since(now);
                drain.instruction = order;
                drain.cordon = Cordon::Due { at: now, tries: 0 };
            }
            None => {
                let mut drain = Drain::new(now, node.to_owned(), machine.clone(), order, deadline, false);
                (drain.notice, drain.refusable) = (Some(notice), refusable);
                drain.epoch = epoch;
                drain.ordered_in = ordered_in;
                self.drains.insert(drain.node.clone(), drain);
            }
        }
        self.settle(now, machine);
    }

    /// Handles a Draining machine with no known drain. Resumes the drain in the node's annotations after an
    /// operator restart, or starts a new one because the instruction was lost.
    pub(super) fn drain_without_instruction(&mut self, now: UnixNanos, id: &MachineId) {
        self.keep_cordon(id);
        let name = self.machines.get(id).and_then(|machine| machine.node.clone());
        let Some(node) = name.and_then(|name| self.nodes.get(&name)).cloned() else {
            return;
        };
        if self.drains.contains_key(&node.name) {
            return;
        }
        if node_labels::is_control_plane(&node) {
            bump(&mut self.counters.reclaim_unresolved, "protected");
            tracing::warn!(machine = %id, node = node.name, "refusing to drain a control-plane node");
            return;
        }
        match node_annotations::drain(&node).filter(|(_, deadline)| *deadline > now) {
            Some((instruction, deadline)) => {
                tracing::info!(machine = %id, node = node.name, "resuming an interrupted drain");
                let cordoned = node.unschedulable;
                let drain = Drain::new(
                    now,
                    node.name.clone(),
                    id.clone(),
                    instruction.to_owned(),
                    deadline,
                    cordoned,
                );
                self.drains.insert(drain.node.clone(), drain);
                // Without the second acknowledgement, the shard would wait until the deadline. The Go shard expects none.
                let is_awaited = self.session.as_ref().is_some_and(|session| session.placement)
                    && node_annotations::is_order(instruction);
                let ack = PendingAck::new(now, instruction.to_owned(), vec![node.name.clone()], true);
                self.evicting_acks.extend(is_awaited.then_some(ack));
            }
            None => {
                let message = format!(
                    "the machine is being drained without a reclaim instruction; evicting the node's pods \
                     within {}s",
                    DEFAULT_GRACE.as_secs()
                );
                let notice = Notice { reason: "BigFleetDrainUnasked", message };
                let (order, deadline) = (node_annotations::unasked(id), now.after(DEFAULT_GRACE));
                let begin = Begin { order, ordered: false, deadline, notice, refusable: None };
                self.begin_drain(now, &node.name, id, begin);
            }
        }
    }

    /// Withdraws any pending request to uncordon the machine's node.
    fn keep_cordon(&mut self, id: &MachineId) {
        self.called_off.remove(id);
        if let Some(placement) = &mut self.placement {
            placement.cancelled.remove(id);
        }
    }

    /// Discards the drain and the interruption of a machine whose binding has ended.
    pub(super) fn forget_binding(&mut self, id: &MachineId) {
        self.interruptions.remove(id);
        self.forget_drain(id);
    }

    /// Discards a machine's drain. That of an interruption starts again with the next poll.
    pub(super) fn forget_drain(&mut self, id: &MachineId) {
        self.keep_cordon(id);
        let of_machine: Vec<String> = self
            .drains
            .values()
            .filter(|drain| drain.machine == *id)
            .map(|drain| drain.node.clone())
            .collect();
        for node in of_machine {
            if self.drains.remove(&node).is_some_and(|drain| drain.is_active()) {
                bump(&mut self.counters.drain_results, "released");
                self.outputs.push(Output::UnwatchPods { node });
            }
        }
    }

    /// Executes the due steps of all drains.
    pub(super) fn poll_drains(&mut self, now: UnixNanos) {
        self.resume_interruptions(now);
        let evicting = self.evicting();
        let names: Vec<String> = self.drains.keys().cloned().collect();
        for name in names {
            let force = self.config.force_delete_at_deadline;
            let has_volumes = self.has_volumes_to_detach(&name);
            let stuck = self.active_placement().map(|model| model.stuck_pods(&name).cloned().collect());
            let protection = self.new_protection(now, &name);
            let Some(drain) = self.drains.get_mut(&name) else {
                continue;
            };
            (drain.has_volumes, drain.stuck) = (has_volumes, stuck.unwrap_or_default());
            let steps = match protection {
                Some(why) => drain.refuse(why),
                None => drain.step(now, permit(drain, &evicting, self.placement.as_ref()), force),
            };
            for step in steps {
                self.drain_step(now, &name, step);
            }
        }
        self.poll_reclaim_acks(now);
        self.uncordon_due_nodes(now);
    }

    /// The nodes whose drains have the earliest deadlines.
    fn evicting(&self) -> BTreeSet<String> {
        let mut active: Vec<_> =
            self.drains.values().filter(|d| d.is_active()).map(|d| (d.deadline, &d.node)).collect();
        active.sort_unstable();
        active.into_iter().take(PARALLEL).map(|(_, node)| node.clone()).collect()
    }

    fn drain_step(&mut self, now: UnixNanos, node: &str, step: Step) {
        match step {
            Step::Cordon => {
                let Some(drain) = self.drains.get_mut(node) else {
                    return;
                };
                if self.writes.abandon(&Key::Cordon(node.to_owned())) {
                    // An earlier drain's uncordon is in flight. If it arrived after this cordon, the node
                    // would be schedulable.
                    if let Cordon::Due { tries, .. } = drain.cordon {
                        drain.cordon = Cordon::Due { at: now.after(UNCORDON_WAIT), tries };
                    }
                    return;
                }
                let Some(known) = self.nodes.get(node) else {
                    drain.cordon = Cordon::Gone;
                    return;
                };
                let deadline =
                    if drain.is_proposal() { now.after(PROPOSAL_ANNOTATION) } else { drain.deadline };
                let id = self.outputs.write(node_annotations::cordon(known, &drain.instruction, deadline));
                self.drain_writes.insert(id, node.to_owned());
                if let Some(drain) = self.drains.get_mut(node)
                    && let Cordon::Due { tries, .. } = drain.cordon
                {
                    drain.cordon = Cordon::Asked { id, tries };
                }
            }
            Step::Watch => self.outputs.push(Output::WatchPods { node: node.to_owned() }),
            Step::Evict { uid, write, first, naked } => {
                if let (Write::Evict { namespace, name, .. }, true) = (&write, first) {
                    let pod = format!("{namespace}/{name}");
                    let mut message = format!("the pod's node {node} is being removed from the cluster");
                    if naked {
                        message.push_str("; no controller owns the pod, so it will not be recreated");
                    }
                    self.event(("Pod", &pod), false, "BigFleetEvicting", message);
                }
                let id = self.outputs.write(write);
                self.drain_writes.insert(id, node.to_owned());
                if let Some(drain) = self.drains.get_mut(node) {
                    drain.evicting(&uid, id);
                }
            }
            Step::Blocked { namespace, name, message } => {
                let pod = format!("{namespace}/{name}");
                self.event(("Pod", &pod), true, "BigFleetEvictionBlocked", message);
            }
            Step::Delete(write) => {
                // The result is ignored: the drain ends whether or not the deletion succeeds.
                self.outputs.write(write);
            }
            Step::Ended => {
                self.outputs.push(Output::UnwatchPods { node: node.to_owned() });
                let Some((machine, outcome)) =
                    self.drains.get(node).and_then(|d| Some((d.machine.clone(), d.outcome.clone()?)))
                else {
                    return;
                };
                match outcome {
                    Outcome::Drained => {
                        bump(&mut self.counters.drain_results, "drained");
                        let message = "the node is drained".to_owned();
                        self.event(("Node", node), false, "BigFleetDrained", message);
                    }
                    Outcome::Refused(why) => self.report_refusal(now, node, &why),
                    Outcome::Failed(left) => {
                        bump(&mut self.counters.drain_results, "failed");
                        tracing::warn!(node, error = left, "the node's drain failed");
                        self.event(("Node", node), true, "BigFleetDrainTimeout", left);
                    }
                }
                self.settle(now, &machine);
            }
        }
    }

    /// When [`Core::poll_drains`] has something to do next.
    pub(super) fn next_drain_wake(&self) -> Option<UnixNanos> {
        let evicting = self.evicting();
        let drains = self
            .drains
            .values()
            .filter_map(|drain| drain.next_wake(permit(drain, &evicting, self.placement.as_ref())));
        let acks = self.pending_acks.iter().map(|ack| ack.due);
        let reversals = self.reversals().map(|(at, ..)| at.after(Duration::from_nanos(1)));
        drains.chain(acks).chain(reversals).min()
    }
}

/// Placement paces the evictions of a proposal. Other drains evict all pods once they are among the `evicting`.
fn permit<'a>(drain: &Drain, evicting: &BTreeSet<String>, placement: Option<&'a State>) -> Permit<'a> {
    match (drain.is_proposal(), evicting.contains(&drain.node)) {
        (true, _) => {
            placement.and_then(|state| state.model.permitted(&drain.node)).map_or(Permit::None, Permit::Only)
        }
        (false, true) => Permit::All,
        (false, false) => Permit::None,
    }
}
