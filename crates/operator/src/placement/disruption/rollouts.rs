//! Pods that move by a restart of their Deployment, so that the new pod is Ready before the old one stops.

use bigfleet_types::UnixNanos;

use crate::node_annotations::print_time;
use crate::placement::model::cluster::{Cluster, PodState};
use crate::placement::model::io::DeploymentRestart;

/// Whether a pod has opted in, and its Deployment is in a rollout. The pod may be the old one or the new one.
pub(super) fn is_rolling(cluster: &Cluster, pod: &PodState) -> bool {
    pod.pod.spec.moves_by_rollout && cluster.workloads.family(pod.workload()).nth(1).is_some()
}

/// Whether such a rollout has created another pod, so that this one needs no room elsewhere.
pub(super) fn has_successor(cluster: &Cluster, pod: &PodState) -> bool {
    let mut others = cluster.workloads.family(pod.workload()).filter(|other| *other != pod.workload());
    pod.pod.spec.moves_by_rollout && others.any(|other| cluster.workloads.replicas(other).live > 0)
}

/// The restart that moves a pod, if it has opted in and can be moved so.
pub(super) fn restart(now: UnixNanos, cluster: &Cluster, pod: &PodState) -> Option<DeploymentRestart> {
    requested(now, cluster, pod).filter(|_| !is_blocked_by_claim(cluster, pod))
}

/// The restart of a pod that has opted in and is the only replica of a Deployment.
fn requested(now: UnixNanos, cluster: &Cluster, pod: &PodState) -> Option<DeploymentRestart> {
    let spec = Some(&pod.pod.spec).filter(|spec| spec.moves_by_rollout)?;
    let scale = cluster.workloads.scale(pod.workload()).filter(|scale| scale.replicas == 1)?;
    Some(DeploymentRestart {
        uid: scale.parent.clone()?,
        namespace: spec.namespace.clone(),
        name: scale.deployment.clone()?,
        at: print_time(now),
    })
}

/// Whether a pod would move by a restart, and has a volume that its successor cannot share from another node.
pub(super) fn is_blocked_by_claim(cluster: &Cluster, pod: &PodState) -> bool {
    let spec = &pod.pod.spec;
    // An ephemeral volume is named after its pod, and the successor gets its own.
    let mut shared = spec.claims.iter().filter(|name| !name.starts_with(&*pod.pod.name));
    let claim = |name: &String| cluster.storage.claims.get(&(spec.namespace.clone(), name.clone()));
    requested(UnixNanos(0), cluster, pod).is_some()
        && shared.any(|name| claim(name).is_some_and(|claim| claim.exclusive))
}
