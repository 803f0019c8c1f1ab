//! Whether the preferences of pods are met. The scenarios have one of each kind: a spread over zones with
//! a skew of one, and anti-affinity by host.

use std::collections::BTreeMap;

use serde_json::json;

use crate::kube::Cluster;
use crate::kube::matching::{preferred_anti_affinity, soft_spread};
use crate::kube::objects::{HOSTNAME, Pod, ZONE};
use crate::workload::Workload;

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
    let key = if soft_spread(pod).next().is_some() { ZONE } else { HOSTNAME };
    let mut counts: BTreeMap<_, u32> = cluster.nodes.values().map(|node| (node.label(key), 0)).collect();
    let replicas = cluster.pods.values().filter(|other| other.labels().get("app") == pod.labels().get("app"));
    let replicas = replicas.filter(|other| other.is_active() || other.name() == pod.name());
    for node in replicas.filter_map(|other| cluster.nodes.get(other.node()?)) {
        *counts.entry(node.label(key)).or_default() += 1;
    }
    let least = if key == ZONE { counts.values().copied().min().unwrap_or(0) } else { 0 };
    has_preference(pod) && counts.values().all(|count| *count <= least + 1)
}

/// Whether a replica of a pod's StatefulSet is terminating. Until it has been recreated, the spread is incomplete.
pub(super) fn awaits_replica(cluster: &Cluster, pod: &Pod) -> bool {
    pod.is_owned_by("StatefulSet")
        && cluster.pods.values().any(|other| other.owner_uid() == pod.owner_uid() && !other.is_active())
}
