//! The rules that protect a pod or a node from scale-down.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{PenaltyBucket, UnixNanos, keys};

use super::rollouts;
use crate::node_annotations::KEEP_UNTIL;
use crate::objects::{Node, NodeStatus};
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::matching::{selects, tolerates_cordon};
use crate::placement::model::objects::{Budget, Claim, PodSpec, Readiness, Volume};
use crate::placement::model::workloads::serves;
use crate::placement::scheduling::device_needs::DeviceNeeds;

/// With `"true"`, the node is replaced in spite of its own protections.
pub(super) const REPLACE: &str = "bigfleet.lucy.sh/replace";
const NODE_ANNOTATIONS: [&str; 2] =
    ["karpenter.sh/do-not-disrupt", "cluster-autoscaler.kubernetes.io/scale-down-disabled"];
const PINNED: &str = "is pinned by its penalty";

pub(super) fn is_requested(node: &Node) -> bool {
    node.annotations.get(REPLACE).is_some_and(|value| value == "true")
}

/// The key of an annotation that protects a node.
pub(super) fn annotation(node: &Node) -> Option<&'static str> {
    NODE_ANNOTATIONS.into_iter().find(|key| node.annotations.get(*key).is_some_and(|value| value == "true"))
}

/// Why a node must stay even if it is empty or dead.
pub(super) fn of_node(node: &Node) -> Option<String> {
    if is_requested(node) && !crate::node_labels::is_control_plane(node) {
        None
    } else if let Some(key) = annotation(node) {
        Some(format!("the node has the annotation {key}"))
    } else if let Some(key) = invalid_annotation(node) {
        Some(format!("the node has an invalid annotation {key}"))
    } else if crate::node_labels::is_control_plane(node) {
        Some("it is a control plane node".to_owned())
    } else {
        (node.unschedulable && !crate::node_annotations::is_our_cordon(node))
            .then(|| "someone else cordoned the node".to_owned())
    }
}

/// Why a node must stay for its data.
pub(super) fn of_volumes(cluster: &Cluster, node: &NodeState) -> Option<String> {
    let (namespace, name) = cluster.local_claims(node).next()?;
    Some(format!(
        "the node {} holds the local volume of the PersistentVolumeClaim {namespace}/{name} until that is deleted",
        node.name
    ))
}

/// Why each node that holds a claimed volume stays, for tools that have a cluster's objects and no operator.
pub fn volume_protections<'a>(
    nodes: impl IntoIterator<Item = &'a Arc<Node>>,
    claims: &BTreeMap<(String, String), Claim>,
    volumes: &BTreeMap<String, Volume>,
) -> BTreeMap<String, String> {
    let mut cluster = Cluster::default();
    for (name, volume) in volumes {
        cluster.set_volume(name.clone(), Some(volume.clone()));
    }
    for (name, claim) in claims {
        cluster.set_claim(name.clone(), Some(claim.clone()));
    }
    for node in nodes {
        cluster.put_node(UnixNanos(0), node.clone(), NodeStatus::default());
    }
    cluster
        .nodes
        .values()
        .filter_map(|node| Some((node.name.to_string(), of_volumes(&cluster, node)?)))
        .collect()
}

/// Whether one of a node's pods uses a volume that the node holds.
pub(super) fn uses_volume(cluster: &Cluster, node: &NodeState) -> bool {
    cluster.local_claims(node).any(|(namespace, name)| {
        cluster
            .pods_on(node)
            .any(|pod| pod.pod.spec.namespace == *namespace && pod.pod.spec.claims.contains(name))
    })
}

/// The key of a protecting annotation whose value is neither `true` nor `false`.
pub(super) fn invalid_annotation(node: &Node) -> Option<&'static str> {
    let is_invalid =
        |key: &&str| node.annotations.get(*key).is_some_and(|value| value.parse::<bool>().is_err());
    NODE_ANNOTATIONS.into_iter().chain([REPLACE]).find(is_invalid)
}

/// The time in a node's [`KEEP_UNTIL`] annotation.
pub(super) fn kept_until(node: &Node) -> Option<UnixNanos> {
    crate::node_annotations::parse_time(node.annotations.get(KEEP_UNTIL)?)
}

/// Whether a scale-down of the node has ever failed. The annotation stays after its time has passed.
pub(super) fn has_failed_before(node: &NodeState) -> bool {
    node.object.as_deref().and_then(kept_until).is_some()
}

/// Why one of a node's pods must not be evicted.
pub(super) fn of_pods(now: UnixNanos, cluster: &Cluster, node: &NodeState) -> Option<String> {
    of_some_pods(now, cluster, cluster.pods_on(node))
}

/// Why one of these pods must not be evicted.
pub(super) fn of_some_pods<'a>(
    now: UnixNanos,
    cluster: &Cluster,
    pods: impl Iterator<Item = &'a PodState>,
) -> Option<String> {
    let mut running = pods.filter(|pod| pod.pod.deletion.is_none());
    running.find_map(|pod| of_pod(now, cluster, pod).map(|why| format!("pod {} {why}", pod.display())))
}

pub(super) fn of_pod(now: UnixNanos, cluster: &Cluster, pod: &PodState) -> Option<&'static str> {
    of_running(now, cluster, pod).or_else(|| of_move(cluster, pod).filter(|_| !pod.template.is_per_node()))
}

/// Why a pod must keep running: its owner says so, or its work would be lost.
pub(super) fn of_running(now: UnixNanos, cluster: &Cluster, pod: &PodState) -> Option<&'static str> {
    of_marks(now, cluster, pod).or_else(|| of_work(pod))
}

/// How a pod is marked as not to be disrupted.
pub(super) fn of_marks(now: UnixNanos, cluster: &Cluster, pod: &PodState) -> Option<&'static str> {
    let spec = &pod.pod.spec;
    let is_young = |time| pod.pod.started.is_none_or(|at| now.since(at) < time);
    let is_pinned = || !pod.template.is_per_node() && cluster.requests.penalties(&pod.pod).is_pinned();
    of_annotations(spec)
        .or_else(|| {
            spec.protected_for.is_some_and(is_young).then_some("is annotated as not to be disrupted yet")
        })
        .or_else(|| is_pinned().then_some(PINNED))
}

/// Why an eviction would lose a pod's work.
pub(super) fn of_work(pod: &PodState) -> Option<&'static str> {
    let spec = &pod.pod.spec;
    match spec.safe_to_evict {
        _ if pod.template.is_per_node() => None,
        Some(_) => None,
        None if pod.template.owner_is("Job") => Some("belongs to a running Job"),
        None if spec.owner.is_none() => of_successor(spec),
        None => spec.runs_once.then_some("runs to completion"),
    }
}

/// Why a pod could not be moved to another node.
fn of_move(cluster: &Cluster, pod: &PodState) -> Option<&'static str> {
    let spec = &pod.pod.spec;
    if rollouts::is_blocked_by_claim(cluster, pod) {
        Some(
            "moves by rollout, but its new pod could not use its volume while the old one runs; remove its move-by annotation",
        )
    } else if spec.shares_claim() {
        Some("uses a device claim that other pods may share")
    } else if spec.resource_claims && DeviceNeeds::of(cluster, spec, &[]).is_ok_and(|needs| needs.constrained)
    {
        Some("has constraints between its devices, which BigFleet does not check")
    } else {
        of_successor(spec).filter(|_| spec.safe_to_evict.is_none())
    }
}

fn of_annotations(spec: &PodSpec) -> Option<&'static str> {
    let invalid = spec.invalid_annotation.as_ref().map(|_| "has an invalid annotation");
    invalid.or((spec.safe_to_evict == Some(false)).then_some("is annotated as not safe to evict"))
}

/// Why an evicted pod would have no successor on another node.
fn of_successor(spec: &PodSpec) -> Option<&'static str> {
    match spec.owner {
        None => Some("has no controller that would recreate it"),
        Some(_) => {
            tolerates_cordon(spec).then_some("tolerates the cordon, so its replacement could come back")
        }
    }
}

/// Why scale-down keeps a node, for tools that have a cluster's objects and no operator. `pods` has each pod's name and
/// spec, and `budgets` the PodDisruptionBudgets by namespace and name. What ends by itself, such as a Job, is left out.
pub fn lasting_protection<'a>(
    node: &Node,
    pods: impl IntoIterator<Item = (&'a str, &'a PodSpec)>,
    budgets: &BTreeMap<(String, String), Budget>,
) -> Option<String> {
    let of_pod = |(name, spec): (&str, &PodSpec)| {
        let is_per_node = spec.is_per_node();
        let why = of_annotations(spec).or_else(|| match spec.safe_to_evict {
            _ if is_per_node || spec.runs_once => None,
            _ if spec.interruption.max(spec.reclamation) == Some(PenaltyBucket::PINNED) => Some(PINNED),
            Some(_) => None,
            None => of_successor(spec),
        });
        why.map(|why| format!("a pod of {name} {why}")).or_else(|| {
            let own = budgets.range((spec.namespace.clone(), String::new())..);
            let mut own = own.take_while(|((namespace, _), _)| *namespace == spec.namespace && !is_per_node);
            let ((_, budget), _) = own.find(|(_, budget)| {
                budget.disruptions_allowed == 0 && selects(budget.selector.as_ref(), &spec.labels)
            })?;
            Some(format!("the PodDisruptionBudget {budget} allows no eviction of a pod of {name}"))
        })
    };
    of_node(node).or_else(|| pods.into_iter().find_map(of_pod))
}

/// Why the state of its workload forbids the eviction of a pod now.
pub(super) fn of_workload(cluster: &Cluster, pod: &PodState) -> Option<&'static str> {
    if pod.template.runs_once() || pod.pod.spec.fills_gaps() {
        return None;
    }
    if rollouts::is_rolling(cluster, pod) {
        return Some("moves by rollout, and its Deployment is in one already");
    }
    let (workloads, workload) = (&cluster.workloads, pod.workload());
    let (replicas, scale) = (workloads.replicas(workload), workloads.scale(workload));
    if scale.is_some_and(|scale| replicas.all < scale.replicas) {
        return Some("would not be recreated, because its controller already lacks pods");
    }
    let own = u32::from(!serves(&pod.pod));
    if scale.is_some_and(|scale| scale.ordered) && replicas.ready + own < replicas.live {
        return Some("would not be recreated while another pod of its StatefulSet is unready");
    }
    let sum = |count: &dyn Fn(&str) -> u32| workloads.family(workload).map(|one| count(one)).sum::<u32>();
    let is_last = replicas.ready == 1 && serves(&pod.pod) && sum(&|one| workloads.replicas(one).ready) == 1;
    (is_last && sum(&|one| workloads.size(one)) > 1).then_some("is the last Ready replica of its workload")
}

/// Why one of a node's pods would lose its place in a topology spread: the scheduler would give it to a pod
/// that is already pending.
pub(super) fn of_spread(cluster: &Cluster, pods: &[&PodState]) -> Option<String> {
    pods.iter().find_map(|pod| {
        let spec = &pod.pod.spec;
        let rival =
            spec.spread.iter().filter(|spread| spread.topology_key != keys::HOSTNAME).find_map(|spread| {
                cluster.pending_pods().find(|other| {
                    let other = &other.pod;
                    other.unschedulable
                        && other.spec.namespace == spec.namespace
                        && other.spec.spread.contains(spread)
                })
            })?;
        Some(format!("the Pending pod {} would take the place of pod {}", rival.display(), pod.display()))
    })
}

/// The disruption budgets that apply to a pod's eviction. The API server ignores them for a pod that has not started.
pub(super) fn budgets<'a>(
    cluster: &'a Cluster,
    pod: &'a PodState,
) -> impl Iterator<Item = (&'a String, &'a Budget)> {
    let budgets =
        cluster.budgets.get(&pod.pod.spec.namespace).filter(|_| pod.pod.readiness != Readiness::Starting);
    budgets
        .into_iter()
        .flatten()
        .filter(|(_, budget)| selects(budget.selector.as_ref(), &pod.pod.spec.labels))
}

/// Why a disruption budget would refuse the eviction of one of a node's pods now.
pub(super) fn of_budgets(now: UnixNanos, cluster: &Cluster, pods: &[&PodState]) -> Option<String> {
    let is_evicted =
        |pod: &PodState| pod.pod.deletion.is_none() && rollouts::restart(now, cluster, pod).is_none();
    pods.iter().filter(|pod| is_evicted(pod)).find_map(|pod| of_budget(cluster, pod, |_| 1))
}

/// Why a disruption budget would refuse a pod's eviction, if that makes so many `disruptions` of the pods that it covers.
pub(super) fn of_budget(
    cluster: &Cluster,
    pod: &PodState,
    disruptions: impl FnOnce(&Budget) -> usize,
) -> Option<String> {
    let mut covering = budgets(cluster, pod);
    match (covering.next()?, covering.next()) {
        // The API server evicts no pod that has two budgets.
        (_, Some(_)) => Some(format!("pod {} has more than one PodDisruptionBudget", pod.display())),
        ((_, budget), None) if budget.allows_unready && !serves(&pod.pod) => None,
        ((name, budget), None) => (disruptions(budget) > budget.disruptions_allowed as usize)
            .then(|| format!("the PodDisruptionBudget {name} allows no eviction of pod {}", pod.display())),
    }
}
