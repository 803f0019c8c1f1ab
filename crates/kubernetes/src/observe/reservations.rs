//! The CapacityBuffers and ProvisioningRequests of `autoscaling.x-k8s.io`, and the objects that they refer to.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_operator::placement::{
    Buffer, Condition, Observation, PodTemplate, PriorityClass, Reservation, ReservationStatus,
};
use k8s_openapi::api::core::v1::{Pod, PodTemplateSpec};
use k8s_openapi::api::scheduling::v1 as scheduling;
use k8s_openapi::apimachinery::pkg::apis::meta::v1 as meta;
use k8s_openapi::jiff::Timestamp;
use kube::api::ObjectMeta;
use serde::Deserialize;
use serde_json::{Value, json};

use super::unix_nanos;

const REQUIRED_TOPOLOGY: &str = "kueue.x-k8s.io/podset-required-topology";

/// The fields of both kinds.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Spec {
    provisioning_class_name: String,
    parameters: Option<BTreeMap<String, String>>,
    pod_sets: Vec<PodSet>,
    provisioning_strategy: Option<String>,
    pod_template_ref: Option<Reference>,
    scalable_ref: Option<Reference>,
    replicas: Option<u32>,
    percentage: Option<u32>,
    /// Numbers or texts.
    limits: Option<BTreeMap<String, Value>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PodSet {
    pod_template_ref: Reference,
    count: u32,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Reference {
    api_group: String,
    kind: String,
    name: String,
}

#[derive(Default, Deserialize)]
pub(super) struct Status {
    conditions: Option<Vec<meta::Condition>>,
    replicas: Option<u32>,
}

pub(super) fn reservation(kind: &str, meta: ObjectMeta, spec: Spec, status: Status) -> Reservation {
    let mut object = Reservation::default();
    [object.namespace, object.name, object.version] =
        [meta.namespace, meta.name, meta.resource_version].map(Option::unwrap_or_default);
    object.created = meta.creation_timestamp.as_ref().map(unix_nanos).unwrap_or_default();
    object.status.replicas = status.replicas;
    for stored in status.conditions.into_iter().flatten() {
        let mut one = Condition::default();
        (one.kind, one.status, one.reason, one.message) =
            (stored.type_, stored.status, stored.reason, stored.message);
        one.changed = unix_nanos(&stored.last_transition_time);
        object.status.conditions.push(one);
    }
    if kind == "ProvisioningRequest" {
        (object.class, object.parameters) =
            (spec.provisioning_class_name, spec.parameters.unwrap_or_default());
        object.pod_sets =
            spec.pod_sets.into_iter().map(|set| (set.pod_template_ref.name, set.count)).collect();
        return object;
    }
    let mut buffer = Buffer::default();
    buffer.sources.extend(spec.pod_template_ref.map(|one| ("PodTemplate".to_owned(), one.name)));
    buffer.sources.extend(spec.scalable_ref.map(|one| match &*one.api_group {
        "" | "apps" | "batch" => (one.kind, one.name),
        group => (format!("{}.{group}", one.kind), one.name),
    }));
    (buffer.replicas, buffer.percentage) = (spec.replicas, spec.percentage);
    let text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    buffer.limits = spec.limits.into_iter().flatten().map(|(name, value)| (name, text(value))).collect();
    (object.class, object.buffer) = (spec.provisioning_strategy.unwrap_or_default(), Some(buffer));
    object.parameters = meta
        .annotations
        .into_iter()
        .flatten()
        .filter(|(key, _)| key.starts_with("bigfleet.lucy.sh/"))
        .collect();
    object
}

/// The `status` field of a CapacityBuffer or ProvisioningRequest.
#[must_use]
pub fn status_json(status: &ReservationStatus) -> Value {
    let condition = |one: &Condition| {
        let changed = meta::Time(Timestamp::from_nanosecond(one.changed.0.into()).unwrap_or_default());
        json!({"type": one.kind, "status": one.status, "reason": one.reason, "message": one.message, "lastTransitionTime": changed})
    };
    let mut value = json!({"conditions": Vec::from_iter(status.conditions.iter().map(condition))});
    if let Some(replicas) = status.replicas {
        value["replicas"] = replicas.into();
    }
    value
}

pub(super) fn template(
    namespace: &str,
    object: PodTemplateSpec,
    replicas: Option<u32>,
) -> Option<PodTemplate> {
    let (mut template, mut spec) = (PodTemplate::default(), object.spec?);
    template.priority_class = spec.priority_class_name.take().filter(|name| !name.is_empty());
    // Their claims are created with each pod.
    spec.volumes.iter_mut().for_each(|volumes| volumes.retain(|volume| volume.ephemeral.is_none()));
    let [uid, name, namespace] = ["", "", namespace].map(|text| Some(text.to_owned()));
    let metadata = ObjectMeta { uid, name, namespace, ..object.metadata.unwrap_or_default() };
    template.required_topology = super::annotation(&metadata, REQUIRED_TOPOLOGY).map(str::to_owned);
    let set_resources = super::workloads::set_resources(&spec);
    let Observation::Pod(mut pod) = super::pod(&Pod { metadata, spec: Some(spec), status: None })? else {
        return None;
    };
    Arc::make_mut(&mut pod.spec).set_resources = set_resources;
    (template.spec, template.replicas) = (pod.spec, replicas);
    Some(template)
}

pub(super) fn priority_class(object: &scheduling::PriorityClass) -> PriorityClass {
    PriorityClass {
        value: object.value.unwrap_or(0),
        is_default: object.global_default == Some(true),
        never_preempts: object.preemption_policy.as_deref() == Some("Never"),
    }
}
