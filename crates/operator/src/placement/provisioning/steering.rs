//! Makes the scheduler follow the shard's plan. A new node registers with a taint that only its planned pods tolerate,
//! and the taint is removed once they are bound.
//!
//! A node gets the taint only after its pods have their tolerations, so they run even if the operator then dies. If its
//! provider does not pass on the bootstrap data, the operator sets the taint as soon as the Node appears.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};
use hashbrown::HashMap;

use super::destinations::Destinations;
use super::rejections::Retries;
use crate::node_labels::of_machine;
use crate::objects::{Node, Uid};
use crate::placement::model::cluster::{ByNode, Cluster, NodeState};
use crate::placement::model::io::{Config, Effect, NodePatch, PodToleration, STEERING_TAINT};
use crate::placement::model::machines::Machines;
use crate::placement::model::matching::{self, Taint};
use crate::placement::model::objects::Pod;

/// How long a node waits for its pods: the scheduler's longest back-off, and half as much again.
const OPENS_AFTER: Duration = Duration::from_secs(15);
/// How long it waits while the scheduler works through a backlog of steered pods.
const OPENS_AT_LAST: Duration = Duration::from_mins(1);
/// How long it waits for a scheduler that has not tried its pods yet.
const OPENS_UNTRIED: Duration = Duration::from_mins(3);
/// Tolerations count as being written for this long after the watch has shown one.
const PROGRESS_LASTS: Duration = Duration::from_secs(10);
/// A node's patch that the watch has not shown by then is repeated.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// The same for a toleration. It is the timeout of an API call, because a repeated patch adds the toleration twice.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// The most tolerations that are being written at once. While writes fail, it is one. More would only make the pods of a
/// machine that is ready to join wait behind the others.
const MAX_WRITES: usize = 100;
/// Tolerations cannot be removed, so a pod whose machines keep failing gets no more than this.
const MAX_TOLERATIONS: usize = 16;

/// Whether a machine's node should register with the taint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Steer {
    No,
    /// Not all of its pods have their toleration yet.
    NotYet,
    /// With this value.
    Yes(String),
}

/// A node with the taint.
#[derive(Debug)]
struct Closed {
    value: String,
    /// Since when nothing but the taint keeps pods off it.
    usable_since: Option<UnixNanos>,
    /// When the taint's removal was last requested.
    opened: Option<UnixNanos>,
}

#[derive(Debug, Default)]
pub(crate) struct Steering {
    /// The values that unbound pods tolerate.
    tolerated: HashMap<Uid, Vec<String>>,
    /// When each pod's toleration was requested, until the watch shows it.
    writes: HashMap<Uid, UnixNanos>,
    /// A write has timed out, and none has succeeded since. No machine then waits for tolerations.
    is_failing: bool,
    /// When the watch last showed a toleration that was requested.
    last_written: Option<UnixNanos>,
    /// The machines whose bootstrap data has waited for tolerations since the last plan.
    pub(crate) delayed: BTreeSet<MachineId>,
    /// When a steered pod last stopped waiting.
    last_bound: UnixNanos,
    closed: ByNode<Closed>,
    /// The machines with planned pods whose node has had the taint, or a patch for it.
    tainted: BTreeSet<MachineId>,
    /// As of the last plan, for the machines that have planned pods.
    machines: BTreeMap<MachineId, Steer>,
    /// How many nodes were opened, by cause.
    pub(crate) opened: BTreeMap<&'static str, u64>,
}

fn value_of(machine: &MachineId) -> String {
    of_machine(machine.as_str()).1
}

impl Steering {
    /// Records a pod's steering tolerations and removes them, so that it stays like its replicas. Returns whether they
    /// have changed.
    pub(crate) fn observe_pod(&mut self, now: UnixNanos, pod: &mut Pod) -> bool {
        if !pod.spec.tolerations.iter().any(|one| one.key == STEERING_TAINT && one.operator != "Exists") {
            return false;
        }
        let tolerations = &mut Arc::make_mut(&mut pod.spec).tolerations;
        let ours = tolerations.extract_if(.., |one| one.key == STEERING_TAINT && one.operator != "Exists");
        let values = Vec::from_iter(ours.map(|one| one.value));
        if pod.node.is_some() || self.tolerated.get(&pod.uid) == Some(&values) {
            return false;
        }
        self.tolerated.insert(pod.uid.clone(), values);
        self.last_written = self.writes.remove(&pod.uid).map(|_| now).or(self.last_written);
        self.is_failing = false;
        true
    }

    /// Records a node's taint and removes it, because the node is soon open to all pods. Returns whether the node was
    /// closed or opened.
    pub(crate) fn observe_node(&mut self, node: &mut Arc<Node>) -> bool {
        let Some(at) = node.taints.iter().position(|(key, ..)| key == STEERING_TAINT) else {
            return self.closed.remove(node.name.as_str()).is_some();
        };
        let (_, value, _) = Arc::make_mut(node).taints.remove(at);
        let is_new = !self.closed.contains_key(node.name.as_str());
        if is_new {
            self.closed.insert(node.name.as_str().into(), Closed { value, usable_since: None, opened: None });
        }
        is_new
    }

    pub(crate) fn tolerates(&self, pod: &Uid, machine: &MachineId) -> bool {
        self.tolerated.get(pod).is_some_and(|values| values.contains(&value_of(machine)))
    }

    /// Whether the last tolerations could not be written, so that the scheduler will not follow a plan.
    pub(crate) fn is_failing(&self) -> bool {
        self.is_failing
    }

    pub(crate) fn is_closed(&self, node: &str) -> bool {
        self.closed.contains_key(node)
    }

    pub(crate) fn has_closed_nodes(&self) -> bool {
        !self.closed.is_empty()
    }

    pub(crate) fn steer(&self, machine: &MachineId) -> Steer {
        self.machines.get(machine).cloned().unwrap_or(Steer::No)
    }

    /// Whether tolerations are being written, so that waiting for the rest is worthwhile.
    pub(crate) fn is_progressing(&self, now: UnixNanos) -> bool {
        self.last_written.is_some_and(|at| now.since(at) < PROGRESS_LASTS)
    }

    /// A copy that can only answer [`Self::steer`] and [`Self::is_progressing`].
    pub(crate) fn answers_only(&self) -> Self {
        Self { machines: self.machines.clone(), last_written: self.last_written, ..Self::default() }
    }

    /// Adds the tolerations that planned pods lack, and opens nodes. Without steering it opens them all.
    pub(crate) fn plan(
        &mut self,
        now: UnixNanos,
        (config, cluster, machines): (&Config, &Cluster, &Machines),
        (destinations, retries): (&Destinations, &Retries),
        effects: &mut Vec<Effect>,
    ) {
        if self.tolerated.extract_if(|uid, _| !cluster.pending.contains(uid)).count() > 0 {
            self.last_bound = now;
        }
        self.writes.retain(|uid, _| cluster.pending.contains(uid));
        self.is_failing |= self.writes.extract_if(|_, at| now.since(*at) >= WRITE_TIMEOUT).count() > 0;
        self.closed.retain(|name, _| cluster.node(name).is_some());
        self.machines.clear();
        // The values of the taints that pods still wait behind.
        let (mut awaited, mut untried) = (BTreeSet::new(), BTreeSet::new());
        let delayed = std::mem::take(&mut self.delayed);
        let mut pods = Vec::from_iter(config.steering.then(|| cluster.pending_pods()).into_iter().flatten());
        // A machine can be steered only when all its pods have their toleration.
        pods.sort_by_cached_key(|pod| {
            destinations.machine(&pod.pod.uid).map(|id| (!delayed.contains(id), id))
        });
        for pod in pods {
            let Pod { uid, name, spec, .. } = &pod.pod;
            let tolerated = self.tolerated.get(uid).map_or(&[][..], Vec::as_slice);
            let Some(machine) = destinations.machine(uid) else {
                // A restarted operator knows only the tolerations.
                awaited.extend(tolerated.last().cloned());
                continue;
            };
            let value = value_of(machine);
            let steer = self.machines.entry(machine.clone()).or_insert_with(|| Steer::Yes(value.clone()));
            awaited.insert(value.clone());
            let node = destinations.node(uid, cluster, machines);
            untried.extend(node.filter(|node| retries.is_untried(pod, node)).map(|node| &node.name));
            let is_open =
                |node: &NodeState| !self.closed.contains_key(&node.name) && !machines.is_joining(&node.name);
            if tolerated.contains(&value) || node.is_some_and(is_open) {
                continue;
            }
            let may_add = tolerated.len() < MAX_TOLERATIONS;
            *steer =
                if may_add && !self.is_failing && *steer != Steer::No { Steer::NotYet } else { Steer::No };
            let most = if self.is_failing { 1 } else { MAX_WRITES };
            if may_add && self.writes.len() < most && !self.writes.contains_key(uid) {
                self.writes.insert(uid.clone(), now);
                let (uid, namespace, name) = (uid.clone(), spec.namespace.clone(), name.to_string());
                effects.push(Effect::Tolerate(PodToleration { uid, namespace, name, value }));
            }
        }
        self.close_new_nodes(cluster, machines, effects);
        for (name, closed) in &mut self.closed {
            let Some((node, object)) = cluster.node(name) else { continue };
            if !machines.is_joining(name) && object.ready {
                closed.usable_since.get_or_insert(now);
            }
            let is_awaited = awaited.contains(&closed.value);
            let is_due = !is_awaited
                || closed
                    .deadline((self.last_bound, untried.contains(name)), config, cluster, (node, object))
                    .is_some_and(|at| at <= now);
            if is_due && closed.opened.is_none_or(|at| now.since(at) >= RETRY_AFTER) {
                if closed.opened.replace(now).is_none() {
                    *self.opened.entry(if is_awaited { "timeout" } else { "bound" }).or_default() += 1;
                }
                let (node, uid) = (object.name.clone(), object.uid.clone());
                effects.push(Effect::PatchNode(NodePatch {
                    node,
                    uid,
                    ends_steering: true,
                    ..NodePatch::default()
                }));
            }
        }
    }

    /// Sets the taint, once, on the joining nodes that have registered without it and have no pod yet.
    fn close_new_nodes(&mut self, cluster: &Cluster, machines: &Machines, effects: &mut Vec<Effect>) {
        self.tainted.retain(|id| machines.is_coming(id));
        for (id, steer) in &self.machines {
            let name = machines.all.get(id).and_then(|machine| machine.node.as_deref());
            if let Some((node, object)) = name.and_then(|name| cluster.node(name))
                && let Steer::Yes(value) = steer
                && machines.is_joining(&node.name)
                && self.tainted.insert(id.clone())
                && !self.is_closed(&node.name)
                && !cluster.has_workload(node)
            {
                effects.push(Effect::PatchNode(NodePatch {
                    node: object.name.clone(),
                    uid: object.uid.clone(),
                    added_taints: vec![(STEERING_TAINT.to_owned(), value.clone(), "NoSchedule".to_owned())],
                    ..NodePatch::default()
                }));
            }
        }
    }
}

impl Closed {
    /// When the node is opened although pods wait for it.
    fn deadline(
        &self,
        (last_bound, is_untried): (UnixNanos, bool),
        config: &Config,
        cluster: &Cluster,
        (node, object): (&NodeState, &Node),
    ) -> Option<UnixNanos> {
        let taint: Taint = (STEERING_TAINT.to_owned(), self.value.clone(), "NoSchedule".to_owned());
        let mut sets = cluster.daemon_sets.templates().filter(|set| matching::selects_node(set, object));
        // The node may need such a DaemonSet, as a network or device plugin, to become usable.
        let without_daemon = sets.any(|set| !matching::admits(&taint, &set.tolerations)).then(|| {
            let ready = node.status.ready_changed.filter(|_| object.ready);
            ready.map_or(node.status.created.after(config.startup_taint_timeout), |at| at.after(OPENS_AFTER))
        });
        let end = |at: UnixNanos| match is_untried {
            true => at.after(OPENS_UNTRIED),
            false => at.max(last_bound).after(OPENS_AFTER).min(at.after(OPENS_AT_LAST)),
        };
        self.usable_since.map(end).into_iter().chain(without_daemon).min()
    }
}
