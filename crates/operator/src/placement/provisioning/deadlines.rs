//! The nodes that lose their pods at a deadline, by an interruption or a preemption.
//!
//! A PodDisruptionBudget may delay an eviction until another successor is Ready, and a StatefulSet creates one only when
//! the old pod is gone. So each pod has a *stand-in* for its successor, which is planned like a pending pod.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use crate::node_annotations::{self, INTERRUPTION, is_order};
use crate::placement::model::cluster::{ByNode, Cluster, NodeState, PodState};
use crate::placement::model::objects::Pod;

/// By then the node is uncordoned, or Kubernetes has removed the pods of its deleted Node.
const OUTLASTS_DEADLINE: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct Deadlines(ByNode<UnixNanos>);

impl Deadlines {
    /// Reads the deadline of a changed node. A deleted Node keeps its own for as long as it has pods.
    pub(crate) fn observe(&mut self, cluster: &Cluster, name: &Arc<str>) {
        let deadline = match cluster.nodes.get(name).map(|node| node.object.as_deref()) {
            Some(None) => return,
            Some(Some(node)) if node.unschedulable => node_annotations::drain(node),
            _ => None,
        };
        match deadline.filter(|(instruction, _)| *instruction == INTERRUPTION || is_order(instruction)) {
            Some((_, deadline)) => self.0.insert(name.clone(), deadline),
            None => self.0.remove(name),
        };
    }

    pub(crate) fn nodes<'a>(
        &self,
        now: UnixNanos,
        cluster: &'a Cluster,
    ) -> impl Iterator<Item = &'a NodeState> {
        let current = self.0.iter().filter(move |(_, deadline)| now < deadline.after(OUTLASTS_DEADLINE));
        current.filter_map(|(name, _)| cluster.nodes.get(name))
    }

    /// One for each pod that counts as demand and whose successor does not exist yet. It has the pod's UID.
    pub(crate) fn stand_ins(&self, now: UnixNanos, cluster: &Cluster) -> Vec<PodState> {
        let needs_one = |pod: &&PodState| {
            (pod.pod.deletion.is_none() || cluster.awaits_successor(pod))
                && pod.pod.spec.owner.is_some()
                && cluster.requests.of(&pod.pod).is_some()
        };
        let pods = self.nodes(now, cluster).flat_map(|node| cluster.workload_pods(node));
        pods.filter(needs_one).map(|pod| stand_in(now, pod)).collect()
    }
}

fn stand_in(now: UnixNanos, original: &PodState) -> PodState {
    let Pod { uid, name, spec, .. } = &original.pod;
    let (uid, name, spec) = (uid.clone(), name.clone(), spec.clone());
    let pod = Pod { uid, name, spec, unschedulable: true, ..Pod::default() };
    PodState { pod, template: original.template.clone(), since: now, occupies: false, is_stuck: false }
}
