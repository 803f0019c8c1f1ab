//! An in-memory Kubernetes: the API server's objects, the built-in controllers, kubelets and the scheduler.
//!
//! It is written from the documented behaviour of Kubernetes and shares no fit logic with the operator. Objects are
//! stored by name alone, so names must differ across namespaces.

mod admission;
pub(crate) mod amounts;
mod apply;
mod budgets;
mod controllers;
mod cron_jobs;
mod drivers;
pub(crate) mod filter;
mod kubectl;
pub(crate) mod matching;
mod nodes;
pub(crate) mod objects;
pub(crate) mod others;
mod pods;
mod preemption;
mod scheduler;
mod score;
mod summary;
mod volumes;
mod workloads;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_kubernetes::crd::CapacityRequest;
use bigfleet_operator::placement::Gate;
use bigfleet_types::UnixNanos;
use k8s_openapi::api::apps::v1::{DaemonSet, Deployment, ReplicaSet, StatefulSet};
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::{LimitRange, PersistentVolume, PersistentVolumeClaim, ResourceQuota};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::api::storage::v1::StorageClass;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

pub(crate) use self::budgets::EvictionRefused;
pub(crate) use self::nodes::{CLOCK_BEHIND, REPORTS_NOT_READY};
use self::objects::{Node, Pod};
pub(crate) use self::pods::CRASHES;
pub(crate) use self::workloads::daemon_node;
use crate::history::Event;
use crate::time::{Rng, START, Timers, api_time, earliest};

/// A kind that BigFleet watches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Pod,
    Node,
    Request,
    DaemonSet,
    ReplicaSet,
    StatefulSet,
    Budget,
    Claim,
    Volume,
    StorageClass,
    Namespace,
    /// One of [`others`].
    Other(&'static str),
}

/// A watch event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Change {
    /// The object of this name was created or changed.
    Put(Kind, String),
    Deleted {
        kind: Kind,
        namespace: String,
        name: String,
        uid: String,
    },
}

#[derive(Debug)]
enum Timer {
    /// The kubelet syncs the named pod.
    SyncPod(String),
    /// The kubelet or the node controller updates the Ready condition of this node.
    SyncNode(String),
    /// Pods bound to this node are removed unless it exists again.
    CollectPods(String),
    /// The named CronJob is due.
    RunCronJob(String),
    /// The drivers of this node register.
    StartDrivers(String),
}

/// One cluster.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) now: UnixNanos,
    pub(crate) pods: BTreeMap<String, Pod>,
    pub(crate) nodes: BTreeMap<String, Node>,
    /// The names of the nodes whose host runs its containers, with or without a kubelet.
    pub(crate) powered_on: BTreeSet<String>,
    pub(crate) requests: BTreeMap<String, CapacityRequest>,
    /// The pods of DaemonSets that still ran when their host was stopped.
    pub(crate) daemons_killed: usize,
    pub(crate) deployments: BTreeMap<String, Deployment>,
    pub(crate) replica_sets: BTreeMap<String, ReplicaSet>,
    pub(crate) stateful_sets: BTreeMap<String, StatefulSet>,
    pub(crate) daemon_sets: BTreeMap<String, DaemonSet>,
    jobs: BTreeMap<String, Job>,
    pub(crate) cron_jobs: BTreeMap<String, CronJob>,
    pub(crate) limit_ranges: BTreeMap<String, LimitRange>,
    quotas: BTreeMap<String, ResourceQuota>,
    pub(crate) budgets: BTreeMap<String, PodDisruptionBudget>,
    pub(crate) claims: BTreeMap<String, PersistentVolumeClaim>,
    pub(crate) volumes: BTreeMap<String, PersistentVolume>,
    pub(crate) storage_classes: BTreeMap<String, StorageClass>,
    pub(crate) namespaces: BTreeSet<String>,
    priorities: BTreeMap<String, i32>,
    /// By kind and name.
    others: BTreeMap<&'static str, BTreeMap<String, serde_json::Value>>,
    /// Watch events that have not been sent yet.
    pub(crate) changes: Vec<Change>,
    /// Events that are not in the history yet.
    pub(crate) events: Vec<Event>,
    /// Whether the API server refuses the operator's pod patches.
    pub(crate) forbids_pod_patches: bool,
    /// The last renewal of the gate's Lease, and its time.
    pub(crate) gate: Option<(Gate, UnixNanos)>,
    /// Whether the gate's admission policy has been deleted.
    pub(crate) lacks_gate: bool,
    garbage: controllers::Garbage,
    timers: Timers<Timer>,
    controllers_at: Option<UnixNanos>,
    scheduler_at: Option<UnixNanos>,
    /// How long the scheduler takes to get to a pod that is due.
    pub(crate) scheduler_lag: Duration,
    /// Counts the changes that can make an unschedulable pod schedulable.
    generation: u64,
    /// Objects created so far.
    serial: u64,
    rng: Rng,
}

impl Cluster {
    pub(crate) fn new(rng: Rng) -> Self {
        Self {
            now: START,
            pods: BTreeMap::new(),
            nodes: BTreeMap::new(),
            powered_on: BTreeSet::new(),
            forbids_pod_patches: false,
            gate: None,
            lacks_gate: false,
            requests: BTreeMap::new(),
            daemons_killed: 0,
            deployments: BTreeMap::new(),
            replica_sets: BTreeMap::new(),
            stateful_sets: BTreeMap::new(),
            daemon_sets: BTreeMap::new(),
            jobs: BTreeMap::new(),
            cron_jobs: BTreeMap::new(),
            limit_ranges: BTreeMap::new(),
            quotas: BTreeMap::new(),
            budgets: BTreeMap::new(),
            claims: BTreeMap::new(),
            volumes: BTreeMap::new(),
            storage_classes: BTreeMap::new(),
            namespaces: BTreeSet::new(),
            priorities: BTreeMap::new(),
            others: BTreeMap::new(),
            changes: Vec::new(),
            events: Vec::new(),
            garbage: controllers::Garbage::default(),
            timers: Timers::default(),
            controllers_at: None,
            scheduler_at: None,
            scheduler_lag: Duration::ZERO,
            generation: 1,
            serial: 0,
            rng,
        }
    }

    pub(crate) fn next_wake(&self) -> Option<UnixNanos> {
        earliest([self.timers.next(), self.controllers_at, self.scheduler_at])
    }

    /// Runs the timers, controllers and scheduler that are due at `now`.
    pub(crate) fn step(&mut self, now: UnixNanos) {
        self.now = now;
        while let Some(timer) = self.timers.pop(now) {
            match timer {
                Timer::SyncPod(name) => self.sync_pod(&name),
                Timer::SyncNode(name) => self.sync_node(&name),
                Timer::CollectPods(node) => self.collect_pods(&node),
                Timer::RunCronJob(name) => self.run_cron_job(&name),
                Timer::StartDrivers(node) => self.start_drivers(&node),
            }
        }
        if self.controllers_at.take_if(|at| *at <= now).is_some() {
            self.run_controllers();
        }
        if self.scheduler_at.take_if(|at| *at <= now).is_some() {
            self.run_scheduler();
        }
    }

    /// Returns every watched object, as an initial list would.
    pub(crate) fn list(&self) -> Vec<Change> {
        fn all<T>(kind: Kind, objects: &BTreeMap<String, T>) -> impl Iterator<Item = Change> {
            objects.keys().map(move |name| Change::Put(kind, name.clone()))
        }
        all(Kind::Request, &self.requests)
            .chain(all(Kind::Pod, &self.pods))
            .chain(all(Kind::Node, &self.nodes))
            .chain(all(Kind::DaemonSet, &self.daemon_sets))
            .chain(all(Kind::ReplicaSet, &self.replica_sets))
            .chain(all(Kind::StatefulSet, &self.stateful_sets))
            .chain(all(Kind::Budget, &self.budgets))
            .chain(self.others.iter().flat_map(|(kind, objects)| all(Kind::Other(kind), objects)))
            .chain(all(Kind::Claim, &self.claims))
            .chain(all(Kind::Volume, &self.volumes))
            .chain(all(Kind::StorageClass, &self.storage_classes))
            .chain(self.namespaces.iter().map(|name| Change::Put(Kind::Namespace, name.clone())))
            .collect()
    }

    /// Creates a CapacityRequest or replaces its spec, and returns the stored object.
    pub(crate) fn apply_request(&mut self, mut request: CapacityRequest) -> &CapacityRequest {
        let name = request.metadata.name.clone().unwrap_or_default();
        match self.requests.remove(&name) {
            Some(stored) => {
                request.metadata.uid = stored.metadata.uid;
                request.status = stored.status;
            }
            None => self.admit(&mut request.metadata),
        }
        self.changed(Kind::Request, &name);
        self.garbage.observe(&request.metadata);
        self.requests.entry(name).or_insert(request)
    }

    pub(crate) fn delete_request(&mut self, name: &str) {
        if let Some(request) = self.requests.remove(name) {
            self.deleted(Kind::Request, &request.metadata);
        }
    }

    /// Fills in what the API server sets on a new object.
    fn admit(&mut self, meta: &mut ObjectMeta) {
        self.serial += 1;
        meta.uid = Some(format!("{:08x}-{:06}", self.rng.bits() >> 32, self.serial));
        meta.creation_timestamp = Some(api_time(self.now));
        meta.generation = Some(1);
    }

    /// Queues a watch event for a changed object and wakes the controllers.
    pub(crate) fn changed(&mut self, kind: Kind, name: &str) {
        let change = Change::Put(kind, name.to_owned());
        if self.changes.last() != Some(&change) {
            self.changes.push(change);
        }
        if matches!(kind, Kind::Node | Kind::Claim | Kind::Volume | Kind::StorageClass) {
            self.retry_unschedulable();
        }
        self.wake_controllers();
    }

    fn deleted(&mut self, kind: Kind, meta: &ObjectMeta) {
        let text = |field: &Option<String>| field.clone().unwrap_or_default();
        let (namespace, name, uid) = (text(&meta.namespace), text(&meta.name), text(&meta.uid));
        self.changes.push(Change::Deleted { kind, namespace, name, uid });
        if matches!(kind, Kind::Pod | Kind::Node) {
            self.retry_unschedulable();
        }
        self.wake_controllers();
    }

    fn wake_controllers(&mut self) {
        let at = self.now.after(self.rng.millis(20..=120));
        self.controllers_at = earliest([self.controllers_at, Some(at)]);
    }

    fn wake_scheduler(&mut self) {
        let at = self.now.after(self.rng.millis(20..=120) + self.scheduler_lag);
        self.scheduler_at = earliest([self.scheduler_at, Some(at)]);
    }

    pub(crate) fn retry_unschedulable(&mut self) {
        self.generation += 1;
        self.wake_scheduler();
    }
}
