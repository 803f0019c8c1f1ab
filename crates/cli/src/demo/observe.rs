//! Samples the running demo into a [`Picture`], and describes each change between two samples in a line.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_inspect::describe;
use bigfleet_operator::memory::{DisruptionReason, PodPhase};
use bigfleet_proto::v1alpha1::Machine;
use bigfleet_types::{CapacityType, MachineState, UnixNanos};
use tokio::sync::watch;

use super::audit::{Entry, Tail};
use super::cluster::{Cluster, PODS_PER_LEVEL};
use super::picture::{
    ActionLine, ClassLine, ClusterLine, DeploymentLine, NodeLine, Picture, STATES, UnmetLine,
};
use super::world::{World, state};
use crate::ctl::fleet;
use crate::outcome::one_line;

/// The maximum number of actions in a picture.
const ACTIONS: usize = 40;
/// The maximum number of messages in a picture.
const STORY: usize = 60;
/// How often the shard is asked about its Needs.
const ASK_EVERY: Duration = Duration::from_millis(1000);

/// The shard's latest response about its Needs.
#[derive(Debug, Clone, Default, PartialEq)]
struct Answer {
    cycle: Option<i64>,
    unmet: Vec<UnmetLine>,
}

/// Samples a running demo repeatedly.
pub(crate) struct Observer {
    world: Arc<World>,
    audit: Vec<Tail>,
    answers: watch::Receiver<Answer>,
    asker: tokio::task::JoinHandle<()>,
    /// The machines that were Failed in the last sample.
    failed: BTreeSet<String>,
    /// The time of the last eviction that was described, by cluster.
    evictions_told: BTreeMap<String, UnixNanos>,
    last: Picture,
}

impl Drop for Observer {
    fn drop(&mut self) {
        self.asker.abort();
    }
}

impl Observer {
    /// Starts polling the shard in the background. Must run on a tokio runtime.
    pub(crate) fn new(world: Arc<World>, hints: Vec<String>, notices: Vec<String>) -> Self {
        let (answer, answers) = watch::channel(Answer::default());
        let asker = tokio::spawn({
            let world = Arc::clone(&world);
            async move {
                loop {
                    // A failed call shows as a missing cycle, and its error is logged.
                    let told = world.needs().await.inspect_err(|error| tracing::warn!("{}", one_line(error)));
                    answer.send_replace(told.map(|needs| understood(&world, &needs)).unwrap_or_default());
                    tokio::time::sleep(ASK_EVERY).await;
                }
            }
        });
        let audit = world.tails();
        Self {
            world,
            audit,
            answers,
            asker,
            failed: BTreeSet::new(),
            evictions_told: BTreeMap::new(),
            last: Picture { hints, notices, ..Picture::default() },
        }
    }

    /// The latest sample.
    pub(crate) fn picture(&self) -> &Picture {
        &self.last
    }

    /// Adds a line to the message panel.
    pub(crate) fn tell(&mut self, line: String) {
        self.last.story.push(line);
        let surplus = self.last.story.len().saturating_sub(STORY);
        self.last.story.drain(..surplus);
    }

    /// Takes a sample, and returns a line for each change since the previous one.
    ///
    /// # Errors
    /// When the audit log cannot be read.
    pub(crate) fn look(&mut self) -> anyhow::Result<Vec<String>> {
        let mut lines = Vec::new();
        let machines = self.world.machines();
        self.note_machines(&machines, &mut lines);
        self.note_clusters(&machines, &mut lines);
        for entry in Tail::read_all(&mut self.audit)? {
            lines.push(format!("action {}: {} ({})", entry.headline(), entry.why(), outcome(&entry)));
            self.last.actions.push(action(&entry));
        }
        let surplus = self.last.actions.len().saturating_sub(ACTIONS);
        self.last.actions.drain(..surplus);
        self.last.uptime = self.world.uptime();
        self.last.classes = classes(&machines);
        self.note_dollars(fleet_price(&machines), &mut lines);
        self.note_answer(&mut lines);
        let (paused, broken) = (self.world.is_paused(), self.world.control().is_broken());
        if paused != self.last.paused {
            lines.push(
                if paused { "paused: actions are decided and not executed" } else { "no longer paused" }
                    .to_owned(),
            );
        }
        if broken != self.last.broken {
            lines.push(if broken { "the provider is broken" } else { "the provider is healed" }.to_owned());
        }
        (self.last.paused, self.last.broken) = (paused, broken);
        Ok(lines)
    }

    fn note_clusters(&mut self, machines: &[Arc<Machine>], lines: &mut Vec<String>) {
        let mut before = std::mem::take(&mut self.last.clusters).into_iter();
        for cluster in self.world.clusters() {
            let (before, now) = (before.next().unwrap_or_default(), cluster_line(cluster, machines));
            if now.evicted != before.evicted {
                let told = self.evictions_told.entry(now.name.clone()).or_default();
                let mut evictions = cluster.memory().evictions();
                evictions.retain(|pod| pod.at > *told && pod.reason == DisruptionReason::Evicted);
                for pod in evictions {
                    lines.push(format!("pod {}: {} is evicted from {}", now.name, pod.name, pod.node));
                    *told = pod.at;
                }
            }
            lines.extend(changes(&before, &now));
            self.last.clusters.push(now);
        }
    }

    fn note_machines(&mut self, machines: &[Arc<Machine>], lines: &mut Vec<String>) {
        if self.last.classes.is_empty() && !machines.is_empty() {
            let total = |c: ClassLine| format!("{} {}", c.counts.iter().sum::<usize>(), c.name);
            let totals = Vec::from_iter(classes(machines).into_iter().map(total));
            lines.push(format!("machines: {}", totals.join(", ")));
        }
        let failed = machines.iter().filter(|m| state(m) == Some(MachineState::Failed));
        let new = failed.clone().filter(|m| !self.failed.contains(&m.id));
        lines.extend(new.map(|m| format!("machine {} has failed: {}", m.id, m.last_error)));
        self.failed = failed.map(|m| m.id.clone()).collect();
        let bound = |m: &Arc<Machine>| state(m) == Some(MachineState::Configured);
        if self.last.first_bound.is_none() && machines.iter().any(bound) {
            let after = self.world.uptime();
            self.last.first_bound = Some(after);
            lines.push(format!("first node after {:.1} s", after.as_secs_f64()));
        }
    }

    fn note_dollars(&mut self, dollars: f64, lines: &mut Vec<String>) {
        if (dollars - self.last.dollars_per_hour).abs() > 1e-9 {
            lines.push(format!("dollars: ${dollars:.2} an hour"));
        }
        self.last.dollars_per_hour = dollars;
        self.last.peak_dollars_per_hour = self.last.peak_dollars_per_hour.max(dollars);
    }

    fn note_answer(&mut self, lines: &mut Vec<String>) {
        let Answer { cycle, unmet } = self.answers.borrow_and_update().clone();
        for line in unmet.iter().filter(|line| !self.last.unmet.contains(line)) {
            let UnmetLine { cluster, deployment, why } = line;
            lines.push(format!("unmet {cluster}: pods of {deployment} get no node: {why}"));
        }
        if unmet.is_empty() && !self.last.unmet.is_empty() {
            lines.push("unmet: none any more".to_owned());
        }
        (self.last.cycle, self.last.unmet) = (cycle, unmet);
    }
}

/// Describes what has changed in a cluster's Deployments, nodes and pods.
fn changes(before: &ClusterLine, now: &ClusterLine) -> Vec<String> {
    let (cluster, mut lines) = (&now.name, Vec::new());
    for (at, DeploymentLine { name, wanted, pending, .. }) in now.deployments.iter().enumerate() {
        let before = before.deployments.get(at).cloned().unwrap_or_default();
        if *wanted != before.wanted {
            lines.push(format!("deployment {cluster}: {name} has {wanted} replicas"));
        }
        if *pending > before.pending {
            lines.push(format!("pods {cluster}: {pending} of {name} are Pending"));
        }
    }
    let find = |cluster: &ClusterLine, name: &str| cluster.nodes.iter().find(|n| n.name == name).cloned();
    for NodeLine { name, capacity_type, pods, cordoned } in &now.nodes {
        match find(before, name) {
            None => {
                let paid_as = capacity_type.label().unwrap_or("?");
                lines.push(format!("node {cluster}: {name} is Ready ({paid_as})"));
            }
            Some(before) if *cordoned && !before.cordoned => {
                lines.push(format!("node {cluster}: {name} is cordoned, with {pods} pods to evict"));
            }
            Some(_) => {}
        }
    }
    let gone = before.nodes.iter().filter(|node| find(now, &node.name).is_none());
    lines.extend(gone.map(|node| format!("node {cluster}: {} is removed", node.name)));
    let all_run = |c: &ClusterLine| {
        let is_complete = c.deployments.iter().all(|d| d.running == d.wanted && d.pending == 0);
        is_complete.then(|| (c.pods(|d| d.running), c.nodes.len()))
    };
    if let Some((pods, nodes)) = all_run(now).filter(|figures| Some(*figures) != all_run(before)) {
        lines.push(format!("pods {cluster}: all {pods} run on {nodes} nodes"));
    }
    lines
}

/// Formats the running pods of each cluster: `cluster-a 154 of 154, ...`.
pub(crate) fn pods(world: &World) -> String {
    let running = |c: &Cluster| c.memory().view().pods_in(PodPhase::Running);
    let lines =
        world.clusters().iter().map(|c| format!("{} {} of {}", c.name(), running(c), c.pods_wanted()));
    Vec::from_iter(lines).join(", ")
}

fn cluster_line(cluster: &Cluster, machines: &[Arc<Machine>]) -> ClusterLine {
    let view = cluster.memory().view();
    let deployments = cluster.demand().into_iter().map(|(tier, level)| {
        let count = |wanted| cluster.phases(&view, tier).filter(|phase| *phase == wanted).count();
        DeploymentLine {
            name: cluster.deployment(tier),
            priority: tier.priority(),
            wanted: (level * PODS_PER_LEVEL) as usize,
            running: count(PodPhase::Running),
            pending: count(PodPhase::Pending),
        }
    });
    let nodes = view.nodes.iter().filter(|node| node.ready).map(|node| {
        let machine = machines.iter().find(|machine| machine.id == node.machine.as_str());
        NodeLine {
            name: node.name.clone(),
            capacity_type: machine
                .and_then(|m| CapacityType::from_number(m.capacity_type))
                .unwrap_or_default(),
            pods: node.pods,
            cordoned: node.cordoned,
        }
    });
    ClusterLine {
        name: cluster.name().to_owned(),
        deployments: deployments.collect(),
        nodes: nodes.collect(),
        evicted: view.disruptions.evicted + view.disruptions.deleted,
        lost: view.disruptions.node_lost,
    }
}

fn fleet_price(machines: &[Arc<Machine>]) -> f64 {
    let exists = |m: &&Arc<Machine>| state(m) != Some(MachineState::Speculative);
    // An empty sum of floats is -0.
    machines.iter().filter(exists).fold(0.0, |sum, m| sum + m.price_per_hour)
}

/// Machine ids are made of the class and a number.
fn class_of(machine: &Machine) -> &str {
    machine.id.rsplit_once('-').map_or(machine.id.as_str(), |(class, _)| class)
}

fn classes(machines: &[Arc<Machine>]) -> Vec<ClassLine> {
    let mut classes: BTreeMap<&str, ClassLine> = BTreeMap::new();
    for machine in machines {
        let class = classes.entry(class_of(machine)).or_insert_with(|| ClassLine {
            name: class_of(machine).to_owned(),
            capacity_type: CapacityType::from_number(machine.capacity_type)
                .and_then(CapacityType::label)
                .unwrap_or("?"),
            price: machine.price_per_hour,
            counts: [0; 8],
        });
        if let Some(column) = STATES.iter().position(|column| state(machine) == Some(*column)) {
            class.counts[column] += 1;
        }
    }
    let mut classes: Vec<_> = classes.into_values().collect();
    classes.sort_by(|a, b| a.price.total_cmp(&b.price).then_with(|| b.name.cmp(&a.name)));
    classes
}

fn action(entry: &Entry) -> ActionLine {
    ActionLine {
        clock: entry.clock().to_owned(),
        headline: entry.headline(),
        why: entry.why().to_owned(),
        outcome: outcome(entry),
    }
}

fn outcome(entry: &Entry) -> String {
    match entry.detail.as_str() {
        // The detail of a success only says that the provider is still working.
        _ if entry.outcome == "success" => entry.outcome.clone(),
        "" => entry.outcome.clone(),
        detail => format!("{}: {detail}", entry.outcome),
    }
}

fn understood(world: &World, needs: &fleet::Needs) -> Answer {
    let unmet = needs.views.iter().filter(|view| !view.satisfied).filter_map(|view| {
        // Each Deployment of a cluster has a priority of its own.
        let (cluster, priority) = (world.cluster(&view.cluster_id).ok()?, view.need.as_ref()?.priority);
        let (tier, _) = cluster.demand().into_iter().find(|(tier, _)| tier.priority() == priority)?;
        let waits = cluster.phases(&cluster.memory().view(), tier).any(|phase| phase == PodPhase::Pending);
        waits.then(|| UnmetLine {
            cluster: view.cluster_id.clone(),
            deployment: cluster.deployment(tier),
            why: describe::explain(view),
        })
    });
    Answer { cycle: Some(needs.header.cycle), unmet: unmet.collect() }
}
