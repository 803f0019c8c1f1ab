//! Connects the shard's core to the provider and the operators' sessions.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::{ClusterCapacityNeeds, Hello, ShardMessage, operator_message, shard_message};
use bigfleet_proto::validate;
use bigfleet_shard::control::{Config, Control};
use bigfleet_shard::io::{Blob, CloseReason, Ingest, Input, Mutation, Output, SessionId};
use bigfleet_shard::metrics::Metrics;
use bigfleet_shard::ownership;
use bigfleet_types::chance::Seeded;
use bigfleet_types::{ClusterId, UnixNanos};
use prometheus_client::registry::Registry;
use prost::Message as _;

use super::frames;
use crate::history::Event;
use crate::provider::Provider;
use crate::provider::caller::Caller;
use crate::settings::{Mode, Settings};
use crate::time::{Inbox, Rng, Stream, Timers, earliest};

/// A message that an operator receives on its session.
pub(crate) enum ToOperator {
    Frame(Box<ShardMessage>),
    /// A shard that refuses a cluster may name the index of its owner.
    Closed {
        redirect: Option<usize>,
    },
}

enum Message {
    Input(Input),
    Frame(SessionId, Box<operator_message::Payload>),
}

/// What a shard has stored.
pub(crate) type Disk = Option<Vec<u8>>;

struct Session {
    cluster: usize,
    id: ClusterId,
    ingest: Ingest,
    /// The last roll-up and node report as text, so that the timeline shows only changes.
    described: [String; 2],
}

pub(crate) struct Shard {
    pub(crate) control: Control,
    /// The id that the shard binds machines with; empty if it does not share the provider.
    id: String,
    /// `None` if whoever made the core also stores its state.
    pub(crate) disk: Option<Disk>,
    /// Calls in flight to the provider. They are delayed only if it is shared with other shards.
    calls: Timers<Output>,
    rng: Rng,
    inbox: Inbox<Message>,
    sessions: BTreeMap<SessionId, Session>,
    last_session: u64,
    pub(crate) core_wake: Option<UnixNanos>,
    pub(crate) is_frozen: bool,
    /// The providers that every operator names.
    pub(crate) providers: Vec<String>,
    ignores_extensions: bool,
    trace: bool,
    /// By cluster: the highest hourly cost of each replacement in its last roll-up.
    pub(crate) replacements: BTreeMap<usize, Vec<f64>>,
    /// Messages for operators: cluster, session and message.
    pub(crate) outbox: Vec<(usize, u64, ToOperator)>,
    /// Events that are not in the history yet, with their cluster.
    pub(crate) events: Vec<(Option<usize>, Event)>,
}

impl Shard {
    pub(crate) fn start(
        now: UnixNanos,
        epoch: u32,
        settings: &Settings,
        config: Config,
        disk: Disk,
        mut rng: Rng,
    ) -> Self {
        let config = Config { epoch: epoch.into(), ..config };
        let metrics = Metrics::register(&mut Registry::default());
        let mut control = Control::new(config, Box::new(Seeded::new(rng.bits())), metrics);
        let loaded = control.start_ownership(ownership::Settings::default(), disk.as_deref());
        assert!(loaded.is_ok(), "the shard cannot read its own state: {loaded:?}");
        Self { disk: Some(disk), ..Self::around(control, String::new(), now, epoch, settings, rng) }
    }

    pub(crate) fn around(
        control: Control,
        id: String,
        now: UnixNanos,
        epoch: u32,
        settings: &Settings,
        rng: Rng,
    ) -> Self {
        Self {
            control,
            id,
            disk: None,
            calls: Timers::default(),
            rng: rng.clone().fork(),
            inbox: Inbox::new(rng),
            sessions: BTreeMap::new(),
            // Session numbers must be unique across restarts, because operators identify sessions by number.
            last_session: u64::from(epoch) << 32,
            core_wake: Some(now),
            is_frozen: false,
            providers: Vec::new(),
            ignores_extensions: settings.mode == Mode::ShardWithoutExtensions,
            trace: settings.trace,
            replacements: BTreeMap::new(),
            outbox: Vec::new(),
            events: Vec::new(),
        }
    }

    /// Opens a session for a cluster, unless the shard is frozen or has not listed its machines yet.
    pub(super) fn connect(&mut self, now: UnixNanos, cluster: usize, id: ClusterId) -> Option<u64> {
        if self.is_frozen || !self.control.ready() {
            return None;
        }
        self.last_session += 1;
        let session = SessionId(self.last_session);
        self.sessions.insert(
            session,
            Session { cluster, id: id.clone(), ingest: Ingest::default(), described: Default::default() },
        );
        let cluster_uid = if self.ignores_extensions { String::new() } else { format!("uid-{cluster}") };
        let hello = Box::new(Hello { cluster_uid, providers: self.providers.clone(), ..Hello::default() });
        self.inbox.send(
            now,
            Stream::Session(session.0),
            Message::Input(Input::Hello { session, cluster: id, hello }),
        );
        Some(session.0)
    }

    pub(crate) fn disconnect(&mut self, now: UnixNanos, session: u64) {
        let closed = Input::SessionClosed { session: SessionId(session) };
        self.inbox.send(now, Stream::Session(session), Message::Input(closed));
    }

    pub(super) fn send(&mut self, now: UnixNanos, session: u64, payload: operator_message::Payload) {
        self.inbox.send(now, Stream::Session(session), Message::Frame(SessionId(session), payload.into()));
    }

    pub(crate) fn next_wake(&self) -> Option<UnixNanos> {
        if self.is_frozen {
            return self.calls.next();
        }
        earliest([self.inbox.next(), self.calls.next(), self.core_wake])
    }

    pub(crate) fn step(&mut self, now: UnixNanos, provider: &mut Provider) {
        if self.next_wake().is_none_or(|at| at > now) {
            return;
        }
        if !self.is_frozen {
            self.run_core(now);
        }
        while let Some(output) = self.calls.pop(now) {
            if let Some(answer) = self.carry_out(now, provider, output) {
                self.inbox.send(now, Stream::Answers, Message::Input(answer));
            }
        }
        self.core_wake = self.control.next_wake(now);
    }

    fn run_core(&mut self, now: UnixNanos) {
        while let Some(message) = self.inbox.receive(now) {
            match message {
                Message::Input(input) => {
                    if let Input::SessionClosed { session } = &input {
                        self.sessions.remove(session);
                    }
                    self.control.handle(now, input);
                }
                Message::Frame(session, payload) => self.receive(now, session, *payload),
            }
        }
        self.control.poll(now);
        if let Some(disk) = &mut self.disk
            && let Some((version, bytes)) = self.control.take_ownership_write()
        {
            *disk = Some(bytes);
            self.control.handle(now, Input::OwnershipWritten(version));
        }
        for output in self.control.drain_outputs().collect::<Vec<_>>() {
            // A slow call may reach the provider after its machine has been handed over.
            let is_slow =
                matches!(output, Output::Mutate { .. }) && !self.id.is_empty() && self.rng.percent(20);
            self.calls.set(if is_slow { now.after(self.rng.millis(1..=4000)) } else { now }, output);
        }
    }

    fn receive(&mut self, now: UnixNanos, session: SessionId, payload: operator_message::Payload) {
        match payload {
            operator_message::Payload::Rollup(rollup) => self.receive_rollup(now, session, rollup),
            operator_message::Payload::BootstrapResponse(response) => {
                let request_id = response.request_id.clone();
                let answer = validate::session::blob(response)
                    .map(|blob| Blob { user_data: blob.user_data.into(), ttl: blob.ttl })
                    .map_err(|error| error.to_string());
                self.control.handle(now, Input::Blob { session, request_id, answer });
            }
            operator_message::Payload::ReclaimAck(ack) => {
                let cluster = self.sessions.get(&session).map(|session| session.cluster);
                self.events
                    .push((cluster, Event::Trace(format!("operator: started {} nodes", ack.nodes_started))));
                self.control.handle(now, Input::ReclaimAck { session, ack });
            }
            operator_message::Payload::Hello(_) => self.control.handle(now, Input::HelloAgain { session }),
            operator_message::Payload::NodeObservation(observation) if !self.ignores_extensions => {
                if let Some(evidence) = observation.evidence.as_ref().filter(|_| self.trace) {
                    let cluster = self.sessions.get(&session).map(|session| session.cluster);
                    self.events.push((cluster, Event::Trace(format!("{evidence:?}"))));
                }
                self.control
                    .handle(now, Input::NodeObservation { session, observation: Box::new(observation) });
            }
            operator_message::Payload::Status(status) => {
                self.control.handle(now, Input::OperatorStatus { session, status })
            }
            operator_message::Payload::NodeObservation(_) => {}
        }
    }

    fn receive_rollup(&mut self, now: UnixNanos, id: SessionId, mut rollup: ClusterCapacityNeeds) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        if self.ignores_extensions {
            rollup = frames::strip_rollup(rollup);
        }
        // The machines of an atomic row share their limits.
        let limits = rollup.needs.iter().filter(|need| !need.headroom).filter_map(|need| {
            let units = need.units.iter().map(|unit| unit.count).sum::<i64>();
            Some(need.max_effective_cost? * if need.atomic { units as f64 } else { 1.0 })
        });
        self.replacements.insert(session.cluster, limits.collect());
        if self.trace {
            let texts = [
                Some(frames::describe_rollup(&rollup)),
                rollup.node_report.as_ref().map(frames::describe_report),
            ];
            for (last, text) in session.described.iter_mut().zip(texts) {
                if let Some(text) = text.filter(|text| text != last) {
                    last.clone_from(&text);
                    self.events.push((Some(session.cluster), Event::Trace(text)));
                }
            }
        }
        let (position, bytes) = (self.control.position(id), rollup.encode_to_vec());
        self.control.handle(now, Input::encoded_rollup(position, &session.id, &mut session.ingest, &bytes));
    }

    /// Returns the answer, if the output has one.
    fn carry_out(&mut self, now: UnixNanos, provider: &mut Provider, output: Output) -> Option<Input> {
        match output {
            Output::List { call, mut known } => {
                known.set_releases_failed(provider.has_extensions && !self.ignores_extensions);
                known.set_wipes_disks(provider.wipes_disks);
                known.set_unavailable(Vec::from_iter(provider.launches.unavailable(now)));
                let at = self.control.provider_of(call);
                let listed = provider.lies.reach(at).map(|()| provider.list(at, &self.control.own_ids()));
                Some(Input::listed(call, known, listed))
            }
            Output::Get { call, machine } => {
                let reached = provider.lies.reach(self.control.provider_of(call));
                Some(Input::Got {
                    call,
                    result: reached.and_then(|()| provider.get(&machine, &self.control.own_ids())),
                })
            }
            Output::Mutate { call, machine, mutation } => {
                let identity = match &mutation {
                    Mutation::Configure { identity, .. } => identity.clone(),
                    _ => None,
                };
                let caller = Caller {
                    shard: &self.id,
                    epoch: self.control.config().epoch,
                    reader: &self.control.own_ids(),
                    identity: &identity.unwrap_or_default(),
                };
                let reached = provider.lies.reach(self.control.provider_of(call));
                let result = reached.and_then(|()| provider.mutate(now, &caller, &machine, mutation));
                Some(Input::Acked { call, result })
            }
            Output::Send { session, message, .. } => {
                let cluster = self.sessions.get(&session)?.cluster;
                let mut payload = message.payload?;
                if self.ignores_extensions {
                    payload = frames::strip_answer(payload)?;
                }
                self.record(cluster, &payload);
                let frame = Box::new(ShardMessage { payload: Some(payload) });
                self.outbox.push((cluster, session.0, ToOperator::Frame(frame)));
                None
            }
            Output::Close { session, reason } => {
                let refusal = if let CloseReason::Refused(refusal) = reason { Some(refusal) } else { None };
                let cluster = self.sessions.remove(&session)?.cluster;
                let redirect = refusal.as_ref().and_then(|refusal| refusal.redirect.parse().ok());
                let text = refusal.map(|refusal| format!("{} refuses: {}", self.id, refusal.message));
                self.events.extend(text.map(|text| (Some(cluster), Event::Trace(text))));
                self.outbox.push((cluster, session.0, ToOperator::Closed { redirect }));
                Some(Input::SessionClosed { session })
            }
            Output::AuditDecision(audit) => {
                let divergence = audit.check();
                if let Some(divergence) = &divergence {
                    let text =
                        format!("a full decision differs from the incremental one: {:?}", divergence.first);
                    self.events.push((None, Event::Defect(text)));
                }
                Some(Input::DecisionAudited { cycle: audit.cycle, result: Ok(divergence) })
            }
            Output::Audit { record, .. } => {
                if self.trace && record.outcome != "success" {
                    let text = format!(
                        "shard: {} {}: {} {}",
                        record.kind, record.machine, record.outcome, record.detail
                    );
                    self.events.push((None, Event::Trace(text)));
                }
                None
            }
            Output::Publish(_) | Output::CheckEpoch => None,
        }
    }

    fn record(&mut self, cluster: usize, payload: &shard_message::Payload) {
        let mut record = |event| self.events.push((Some(cluster), event));
        match payload {
            shard_message::Payload::ReclaimInstruction(instruction) => {
                for machine in &instruction.nodes {
                    record(Event::Instructed { machine: machine.clone(), proposal: instruction.proposal });
                }
            }
            shard_message::Payload::Ack(ack) if ack.echo == "rollup_rejected" => {
                record(Event::Defect(format!("the shard refuses a roll-up: {}", ack.reason)));
            }
            shard_message::Payload::Ack(ack) if self.trace && !ack.reason.is_empty() => {
                record(Event::Trace(format!("shard: {}: {}", ack.echo, ack.reason)));
            }
            shard_message::Payload::PlacementUpdate(update) if self.trace => {
                record(Event::Trace(frames::describe_verdicts(update)));
            }
            _ => {}
        }
    }
}
