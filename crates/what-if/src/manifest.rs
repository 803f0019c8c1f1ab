//! The demand of a Kubernetes manifest, computed by the pod controller's and the operator's own code.

use std::collections::BTreeMap;

use bigfleet_input::Limits;
use bigfleet_kubernetes::crd::{CapacityRequest, convert};
use bigfleet_kubernetes::pods::facts::Facts;
use bigfleet_kubernetes::pods::penalties::Defaults;
use bigfleet_operator::aggregate::Aggregate;
use bigfleet_types::{Need, keys};
use k8s_openapi::api::core::v1::{Pod, PodSpec};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use serde_json::Value;

/// The most pods of all workloads together: Kubernetes' documented limit for one cluster.
const MAX_PODS: u64 = 150_000;
const SYSTEM_CLASSES: [(&str, i32); 2] =
    [("system-cluster-critical", 2_000_000_000), ("system-node-critical", 2_000_001_000)];

/// Equal pods.
#[derive(Debug)]
pub(crate) struct Workload {
    /// The demand of one of them.
    pub(crate) pod: Need,
    pub(crate) replicas: u64,
    /// 0 for no limit.
    pub(crate) max_per_machine: u32,
}

/// The PriorityClasses of a manifest. The empty name stands for the global default.
type Classes<'a> = BTreeMap<&'a str, i32>;

/// `notes` gets what is left out or approximated.
pub(crate) fn read(text: &str, notes: &mut Vec<String>) -> Result<Vec<Workload>, String> {
    if text.len() > Limits::MANIFEST.file_bytes {
        return Err(format!("the manifest has {} bytes; keep only its workloads, at most 1 MiB", text.len()));
    }
    let documents = bigfleet_input::manifests(text, Limits::MANIFEST)
        .map_err(|error| format!("in the manifest, {error}"))?;
    let objects: Vec<&Value> = documents.iter().flat_map(items).collect();
    let classes = priority_classes(&objects)?;
    let mut workloads = Vec::new();
    for object in objects {
        let kind = object["kind"].as_str().ok_or("an object of the manifest has no kind")?;
        let name = format!("{kind} {}", object["metadata"]["name"].as_str().unwrap_or("without a name"));
        let mut note = |text: &str| notes.push(format!("{name}: {text}"));
        let workload =
            workload(object, kind, &classes, &mut note).map_err(|problem| format!("{name}: {problem}"))?;
        workloads.extend(workload);
    }
    match workloads.iter().map(|workload| workload.replicas).fold(0, u64::saturating_add) {
        0 => Err("the manifest has no pod with resource requests; add a Deployment, StatefulSet, Job or Pod whose \
                  containers have resources.requests"
            .to_owned()),
        1..=MAX_PODS => Ok(workloads),
        pods => Err(format!("the manifest has {pods} pods; at most {MAX_PODS} are simulated")),
    }
}

fn items(document: &Value) -> &[Value] {
    match (document["kind"].as_str(), &document["items"]) {
        (Some(kind), Value::Array(items)) if kind.ends_with("List") => items,
        _ if document.is_null() => &[],
        _ => std::slice::from_ref(document),
    }
}

fn priority_classes<'a>(objects: &[&'a Value]) -> Result<Classes<'a>, String> {
    let mut classes = Classes::from(SYSTEM_CLASSES);
    for class in objects.iter().filter(|object| object["kind"] == "PriorityClass") {
        let name = class["metadata"]["name"].as_str().ok_or("a PriorityClass has no name")?;
        let value = class["value"].as_i64().and_then(|value| i32::try_from(value).ok());
        let value = value.ok_or_else(|| format!("PriorityClass {name}: value must be a 32-bit integer"))?;
        classes.insert(name, value);
        classes.extend((class["globalDefault"] == true).then_some(("", value)));
    }
    Ok(classes)
}

/// An object's pod template, and how many pods run at once.
fn template<'a>(object: &'a Value, kind: &str) -> Result<Option<(&'a Value, u64)>, String> {
    let count = |spec: &Value, field: &str, default: u64| match &spec[field] {
        Value::Null => Ok(default),
        value => {
            value.as_u64().ok_or_else(|| format!("{field} is {value}; give a whole number of 0 or more"))
        }
    };
    let job = |spec: &'a Value| {
        Ok(Some((
            &spec["template"],
            count(spec, "parallelism", 1)?.min(count(spec, "completions", u64::MAX)?),
        )))
    };
    let spec = &object["spec"];
    match kind {
        "Pod" => Ok(Some((object, 1))),
        "Deployment" | "StatefulSet" | "ReplicaSet" | "ReplicationController" => {
            Ok(Some((&spec["template"], count(spec, "replicas", 1)?)))
        }
        "Job" => job(spec),
        "CronJob" => job(&spec["jobTemplate"]["spec"]),
        _ => Ok(None),
    }
}

fn workload(
    object: &Value,
    kind: &str,
    classes: &Classes<'_>,
    note: &mut impl FnMut(&str),
) -> Result<Option<Workload>, String> {
    let Some((template, replicas)) = template(object, kind)? else {
        if kind != "PriorityClass" {
            note("left out, because this kind asks for no machine");
        }
        return Ok(None);
    };
    let mut pod = serde_json::json!({ "metadata": template["metadata"], "spec": template["spec"] });
    quote_quantities(&mut pod["spec"]);
    let mut pod: Pod =
        serde_json::from_value(pod).map_err(|error| format!("its pod template is invalid: {error}"))?;
    let spec = pod.spec.as_mut().ok_or("it has no pod template")?;
    spec.priority = Some(spec.priority.map_or_else(|| priority(spec, classes), Ok)?);
    let max_per_machine = u32::from(is_one_per_node(spec, note));
    let namespace = object["metadata"]["namespace"].as_str().unwrap_or("default");
    let meta = &mut pod.metadata;
    (meta.name, meta.uid, meta.namespace) = (Some("pod".into()), Some("pod".into()), Some(namespace.into()));
    let Some(pod) = demand(&pod, note)? else {
        note("left out, because its pods request no resources");
        return Ok(None);
    };
    Ok((replicas > 0).then_some(Workload { pod, replicas, max_per_machine }))
}

/// `cpu: 2` is a quantity too.
fn quote_quantities(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(quote_quantities),
        Value::Object(members) => {
            for (name, member) in members {
                match member.as_object_mut().filter(|_| matches!(&**name, "requests" | "limits" | "overhead"))
                {
                    Some(amounts) => {
                        let numbers = amounts.values_mut().filter(|amount| amount.is_number());
                        numbers.for_each(|amount| *amount = amount.to_string().into());
                    }
                    None => quote_quantities(member),
                }
            }
        }
        _ => {}
    }
}

fn priority(spec: &PodSpec, classes: &Classes<'_>) -> Result<i32, String> {
    let name = spec.priority_class_name.as_deref().unwrap_or_default();
    classes.get(name).copied().or(name.is_empty().then_some(0)).ok_or_else(|| {
        format!("the value of PriorityClass {name:?} is not known here; add that object to the manifest")
    })
}

/// Host ports and anti-affinity by host allow one pod on each node.
fn is_one_per_node(spec: &PodSpec, note: &mut impl FnMut(&str)) -> bool {
    let anti_affinity = spec.affinity.iter().flat_map(|affinity| &affinity.pod_anti_affinity);
    let terms =
        anti_affinity.flat_map(|rules| &rules.required_during_scheduling_ignored_during_execution).flatten();
    let (by_host, wider): (Vec<_>, Vec<_>) = terms.partition(|term| term.topology_key == keys::HOSTNAME);
    if !wider.is_empty() {
        note("anti-affinity across zones or racks is not simulated");
    }
    let mut ports = spec.containers.iter().flat_map(|container| &container.ports).flatten();
    !by_host.is_empty() || ports.any(|port| port.host_port.is_some_and(|port| port > 0))
}

fn demand(pod: &Pod, note: &mut impl FnMut(&str)) -> Result<Option<Need>, String> {
    let Some(facts) = Facts::of(pod) else { return Ok(None) };
    let mut spec = (*facts.demand.map_err(|problem| problem.to_string())?).clone();
    if !facts.approximated.is_empty() {
        note("only its first node affinity term, and only affinity among its own pods, are simulated");
    }
    let (penalties, problems) = Defaults::default().resolve(&facts.annotated, None);
    problems.iter().for_each(|problem| note(problem));
    spec.interruption_penalty = penalties.interruption.map(Quantity);
    spec.reclamation_penalty = penalties.reclamation.map(Quantity);
    let request = CapacityRequest { metadata: pod.metadata.clone(), ..CapacityRequest::new("pod", spec) };
    let mut aggregate = Aggregate::default();
    if let Some(skip) =
        aggregate.apply(&convert::capacity_request(&request).map_err(|error| error.to_string())?).skip
    {
        return Err(skip.detail);
    }
    aggregate.rows().needs.first().map(Need::try_from).transpose().map_err(|error| error.to_string())
}
