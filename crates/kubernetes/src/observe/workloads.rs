//! Pods, and the controllers that create them from templates.

use std::convert::Infallible;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use bigfleet_operator::objects::{NodeTerm, Toleration};
use bigfleet_operator::placement::{ClaimSource, Observation, Owner, Pod, PodSpec, Readiness, Scale};
use bigfleet_types::{Quantity, ResourceName, Resources, Rounding, family};
use k8s_openapi::api::apps::v1::{DaemonSet, ReplicaSet, StatefulSet};
use k8s_openapi::api::core::v1;
use kube::api::ObjectMeta;

use super::{annotation, constraints, non_empty, protections, unix_nanos};
use crate::convert::{is_daemon, is_mirror};
use crate::crd::names;
use crate::pods::request;

/// The only field that `matchFields` can name.
const NODE_NAME: &str = "metadata.name";
/// The annotation by which a pod names its ProvisioningRequest, and its earlier form.
const CONSUME_REQUEST: [&str; 2] = [
    "autoscaling.x-k8s.io/consume-provisioning-request",
    "cluster-autoscaler.kubernetes.io/consume-provisioning-request",
];
/// Stands in for an unreadable request, in nano-units: 10^14 cores or bytes is more than any machine has, so the pod
/// is never moved and its node has no room, yet sums of such requests do not overflow.
const UNREADABLE: i128 = 10_i128.pow(23);
/// The taints that the DaemonSet controller makes its pods tolerate: key and effect.
const DAEMON_TOLERATIONS: [(&str, &str); 6] = [
    ("node.kubernetes.io/not-ready", "NoExecute"),
    ("node.kubernetes.io/unreachable", "NoExecute"),
    ("node.kubernetes.io/disk-pressure", "NoSchedule"),
    ("node.kubernetes.io/memory-pressure", "NoSchedule"),
    ("node.kubernetes.io/pid-pressure", "NoSchedule"),
    ("node.kubernetes.io/unschedulable", "NoSchedule"),
];
/// An additional toleration for pods on the host network.
const HOST_NETWORK_TOLERATION: (&str, &str) = ("node.kubernetes.io/network-unavailable", "NoSchedule");

/// A pod, or [`Observation::PodGone`] once it has finished. `operator_itself` is left false.
///
/// A request that cannot be read counts as larger than any machine.
#[must_use]
pub fn pod(object: &v1::Pod) -> Option<Observation> {
    let meta = &object.metadata;
    let uid = meta.uid.as_deref()?.into();
    let status = object.status.as_ref();
    if matches!(status.and_then(|status| status.phase.as_deref()), Some("Succeeded" | "Failed")) {
        return Some(Observation::PodGone(uid));
    }
    let name = meta.name.as_deref()?;
    let declared = object.spec.as_ref()?;
    let mut spec = pod_spec(meta.namespace.as_deref().unwrap_or_default(), meta, declared);
    let Ok(requests) = request::effective::<Infallible>(declared, status, |name, text| {
        Ok(request::amount(name, text).unwrap_or(UNREADABLE))
    });
    spec.requests = resources(requests);
    spec.claims = declared.volumes.iter().flatten().filter_map(|volume| claim_name(name, volume)).collect();

    let mut pod = Pod {
        uid,
        name: name.into(),
        node: non_empty(declared.node_name.as_ref()).map(Arc::from),
        ..Pod::default()
    };
    if pod.node.is_none() {
        let nominated = status.and_then(|status| non_empty(status.nominated_node_name.as_ref()));
        pod.nominated = daemon_target(&spec).or(nominated).map(Arc::from);
    }
    let conditions = || status.and_then(|status| status.conditions.as_ref()).into_iter().flatten();
    pod.unschedulable = unschedulable_condition(object).is_some();
    pod.readiness = if conditions().any(|one| one.type_ == "Ready" && one.status == "True") {
        Readiness::Ready
    } else if matches!(status.and_then(|status| status.phase.as_deref()), None | Some("Pending")) {
        Readiness::Starting
    } else {
        Readiness::Unready
    };
    pod.created = meta.creation_timestamp.as_ref().map(unix_nanos).unwrap_or_default();
    // The kubelet's clock may be behind, and the API server has dated the binding.
    let binding = conditions().find(|one| one.type_ == "PodScheduled" && one.status == "True");
    let bound = binding.and_then(|one| one.last_transition_time.as_ref()).map(unix_nanos);
    let started = status.and_then(|status| status.start_time.as_ref()).map(unix_nanos);
    pod.started = started.map(|at| bound.map_or(at, |bound| at.max(bound)));
    pod.gated = declared.scheduling_gates.as_ref().is_some_and(|gates| !gates.is_empty());
    pod.deletion = meta.deletion_timestamp.as_ref().map(unix_nanos);
    pod.is_evicted = conditions().any(|one| one.type_ == "DisruptionTarget" && one.status == "True");
    pod.deletion_grace_seconds = meta.deletion_grace_period_seconds.and_then(|grace| grace.try_into().ok());
    let generated = |claim: &v1::PodResourceClaim| {
        status?
            .resource_claim_statuses
            .as_ref()?
            .iter()
            .find(|one| one.name == claim.name)?
            .resource_claim_name
            .clone()
    };
    pod.generated_claims =
        declared.resource_claims.iter().flatten().map(|claim| generated(claim).unwrap_or_default()).collect();
    pod.spec = Arc::new(spec);
    Some(Observation::Pod(pod))
}

fn unschedulable_condition(object: &v1::Pod) -> Option<&v1::PodCondition> {
    object.status.as_ref()?.conditions.as_ref()?.iter().find(|one| {
        one.type_ == "PodScheduled" && one.status == "False" && one.reason.as_deref() == Some("Unschedulable")
    })
}

/// The observation that follows that of an Unschedulable pod; `None` for any other pod, and without a message.
#[must_use]
pub fn scheduling_failure(object: &v1::Pod) -> Option<Observation> {
    let mut hasher = DefaultHasher::new();
    unschedulable_condition(object)?.message.as_ref()?.hash(&mut hasher);
    Some(Observation::SchedulingFailure(object.metadata.uid.as_deref()?.into(), hasher.finish()))
}

/// A DaemonSet's pod template, with the tolerations that its controller adds. The template is `None` when the set is
/// being deleted, since it creates no more pods, or when its requests cannot be read.
#[must_use]
pub fn daemon_set(object: &DaemonSet) -> Option<Observation> {
    let uid = object.metadata.uid.as_deref()?;
    Some(Observation::DaemonSet(uid.into(), daemon_template(uid, object).map(Arc::new)))
}

fn daemon_template(uid: &str, object: &DaemonSet) -> Option<PodSpec> {
    if object.metadata.deletion_timestamp.is_some() {
        return None;
    }
    let template = &object.spec.template;
    let declared = template.spec.as_ref()?;
    let namespace = object.metadata.namespace.as_deref().unwrap_or_default();
    let mut spec = pod_spec(namespace, &template.metadata.clone().unwrap_or_default(), declared);
    spec.requests = template_requests(template)?;
    spec.set_resources = set_resources(declared);
    spec.owner =
        Some(owner(uid, ("apps/v1", "DaemonSet"), object.metadata.name.as_deref().unwrap_or_default()));
    let on_host_network = (declared.host_network == Some(true)).then_some(HOST_NETWORK_TOLERATION);
    spec.tolerations.extend(DAEMON_TOLERATIONS.into_iter().chain(on_host_network).map(|(key, effect)| {
        Toleration {
            key: key.to_owned(),
            operator: "Exists".to_owned(),
            value: String::new(),
            effect: effect.to_owned(),
        }
    }));
    if let Some(node) = non_empty(declared.node_name.as_ref()) {
        for term in spec.node_terms.get_or_insert_with(|| vec![NodeTerm::default()]) {
            term.fields.push(constraints::is_in(NODE_NAME, vec![node.to_owned()]));
        }
    }
    Some(spec)
}

/// The requests of a `ReplicaSet`'s pod template. The observation holds `None` if they are invalid.
#[must_use]
pub fn replica_set(object: &ReplicaSet) -> Option<Observation> {
    let requests = object.spec.template.as_ref().and_then(template_requests);
    Some(Observation::Controller(object.metadata.uid.as_deref()?.into(), requests))
}

/// The requests of a `StatefulSet`'s pod template. The observation holds `None` if they are invalid.
#[must_use]
pub fn stateful_set(object: &StatefulSet) -> Option<Observation> {
    let requests = template_requests(&object.spec.template);
    Some(Observation::Controller(object.metadata.uid.as_deref()?.into(), requests))
}

/// How many pods a `ReplicaSet` should have. Send it after [`replica_set`].
#[must_use]
pub fn replica_set_scale(object: &ReplicaSet) -> Option<Observation> {
    scale(&object.metadata, object.spec.replicas, Scale::default())
}

/// How many pods a `StatefulSet` should have. Send it after [`stateful_set`].
#[must_use]
pub fn stateful_set_scale(object: &StatefulSet) -> Option<Observation> {
    let (spec, mut own) = (&object.spec, Scale::default());
    own.ordered = spec.pod_management_policy.as_deref() != Some("Parallel");
    own.first_ordinal = spec.ordinals.as_ref().and_then(|one| one.start?.try_into().ok()).unwrap_or(0);
    scale(&object.metadata, spec.replicas, own)
}

fn scale(meta: &ObjectMeta, replicas: Option<i32>, mut scale: Scale) -> Option<Observation> {
    // A controller that is being deleted creates no pods.
    let replicas = if meta.deletion_timestamp.is_some() { 0 } else { replicas.unwrap_or(1) };
    scale.replicas = u32::try_from(replicas).unwrap_or(0);
    let controller = meta.owner_references.iter().flatten().find(|one| one.controller == Some(true));
    // The StatefulSets of one custom resource are usually different services.
    scale.parent = controller
        .filter(|one| matches!(&*one.kind, "Deployment" | "Rollout"))
        .map(|one| one.uid.as_str().into());
    scale.deployment = controller.filter(|one| one.kind == "Deployment").map(|one| one.name.clone());
    Some(Observation::Scale(meta.uid.as_deref()?.into(), scale))
}

fn template_requests(template: &v1::PodTemplateSpec) -> Option<Resources> {
    request::effective(template.spec.as_ref()?, None, request::amount).ok().map(resources)
}

/// For each container and sidecar, the resources for which it or its pod has a request or a limit.
pub(super) fn set_resources(declared: &v1::PodSpec) -> Vec<Vec<String>> {
    let sidecars = declared
        .init_containers
        .iter()
        .flatten()
        .filter(|one| one.restart_policy.as_deref() == Some("Always"));
    let names = |container: &v1::Container| {
        let both = container.resources.iter().chain(&declared.resources);
        both.flat_map(|one| one.requests.iter().chain(&one.limits))
            .flatten()
            .map(|(name, _)| name.clone())
            .collect()
    };
    declared.containers.iter().chain(sidecars).map(names).collect()
}

pub(super) fn resources(nano_units: impl IntoIterator<Item = (String, i128)>) -> Resources {
    Resources::from_amounts(nano_units.into_iter().map(|(name, nano)| {
        let amount = Resources::amount(&name, Quantity::from_nano(nano, family(&name)), Rounding::Up);
        (ResourceName::new(&name), amount)
    }))
}

/// Everything but the requests and claims, which differ between a pod and a template.
fn pod_spec(namespace: &str, meta: &ObjectMeta, declared: &v1::PodSpec) -> PodSpec {
    let affinity = declared.affinity.as_ref();
    let together = affinity.and_then(|all| all.pod_affinity.as_ref());
    let apart = affinity.and_then(|all| all.pod_anti_affinity.as_ref());
    let controller = meta.owner_references.iter().flatten().find(|one| one.controller == Some(true));
    let mut spec = PodSpec {
        namespace: namespace.to_owned(),
        labels: meta.labels.clone().unwrap_or_default(),
        owner: controller.map(|one| owner(&one.uid, (&one.api_version, &one.kind), &one.name)),
        mirror: is_mirror(meta),
        priority: declared.priority.unwrap_or(0),
        daemon: is_daemon(meta),
        ignored: annotation(meta, names::IGNORE) == Some("true"),
        runs_once: matches!(declared.restart_policy.as_deref(), Some("Never" | "OnFailure")),
        never_preempts: declared.preemption_policy.as_deref() == Some("Never"),
        ..PodSpec::default()
    };
    protections::read(meta, &mut spec);
    spec.node_selector = declared.node_selector.clone().unwrap_or_default();
    spec.node_terms = constraints::node_terms(declared);
    spec.tolerations = constraints::tolerations(declared);
    spec.host_ports = constraints::host_ports(declared);
    spec.affinity = constraints::pod_terms(
        together.iter().flat_map(|one| &one.required_during_scheduling_ignored_during_execution).flatten(),
        namespace,
    );
    spec.anti_affinity = constraints::pod_terms(
        apart.iter().flat_map(|one| &one.required_during_scheduling_ignored_during_execution).flatten(),
        namespace,
    );
    spec.spread = constraints::spread(declared, &spec.labels, "DoNotSchedule");
    spec.preferred_nodes = constraints::preferred_nodes(declared);
    spec.preferred_spread = constraints::spread(declared, &spec.labels, "ScheduleAnyway");
    let preferred =
        apart.iter().flat_map(|one| &one.preferred_during_scheduling_ignored_during_execution).flatten();
    spec.preferred_anti_affinity =
        constraints::pod_terms(preferred.map(|one| &one.pod_affinity_term), namespace);
    spec.resource_claims = declared.resource_claims.as_ref().is_some_and(|claims| !claims.is_empty());
    spec.device_claims =
        Vec::from_iter(declared.resource_claims.iter().flatten().map(
            |claim| match &claim.resource_claim_name {
                Some(name) => ClaimSource::Shared(name.clone()),
                None => ClaimSource::Template(claim.resource_claim_template_name.clone().unwrap_or_default()),
            },
        ));
    spec.pod_group = declared.scheduling_group.as_ref().and_then(|group| group.pod_group_name.clone());
    spec.consumes = CONSUME_REQUEST.iter().find_map(|key| annotation(meta, key)).map(str::to_owned);
    spec
}

fn owner(uid: &str, (api_version, kind): (&str, &str), name: &str) -> Owner {
    Owner {
        uid: uid.into(),
        kind: kind.to_owned(),
        name: name.to_owned(),
        is_built_in: api_version.starts_with("apps/"),
    }
}

fn claim_name(pod: &str, volume: &v1::Volume) -> Option<String> {
    match (&volume.persistent_volume_claim, &volume.ephemeral) {
        (Some(claim), _) => Some(claim.claim_name.clone()),
        (None, Some(_)) => Some(format!("{pod}-{}", volume.name)),
        (None, None) => None,
    }
}

/// The node that a DaemonSet pod was created for, which its controller writes into the node affinity.
fn daemon_target(spec: &PodSpec) -> Option<&str> {
    spec.owner.as_ref().filter(|owner| owner.kind == "DaemonSet")?;
    let mut fields = spec.node_terms.iter().flatten().flat_map(|term| &term.fields);
    match fields.find(|one| one.key == NODE_NAME && one.operator == "In")?.values.as_slice() {
        [node] => Some(node),
        _ => None,
    }
}
