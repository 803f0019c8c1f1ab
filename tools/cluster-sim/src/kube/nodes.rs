//! The node lifecycle: registration, readiness, condition taints and taint-based eviction.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::UnixNanos;
use k8s_openapi::api::core::v1::{self, NodeCondition, Taint};

use super::matching::toleration_for;
use super::objects::{self, ATTACH_LIMIT, GPU_MODEL, Node, Pod};
use super::summary::Key;
use super::{Cluster, Kind, Timer};
use crate::history::Event;
use crate::time::{api_time, earliest, from_api_time, seconds};

pub(super) const NOT_READY: &str = "node.kubernetes.io/not-ready";
pub(super) const UNREACHABLE: &str = "node.kubernetes.io/unreachable";
pub(super) const UNSCHEDULABLE: &str = "node.kubernetes.io/unschedulable";

/// While a Node has this annotation, its kubelet reports that it is not Ready.
pub(crate) const REPORTS_NOT_READY: &str = "kubelet.example/not-ready";
/// The annotation that says how far a host's clock is behind.
pub(crate) const CLOCK_BEHIND: &str = "kubelet.example/clock-behind";

/// How long a node stays Ready after its kubelet stops.
const MONITOR_GRACE: Duration = seconds(50);
/// How long the pods of a deleted node remain before they are garbage-collected.
const POD_QUARANTINE: Duration = seconds(50);
/// From Ready until the CSI and DRA drivers have registered.
const DRIVER_START: Duration = seconds(15);

impl Cluster {
    /// Starts a kubelet. If its Node exists already, that keeps its labels, taints and cordon.
    pub(crate) fn start_kubelet(&mut self, mut object: v1::Node, ready_after: Duration) {
        let name = objects::name(&object.metadata).to_owned();
        if !self.nodes.contains_key(&name) {
            self.admit(&mut object.metadata);
            let mut node = Node::new(object);
            if node.label(GPU_MODEL).or(node.label(ATTACH_LIMIT)).is_some() {
                node.drivers_run = false;
                self.timers
                    .set(self.now.after(ready_after + DRIVER_START), Timer::StartDrivers(name.clone()));
            }
            set_ready(&mut node, "False", self.now);
            sync_taints(&mut node, self.now);
            self.nodes.insert(name.clone(), node);
            self.changed(Kind::Node, &name);
        }
        self.powered_on.insert(name.clone());
        self.set_kubelet(&name, true, ready_after);
    }

    /// Pods that start on a node from now on stay Ready for at most this long.
    pub(crate) fn limit_pod_lifetime(&mut self, node: &str, lifetime: Option<Duration>) {
        if let Some(node) = self.nodes.get_mut(node) {
            node.pod_lifetime = lifetime;
        }
    }

    pub(crate) fn stop_kubelet(&mut self, node: &str) {
        self.set_kubelet(node, false, MONITOR_GRACE);
    }

    pub(crate) fn set_kubelet(&mut self, name: &str, runs: bool, noticed_after: Duration) {
        let Some(node) = self.nodes.get_mut(name) else { return };
        node.kubelet_runs = runs;
        node.status_due = self.now.after(noticed_after);
        self.timers.set(node.status_due, Timer::SyncNode(name.to_owned()));
    }

    /// Stops a host and records its remaining pods as killed or cut short. Its Node is not deleted.
    pub(crate) fn stop_host(&mut self, name: &str) {
        self.powered_on.remove(name);
        // Containers that hang end with their host.
        let terminating =
            self.pods.values_mut().filter(|pod| pod.node() == Some(name) && pod.deletion.is_some());
        terminating.for_each(|pod| pod.stops = pod.stops.min(self.now));
        if !self.nodes.get(name).is_some_and(|node| node.kubelet_runs) {
            return;
        }
        let harm =
            self.pods_on(name).filter(|pod| pod.is_workload() && !pod.is_overdue(self.now)).map(|pod| {
                let (is_terminating, pod, node) =
                    (pod.deletion.is_some(), pod.name().to_owned(), name.to_owned());
                if is_terminating { Event::GraceCut { pod, node } } else { Event::Killed { pod, node } }
            });
        let harm: Vec<Event> = harm.collect();
        self.events.extend(harm);
        self.daemons_killed += self.pods_on(name).filter(|pod| !pod.is_workload() && pod.is_active()).count();
        self.stop_kubelet(name);
    }

    pub(super) fn sync_node(&mut self, name: &str) {
        let Some(node) = self.nodes.get_mut(name).filter(|node| node.status_due <= self.now) else { return };
        // The kubelet dates its own reports, and the node controller the lack of any.
        let (status, at) = match objects::annotation(&node.object.metadata, REPORTS_NOT_READY) {
            _ if !node.kubelet_runs => ("Unknown", self.now),
            Some(_) => ("False", host_time(node, self.now)),
            None => ("True", host_time(node, self.now)),
        };
        if node.ready_status() != status {
            set_ready(node, status, at);
            self.changed(Kind::Node, name);
        }
        if status == "True" {
            self.events.push(Event::Ready { node: name.to_owned() });
            self.pod_names_on(name).iter().for_each(|pod| self.sync_pod(pod));
        }
    }

    /// Changes a Node; returns whether it exists.
    pub(crate) fn edit_node(&mut self, name: &str, edit: impl FnOnce(&mut v1::Node)) -> bool {
        let Some(node) = self.nodes.get_mut(name) else { return false };
        let before = node.object.clone();
        edit(&mut node.object);
        if node.object != before {
            self.changed(Kind::Node, name);
        }
        true
    }

    /// Deletes a Node. A kubelet registers only when it starts, so the Node does not come back.
    pub(crate) fn delete_node(&mut self, name: &str) {
        if let Some(node) = self.nodes.remove(name) {
            self.deleted(Kind::Node, &node.object.metadata);
            for kind in ["CSINode", "ResourceSlice"] {
                self.delete_other(kind, name);
            }
            self.timers.set(self.now.after(POD_QUARANTINE), Timer::CollectPods(name.to_owned()));
        }
    }

    pub(super) fn collect_pods(&mut self, node: &str) {
        if !self.nodes.contains_key(node) {
            self.pod_names_on(node).iter().for_each(|pod| self.remove_pod(pod));
        }
    }

    /// The node lifecycle and taint eviction controllers.
    pub(super) fn control_nodes(&mut self) {
        let now = self.now;
        let retainted =
            self.nodes.iter_mut().filter_map(|(name, node)| sync_taints(node, now).then(|| name.clone()));
        for name in retainted.collect::<Vec<_>>() {
            self.changed(Kind::Node, &name);
        }
        let (mut unready, mut expired) = (Vec::new(), Vec::new());
        let affects_pods =
            |node: &&Node| !node.is_ready() || node.taints().iter().any(|taint| taint.effect == "NoExecute");
        let nodes: BTreeMap<Key, &Node> =
            self.nodes.values().filter(affects_pods).map(|node| (Key::of(node.name()), node)).collect();
        if nodes.is_empty() {
            return;
        }
        for (name, pod) in &mut self.pods {
            let Some(node) = pod.summary.node.and_then(|node| nodes.get(&node)) else { continue };
            if pod.ready && !node.is_ready() {
                pod.set_ready(false, now);
                unready.push(name.clone());
            }
            match eviction_time(pod, node).filter(|_| pod.is_active()) {
                Some(at) if at <= now => expired.push(name.clone()),
                later => self.controllers_at = earliest([self.controllers_at, later]),
            }
        }
        unready.iter().for_each(|name| self.changed(Kind::Pod, name));
        expired.iter().for_each(|name| self.delete_pod(name, None));
    }
}

fn host_time(node: &Node, now: UnixNanos) -> UnixNanos {
    let behind = objects::annotation(&node.object.metadata, CLOCK_BEHIND);
    let behind = behind.and_then(|text| bigfleet_types::duration::parse(text).ok()).unwrap_or_default();
    UnixNanos(now.0 - i64::try_from(behind.as_nanos()).unwrap_or(0))
}

fn set_ready(node: &mut Node, status: &str, now: UnixNanos) {
    node.object.status.get_or_insert_default().conditions = Some(vec![NodeCondition {
        type_: "Ready".to_owned(),
        status: status.to_owned(),
        last_transition_time: Some(api_time(now)),
        ..NodeCondition::default()
    }]);
}

/// Makes the taints follow the Ready condition and the cordon; returns whether they changed.
fn sync_taints(node: &mut Node, now: UnixNanos) -> bool {
    let mut wanted = match node.ready_status() {
        "True" => Vec::new(),
        "False" => vec![(NOT_READY, "NoSchedule"), (NOT_READY, "NoExecute")],
        _ => vec![(UNREACHABLE, "NoSchedule"), (UNREACHABLE, "NoExecute")],
    };
    wanted.extend(node.is_cordoned().then_some((UNSCHEDULABLE, "NoSchedule")));
    let taints = node.object.spec.get_or_insert_default().taints.get_or_insert_default();
    let before = taints.len();
    taints.retain(|taint| match wanted.iter().position(|one| *one == (&taint.key, &taint.effect)) {
        Some(at) => {
            wanted.remove(at);
            true
        }
        None => ![NOT_READY, UNREACHABLE, UNSCHEDULABLE].contains(&taint.key.as_str()),
    });
    let changed = taints.len() != before || !wanted.is_empty();
    taints.extend(wanted.into_iter().map(|(key, effect)| Taint {
        key: key.to_owned(),
        effect: effect.to_owned(),
        time_added: Some(api_time(now)),
        value: None,
    }));
    changed
}

/// When a `NoExecute` taint removes the pod from its node.
fn eviction_time(pod: &Pod, node: &Node) -> Option<UnixNanos> {
    earliest(node.taints().iter().filter(|taint| taint.effect == "NoExecute").map(|taint| {
        let tolerated = toleration_for(pod.spec(), taint).map_or(Some(0), |one| one.toleration_seconds)?;
        let added = taint.time_added.as_ref().map_or(pod.created, from_api_time);
        Some(added.after(seconds(tolerated.unsigned_abs())))
    }))
}
