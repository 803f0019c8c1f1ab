//! A read-only snapshot of the in-memory cluster.

use bigfleet_types::{MachineId, Resources, UnixNanos};

use super::object::{Disruption, Disruptions, EventNote};
use super::store::{PodRecord, Store};
use crate::objects::{AvailableCapacity, Uid, UpcomingNode};

/// The lifecycle phase of a pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PodPhase {
    /// Not bound to a node.
    Pending,
    /// Bound, not running yet.
    Starting,
    /// Running.
    Running,
    /// Shutting down.
    Terminating,
}

/// One pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodView {
    /// Its uid.
    pub uid: Uid,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The deployment that owns it.
    pub deployment: String,
    /// Kubernetes priority.
    pub priority: i32,
    /// The node that it is bound to, if any.
    pub node: Option<String>,
    /// Its lifecycle phase.
    pub phase: PodPhase,
}

/// One node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeView {
    /// Its name.
    pub name: String,
    /// Its uid.
    pub uid: Uid,
    /// The machine that it runs on.
    pub machine: MachineId,
    /// Whether it is Ready.
    pub ready: bool,
    /// Whether it is cordoned.
    pub cordoned: bool,
    /// How many pods are bound to it.
    pub pods: usize,
    /// Its allocatable resources.
    pub allocatable: Resources,
    /// The total requests of its pods.
    pub used: Resources,
}

/// A snapshot of the cluster. Pods are sorted by age, nodes by name, and the rest by key or time.
#[derive(Debug, Clone, PartialEq)]
pub struct View {
    /// Pods, the oldest first.
    pub pods: Vec<PodView>,
    /// Nodes.
    pub nodes: Vec<NodeView>,
    /// How many CapacityRequests there are.
    pub requests: usize,
    /// How many of them are acknowledged.
    pub acknowledged: usize,
    /// UpcomingNodes.
    pub upcoming: Vec<UpcomingNode>,
    /// AvailableCapacities.
    pub available: Vec<AvailableCapacity>,
    /// The most recent Events, oldest first. The history is bounded.
    pub events: Vec<EventNote>,
    /// Counts of terminated bound pods, by reason.
    pub disruptions: Disruptions,
}

impl View {
    /// How many pods are in a phase.
    #[must_use]
    pub fn pods_in(&self, phase: PodPhase) -> usize {
        self.pods.iter().filter(|pod| pod.phase == phase).count()
    }

    /// Whether every pod runs and at least one exists.
    #[must_use]
    pub fn all_running(&self) -> bool {
        !self.pods.is_empty() && self.pods.iter().all(|pod| pod.phase == PodPhase::Running)
    }
}

impl Store {
    /// Returns a snapshot of the cluster.
    #[must_use]
    pub fn view(&self, now: UnixNanos) -> View {
        let pods = self.pods.iter().map(|(uid, pod)| pod_view(uid, pod, now)).collect();
        let nodes = self.nodes.iter().map(|(name, record)| {
            let on_it = self.pods.values().filter(|pod| pod.node.as_ref() == Some(name));
            let (count, used) =
                on_it.fold((0, Resources::EMPTY), |(n, used), pod| (n + 1, used.add(&pod.requests)));
            NodeView {
                name: name.clone(),
                uid: record.node.uid.clone(),
                machine: record.machine.clone(),
                ready: record.node.ready,
                cordoned: record.node.unschedulable,
                pods: count,
                allocatable: record.allocatable.clone(),
                used,
            }
        });
        View {
            pods,
            nodes: nodes.collect(),
            requests: self.requests.len(),
            acknowledged: self.requests.values().filter(|request| request.acknowledged).count(),
            upcoming: self.upcoming.values().cloned().collect(),
            available: self.available.values().cloned().collect(),
            events: self.events.iter().cloned().collect(),
            disruptions: self.counts,
        }
    }

    /// The most recent terminations of bound pods, oldest first. The history is bounded.
    #[must_use]
    pub fn evictions(&self) -> Vec<Disruption> {
        self.disruptions.iter().cloned().collect()
    }
}

fn pod_view(uid: &Uid, pod: &PodRecord, now: UnixNanos) -> PodView {
    let phase = match (&pod.node, pod.gone_at) {
        (_, Some(_)) => PodPhase::Terminating,
        (None, None) => PodPhase::Pending,
        (Some(_), None) if pod.is_healthy(now) => PodPhase::Running,
        (Some(_), None) => PodPhase::Starting,
    };
    PodView {
        uid: uid.clone(),
        namespace: pod.namespace.clone(),
        name: pod.name.clone(),
        deployment: pod.deployment.clone(),
        priority: pod.spec.priority,
        node: pod.node.clone(),
        phase,
    }
}
