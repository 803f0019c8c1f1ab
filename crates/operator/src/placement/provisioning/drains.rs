//! Buys ahead while someone else drains several cordoned nodes in turn, as in a migration.
//!
//! The pods of each node would otherwise get small machines of their own, and be evicted again to merge those.

use std::time::Duration;

use bigfleet_types::{Resources, UnixNanos};

use crate::objects::Uid;
use crate::placement::model::cluster::{Cluster, INDEXED, NodeState, PodState};
use crate::placement::model::templates::{PODS, is_exclusive};

/// A pod counts as drained if it has appeared within this time of the last departure from a cordoned node.
const WITHIN: Duration = Duration::from_secs(30);
/// The most room that is bought ahead, in sizes of the largest cordoned node.
const NODES_AHEAD: i64 = 3;

/// The room for the pods that are still to be drained. One pending pod at a time is listed with it.
#[derive(Debug)]
pub(super) struct RoomAhead {
    pub(super) pod: Uid,
    pub(super) room: Resources,
    /// The requests that are left to later purchases. The pods that are drained meanwhile use up the room.
    beyond: Resources,
}

/// The pods on the nodes that someone else has cordoned, as far as they can share any machine of `pod`.
fn remaining<'a>(
    cluster: &'a Cluster,
    pod: &'a PodState,
) -> impl Iterator<Item = (&'a NodeState, Resources)> {
    let own = &pod.pod.spec;
    let is_alike = move |other: &&PodState| {
        let spec = &other.pod.spec;
        (&spec.node_selector, &spec.node_terms, &spec.tolerations)
            == (&own.node_selector, &own.node_terms, &own.tolerations)
            && other.pod.deletion.is_none()
            && spec.owner.is_some()
            && spec.claims.is_empty()
            && !is_exclusive(spec)
    };
    let counted = |other: &PodState| {
        let amounts = other.template.size.iter();
        let amounts = amounts.filter(|(name, _)| INDEXED.contains(&name.as_str()) || name.as_str() == PODS);
        Resources::from_amounts(amounts.map(|(name, amount)| (name.clone(), amount)))
    };
    let nodes = cluster.nodes.values().filter(|node| node.is_cordoned_by_others());
    nodes.flat_map(move |node| {
        cluster.workload_pods(node).filter(is_alike).map(move |other| (node, counted(other)))
    })
}

impl RoomAhead {
    /// The room to ask for with the largest of the `unserved` pods, if a drain is under way.
    pub(super) fn new<'a>(
        now: UnixNanos,
        cluster: &'a Cluster,
        unserved: impl Iterator<Item = &'a PodState>,
    ) -> Option<Self> {
        let drained = cluster.last_drained.filter(|at| now.since(*at) < WITHIN)?;
        let unserved =
            unserved.filter(|pod| drained.since(pod.since) < WITHIN && !is_exclusive(&pod.pod.spec));
        let pod = unserved.max_by_key(|pod| INDEXED.map(|name| pod.template.size.get(name)))?;
        let largest = remaining(cluster, pod)
            .fold(Resources::EMPTY, |most, (node, _)| most.max(&node.status.allocatable));
        let (most, mut room, mut beyond) = (largest.scale(NODES_AHEAD), Resources::EMPTY, Resources::EMPTY);
        for (_, size) in remaining(cluster, pod) {
            match room.add(&size) {
                more if most.covers(&more) => room = more,
                _ => beyond = beyond.add(&size),
            }
        }
        (!room.is_empty()).then(|| Self { pod: pod.pod.uid.clone(), room, beyond })
    }

    /// Takes the pods that have been drained since out of the room. `None` once its pod no longer waits.
    pub(super) fn updated(self, cluster: &Cluster) -> Option<Self> {
        let pod = cluster.pods.get(&self.pod).filter(|_| cluster.pending.contains(&self.pod))?;
        let all = remaining(cluster, pod).fold(Resources::EMPTY, |sum, (_, size)| sum.add(&size));
        let room = Some(all.saturating_sub(&self.beyond)).filter(|room| self.room.covers(room));
        Some(Self { room: room.unwrap_or(self.room), ..self })
    }
}
