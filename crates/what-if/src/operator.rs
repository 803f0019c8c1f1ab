//! Runs the real operator core for one cluster, on a clock of its own, and plays the API server for it.
//!
//! The core also chooses the node of each pod. Its writes are not carried out, because nothing here reads them.

mod pace;
mod pods;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_operator::core::{Config, Core};
use bigfleet_operator::io::{Input, Output, Render, Rendered};
use bigfleet_operator::objects;
use bigfleet_operator::objects::NodeStatus;
use bigfleet_operator::placement::{self, Effect, Observation, PodSpec, PoolMode};
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{Acknowledgement, BootstrapRequest, PlacementUpdate, PriceList, ShardMessage};
use bigfleet_proto::validate::rollup::{Ingest, Report, Row, RowKey, row_key};
use bigfleet_shard::frames;
use bigfleet_types::{ClusterId, Machine, MachineState, Resources, UnixNanos, attributes, keys};
use prost::Message as _;

use self::pace::Pace;
use self::pods::Pods;
pub(crate) use self::pods::{Binding, Waiting};
use crate::workload::Workload;

/// The interval of roll-ups, and half the time that one step takes.
const STEP: Duration = Duration::from_secs(10);
const SCALE_DOWN_DISABLED: &str = "cluster-autoscaler.kubernetes.io/scale-down-disabled";

struct NoBootstrap;

impl Render for NoBootstrap {
    fn render(&self, _: &BootstrapRequest) -> Result<Rendered, String> {
        Err("a prediction starts no machine".to_owned())
    }
}

struct Node {
    object: Arc<objects::Node>,
    status: NodeStatus,
    /// The number of its DaemonSet and static pods.
    daemons: usize,
}

pub(crate) struct Operator {
    cluster: ClusterId,
    core: Core,
    now: UnixNanos,
    pace: Pace,
    pods: Pods,
    nodes: BTreeMap<Arc<str>, Node>,
    ingest: Ingest,
    answered: PlacementUpdate,
    /// The labels of the catalogue that it was last sent.
    catalogue_keys: Vec<Arc<str>>,
    /// The rows of its last roll-up.
    pub(crate) rows: BTreeMap<RowKey, Row>,
    pub(crate) report: Arc<Report>,
    /// Whether pods take the emptiest node, and not the one that the plan has for them.
    pub(crate) binds_like_scheduler: bool,
}

impl Operator {
    /// An operator that has a session and an empty cluster with these CapacityPools; `None` for one that uses no pools.
    pub(crate) fn start(cluster: ClusterId, pools: Option<Vec<Observation>>) -> Self {
        let mut config = placement::Config::default();
        (config.pod_demand, config.report_names) = (true, false);
        config.reservation_timeout = Duration::MAX;
        config.pools = if pools.is_some() { PoolMode::Required } else { PoolMode::Off };
        let config =
            Config { rollup_interval: STEP, placement: Some(config), ..Config::new(cluster.clone()) };
        let core = Core::new(config, Arc::new(NoBootstrap));
        let mut this = Self {
            cluster,
            core,
            now: UnixNanos(0),
            pace: Pace::default(),
            pods: Pods::default(),
            nodes: BTreeMap::new(),
            ingest: Ingest::default(),
            answered: PlacementUpdate::default(),
            catalogue_keys: Vec::new(),
            rows: BTreeMap::new(),
            report: Arc::default(),
            binds_like_scheduler: false,
        };
        pools.into_iter().flatten().for_each(|pool| this.observe(pool));
        for input in [Input::Synced, Observation::Synced.into(), Input::Connected] {
            this.observe(input);
        }
        for echo in ["hello", "resync"] {
            this.acknowledge(echo, 0);
        }
        // Pods that are pending before the first plan would count as left over from an earlier process.
        this.core.poll(this.now);
        this.now = this.now.after(STEP);
        this
    }

    pub(crate) fn observe(&mut self, input: impl Into<Input>) {
        let input = input.into();
        if let Input::Observed(observation) = &input {
            self.pods.observe(observation);
        }
        self.core.handle(self.now, input);
        self.pace.cluster_changed();
    }

    fn send(&mut self, payload: Payload) {
        self.core.handle(self.now, Input::Frame(Box::new(ShardMessage { payload: Some(payload) })));
    }

    fn acknowledge(&mut self, echo: &str, rollup_timestamp_unix_nanos: i64) {
        let ack = Acknowledgement { echo: echo.to_owned(), placement: true, ..Acknowledgement::default() };
        self.send(Payload::Ack(Acknowledgement { rollup_timestamp_unix_nanos, ..ack }));
    }

    /// Its pods are created at the next step.
    pub(crate) fn add_workload(&mut self, workload: Workload) {
        self.pods.add(workload);
        self.pace.cluster_changed();
    }

    /// Adds a Ready node with its DaemonSet pods, or changes its size. Without [`Self::join`] it is never scaled down.
    pub(crate) fn put_node(&mut self, machine: &Machine, allocatable: Resources, taint: Option<&str>) {
        let name = machine.id.as_str();
        let mut labels = frames::node_labels(machine);
        labels.insert(keys::HOSTNAME.to_owned(), name.to_owned());
        let arch = machine.described(attributes::ARCH).unwrap_or_default();
        for (key, usual) in [("kubernetes.io/os", "linux"), ("kubernetes.io/arch", &arch)] {
            let value = labels.entry(key.to_owned()).or_insert_with(|| usual.to_owned()).clone();
            labels.insert(format!("beta.{key}"), value);
        }
        let mut taints = self.core.complete_node(&mut labels);
        taints.extend(taint.map(|key| (key.to_owned(), String::new(), "NoSchedule".to_owned())));
        let object = objects::Node {
            name: name.to_owned(),
            uid: name.into(),
            labels,
            ready: true,
            taints,
            ..objects::Node::default()
        };
        let mut status = NodeStatus::default();
        (status.allocatable, status.created) = (allocatable, self.now);
        let known = self.nodes.get(name).map(|node| node.daemons);
        self.nodes
            .insert(name.into(), Node { object: Arc::new(object), status, daemons: known.unwrap_or(0) });
        self.edit_node(name, |_| {});
        if known.is_none() {
            self.core.daemon_sets_on(name).into_iter().for_each(|spec| self.add_daemon(name, spec));
        }
    }

    /// Adds the node of a machine that BigFleet has bound to the cluster. Static pods request `overhead`.
    pub(crate) fn join(&mut self, machine: &Machine, allocatable: Resources, overhead: Resources) {
        self.put_node(machine, allocatable, None);
        if !overhead.is_empty() {
            let mut spec = PodSpec::default();
            (spec.mirror, spec.requests) = (true, overhead);
            self.add_daemon(machine.id.as_str(), spec);
        }
        for state in [MachineState::Configuring, MachineState::Configured] {
            self.send(Payload::NodeStateUpdate(frames::node_update(&self.cluster, machine, state)));
        }
    }

    fn add_daemon(&mut self, name: &str, spec: PodSpec) {
        let Some(node) = self.nodes.get_mut(name) else { return };
        let mut pod = placement::Pod::default();
        (pod.uid, pod.node, pod.spec) = (daemon_uid(name, node.daemons), Some(name.into()), Arc::new(spec));
        node.daemons += 1;
        self.observe(Observation::Pod(pod));
    }

    fn edit_node(&mut self, name: &str, edit: impl FnOnce(&mut objects::Node)) {
        let Some(node) = self.nodes.get_mut(name) else { return };
        edit(Arc::make_mut(&mut node.object));
        let input = Input::Node(node.object.clone(), node.status.clone());
        self.pods.retry();
        self.observe(input);
    }

    /// Removes a node. Its pods become pending.
    pub(crate) fn remove_node(&mut self, machine: &Machine) {
        let name = machine.id.as_str();
        let Some(node) = self.nodes.remove(name) else { return };
        self.pods.evict(&mut self.core, self.now, name);
        (0..node.daemons).for_each(|number| self.observe(Observation::PodGone(daemon_uid(name, number))));
        self.observe(Input::NodeGone(name.to_owned()));
        self.send(Payload::NodeStateUpdate(frames::node_update(&self.cluster, machine, MachineState::Idle)));
    }

    /// Moves the pods of a node to others. If one finds no room, all stay and the node is not offered again, as after a
    /// cancelled scale-down.
    pub(crate) fn drain(&mut self, name: &str) -> bool {
        let evicted = self.pods.evict(&mut self.core, self.now, name);
        if evicted.is_empty() {
            return true;
        }
        self.edit_node(name, |node| node.unschedulable = true);
        let mut choices = BTreeMap::from_iter(self.choose_nodes());
        let fit = evicted.iter().all(|uid| choices.contains_key(uid));
        if !fit {
            choices = evicted.into_iter().map(|uid| (uid, name.into())).collect();
            self.edit_node(name, |node| {
                node.unschedulable = false;
                node.annotations.insert(SCALE_DOWN_DISABLED.to_owned(), "true".to_owned());
            });
        }
        self.bind(choices.into_iter().collect());
        fit
    }

    fn choose_nodes(&mut self) -> Vec<(objects::Uid, Arc<str>)> {
        if self.binds_like_scheduler {
            self.core.choose_nodes_like_scheduler()
        } else {
            self.core.choose_nodes()
        }
    }

    fn bind(&mut self, choices: Vec<(objects::Uid, Arc<str>)>) {
        for (uid, name) in choices {
            let zone = self.nodes.get(&name).and_then(|node| node.object.labels.get(keys::ZONE));
            self.pods.bind(&mut self.core, self.now, &uid, name, zone.map(String::as_str));
            self.pace.cluster_changed();
        }
    }

    /// Whether another step may change its roll-up.
    pub(crate) fn is_awake(&self) -> bool {
        self.pace.is_awake(self.nodes.len())
    }

    /// Whether it and the engine are still settling which machines to buy.
    pub(crate) fn is_negotiating(&self) -> bool {
        self.pace.has_news()
    }

    /// Creates and binds pods, and lets the operator plan. Returns whether its roll-up has changed.
    ///
    /// # Errors
    /// A shard would refuse the roll-up.
    pub(crate) fn step(&mut self) -> Result<bool, String> {
        let mut has_new_pods = false;
        while self.pods.take_retry() {
            has_new_pods |= self.pods.create(&mut self.core, self.now);
            let choices = self.choose_nodes();
            self.bind(choices);
        }
        if has_new_pods {
            // This plan opens the batch of Unschedulable pods, and the next one lists them.
            self.core.poll(self.now);
        }
        self.now = self.now.after(STEP);
        self.core.poll(self.now);
        self.now = self.now.after(STEP);
        let is_changed = self.receive_outputs()?;
        self.pace.stepped(is_changed);
        Ok(is_changed)
    }

    fn receive_outputs(&mut self) -> Result<bool, String> {
        let mut is_changed = false;
        for output in self.core.drain_outputs() {
            let rollup = match output {
                Output::Rollup(rollup) => rollup,
                Output::Effect(Effect::PodEvent(event)) => {
                    self.pods.tell(event);
                    continue;
                }
                _ => continue,
            };
            let update = self.ingest.accept(&self.cluster, &rollup.encode_to_vec());
            let update = update.map_err(|refused| format!("{refused:?}"))?;
            self.acknowledge("rollup", rollup.timestamp_unix_nanos);
            let report = update.report.unwrap_or_default();
            is_changed |= !update.changed.is_empty() || !update.removed.is_empty() || report != self.report;
            update.removed.iter().for_each(|key| drop(self.rows.remove(key)));
            self.rows.extend(update.changed.into_iter().map(|row| (row_key(&row.need), row)));
            self.report = report;
        }
        Ok(is_changed)
    }

    /// Passes on the engine's verdicts and the fleet's label values.
    pub(crate) fn answer(&mut self, update: PlacementUpdate) {
        if update != self.answered {
            self.answered.clone_from(&update);
            self.send(Payload::PlacementUpdate(update));
            self.pace.news();
        }
    }

    /// Sends the catalogue that its pools need, if it has not had that one.
    pub(crate) fn send_catalogue(&mut self, list: impl FnOnce(&[Arc<str>]) -> PriceList) {
        if self.catalogue_keys != self.report.catalogue_keys {
            self.catalogue_keys.clone_from(&self.report.catalogue_keys);
            self.send(Payload::PriceList(list(&self.catalogue_keys)));
            self.pace.news();
        }
    }

    /// The bindings since the last call.
    pub(crate) fn take_bindings(&mut self) -> Vec<Binding> {
        std::mem::take(&mut self.pods.bindings)
    }

    /// The pods without a node.
    pub(crate) fn waiting(&self) -> Vec<Waiting> {
        let mut waiting = self.pods.waiting(&self.core);
        waiting.extend(self.core.shortages().into_iter().map(Waiting::of_reservation));
        waiting
    }
}

fn daemon_uid(node: &str, number: usize) -> objects::Uid {
    format!("{node}/{number}").into()
}
