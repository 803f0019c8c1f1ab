//! Converts nodes and pods into the operator core's types.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_operator::objects;
use bigfleet_types::Quantity;
use k8s_openapi::api::core::v1;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity as Text;
use kube::api::ObjectMeta;

/// The annotation that marks a mirror pod, the API server's copy of a static pod.
pub(crate) const MIRROR: &str = "kubernetes.io/config.mirror";
/// The annotation by which other controllers mark their per-node pods.
const DAEMON_POD: &str = "cluster-autoscaler.kubernetes.io/daemonset-pod";
/// Node annotations of other autoscalers that protect a node from scale-down.
const PROTECTIONS: [&str; 2] =
    ["karpenter.sh/do-not-disrupt", "cluster-autoscaler.kubernetes.io/scale-down-disabled"];
/// The termination grace period of a pod that specifies none.
const DEFAULT_GRACE: Duration = Duration::from_secs(30);

pub(crate) fn node(object: &v1::Node) -> objects::Node {
    let meta = &object.metadata;
    let spec = object.spec.as_ref();
    let conditions = object.status.as_ref().and_then(|status| status.conditions.as_ref());
    objects::Node {
        name: meta.name.clone().unwrap_or_default(),
        uid: meta.uid.as_deref().unwrap_or_default().into(),
        labels: meta.labels.clone().unwrap_or_default(),
        annotations: meta
            .annotations
            .iter()
            .flatten()
            // Other annotations can be long, and nothing reads them.
            .filter(|(key, _)| key.starts_with("bigfleet.lucy.sh/") || PROTECTIONS.contains(&key.as_str()))
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect(),
        provider_id: spec.and_then(|spec| spec.provider_id.clone()).unwrap_or_default(),
        unschedulable: spec.and_then(|spec| spec.unschedulable).unwrap_or(false),
        taints: spec.and_then(|spec| spec.taints.as_ref()).into_iter().flatten().map(taint).collect(),
        allocatable: object
            .status
            .as_ref()
            .and_then(|status| status.allocatable.as_ref())
            // A node with an invalid allocatable quantity counts as having no capacity.
            .and_then(|all| amounts(all).ok())
            .unwrap_or_default(),
        ready: conditions.into_iter().flatten().any(|c| c.type_ == "Ready" && c.status == "True"),
    }
}

fn taint(taint: &v1::Taint) -> (String, String, String) {
    (taint.key.clone(), taint.value.clone().unwrap_or_default(), taint.effect.clone())
}

/// Extracts cpu and memory from a map of quantities.
///
/// # Errors
/// Returns a message that names the invalid quantity and its problem.
pub(crate) fn amounts(all: &BTreeMap<String, Text>) -> Result<objects::Amounts, String> {
    let of = |name: &str| match all.get(name) {
        None => Ok(0),
        Some(text) => Quantity::parse(&text.0)
            .map(|quantity| quantity.nano())
            .map_err(|error| format!("{name}: quantity {:?} {error}", text.0)),
    };
    Ok(objects::Amounts { cpu: of("cpu")?, memory: of("memory")? })
}

/// Whether the pod with this metadata mirrors a static pod.
pub(crate) fn is_mirror(meta: &ObjectMeta) -> bool {
    meta.annotations.as_ref().is_some_and(|all| all.contains_key(MIRROR))
        || meta.owner_references.iter().flatten().any(|owner| owner.kind == "Node")
}

/// Whether the pod with this metadata belongs to its node: by a DaemonSet of any API group, or by an annotation.
pub(crate) fn is_daemon(meta: &ObjectMeta) -> bool {
    let mut owners = meta.owner_references.iter().flatten();
    owners.any(|owner| owner.controller == Some(true) && owner.kind == "DaemonSet")
        || meta.annotations.as_ref().and_then(|all| all.get(DAEMON_POD)).is_some_and(|value| value == "true")
}

/// Converts a pod on `node`. `own` is the namespace and name of the operator's own pod.
pub(crate) fn pod(object: &v1::Pod, node: &str, own: Option<&(String, String)>) -> objects::Pod {
    let meta = &object.metadata;
    let spec = object.spec.as_ref();
    let namespace = meta.namespace.clone().unwrap_or_default();
    let name = meta.name.clone().unwrap_or_default();
    let phase = object.status.as_ref().and_then(|status| status.phase.as_deref());
    let owners = || meta.owner_references.iter().flatten();
    let grace = spec.and_then(|spec| spec.termination_grace_period_seconds);
    objects::Pod {
        uid: meta.uid.as_deref().unwrap_or_default().into(),
        node: node.to_owned(),
        finished: matches!(phase, Some("Succeeded" | "Failed")),
        deleting: meta.deletion_timestamp.is_some(),
        daemon_set: is_daemon(meta),
        mirror: is_mirror(meta),
        naked: !owners().any(|owner| owner.controller == Some(true)),
        operator_itself: own.is_some_and(|(ns, own)| *ns == namespace && *own == name),
        termination_grace: grace
            .and_then(|seconds| u64::try_from(seconds).ok())
            .map_or(DEFAULT_GRACE, Duration::from_secs),
        namespace,
        name,
    }
}
