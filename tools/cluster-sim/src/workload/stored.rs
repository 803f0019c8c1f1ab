//! A [`Workload`] in a stored scenario, without the fields that all workloads share.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};

use super::Workload;

const KINDS: [&str; 5] = ["Deployment", "StatefulSet", "DaemonSet", "Job", "Pod"];

#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Fields {
    kind: String,
    name: String,
    replicas: u32,
    container: Map<String, Value>,
    #[serde(skip_serializing_if = "Map::is_empty")]
    spec: Map<String, Value>,
    #[serde(skip_serializing_if = "Value::is_null")]
    annotations: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    claim: Option<Value>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    with: Vec<Value>,
}

pub(crate) fn serialize<S: Serializer>(workload: &Workload, serializer: S) -> Result<S::Ok, S::Error> {
    let Workload { kind, name, replicas, template, claim, companions } = workload.clone();
    let mut spec = template["spec"].as_object().cloned().unwrap_or_default();
    let containers = spec.remove("containers").unwrap_or_default();
    let mut container = containers[0].as_object().cloned().unwrap_or_default();
    container.retain(|field, _| field != "name" && field != "image");
    let annotations = template["metadata"]["annotations"].clone();
    Fields { kind: kind.to_owned(), name, replicas, container, spec, annotations, claim, with: companions }
        .serialize(serializer)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Workload, D::Error> {
    let Fields { kind, name, replicas, container, spec, annotations, claim, with } =
        Fields::deserialize(deserializer)?;
    let known = KINDS.into_iter().find(|known| *known == kind);
    let kind = known.ok_or_else(|| D::Error::unknown_variant(&kind, &KINDS))?;
    let mut workload =
        Workload { kind, claim, companions: with, ..Workload::deployment(&name, replicas, "0") };
    for (field, value) in container {
        workload = workload.container(&field, value);
    }
    for (field, value) in spec {
        workload = workload.spec(&field, value);
    }
    if !annotations.is_null() {
        workload.template["metadata"]["annotations"] = annotations;
    }
    Ok(workload)
}
