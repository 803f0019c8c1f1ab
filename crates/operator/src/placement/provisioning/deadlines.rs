//! The nodes that lose their pods at a deadline, by an interruption or a preemption, or because their platform removes them.
//!
//! A PodDisruptionBudget may delay an eviction until another successor is Ready, and a StatefulSet creates one only when
//! the old pod is gone. So each pod has a *stand-in* for its successor, which is planned like a pending pod.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{HostNotice, MachineId, UnixNanos};

use crate::node_annotations::{self, INTERRUPTION, is_order};
use crate::placement::model::cluster::{ByNode, Cluster, NodeState, PodState};
use crate::placement::model::machines::Machines;
use crate::placement::model::objects::Pod;

/// By then the node is uncordoned, or Kubernetes has removed the pods of its deleted Node.
const OUTLASTS_DEADLINE: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct Deadlines {
    cordoned: ByNode<UnixNanos>,
    /// The node of each machine that its platform is removing. That has no known deadline.
    leaving: BTreeMap<MachineId, Arc<str>>,
}

impl Deadlines {
    /// Reads the deadline of a changed node. A deleted Node keeps its own for as long as it has pods.
    pub(crate) fn observe(&mut self, cluster: &Cluster, name: &Arc<str>) {
        let deadline = match cluster.nodes.get(name).map(|node| node.object.as_deref()) {
            Some(None) => return,
            Some(Some(node)) if node.unschedulable => node_annotations::drain(node),
            _ => None,
        };
        match deadline.filter(|(instruction, _)| *instruction == INTERRUPTION || is_order(instruction)) {
            Some((_, deadline)) => self.cordoned.insert(name.clone(), deadline),
            None => self.cordoned.remove(name),
        };
    }

    /// Reads the notices of the changed machines.
    pub(crate) fn observe_machines(&mut self, machines: &Machines) {
        for id in &machines.changed {
            let machine = machines.all.get(id).filter(|one| one.notice == Some(HostNotice::Leaving));
            match machine.and_then(|machine| machine.node.clone()) {
                Some(node) => self.leaving.insert(id.clone(), node),
                None => self.leaving.remove(id),
            };
        }
    }

    pub(crate) fn nodes<'a>(
        &self,
        now: UnixNanos,
        cluster: &'a Cluster,
    ) -> impl Iterator<Item = &'a NodeState> {
        let current =
            self.cordoned.iter().filter(move |(_, deadline)| now < deadline.after(OUTLASTS_DEADLINE));
        let leaving = self.leaving.values().filter(|name| !self.cordoned.contains_key(*name));
        current.map(|(name, _)| name).chain(leaving).filter_map(|name| cluster.nodes.get(name))
    }

    /// One for each pod that counts as demand and whose successor does not exist yet. It has the pod's UID.
    pub(crate) fn stand_ins(&self, now: UnixNanos, cluster: &Cluster) -> Vec<PodState> {
        let needs_one = |pod: &&PodState| {
            (pod.pod.deletion.is_none() || cluster.awaits_successor(pod))
                && pod.pod.spec.owner.is_some()
                && cluster.requests.of(&pod.pod).is_some()
        };
        let mut stand_ins = Vec::new();
        for node in self.nodes(now, cluster) {
            // A platform waits for a protected pod, perhaps for days, and a machine for it would be idle meanwhile.
            let must_leave = |pod: &&PodState| {
                self.cordoned.contains_key(&node.name) || pod.pod.spec.safe_to_evict != Some(false)
            };
            let pods = cluster.workload_pods(node).filter(needs_one).filter(must_leave);
            stand_ins.extend(pods.map(|pod| stand_in(now, pod)));
        }
        stand_ins
    }
}

fn stand_in(now: UnixNanos, original: &PodState) -> PodState {
    let Pod { uid, name, spec, .. } = &original.pod;
    let (uid, name, spec) = (uid.clone(), name.clone(), spec.clone());
    let pod = Pod { uid, name, spec, unschedulable: true, ..Pod::default() };
    PodState { pod, template: original.template.clone(), since: now, occupies: false, is_stuck: false }
}
