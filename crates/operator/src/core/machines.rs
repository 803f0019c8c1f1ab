//! Tracks the cluster's machines: writes UpcomingNodes from the shard's updates, and deletes those that
//! the shard no longer confirms.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_proto::v1alpha1::NodeStateUpdate;
use bigfleet_types::{
    HostNotice, MachineId, MachineState, NanoDollars, Probability, Quantity, UnixNanos, is_extended, keys,
};

use super::Core;
use super::counters::bump;
use super::phase::{Belongs, Verdict, verdict};
use super::writes::Key;
use crate::drain::{DEADLINE_EXCEEDED, Outcome};
use crate::io::Write;
use crate::node_labels;
use crate::objects::{Phase, UpcomingNode};

/// Error messages are truncated to this many bytes.
const ERROR_BYTES: usize = 1024;
/// The API server refuses an UpcomingNode with a longer label value, or with more resources.
const MAX_LABEL_CHARS: usize = 63;
const MAX_RESOURCES: usize = 64;
/// Without a marker at the end of the replay, an object without a Node is swept after this much connected time.
const UNCONFIRMED: Duration = Duration::from_secs(600);
/// A sweep of more objects than this, and of more than half of all, needs a second resync.
const LARGE_SWEEP: usize = 10;
/// The minimum time between the two resyncs.
const SECOND_RESYNC: Duration = Duration::from_secs(60);
/// With pod demand, an UpcomingNode is written once it has not changed for this long. A join or a drain passes through
/// several phases within seconds, and each would cost a write. Failures and deletions are written at once.
const DEBOUNCE: Duration = Duration::from_secs(5);

/// The operator's state for one machine.
#[derive(Debug)]
pub(super) struct Machine {
    /// The object as stored in the cluster.
    pub(super) stored: Option<UpcomingNode>,
    /// The newest frame of this session, and the verdict computed when it arrived.
    pub(super) frame: Option<(Frame, Verdict)>,
    pub(super) node_name: String,
    pub(super) provider_id: String,
    /// The name of the machine's Node.
    pub(super) node: Option<String>,
    pub(super) ambiguous: bool,
    /// Connected time at its last frame.
    confirmed: Duration,
}

/// The contents of a node state update.
#[derive(Debug)]
pub(super) struct Frame {
    pub(super) state: MachineState,
    /// Whether the machine is Failed and the shard can release it.
    pub(super) releasable: bool,
    /// Whether the provider denies that the machine is in this cluster.
    pub(super) is_disputed: bool,
    pub(super) labels: BTreeMap<String, String>,
    resources: BTreeMap<String, String>,
    taints: Vec<(String, String, String)>,
    last_error: String,
    /// Price per hour and interruption probability; `None` when either is not a valid number.
    pub(super) cost: Option<(NanoDollars, Probability)>,
}

impl Core {
    pub(super) fn on_node_state(&mut self, now: UnixNanos, mut update: NodeStateUpdate) {
        let Ok(id) = MachineId::parse(&update.machine_id) else {
            return bump(&mut self.counters.frames_ignored, "machine_id");
        };
        let Some(state) = MachineState::from_number(update.state) else {
            return bump(&mut self.counters.frames_ignored, "machine_state");
        };
        let belongs = match update.cluster_id.as_str() {
            "" => Belongs::Unsaid,
            id if id == self.config.cluster.as_str() => Belongs::Us,
            _ => Belongs::Another,
        };
        if node_labels::host_notice(&update.labels) == Some(HostNotice::Disowned) {
            return self.on_disowned(now, &id);
        }
        let stored = self.upcoming(&id).map(|object| object.phase);
        // A shard with placement sends these states only to end a binding, and repeats them after a
        // reconnect. Other shards also send them for a machine that is about to join.
        let ends_binding = matches!(state, MachineState::Idle | MachineState::Speculative)
            && self.session.as_ref().is_some_and(|session| session.placement);
        let verdict = if ends_binding { Verdict::Release } else { verdict(stored, state, belongs) };
        let known = self.machines.contains_key(&id);
        if !known && !matches!(verdict, Verdict::Put(_)) {
            return bump(&mut self.counters.frames_ignored, "not_ours");
        }
        if matches!(verdict, Verdict::Put(_)) {
            self.on_rebinding(now, &id, state, &update.provider_id);
        }
        // A list of taints may be too long for a label.
        update.taints.extend(crate::node_taints::declared(&update.labels));
        update.labels.remove(keys::TAINTS);
        let omitted = omit_unstorable(&mut update);
        if !omitted.is_empty() && !known {
            tracing::warn!(
                machine = %id, ?omitted,
                "omitting labels and resources that an UpcomingNode cannot hold; a label value may have \
                 {MAX_LABEL_CHARS} characters, and a machine {MAX_RESOURCES} resources: correct them at the provider"
            );
        }
        let confirmed = self.connected_time(now);
        let machine = self.machines.entry(id.clone()).or_insert_with(|| Machine::new(confirmed));
        machine.confirmed = confirmed;
        for (known, new) in
            [(&mut machine.node_name, update.node_name), (&mut machine.provider_id, update.provider_id)]
        {
            if !new.is_empty() {
                *known = new;
            }
        }
        let mut last_error = update.last_error;
        last_error.truncate(last_error.floor_char_boundary(ERROR_BYTES));
        let taints = update.taints.into_iter().map(|taint| (taint.key, taint.value, taint.effect)).collect();
        let resources = update.resources.unwrap_or_default().resources;
        let cost = NanoDollars::from_dollars(update.price_per_hour)
            .zip(Probability::new(update.interruption_probability));
        let frame = Frame {
            state,
            releasable: update.releasable,
            is_disputed: update.disputed,
            labels: update.labels,
            resources,
            taints,
            last_error,
            cost,
        };
        let before = machine.frame.as_ref().map(|(frame, _)| frame.state);
        let has_notice = |frame: &Frame| frame.cost.is_some_and(|(_, probability)| probability.is_notice());
        let announces = has_notice(&frame) && machine.frame.as_ref().is_some_and(|(old, _)| !has_notice(old));
        let was_disputed =
            machine.frame.replace((frame, verdict)).is_some_and(|(frame, _)| frame.is_disputed);
        self.machine_changed(&id);
        if state == MachineState::Configuring {
            self.replace_node_of_previous_host(now, &id);
        }
        self.resolve(&id);
        self.review_evidence(update.disputed || verdict == Verdict::Release || self.is_reported_machine(&id));
        if update.disputed && !was_disputed {
            self.warn_of_dispute(&id);
        }
        match (state, verdict) {
            (_, Verdict::Release) => self.release(now, &id, state),
            // A new binding begins. A Node that the old one left behind is uncordoned once the machine is Configured.
            (MachineState::Configuring, _) => {
                self.interruptions.remove(&id);
                self.cancel_drain(&id);
                // The replay after a reconnect repeats the state of a binding that had already begun.
                let had_begun = before.map_or(stored == Some(Phase::Registered), |before| before == state);
                if !had_begun {
                    self.with_placement(|placement| placement.restart_machine(&id));
                }
            }
            (MachineState::Draining, _) => self.drain_without_instruction(now, &id),
            // The provider refused the drain.
            (MachineState::Configured, _) if before == Some(MachineState::Draining) => self.cancel_drain(&id),
            // The drain that cordoned the node has ended with its session, or the shard has lost sight of it.
            (MachineState::Configured, _)
                if (before.is_none() || stored.is_none()) && self.has_cordon_without_drain(&id) =>
            {
                self.cancel_drain(&id)
            }
            // The shard withdrew its instruction. The session's first Configured does not count, because it
            // describes the state before the instruction, and neither does the notice of an interruption.
            (MachineState::Configured, _)
                if before == Some(MachineState::Configured) && !announces && self.is_ordered_now(&id) =>
            {
                tracing::info!(machine = %id, "the shard cancelled the machine's drain");
                self.cancel_drain(&id);
            }
            _ => {}
        }
        if !self.settle(now, &id) && matches!(verdict, Verdict::Put(_)) {
            bump(&mut self.counters.read_back_writes, "noop");
            self.counters.upcoming_unchanged += 1;
        }
        self.label_node(now, &id);
    }

    /// A machine's object as it will be after all pending writes.
    pub(super) fn upcoming(&self, id: &MachineId) -> Option<&UpcomingNode> {
        match self.writes.latest(&Key::Machine(id.clone())) {
            Some(Write::PutUpcomingNode(object)) => Some(object),
            Some(_) => None,
            None => self.machines.get(id)?.stored.as_ref(),
        }
    }

    /// Queues a write that makes a machine's object match its newest frame and its drain. Returns `false` if
    /// no write was queued.
    pub(super) fn settle(&mut self, now: UnixNanos, id: &MachineId) -> bool {
        let Some(machine) = self.machines.get(id).filter(|_| self.session.is_some()) else {
            return false;
        };
        let current = self.upcoming(id);
        let drain = machine.node.as_ref().and_then(|node| self.drains.get(node));
        let result = drain.map(|drain| match &drain.outcome {
            None | Some(Outcome::Refused(_)) => (Phase::Draining, String::new()),
            Some(Outcome::Drained) => (Phase::Drained, String::new()),
            Some(Outcome::Failed(left)) => (Phase::Failed, left.clone()),
        });
        let wanted = match &machine.frame {
            Some((_, Verdict::Ignore)) => return false,
            Some((_, Verdict::Release)) => None,
            Some((frame, Verdict::Put(phase))) => {
                let (phase, mut last_error) = match (phase, result, current) {
                    (Phase::Draining | Phase::Ready, Some(result), _) => result,
                    // Keep the result of a drain that ended before the operator restarted.
                    (Phase::Draining, None, Some(object)) if is_drain_result(object) => {
                        (object.phase, object.last_error.clone())
                    }
                    (Phase::Failed, ..) => (Phase::Failed, frame.last_error.clone()),
                    (Phase::Ready, None, _) if self.awaits_node(machine, current) => {
                        (Phase::Registered, String::new())
                    }
                    (phase, ..) => (*phase, String::new()),
                };
                last_error.truncate(last_error.floor_char_boundary(ERROR_BYTES));
                Some(UpcomingNode {
                    machine: Some(id.clone()),
                    labels: frame.labels.clone(),
                    resources: frame.resources.clone(),
                    taints: frame.taints.clone(),
                    provisioning_start: current.and_then(|object| object.provisioning_start).or(Some(now)),
                    provider_id: machine.provider_id.clone(),
                    phase,
                    node: machine.node.clone(),
                    last_error,
                })
            }
            // An instruction arrived before any frame.
            None => match (current, result) {
                (Some(object), Some((phase, last_error))) => {
                    Some(UpcomingNode { phase, last_error, node: machine.node.clone(), ..object.clone() })
                }
                _ => return false,
            },
        };
        let write = match (wanted, current) {
            (None, None) => return false,
            (Some(wanted), Some(current)) if same(&wanted, current) => return false,
            (Some(wanted), _) => Write::PutUpcomingNode(Box::new(wanted)),
            (None, Some(_)) => Write::DeleteUpcomingNode { machine: id.clone() },
        };
        // Only the stored object tells a later process which bootstrap data the machine joined with.
        let has_joined =
            machine.node.is_some() && matches!(machine.frame, Some((_, Verdict::Put(Phase::Ready))));
        let is_unrecorded = machine.stored.is_none() && (self.replaces_drifted() || has_joined);
        let may_wait = matches!(&write, Write::PutUpcomingNode(object) if object.phase != Phase::Failed && !is_unrecorded);
        let at = if may_wait && self.has_pod_demand() { now.after(DEBOUNCE) } else { now };
        // Placement knows only machines with an object, and reads the phase of one without a frame.
        if current.is_none() || machine.frame.is_none() {
            self.machine_changed(id);
        }
        self.writes.want(at, Key::Machine(id.clone()), write);
        true
    }

    /// Whether a Configured machine's Node has yet to become Ready. Without pod demand, a cluster may have no Nodes at all.
    fn awaits_node(&self, machine: &Machine, current: Option<&UpcomingNode>) -> bool {
        let node = machine.node.as_ref().and_then(|name| self.nodes.get(name));
        current.is_none_or(|object| {
            matches!(object.phase, Phase::Provisioning | Phase::Launched | Phase::Registered)
        }) && node.map_or(self.has_pod_demand(), |node| !node.ready)
    }

    /// Cleans up after a machine that has left this cluster.
    fn release(&mut self, now: UnixNanos, id: &MachineId, state: MachineState) {
        self.forget_binding(id);
        self.on_released(now, id, state);
        if self.upcoming(id).is_none() {
            self.forget_machine(id);
        }
    }

    pub(super) fn forget_machine(&mut self, id: &MachineId) {
        self.machine_gone(id);
        self.to_resolve.remove(id);
        if let Some(node) = self.machines.remove(id).and_then(|machine| machine.node)
            && self.owners.get(&node) == Some(id)
        {
            self.owners.remove(&node);
        }
    }

    /// Records an `UpcomingNode` that exists in the cluster.
    pub(super) fn on_upcoming(&mut self, now: UnixNanos, object: UpcomingNode) {
        let Some(id) = object.machine.clone() else {
            return bump(&mut self.counters.frames_ignored, "upcoming_node_without_machine");
        };
        let confirmed = self.connected_time(now);
        let machine = self.machines.entry(id.clone()).or_insert_with(|| Machine::new(confirmed));
        if machine.provider_id.is_empty() {
            machine.provider_id.clone_from(&object.provider_id);
        }
        if machine.node.is_none() && machine.node_name.is_empty() {
            machine.node_name = object.node.clone().unwrap_or_default();
        }
        machine.stored = Some(object);
        self.machine_changed(&id);
        self.to_resolve.insert(id);
        self.nodes_changed = true;
    }

    /// Records that the machine's `UpcomingNode` does not exist.
    pub(super) fn on_upcoming_gone(&mut self, id: &MachineId) {
        if let Some(machine) = self.machines.get_mut(id) {
            machine.stored = None;
            let bound = matches!(machine.frame, Some((_, Verdict::Put(_))));
            if !bound && self.writes.latest(&Key::Machine(id.clone())).is_none() {
                self.forget_machine(id);
            }
        }
    }

    /// Handles the end of the shard's replay.
    pub(super) fn on_resync(&mut self, now: UnixNanos, is_complete: bool) {
        let Some(session) = &mut self.session else { return };
        session.resynced = is_complete;
        session.is_partial = !is_complete;
        session.awaits_sweep = is_complete && session.evidence.is_some();
        let sweeps_now = is_complete && !session.awaits_sweep;
        self.review_evidence(true);
        // The end of the replay decides whether the machines that it omitted count.
        let omitted = self.machines.iter().filter(|(_, machine)| machine.frame.is_none());
        for id in omitted.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.machine_changed(&id);
        }
        self.cancel_superseded_drains();
        if sweeps_now {
            self.sweep_after_resync(now);
        }
    }

    /// Deletes the objects of machines that the completed replay omitted, unless their node may run pods. A large sweep
    /// waits for a second resync.
    pub(super) fn sweep_after_resync(&mut self, now: UnixNanos) {
        let stored: Vec<&MachineId> = self.machines.keys().filter(|id| self.upcoming(id).is_some()).collect();
        let evidence = self.session.as_ref().and_then(|session| session.evidence.as_ref());
        let unnamed = |id: &&&MachineId| {
            self.machines.get(**id).is_some_and(|m| m.frame.is_none())
                && evidence.is_none_or(|evidence| !evidence.unbound.contains(**id))
        };
        let stale: Vec<MachineId> = stored.iter().filter(unnamed).map(|id| (*id).clone()).collect();
        if stale.len() > LARGE_SWEEP && stale.len() * 2 > stored.len() {
            match self.large_sweep {
                Some(first) if now.since(first) >= SECOND_RESYNC => {}
                first => {
                    self.large_sweep = first.or(Some(now));
                    tracing::error!(
                        stale = stale.len(),
                        stored = stored.len(),
                        "the shard's resync omits most of this cluster's machines; their UpcomingNodes \
                         are kept until a second resync confirms it"
                    );
                    return;
                }
            }
        }
        self.large_sweep = None;
        self.sweep(now, stale);
    }

    /// The sweep for a shard that does not mark the end of its replay: deletes the objects of machines that
    /// have no Node and have been unconfirmed for `UNCONFIRMED`.
    pub(super) fn sweep_unconfirmed(&mut self, now: UnixNanos) {
        let connected = self.connected_time(now);
        let stale = self.machines.iter().filter(|(id, machine)| {
            machine.frame.is_none()
                && machine.node.is_none()
                && connected.saturating_sub(machine.confirmed) > UNCONFIRMED
                && self.upcoming(id).is_some()
        });
        let stale = stale.map(|(id, _)| id.clone()).collect();
        self.sweep(now, stale);
    }

    fn sweep(&mut self, now: UnixNanos, stale: Vec<MachineId>) {
        for id in stale {
            tracing::info!(machine = %id, "the shard no longer lists this machine for the cluster");
            self.forget_binding(&id);
            self.machine_changed(&id);
            self.writes.want(now, Key::Machine(id.clone()), Write::DeleteUpcomingNode { machine: id });
        }
    }

    /// Discards the frames of the session that ended. The next replay replaces them.
    pub(super) fn forget_frames(&mut self) {
        self.machines.values_mut().for_each(|machine| machine.frame = None);
        let lost: BTreeSet<MachineId> =
            self.machines.keys().filter(|id| self.upcoming(id).is_none()).cloned().collect();
        lost.iter().for_each(|id| self.forget_machine(id));
    }
}

impl Machine {
    pub(super) fn provider(&self) -> &str {
        let labels = self
            .frame
            .as_ref()
            .map(|(frame, _)| &frame.labels)
            .or(self.stored.as_ref().map(|object| &object.labels));
        labels.map_or(bigfleet_types::provider::DEFAULT, node_labels::provider)
    }

    fn new(confirmed: Duration) -> Self {
        Self {
            stored: None,
            frame: None,
            node_name: String::new(),
            provider_id: String::new(),
            node: None,
            ambiguous: false,
            confirmed,
        }
    }
}

/// Removes what would make the API server refuse the machine's UpcomingNode, and returns the names.
fn omit_unstorable(update: &mut NodeStateUpdate) -> Vec<String> {
    let long = update.labels.extract_if(.., |_, value| value.chars().count() > MAX_LABEL_CHARS);
    let mut omitted: Vec<String> = long.map(|(key, _)| key).collect();
    if let Some(all) = &mut update.resources {
        let excess = all.resources.len().saturating_sub(MAX_RESOURCES);
        let extended = all.resources.extract_if(.., |name, _| is_extended(name));
        omitted.extend(extended.take(excess).map(|(name, _)| name));
    }
    omitted
}

fn is_drain_result(object: &UpcomingNode) -> bool {
    object.phase == Phase::Drained
        || (object.phase == Phase::Failed && object.last_error.starts_with(DEADLINE_EXCEEDED))
}

/// Whether nothing visible differs; quantities are compared by value.
fn same(a: &UpcomingNode, b: &UpcomingNode) -> bool {
    let amounts = |object: &UpcomingNode| {
        let parse = |(name, text): (&String, &String)| {
            (name.clone(), Quantity::parse(text).map_err(|_| text.clone()))
        };
        object.resources.iter().map(parse).collect::<Vec<_>>()
    };
    let rest = |object: &UpcomingNode| UpcomingNode { resources: BTreeMap::new(), ..object.clone() };
    rest(a) == rest(b) && amounts(a) == amounts(b)
}
