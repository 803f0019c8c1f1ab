//! Checks that evictions stop once they have cost workloads their replicas, and that no pod is left to die with its host.

use std::collections::BTreeSet;
use std::time::Duration;

use bigfleet_types::{MachineState, UnixNanos};

use super::{Memory, Monitor, RACE, successor_key};
use crate::history::Event;
use crate::kube::Cluster;
use crate::kube::amounts::milli;
use crate::kube::filter::View;
use crate::kube::objects::Pod;
use crate::property::offer::offers;
use crate::property::{Rule, Violation};
use crate::provider::Slot;
use crate::time::seconds;
use crate::world::World;

/// How long a controller may take to create a pod, as far as the operator can tell.
const CREATION_TIME: Duration = seconds(15);

/// Checks the eviction of a Ready pod from a node that is not due.
pub(super) fn judge_saving(
    world: &World,
    cluster: &Cluster,
    memory: &Memory,
    pod: &Pod,
) -> Result<(), Violation> {
    let recent = world.history().iter().rev().take_while(|entry| entry.at == world.elapsed());
    let evicted_now = recent.filter_map(|entry| match &entry.event {
        Event::Evicted { pod, .. } => Some(pod.as_str()),
        _ => None,
    });
    let (evicted_now, mut down) = (BTreeSet::from_iter(evicted_now.chain([pod.name()])), BTreeSet::new());
    for (name, set) in &cluster.replica_sets {
        let uid = set.metadata.uid.as_deref();
        let Some(evicted) = uid.and_then(|uid| memory.evicted.get(uid)) else { continue };
        // The pods that are being evicted have had no time to get a successor.
        let counts = |other: &&Pod| other.is_active() || evicted_now.contains(other.name());
        let pods = cluster.pods.values().filter(|other| other.owner_uid() == uid).filter(counts).count();
        let changed = set.spec.template.as_ref().and_then(|template| {
            memory.changed.get(template.metadata.as_ref()?.labels.as_ref()?.get("app")?)
        });
        let is_overdue = Some(evicted) > changed && cluster.now.since(*evicted) > CREATION_TIME;
        if is_overdue && pods < usize::try_from(set.spec.replicas.unwrap_or(0)).unwrap_or(0) {
            down.insert(name);
        }
    }
    Rule::ScaleDownIsHarmless.require(
        "saving money takes at most two workloads down",
        down.len() < 2,
        &[],
        || format!("{} is evicted while the evicted pods of {down:?} have no successors", pod.name()),
    )
}

/// Checks the eviction of a Ready pod from a due node. `revised` is when the rollout of the present revision began.
pub(super) fn judge_rollout(
    cluster: &Cluster,
    memory: &Memory,
    pod: &Pod,
    revised: UnixNanos,
) -> Result<(), Violation> {
    let cordoned = pod.node().and_then(|node| memory.cordoned.get(node)).copied().unwrap_or_default();
    let was_moved = |other: &&Pod| {
        other.owner_uid() == pod.owner_uid()
            && other.is_active()
            && other.created > memory.change_of(pod).max(revised)
            && !memory.newcomers.contains(other.name())
    };
    // A pod that has never been Ready may only be slow.
    let has_failed = |other: &&Pod| {
        other.fails_from > other.ready_from && other.fails_from.is_some_and(|at| at.after(RACE) < cordoned)
    };
    let failed = cluster.pods.values().filter(was_moved).find(has_failed).map(Pod::name);
    Rule::ScaleDownIsHarmless.require("a rollout stops when moved pods fail", failed.is_none(), &[], || {
        format!(
            "{} is evicted although {} has failed since it was moved",
            pod.name(),
            failed.unwrap_or_default()
        )
    })
}

impl Monitor {
    /// The number of a cluster's workloads that have had a pod evicted, and have one that is not Ready.
    pub(crate) fn unrecovered_workloads(&self, cluster: &Cluster, at: usize) -> usize {
        let is_successor =
            |pod: &&Pod| successor_key(pod).is_some_and(|key| self.clusters[at].evicted.contains_key(key));
        let moved = BTreeSet::from_iter(cluster.pods.values().filter(is_successor).map(Pod::owner_uid));
        // A StatefulSet creates no successor while its old pod hangs.
        let hangs = |pod: &Pod| pod.is_overdue(cluster.now) && successor_key(pod) == Some(pod.name());
        let unready = cluster.pods.values().filter(|pod| (pod.is_active() && !pod.ready) || hangs(pod));
        let unready = unready.map(Pod::owner_uid);
        BTreeSet::from_iter(unready).intersection(&moved).count()
    }

    /// Checks the pods of a node whose host is about to be taken back. Each must have had a place to go to, unless there is
    /// no machine for it. Whether it could be evicted in time depends on its disruption budget.
    pub(crate) fn judge_loss(&self, world: &World, at: usize, node: &str) -> Result<(), Violation> {
        let cluster = &world.sites[at].cluster;
        let slots = world.provider.slots.values();
        let available = Vec::from_iter(slots.filter(|slot| slot.machine.state == MachineState::Speculative));
        let mut offers = offers(world, at, &available);
        // Spot machines may be avoided after an interruption, and a single machine may have just become available.
        offers.retain(|offer| offer.slot.class.capacity_type != "spot" && offer.count > 1);
        let view = View::of(cluster);
        let is_coming = |slot: &&Slot| {
            let node = slot.node().and_then(|node| cluster.nodes.get(&node));
            node.is_none_or(|node| {
                !node.is_ready() || cluster.pods_on(node.name()).all(|pod| !pod.is_workload())
            })
        };
        let doomed = self.renewals.interrupted.iter().flat_map(|node| cluster.pods_on(node));
        let homeless =
            doomed.filter(|pod| pod.is_workload() && pod.is_active() && view.feasible(pod).is_empty());
        // One machine may hold them all.
        let coming = world.provider.bound_to(at).filter(is_coming);
        let room: i64 = coming.filter_map(|slot| slot.class.resources.get("cpu")).map(|cpu| milli(cpu)).sum();
        let has_room = homeless.map(|pod| pod.requests.cpu).sum::<i64>() <= room;
        for pod in cluster.pods_on(node).filter(|pod| pod.is_workload() && pod.is_active()) {
            let has_offer = offers.iter().filter(|offer| offer.is_for(pod)).any(|offer| {
                let (view, new) = offer.added_to(&view);
                view.fits(pod, new)
            });
            let had_place = has_room || !has_offer || !view.feasible(pod).is_empty();
            Rule::PodsRun.require(
                "a pod has a place before its host is taken back",
                had_place,
                &[],
                || format!("{} is killed with {node}, and no machine was bought for it", pod.name()),
            )?;
        }
        Ok(())
    }
}
