//! A test harness for the shard core: a provider model, operators that answer, and a manual clock.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::{
    Hello, NodeEvidence, NodeObservation, NodeStateUpdate, ReclaimAck, shard_message::Payload,
};
use bigfleet_proto::validate::machine::OwnIds;
use bigfleet_shard::control::{Config, Control};
use bigfleet_shard::decision_audit::Divergence;
use bigfleet_shard::io::{
    AuditRecord, Blob, CallError, CallId, CloseReason, Input, Lane, Listing, Mutation, Output, Published,
    Refusal, Reported, SessionId, Update,
};
use bigfleet_shard::metrics::Metrics;
use bigfleet_types::chance::{Rng, Seeded};
use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, Need, UnixNanos};
use bytes::Bytes;
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;

use crate::core_model::{Model, Op, cluster, id};

/// How an operator answers a bootstrap request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Blobs {
    Give,
    GiveFor(Duration),
    Refuse,
    Silent,
}

/// How Lists are answered.
pub(crate) enum Lists {
    Truth,
    /// With the state of the fleet this long ago.
    Lag(Duration),
    /// With these records.
    Fixed(Vec<Reported>),
    /// With a revision. The next delta has these records, and later ones have none.
    Deltas(Vec<Machine>),
    Fail,
}

pub(crate) struct World {
    pub(crate) core: Control,
    pub(crate) now: UnixNanos,
    pub(crate) model: Model,
    registry: Registry,
    pub(crate) lists: Lists,
    pub(crate) split: crate::core_split::Split,
    /// Gets fail.
    pub(crate) gets_fail: bool,
    /// The number of upcoming Gets that answer `NotFound`.
    pub(crate) gets_unknown: usize,
    history: Vec<(UnixNanos, Vec<Machine>)>,
    pub(crate) blobs: BTreeMap<ClusterId, Blobs>,
    /// Operators acknowledge reclaim instructions.
    pub(crate) acks_reclaims: bool,
    pub(crate) sessions: BTreeMap<ClusterId, SessionId>,
    next_session: u64,
    pub(crate) audit: Vec<AuditRecord>,
    pub(crate) frames: Vec<(SessionId, Payload)>,
    /// The key of each node update, and whether it was sent in the lossless FIFO lane.
    pub(crate) lanes: Vec<(String, bool)>,
    pub(crate) published: Option<Arc<Published>>,
    pub(crate) closed: Vec<(SessionId, CloseReason)>,
    pub(crate) epoch_checks: usize,
    /// Whether audits may find wrong decisions without failing the test.
    pub(crate) faulty: bool,
    pub(crate) divergences: Vec<Divergence>,
    /// Lifecycle calls that are not answered yet: set `hold` to collect them.
    pub(crate) hold: bool,
    pub(crate) held: Vec<(CallId, MachineId, Mutation)>,
    /// Random delays and losses of answers.
    pub(crate) chaos: Option<Seeded>,
    later: BTreeMap<(UnixNanos, u64), Input>,
    sequence: u64,
    /// The lifecycle call in flight for each machine. There is never more than one.
    open: BTreeMap<MachineId, CallId>,
    /// The machine states at the last check.
    states: BTreeMap<MachineId, MachineState>,
}

pub(crate) fn start() -> UnixNanos {
    UnixNanos(0).after(Duration::from_secs(1_000_000))
}

/// The shard's defaults, but with no reclaim delay and an audit of every decision.
pub(crate) fn config() -> Config {
    let mut config = Config { decision_audit_cycles: 1, ..Config::default() };
    config.policy.reclaim_after = Duration::ZERO;
    config
}

impl World {
    pub(crate) fn new(config: Config, model: Model) -> Self {
        Self::at(start(), config, model)
    }

    pub(crate) fn at(now: UnixNanos, config: Config, model: Model) -> Self {
        let mut registry = Registry::default();
        let metrics = Metrics::register(&mut registry);
        Self {
            core: Control::new(config, Box::new(Seeded::new(7)), metrics),
            now,
            model,
            registry,
            lists: Lists::Truth,
            split: Default::default(),
            gets_fail: false,
            gets_unknown: 0,
            history: Vec::new(),
            blobs: BTreeMap::new(),
            acks_reclaims: true,
            sessions: BTreeMap::new(),
            next_session: 0,
            audit: Vec::new(),
            frames: Vec::new(),
            lanes: Vec::new(),
            published: None,
            closed: Vec::new(),
            epoch_checks: 0,
            faulty: false,
            divergences: Vec::new(),
            hold: false,
            held: Vec::new(),
            chaos: None,
            later: BTreeMap::new(),
            sequence: 0,
            open: BTreeMap::new(),
            states: BTreeMap::new(),
        }
    }

    /// Call it before the first input.
    pub(crate) fn with_config(self, edit: impl FnOnce(&mut Config)) -> Self {
        let mut config = self.core.config().clone();
        edit(&mut config);
        Self::at(self.now, config, self.model)
    }

    /// Replaces the core with a new one over the same provider. Responses in flight are lost.
    pub(crate) fn restart(self, config: Config) -> Self {
        let mut model = self.model;
        model.calls.clear();
        let mut world = Self::at(self.now, config, model);
        world.blobs = self.blobs;
        world
    }

    pub(crate) fn handle(&mut self, input: Input) {
        self.core.handle(self.now, input);
    }

    pub(crate) fn send_rollup(
        &mut self,
        session: SessionId,
        timestamp_unix_nanos: i64,
        update: Result<Update, String>,
    ) {
        self.handle(Input::Rollup { position: self.core.position(session), timestamp_unix_nanos, update });
    }

    /// Says that the cluster has Ready nodes on these machines.
    pub(crate) fn send_evidence(&mut self, session: SessionId, serving: &[&str]) {
        let serving = serving.iter().map(ToString::to_string).collect();
        let evidence = Some(NodeEvidence { serving, ..NodeEvidence::default() });
        let observation = Box::new(NodeObservation { evidence, ..NodeObservation::default() });
        self.handle(Input::NodeObservation { session, observation });
    }

    pub(crate) fn refusal(&self, of: SessionId) -> Option<Refusal> {
        self.closed.iter().find_map(|(session, reason)| match reason {
            CloseReason::Refused(refusal) if *session == of => Some(refusal.clone()),
            _ => None,
        })
    }

    pub(crate) fn connect(&mut self, name: &str) -> SessionId {
        self.next_session += 1;
        let session = SessionId(self.next_session);
        self.sessions.insert(cluster(name), session);
        let hello = Box::new(Hello { providers: self.split.accepted.clone(), ..Hello::default() });
        self.handle(Input::Hello { session, cluster: cluster(name), hello });
        self.settle();
        session
    }

    pub(crate) fn disconnect(&mut self, name: &str) {
        let session = self.sessions.remove(&cluster(name)).unwrap();
        self.handle(Input::SessionClosed { session });
        self.settle();
    }

    pub(crate) fn rollup(&mut self, name: &str, rows: Vec<Need>) {
        let known = self.sessions.get(&cluster(name)).copied();
        let session = known.unwrap_or_else(|| self.connect(name));
        // Wait out the minimum gap, so that the roll-up's cycle runs immediately.
        self.run(Duration::from_millis(100));
        self.send_rollup(session, self.now.0, Ok(rows.into()));
        self.settle();
    }

    pub(crate) fn seconds(&mut self, seconds: u64) {
        self.run(Duration::from_secs(seconds));
    }

    /// Advances the time, waking the core whenever it asks to be woken.
    pub(crate) fn run(&mut self, time: Duration) {
        let end = self.now.after(time);
        loop {
            self.settle();
            let wakes =
                [self.core.next_wake(self.now), self.model.next(), self.later.keys().next().map(|k| k.0)];
            let next = wakes.into_iter().flatten().min().unwrap_or(end);
            if next >= end {
                break;
            }
            self.now = self.now.after(Duration::from_millis(1)).max(next);
            self.model.advance(self.now);
            let machines = self.model.machines.values().cloned().collect();
            if matches!(self.lists, Lists::Lag(_)) {
                self.history.push((self.now, machines));
            }
        }
        self.now = end;
        self.model.advance(end);
        self.settle();
    }

    /// Executes the core's outputs until there are no more at the current time.
    pub(crate) fn settle(&mut self) {
        loop {
            while let Some(entry) = self.later.first_entry().filter(|entry| entry.key().0 <= self.now) {
                let input = entry.remove();
                self.deliver(input);
            }
            self.core.poll(self.now);
            self.follow();
            let outputs: Vec<Output> = self.core.drain_outputs().collect();
            if outputs.is_empty() {
                break;
            }
            for output in outputs {
                self.carry_out(output);
            }
        }
        self.check();
    }

    pub(crate) fn deliver(&mut self, input: Input) {
        if let Input::Acked { call, .. } = &input {
            self.open.retain(|_, open| open != call);
        }
        self.core.handle(self.now, input);
        self.follow();
    }

    /// Checks that each state change since the last check is a legal command, the roll-back of a rejected
    /// one, or the provider's current state.
    fn follow(&mut self) {
        let states: BTreeMap<MachineId, MachineState> =
            self.core.machines().map(|machine| (machine.id.clone(), machine.state)).collect();
        let lists_are_true = matches!(self.lists, Lists::Truth | Lists::Fail) && self.chaos.is_none();
        for (machine, to) in states.iter().filter(|_| lists_are_true) {
            let Some(from) = self.states.get(machine).filter(|from| *from != to) else { continue };
            let has = self.model.machines.get(machine).map(|machine| machine.state);
            let edge = |from: MachineState| from.command(*to).is_ok() || from.origin() == Some(*to);
            // One event may end a transition and begin the next.
            let legal = has == Some(*to) || edge(*from) || has.is_some_and(edge);
            assert!(legal, "{machine} went from {from} to {to}; the provider has it {has:?}");
        }
        self.states = states;
    }

    pub(crate) fn answer_after(&mut self, delay: Duration, input: Input) {
        self.sequence += 1;
        self.later.insert((self.now.after(delay), self.sequence), input);
    }

    fn answer(&mut self, input: Input) {
        if let Some(chaos) = &mut self.chaos {
            let delay = match chaos.below(4) {
                0 => 0,
                1 => chaos.below(50),
                2 => chaos.below(2_000),
                _ => chaos.below(20_000),
            };
            self.answer_after(Duration::from_millis(delay), input);
        } else {
            self.deliver(input);
        }
    }

    fn carry_out(&mut self, output: Output) {
        self.model.advance(self.now);
        let Some(output) = self.route(output) else { return };
        match output {
            Output::List { call, mut known } => {
                known.set_wipes_disks(!self.model.keeps_disks);
                let result = match &mut self.lists {
                    Lists::Deltas(delta) => {
                        let bytes = match known.since_revision() {
                            Some(_) => crate::core_deltas::encode(&std::mem::take(delta)),
                            None => crate::core_deltas::encode(self.model.machines.values()),
                        };
                        let result = Ok(Listing::read(&mut known, &bytes, &OwnIds::default()).unwrap());
                        return self.answer(Input::Listed { call, known, result });
                    }
                    Lists::Truth => Ok(self.model.records()),
                    Lists::Fixed(records) => Ok(records.clone()),
                    Lists::Fail => Err(crate::core_model::ambiguous(true)),
                    Lists::Lag(lag) => {
                        let then = self.history.iter().rev().find(|(at, _)| self.now.since(*at) >= *lag);
                        let then = then.or(self.history.first()).map(|(_, machines)| machines.clone());
                        let machines =
                            then.unwrap_or_else(|| self.model.machines.values().cloned().collect());
                        Ok(machines.into_iter().map(crate::core_model::reported).collect())
                    }
                };
                self.answer(Input::listed(call, known, result));
            }
            Output::Get { call, machine } => {
                let result = if self.gets_fail {
                    Err(crate::core_model::ambiguous(true))
                } else if self.gets_unknown > 0 {
                    self.gets_unknown -= 1;
                    Err(CallError::NotFound)
                } else {
                    self.model.read(&machine)
                };
                self.answer(Input::Got { call, result });
            }
            Output::Mutate { call, machine, mutation } => {
                let before = self.open.insert(machine.clone(), call);
                assert_eq!(before, None, "two lifecycle calls on {machine} at once");
                if self.hold {
                    return self.held.push((call, machine, mutation));
                }
                let result = self.model.change(&machine, &mutation);
                self.answer(Input::Acked { call, result });
            }
            Output::Send { session, lane, message } => {
                if let Some(Payload::NodeStateUpdate(update)) = &message.payload {
                    self.lanes.push((update.supersedes_key.clone(), lane == Lane::Fifo));
                }
                self.receive(session, message.payload.unwrap());
            }
            Output::Close { session, reason } => self.closed.push((session, reason)),
            Output::Audit { record, .. } => self.audit.push(*record),
            Output::Publish(published) => self.published = Some(published),
            Output::CheckEpoch => self.epoch_checks += 1,
            Output::AuditDecision(audit) => {
                let divergence = audit.check();
                self.divergences.extend(divergence.clone());
                assert!(self.faulty || divergence.is_none(), "{divergence:#?}");
                self.answer(Input::DecisionAudited { cycle: audit.cycle, result: Ok(divergence) });
            }
        }
    }

    fn receive(&mut self, session: SessionId, payload: Payload) {
        let speaker =
            self.sessions.iter().find(|(_, known)| **known == session).map(|(name, _)| name.clone());
        match (&payload, &speaker) {
            (Payload::BootstrapRequest(request), Some(speaker)) => {
                let request_id = request.request_id.clone();
                let blob = |ttl| Ok(Blob { user_data: Bytes::from_static(b"secret").into(), ttl });
                let answer = match self.blobs.get(speaker).copied().unwrap_or(Blobs::Give) {
                    Blobs::Give => Some(blob(Duration::from_secs(600))),
                    Blobs::GiveFor(ttl) => Some(blob(ttl)),
                    Blobs::Refuse => Some(Err("the template does not render".to_owned())),
                    Blobs::Silent => None,
                };
                if let Some(answer) = answer {
                    self.answer(Input::Blob { session, request_id, answer });
                }
            }
            (Payload::ReclaimInstruction(instruction), Some(_)) if self.acks_reclaims => {
                let instruction_id = instruction.instruction_id.clone();
                let ack = ReclaimAck { instruction_id, nodes_started: 1, ..ReclaimAck::default() };
                self.answer(Input::ReclaimAck { session, ack });
            }
            _ => {}
        }
        self.frames.push((session, payload));
    }

    /// Answers the held lifecycle calls.
    pub(crate) fn release(&mut self) {
        self.hold = false;
        for (call, machine, mutation) in std::mem::take(&mut self.held) {
            self.model.advance(self.now);
            let result = self.model.change(&machine, &mutation);
            self.deliver(Input::Acked { call, result });
        }
        self.settle();
    }

    /// Fails all held calls with `error`, without passing them to the provider.
    pub(crate) fn fail_held(&mut self, error: &CallError) {
        self.hold = false;
        for (call, _, _) in std::mem::take(&mut self.held) {
            self.deliver(Input::Acked { call, result: Err(error.clone()) });
        }
        self.settle();
    }

    /// Asserts the invariants that must hold at all times.
    pub(crate) fn check(&self) {
        let flying: Vec<&MachineId> = self.core.in_flight().collect();
        assert!(self.core.pending_requests() <= flying.len(), "questions of actions that are over are kept");
        for machine in self.core.machines() {
            let name = &machine.id;
            let state = machine.state;
            if state != MachineState::Failed {
                assert_eq!(state.is_bound(), machine.cluster.is_some(), "{name} is {state}");
                if !state.is_bound() {
                    assert!(machine.attribution.is_empty(), "{name} is {state}");
                }
            }
            if matches!(state, MachineState::Speculative | MachineState::Creating) {
                assert_eq!(machine.host, None, "{name} is {state}");
            } else {
                assert!(machine.host.is_some() || state == MachineState::Failed, "{name} is {state}");
            }
            if state.is_transitional() {
                assert!(flying.contains(&name), "nobody watches {name}, which is {state}");
            }
        }
    }

    pub(crate) fn state(&self, name: &str) -> MachineState {
        self.core.machine(&id(name)).unwrap_or_else(|| panic!("{name} is gone")).state
    }

    pub(crate) fn count(&self, state: MachineState) -> usize {
        self.core.machines().filter(|machine| machine.state == state).count()
    }

    pub(crate) fn calls(&self, op: Op) -> usize {
        self.model.calls_of(op)
    }

    /// All metric lines.
    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        let mut text = String::new();
        encode(&mut text, &self.registry).unwrap();
        text.lines().map(str::to_owned).collect::<Vec<_>>().into_iter()
    }

    /// The value of a metric line, 0 when it is not there.
    pub(crate) fn metric(&self, line: &str) -> f64 {
        let prefix = format!("bigfleet_shard_{line} ");
        let value = self.lines().find_map(|line| Some(line.strip_prefix(&prefix)?.to_owned()));
        value.map_or(0.0, |value| value.parse().unwrap())
    }

    pub(crate) fn outcomes(&self) -> Vec<(&'static str, String, &'static str)> {
        self.audit.iter().map(|r| (r.kind, r.machine.clone(), r.outcome)).collect()
    }

    /// The node updates of a machine, in order.
    pub(crate) fn updates(&self, name: &str) -> Vec<&NodeStateUpdate> {
        let update = |(_, payload): &'_ (SessionId, Payload)| match payload {
            Payload::NodeStateUpdate(update) if update.machine_id == name => Some(()),
            _ => None,
        };
        let frames = self.frames.iter().filter(|frame| update(frame).is_some());
        frames
            .map(|(_, payload)| match payload {
                Payload::NodeStateUpdate(update) => update,
                _ => unreachable!(),
            })
            .collect()
    }

    pub(crate) fn update_states(&self, name: &str) -> Vec<i32> {
        self.updates(name).iter().map(|update| update.state).collect()
    }

    /// The acknowledgements that operators got: echo and reason.
    pub(crate) fn acks(&self) -> Vec<(String, String)> {
        let ack = |payload: &Payload| match payload {
            Payload::Ack(ack) => Some((ack.echo.clone(), ack.reason.clone())),
            _ => None,
        };
        self.frames.iter().filter_map(|(_, payload)| ack(payload)).collect()
    }
}
