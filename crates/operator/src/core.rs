//! The operator's core: a state machine that takes inputs and time and produces outputs. It reads no clock and does
//! no I/O.
//!
//! The I/O layer calls [`Core::handle`] for each input, calls [`Core::poll`] after a batch of inputs and at
//! [`Core::next_wake`], and executes [`Core::drain_outputs`] in order.

mod acks;
mod answers;
mod background;
mod binding;
pub mod bootstrap;
mod cadence;
mod config;
mod counters;
mod demand;
mod evidence;
mod hand_back;
mod hints;
mod leftovers;
mod linking;
mod machines;
pub mod names;
mod nodes;
mod overhead;
pub mod phase;
mod placement;
mod preemption;
mod reclaim;
mod reclaim_acks;
mod reversal;
mod unmatched;
mod writes;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{Acknowledgement, ShardMessage};
use bigfleet_types::chance::Seeded;
use bigfleet_types::{MachineId, UnixNanos};

use background::Background;
pub use background::Plan;
pub use config::Config;
pub use counters::Counters;
use counters::bump;
use demand::{Demand, Session};
use hints::Hint;
use leftovers::Leftovers;
use machines::Machine;
use nodes::Nodes;
use overhead::Overhead;
use reclaim_acks::PendingAck;
use writes::Writes;

use crate::drain::{Cordon, Drains};
use crate::io::{Input, Output, Render, Write, WriteId};
pub use crate::node_annotations::Order;

/// The interval between sweeps for stale objects.
const HOUSEKEEPING: Duration = Duration::from_secs(30);

/// The operator's state machine.
pub struct Core {
    config: Config,
    render: Arc<dyn Render>,
    counters: Counters,
    outputs: Outputs,
    chance: Seeded,
    /// The latest time passed in. It never decreases.
    now: UnixNanos,
    demand: Demand,
    session: Option<Session>,
    /// The number of sessions so far.
    sessions: u64,
    /// The total duration of all previous sessions.
    connected_before: Duration,
    server_version: Option<String>,
    nodes: Nodes,
    overhead: Overhead,
    /// Whether machines must be matched to Nodes again.
    nodes_changed: bool,
    /// The machines that are then matched again: all but those whose Node is Ready, alone has their label, and is unchanged.
    to_resolve: BTreeSet<MachineId>,
    machines: BTreeMap<MachineId, Machine>,
    /// The machine of each node, by node name.
    owners: HashMap<String, MachineId>,
    leftovers: Leftovers,
    /// The Nodes whose machines were disowned.
    disowned: BTreeSet<String>,
    unmatched: unmatched::Unmatched,
    hints: BTreeMap<String, Hint>,
    writes: Writes,
    drains: Drains,
    drain_writes: HashMap<WriteId, String>,
    pending_acks: Vec<PendingAck>,
    /// Instructions whose second acknowledgement is due when their drains end, in whichever session.
    evicting_acks: Vec<PendingAck>,
    turns: bootstrap::RateLimiter,
    /// Nodes for which an uncordon was requested but is not yet visible in the watch.
    uncordoned: BTreeSet<String>,
    /// Machines whose drain was cancelled and whose node may still have the operator's cordon.
    called_off: BTreeSet<MachineId>,
    /// The node and the deadline of each machine whose interruption is announced.
    interruptions: BTreeMap<MachineId, (String, UnixNanos)>,
    /// The time of the first of the two resyncs that a large sweep requires.
    large_sweep: Option<UnixNanos>,
    housekeeping: UnixNanos,
    /// Why the last session ended or could not be opened.
    session_error: Arc<str>,
    /// `None` in aggregate mode.
    placement: Option<placement::State>,
    background: Background,
}

/// The queue of outputs for the I/O layer.
#[derive(Default)]
struct Outputs {
    list: Vec<Output>,
    writes: u64,
}

impl Outputs {
    fn push(&mut self, output: Output) {
        self.list.push(output);
    }

    fn write(&mut self, write: Write) -> WriteId {
        self.writes += 1;
        let id = WriteId(self.writes);
        self.list.push(Output::Write { id, write });
        id
    }
}

impl Core {
    /// Creates a disconnected core with no state.
    #[must_use]
    pub fn new(config: Config, render: Arc<dyn Render>) -> Self {
        Self {
            chance: Seeded::new(config.seed),
            placement: placement::State::new(&config),
            turns: bootstrap::RateLimiter::new(config.bootstrap_limit),
            config,
            render,
            counters: Counters::default(),
            outputs: Outputs::default(),
            now: UnixNanos(i64::MIN),
            demand: Demand::default(),
            session: None,
            sessions: 0,
            connected_before: Duration::ZERO,
            server_version: None,
            nodes: Nodes::default(),
            overhead: Overhead::default(),
            nodes_changed: false,
            to_resolve: BTreeSet::new(),
            machines: BTreeMap::new(),
            owners: HashMap::new(),
            leftovers: Leftovers::default(),
            disowned: BTreeSet::new(),
            unmatched: unmatched::Unmatched::default(),
            hints: BTreeMap::new(),
            writes: Writes::default(),
            drains: Drains::new(),
            drain_writes: HashMap::new(),
            pending_acks: Vec::new(),
            evicting_acks: Vec::new(),
            uncordoned: BTreeSet::new(),
            called_off: BTreeSet::new(),
            interruptions: BTreeMap::new(),
            large_sweep: None,
            housekeeping: UnixNanos(i64::MIN),
            session_error: "it has not answered".into(),
            background: Background::default(),
        }
    }

    /// Handles one input. Immediate responses are queued now; other work waits for the next [`Core::poll`].
    pub fn handle(&mut self, now: UnixNanos, input: Input) {
        let now = self.advance(now);
        if self.background.defers(&input) {
            return self.background.defer(input);
        }
        match input {
            Input::Request(request, owner) => self.on_owned_request(now, &request, owner),
            Input::RequestUnreadable(uid) => self.on_request_unreadable(&uid),
            Input::RequestGone(uid) => self.on_request_gone(&uid),
            Input::Listing => self.on_listing(),
            Input::Synced => self.on_synced(now),
            Input::Unsynced => {
                tracing::error!(
                    "cannot list CapacityRequests, so no roll-up is sent; check the operator's RBAC \
                     permissions and that the CRDs are installed"
                );
                self.demand.synced = false;
            }
            Input::UpcomingNode(object) => self.on_upcoming(now, *object),
            Input::UpcomingNodeGone(machine) => self.on_upcoming_gone(&machine),
            Input::AvailableCapacity(object) => self.on_stored_hint(now, *object),
            Input::AvailableCapacityGone(key) => self.on_hint_gone(&key),
            Input::DaemonSets(sets) => self.on_daemon_sets(now, &sets),
            Input::ServerVersion(version) => {
                self.with_placement(|placement| placement.set_server_version(&version));
                self.server_version = Some(version);
            }
            Input::Node(node, status) => {
                let name = node.name.clone();
                if self.nodes.get(&name).is_some_and(|known| known.uid != node.uid) {
                    // The Node was recreated under the same name, so discard the state of the old one.
                    self.on_node_gone(&name);
                }
                if self.nodes.get(&name).is_none() {
                    self.on_new_node(now, &node);
                }
                if self.nodes.put(node.clone()) {
                    self.invalidate_links(&name);
                    self.uncordoned.remove(&name);
                    self.leftovers.node_changed(&name);
                }
                self.with_placement(|placement| placement.observe_node(now, node, status));
                self.take_pod_demand(now);
            }
            Input::NodeGone(name) => self.on_node_gone(&name),
            Input::Pod(pod) => {
                if let Some(drain) = self.drains.get_mut(&pod.node).filter(|drain| drain.is_active()) {
                    drain.pod(now, &pod);
                }
                self.leftovers.pod(&pod);
            }
            Input::PodGone(uid) => self.drains.values_mut().for_each(|drain| drain.pod_gone(&uid)),
            Input::PodsListed(node) => {
                if let Some(drain) = self.drains.get_mut(&node) {
                    drain.listed();
                }
                self.on_leftover_listed(now, &node);
            }
            Input::Observed(observation) => self.on_observation(now, observation),
            Input::Connected => self.on_connected(now),
            Input::Disconnected => self.on_disconnected(now),
            Input::Frame(frame) => self.on_frame(now, *frame),
            Input::RollupWritten { timestamp_unix_nanos } => self.on_rollup_written(timestamp_unix_nanos),
            Input::Done { write, result } => self.on_done(now, write, result),
        }
    }

    fn on_node_gone(&mut self, name: &str) {
        if self.nodes.remove(name).is_some() {
            self.invalidate_links(name);
        }
        self.with_placement(|placement| placement.node_gone(name));
        self.uncordoned.remove(name);
        self.forget_leftover(name);
        self.unmatched.forget(name);
        if let Some(drain) = self.drains.get_mut(name) {
            drain.cordon = Cordon::Gone;
        }
    }

    /// Builds a roll-up if one is due, and returns whether it did. [`Core::poll`] includes this step; call it
    /// separately to measure its duration.
    pub(crate) fn poll_rollup(&mut self, now: UnixNanos) -> bool {
        let now = self.advance(now);
        if self.background.is_planning() {
            return false;
        }
        let before = self.counters.rollups;
        self.poll_placement(now);
        self.send_evidence(now);
        self.rollup_if_due(now);
        self.counters.rollups > before
    }

    /// Runs all work that is due at `now`.
    pub fn poll(&mut self, now: UnixNanos) {
        let now = self.advance(now);
        if self.background.is_planning() {
            return self.poll_bootstraps(now);
        }
        self.poll_placement(now);
        self.send_evidence(now);
        self.rollup_if_due(now);
        if std::mem::take(&mut self.nodes_changed) {
            self.update_links(now);
        }
        self.poll_drains(now);
        self.review_proposals();
        self.poll_bootstraps(now);
        if self.session.is_some() && self.housekeeping <= now {
            self.housekeeping = now.after(HOUSEKEEPING);
            self.housekeep(now);
            self.send_evidence(now);
        }
        self.poll_leftovers(now);
        while let Some((key, write)) = self.may_write().then(|| self.writes.next(now)).flatten() {
            let id = self.outputs.write(write);
            self.writes.started(id, key);
        }
        if self.session.is_some() {
            while let Some((uid, write)) = self.demand.acks.next(now, self.config.ack_concurrency) {
                let id = self.outputs.write(write);
                self.demand.acks.writing(id, uid);
            }
        }
        let pods = if self.has_pod_demand() { self.demand.aggregate.owned_len() } else { 0 };
        self.counters.requests = u64::try_from(self.demand.aggregate.len() - pods).unwrap_or(u64::MAX);
        self.counters.requests_pending = u64::try_from(self.demand.acks.pending()).unwrap_or(u64::MAX);
        self.counters.ack_queue = u64::try_from(self.demand.acks.depth()).unwrap_or(u64::MAX);
        let active = self.drains.values().filter(|drain| drain.is_active()).count();
        self.counters.drains_active = u64::try_from(active).unwrap_or(u64::MAX);
    }

    /// When to call [`Core::poll`] next: at most `now` if work is due, and `None` if the core only waits for
    /// input.
    #[must_use]
    pub fn next_wake(&self, now: UnixNanos) -> Option<UnixNanos> {
        if self.background.is_planning() {
            return self.turns.next_wake();
        }
        let in_session = self.session.as_ref().map(|session| {
            [
                self.demand_is_known().then(|| session.cadence.next_wake()),
                self.demand.acks.next_wake(self.config.ack_concurrency),
                Some(self.housekeeping),
                self.leftovers.next_wake(),
            ]
        });
        let always = [
            self.next_drain_wake(),
            self.nodes_changed.then_some(now),
            self.writes.next_wake().filter(|_| self.may_write()),
            self.turns.next_wake(),
            self.next_placement_wake(now),
        ];
        always.into_iter().chain(in_session.into_iter().flatten()).flatten().min()
    }

    /// Removes and returns the queued outputs, which must be executed in order.
    pub fn drain_outputs(&mut self) -> Vec<Output> {
        let effects = self.placement.iter_mut().flat_map(|placement| placement.model.drain_effects());
        self.outputs.list.extend(effects.map(Output::Effect));
        std::mem::take(&mut self.outputs.list)
    }

    /// Records why a session ended or could not be opened, for the Events of pending pods.
    pub(crate) fn set_session_error(&mut self, error: Arc<str>) {
        self.session_error = error;
    }

    /// The current counters and gauges.
    #[must_use]
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// With placement, writes continue without a session, because a cancelled proposal's node must be
    /// uncordoned.
    fn may_write(&self) -> bool {
        self.session.is_some() || self.placement.is_some()
    }

    fn advance(&mut self, now: UnixNanos) -> UnixNanos {
        self.now = self.now.max(now);
        self.now
    }

    fn on_connected(&mut self, now: UnixNanos) {
        self.on_disconnected(now);
        self.sessions += 1;
        self.session = Some(Session::new(now, self.config.rollup_interval, self.placement.is_some()));
        self.housekeeping = now.after(HOUSEKEEPING);
    }

    /// Drops queued work, which must not start without a session. Running drains continue, except for
    /// proposals.
    fn on_disconnected(&mut self, now: UnixNanos) {
        if self.session.is_some() {
            self.connected_before = self.connected_time(now);
        }
        self.session = None;
        self.pending_acks.clear();
        self.turns.disconnected();
        self.uncordoned.clear();
        self.writes.clear();
        self.demand.acks.disconnected();
        self.forget_frames();
        self.end_proposals();
    }

    fn on_frame(&mut self, now: UnixNanos, frame: ShardMessage) {
        if self.session.is_none() {
            return bump(&mut self.counters.frames_ignored, "no_session");
        }
        match frame.payload {
            Some(Payload::Ack(ack)) => self.on_ack(now, &ack),
            Some(Payload::BootstrapRequest(request)) => self.on_bootstrap_request(now, request),
            Some(Payload::ReclaimInstruction(instruction)) if instruction.proposal => {
                self.on_proposal(now, instruction)
            }
            Some(Payload::ReclaimInstruction(instruction)) => self.on_reclaim(now, instruction),
            Some(Payload::NodeStateUpdate(update)) if update.host_stopped => {
                self.leftovers.host_stopped(&update)
            }
            Some(Payload::NodeStateUpdate(update)) => self.on_node_state(now, update),
            Some(Payload::AvailableCapacity(update)) => self.on_hint(now, update),
            Some(Payload::PlacementUpdate(update)) => self.on_placement_update(now, update),
            Some(Payload::PriceList(list)) => self.with_placement(|placement| placement.set_prices(list)),
            Some(Payload::PriceChanges(changes)) => {
                self.with_placement(|placement| placement.change_prices(&changes))
            }
            Some(Payload::PriceAdjustments(all)) => {
                self.with_placement(|placement| placement.adjust_prices(all))
            }
            None => bump(&mut self.counters.frames_ignored, "unknown_payload"),
        }
    }

    fn on_ack(&mut self, now: UnixNanos, ack: &Acknowledgement) {
        match ack.echo.as_str() {
            "hello" => {
                tracing::debug!(
                    term = ack.coordinator_term,
                    epoch = ack.shard_epoch,
                    "received an acknowledgement from the shard"
                );
                if let Some(session) = &mut self.session {
                    session.epoch = ack.shard_epoch;
                    session.placement = ack.placement;
                    session.evidence = ack.node_evidence.then(evidence::Evidence::new);
                    session.cadence.hello(now);
                }
                self.on_shard_placement(ack.placement);
            }
            "rollup" => self.on_rollup_acked(now, ack),
            "rollup_rejected" => self.on_rollup_rejected(ack),
            "resync" | "resync_partial" => self.on_resync(now, ack.echo == "resync"),
            _ => bump(&mut self.counters.frames_ignored, "unknown_echo"),
        }
    }

    fn housekeep(&mut self, now: UnixNanos) {
        self.review_evidence(true);
        if self.session.as_ref().is_some_and(|session| !session.resynced) {
            self.sweep_unconfirmed(now);
        } else {
            self.find_leftovers(now);
            self.report_unmatched(now);
        }
        self.review_disowned(now);
        self.sweep_hints(now);
    }

    /// The total duration of all sessions, including the current one.
    fn connected_time(&self, now: UnixNanos) -> Duration {
        let current = self.session.as_ref().map_or(Duration::ZERO, |session| now.since(session.since));
        self.connected_before + current
    }

    fn event(&mut self, about: (&str, &str), warning: bool, reason: &'static str, message: String) {
        let about = (about.0.to_owned(), about.1.to_owned());
        self.outputs.push(Output::Event { about, warning, reason, message });
    }
}
