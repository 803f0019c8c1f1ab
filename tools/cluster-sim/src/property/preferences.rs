//! Checks that scale-down keeps the preferences that are met. The scenarios have one of each kind: a spread over zones with
//! a skew of one, and anti-affinity by host.

use std::collections::BTreeMap;

use bigfleet_types::MachineState;
use serde_json::json;

use super::offer::{is_avoided, offers};
use crate::kube::Cluster;
use crate::kube::filter::{NodeView, View};
use crate::kube::matching::{preferred_anti_affinity, soft_spread};
use crate::kube::objects::{HOSTNAME, Pod, ZONE};
use crate::provider::Slot;
use crate::workload::Workload;
use crate::world::World;

/// Adds one of the two preferences, unless the workload has constraints of that kind already.
pub(super) fn add(workload: Workload, spreads: bool) -> Workload {
    let selector = json!({"matchLabels": {"app": workload.name}});
    let text = workload.to_string();
    if text.contains("ffinity") || text.contains("topologySpreadConstraints") {
        workload
    } else if spreads {
        let constraint = json!({"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": selector});
        workload.spec("topologySpreadConstraints", json!([constraint]))
    } else {
        let term =
            json!({"weight": 100, "podAffinityTerm": {"topologyKey": HOSTNAME, "labelSelector": selector}});
        workload.spec(
            "affinity",
            json!({"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}),
        )
    }
}

pub(super) fn has_preference(pod: &Pod) -> bool {
    soft_spread(pod).next().is_some() || preferred_anti_affinity(pod).next().is_some()
}

/// Whether the preference of a pod's workload is met. The pod itself counts even if it is terminating.
pub(super) fn is_met(cluster: &Cluster, pod: &Pod) -> bool {
    is_met_on(cluster, pod, pod.node())
}

/// Whether a replica of a pod's StatefulSet is terminating. Until it has been recreated, the spread is incomplete.
pub(super) fn awaits_replica(cluster: &Cluster, pod: &Pod) -> bool {
    pod.is_owned_by("StatefulSet")
        && cluster.pods.values().any(|other| other.owner_uid() == pod.owner_uid() && !other.is_active())
}

/// Whether a bound pod breaks its soft spread, although it fits on an untainted node where it would not.
pub(super) fn is_misplaced(cluster: &Cluster, pod: &Pod) -> bool {
    soft_spread(pod).next().is_some() && !is_met(cluster, pod) && could_be_met(&View::of(cluster), pod)
}

/// Whether a pod fits on an untainted node where its preference would be met.
pub(super) fn could_be_met<'a>(view: &View<'a>, pod: &'a Pod) -> bool {
    let keeps = |(at, one): (usize, &NodeView<'_>)| {
        one.node.taints().is_empty()
            && view.fits(pod, at)
            && is_met_on(view.cluster, pod, Some(one.node.name()))
    };
    view.nodes.iter().enumerate().any(keeps)
}

/// Whether an available machine would hold the pods of a pod's node, and keep that pod's preference.
pub(super) fn can_be_bought(world: &World, at: usize, pod: &Pod) -> bool {
    let cluster = &world.sites[at].cluster;
    let Some(node) = pod.node().and_then(|name| cluster.nodes.get(name)) else { return false };
    let slots = world.provider.slots.values().filter(|slot| slot.machine.state == MachineState::Speculative);
    let is_near =
        |slot: &&Slot| soft_spread(pod).next().is_none() || Some(&*slot.machine.zone) == node.label(ZONE);
    let slots = Vec::from_iter(slots.filter(is_near).filter(|slot| !is_avoided(world, slot)));
    let (view, offers) = (View::of(cluster), offers(world, at, &slots));
    offers.iter().filter(|offer| offer.is_for(pod)).any(|offer| {
        let (mut view, new) = offer.added_to(&view);
        cluster.pods_on(node.name()).filter(|other| other.is_workload()).all(|other| {
            let fits = view.has_room(other, new);
            view.nodes[new].add(other);
            fits
        })
    })
}

fn is_met_on(cluster: &Cluster, pod: &Pod, node: Option<&str>) -> bool {
    let key = if soft_spread(pod).next().is_some() { ZONE } else { HOSTNAME };
    let mut counts: BTreeMap<_, u32> = cluster.nodes.values().map(|node| (node.label(key), 0)).collect();
    let replicas = cluster.pods.values().filter(|other| other.labels().get("app") == pod.labels().get("app"));
    let replicas = replicas.filter(|other| other.is_active() || other.name() == pod.name());
    let nodes = replicas.filter_map(|other| if other.name() == pod.name() { node } else { other.node() });
    for node in nodes.filter_map(|name| cluster.nodes.get(name)) {
        *counts.entry(node.label(key)).or_default() += 1;
    }
    let least = if key == ZONE { counts.values().copied().min().unwrap_or(0) } else { 0 };
    has_preference(pod) && counts.values().all(|count| *count <= least + 1)
}
