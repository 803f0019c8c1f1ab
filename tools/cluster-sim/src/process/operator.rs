//! Connects the operator's core to a simulated cluster and the shard.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_kubernetes::pods::direct::PodDemand;
use bigfleet_operator::core::{Config, Core, Plan};
use bigfleet_operator::io::{Input, Output, Render, Rendered, Write, WriteId};
use bigfleet_operator::placement::{DisruptionPolicy, Effect, Observation};
use bigfleet_operator::template::Template;
use bigfleet_operator::template::bootstrap::{Bootstrap, Statics};
use bigfleet_proto::v1alpha1::BootstrapRequest;
use bigfleet_proto::v1alpha1::operator_message::Payload;
use bigfleet_types::UnixNanos;
use serde_json::json;

use super::shard::{Shard, ToOperator};
use super::watch;
use super::writes::{self, Stored};
use crate::history::Event;
use crate::kube::{Change, Cluster, Kind};
use crate::settings::{Flags, Mode, cluster_id};
use crate::time::{Inbox, Rng, Stream, Timers, earliest, seconds};

/// Bootstrap data that holds only the node's labels and the request's taints.
struct LabelsAndTaints;

impl Render for LabelsAndTaints {
    fn render(&self, request: &BootstrapRequest) -> Result<Rendered, String> {
        let taints = request
            .taints
            .iter()
            .map(|one| json!({"key": one.key, "value": one.value, "effect": one.effect}));
        let labels = serde_json::to_vec(&(&request.labels, Vec::from_iter(taints)))
            .map_err(|error| error.to_string())?;
        Ok(Rendered { user_data: labels.into(), ttl: seconds(3600) })
    }
}

/// Bootstrap data with the parts of the kubeadm template that the operator and a kubelet read.
fn like_kubeadm(cluster: usize) -> Arc<dyn Render> {
    let template = Template::parse("# bigfleet: registers a new Node\n{{ .KubeletLabels }}").ok();
    Arc::new(Bootstrap::new(cluster_id(cluster), template, Statics::default(), seconds(3600)))
}

enum Message {
    Input(Input),
    Session(u64, ToOperator),
}

/// A request in flight to the API server.
enum Request {
    Write(WriteId, Write),
    Effect(Effect),
}

pub(crate) struct Operator {
    pub(crate) core: Core,
    index: usize,
    /// The index of the cluster whose id it uses.
    id: usize,
    mode: Mode,
    pod_demand: Option<PodDemand>,
    inbox: Inbox<Message>,
    requests: Timers<Request>,
    /// When the last request reaches the API server.
    requests_until: UnixNanos,
    pub(crate) session: Option<u64>,
    /// The shard that it uses instead of the configured one.
    pub(crate) redirect: Option<usize>,
    /// The last redirect, while it tries the configured shard. The two alternate until that one accepts a session.
    unused_redirect: Option<usize>,
    connect_at: Option<UnixNanos>,
    core_wake: Option<UnixNanos>,
    /// How long a plan takes, and the one that is running with its end.
    plan_time: Duration,
    /// How long each patch of a pod takes, and when the last one ends. They do not overlap.
    pod_patches: (Duration, UnixNanos),
    plan: Option<(UnixNanos, Plan)>,
    /// The nodes whose pods are watched for a drain.
    drained_nodes: BTreeSet<String>,
    rng: Rng,
}

impl Operator {
    pub(crate) fn start(
        (index, id): (usize, usize),
        (mode, real_hosts, flags): (Mode, bool, &Flags),
        pod_demand: Option<PodDemand>,
        cluster: &Cluster,
        stored: &Stored,
        mut rng: Rng,
    ) -> Self {
        let now = cluster.now;
        let force_delete_at_deadline = flags.force_delete_at_deadline;
        let mut placement = flags.operator.clone();
        pod_demand.iter().for_each(|demand| demand.configure(&mut placement));
        let placement = (mode != Mode::Aggregate).then_some(placement);
        let config =
            Config { seed: rng.bits(), force_delete_at_deadline, placement, ..Config::new(cluster_id(id)) };
        let mut core =
            Core::new(config, if real_hosts { like_kubeadm(id) } else { Arc::new(LabelsAndTaints) });
        if mode != Mode::Aggregate {
            core.handle(now, Observation::DevicesWatched(true).into());
            core.handle(now, Observation::AttachLimitsWatched(true).into());
        }
        if !flags.plan_time.is_zero() {
            core.plan_in_background();
        }
        let mut this = Self {
            core,
            index,
            id,
            mode,
            pod_demand,
            inbox: Inbox::new(rng.fork()),
            requests: Timers::default(),
            requests_until: now,
            session: None,
            redirect: None,
            unused_redirect: None,
            connect_at: Some(now.after(rng.millis(1..=500))),
            core_wake: None,
            plan_time: flags.plan_time,
            pod_patches: (flags.pod_patch_time, UnixNanos(0)),
            plan: None,
            drained_nodes: BTreeSet::new(),
            rng,
        };
        cluster.list().iter().for_each(|change| this.watch(cluster, change));
        let upcoming = stored.upcoming.values().map(|node| Input::UpcomingNode(node.clone().into()));
        let capacities = stored.capacities.values().map(|one| Input::AvailableCapacity(one.clone().into()));
        // The real operator also reads its own objects before it handles a frame.
        for input in upcoming.chain(capacities).chain([Input::ServerVersion("v1.35.0".to_owned())]) {
            this.core.handle(now, input);
        }
        this.inbox.send_last(now, Message::Input(Input::Synced));
        let last = match mode {
            Mode::Aggregate => Vec::new(),
            Mode::Forbidden => vec![Observation::Forbidden("list poddisruptionbudgets.policy".to_owned())],
            Mode::Placement | Mode::ShardWithoutExtensions => stored
                .state
                .clone()
                .map(Observation::SavedState)
                .into_iter()
                .chain([Observation::Synced])
                .collect(),
        };
        last.into_iter()
            .for_each(|observation| this.inbox.send_last(now, Message::Input(observation.into())));
        this
    }

    pub(crate) fn watch(&mut self, cluster: &Cluster, change: &Change) {
        let stream = watch::stream(change);
        let mut input = watch::input(cluster, change);
        if let (Some(demand), Change::Put(Kind::Pod, name)) = (&self.pod_demand, change)
            && let (Some(pod), Some(Input::Observed(observation))) = (cluster.pods.get(name), &mut input)
        {
            demand.attach(&pod.object, observation);
        }
        input.take_if(|input| {
            matches!(
                (self.mode, input),
                (Mode::Aggregate, Input::Observed(_))
                    | (Mode::Forbidden, Input::Observed(Observation::Budget(..)))
            )
        });
        let for_drain = match change {
            _ if self.drained_nodes.is_empty() => None,
            Change::Put(Kind::Pod, name) => {
                let pod = cluster.pods.get(name);
                pod.filter(|pod| pod.node().is_some_and(|node| self.drained_nodes.contains(node)))
                    .map(watch::drained_pod)
            }
            Change::Deleted { kind: Kind::Pod, uid, .. } => Some(Input::PodGone(uid.as_str().into())),
            _ => None,
        };
        let follow_up = watch::follow_up(cluster, change).filter(|_| self.mode != Mode::Aggregate);
        for input in input.into_iter().chain(follow_up.map(Input::from)).chain(for_drain) {
            self.inbox.send(cluster.now, stream, Message::Input(input));
        }
    }

    pub(crate) fn reload(&mut self, now: UnixNanos, policy: Option<Arc<DisruptionPolicy>>) {
        self.inbox.send(
            now,
            Stream::OtherObjects,
            Message::Input(Observation::DisruptionFile(policy).into()),
        );
    }

    pub(crate) fn send(&mut self, now: UnixNanos, session: u64, message: ToOperator) {
        self.inbox.send(now, Stream::Session(session), Message::Session(session, message));
    }

    pub(crate) fn next_wake(&self) -> Option<UnixNanos> {
        match &self.plan {
            Some((end, _)) => earliest([self.requests.next(), Some(*end)]),
            None => earliest([self.inbox.next(), self.requests.next(), self.connect_at, self.core_wake]),
        }
    }

    pub(crate) fn step(&mut self, cluster: &mut Cluster, stored: &mut Stored, mut shard: Option<&mut Shard>) {
        let now = cluster.now;
        while let Some(request) = self.requests.pop(now) {
            self.serve(cluster, stored, request);
        }
        if self.next_wake().is_none_or(|at| at > now) {
            return;
        }
        let ended = self.plan.take().map(|(_, plan)| self.core.end_plan(now, plan));
        if self.connect_at.take_if(|at| *at <= now).is_some() {
            self.session =
                shard.as_mut().and_then(|shard| shard.connect(now, self.index, cluster_id(self.id)));
            match self.session {
                Some(_) => self.core.handle(now, Input::Connected),
                None => self.connect_later(now),
            }
        }
        while let Some(message) = self.inbox.receive(now) {
            match message {
                Message::Input(input) => self.core.handle(now, input),
                Message::Session(session, _) if self.session != Some(session) => {}
                Message::Session(_, ToOperator::Frame(frame)) => {
                    self.unused_redirect = None;
                    self.core.handle(now, Input::Frame(frame));
                }
                Message::Session(_, ToOperator::Closed { redirect }) => {
                    self.disconnect(now);
                    if redirect.is_some() {
                        (self.redirect, self.unused_redirect) = (redirect, None);
                    }
                }
            }
        }
        if ended.is_none() {
            self.plan = self.core.begin_plan(now).map(|plan| (now.after(self.plan_time), plan));
        }
        self.core.poll(now);
        for output in self.core.drain_outputs() {
            self.carry_out(cluster, shard.as_deref_mut(), output);
        }
        self.core_wake = self.core.next_wake(now);
    }

    fn carry_out(&mut self, cluster: &mut Cluster, shard: Option<&mut Shard>, output: Output) {
        let now = cluster.now;
        let link = self.session.zip(shard);
        match output {
            Output::Rollup(rollup) => {
                if let Some((session, shard)) = link {
                    self.core.handle(
                        now,
                        Input::RollupWritten { timestamp_unix_nanos: rollup.timestamp_unix_nanos },
                    );
                    shard.send(now, session, Payload::Rollup(*rollup));
                }
            }
            Output::Send(frame) => {
                if let Some(((session, shard), payload)) = link.zip(frame.payload) {
                    shard.send(now, session, payload);
                }
            }
            Output::Write { id, write } => self.request(now, Request::Write(id, write)),
            Output::Effect(effect) => self.request(now, Request::Effect(effect)),
            Output::WatchPods { node } => {
                let pods = cluster.pods_on(&node).map(watch::drained_pod);
                for input in pods.chain([Input::PodsListed(node.clone())]) {
                    self.inbox.send(now, Stream::Pods, Message::Input(input));
                }
                self.drained_nodes.insert(node);
            }
            Output::UnwatchPods { node } => {
                self.drained_nodes.remove(&node);
            }
            Output::Event { about: (kind, name), warning, reason, message } => {
                cluster.events.push(Event::Told {
                    object: format!("{kind}/{name}"),
                    warning,
                    reason,
                    message,
                });
            }
            Output::DropSession { reason } => {
                cluster.events.push(Event::Trace(format!("operator: drops its session: {reason}")));
                if let Some((session, shard)) = link {
                    shard.disconnect(now, session);
                }
                self.disconnect(now);
            }
        }
    }

    fn request(&mut self, now: UnixNanos, request: Request) {
        if self.requests_until <= now {
            self.requests_until = now.after(self.rng.millis(2..=40));
        }
        let (time, end) = &mut self.pod_patches;
        if matches!(request, Request::Effect(Effect::Tolerate(_))) && !time.is_zero() {
            *end = now.max(*end).after(*time);
            self.requests.set(*end, request);
        } else {
            self.requests.set(self.requests_until, request);
        }
    }

    /// Executes a request as the API server would.
    fn serve(&mut self, cluster: &mut Cluster, stored: &mut Stored, request: Request) {
        let now = cluster.now;
        match request {
            Request::Effect(effect) => {
                if let Effect::RenewGate(gate) = &effect {
                    let result = if cluster.lacks_gate {
                        Err("there is no policy".to_owned())
                    } else {
                        Ok(gate.held.clone())
                    };
                    self.inbox.send(now, Stream::Answers, Message::Input(Observation::Gate(result).into()));
                }
                writes::effect(cluster, stored, effect);
            }
            Request::Write(id, write) => {
                let result = writes::write(cluster, stored, write).map(|event| {
                    if let Some(input) = event {
                        self.inbox.send(now, Stream::OtherObjects, Message::Input(input));
                    }
                });
                self.inbox.send(now, Stream::Answers, Message::Input(Input::Done { write: id, result }));
            }
        }
    }

    fn disconnect(&mut self, now: UnixNanos) {
        self.session = None;
        self.core.handle(now, Input::Disconnected);
        self.connect_later(now);
    }

    fn connect_later(&mut self, now: UnixNanos) {
        std::mem::swap(&mut self.redirect, &mut self.unused_redirect);
        self.connect_at = Some(now.after(self.rng.millis(500..=3000)));
    }
}
