//! Builds the objects of a launch, and reads a Machine as a host.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_provider_kit::single_use::{Host, HostState, Tags, tags};
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::api::{CORE, Resource, entries, items, names, text};
use crate::node_class;
use crate::revision::{self, Revision};

/// Where a Machine's spec refers to its infrastructure and to its bootstrap configuration.
pub(crate) const REFERENCES: [&str; 2] = ["/infrastructureRef", "/bootstrap/configRef"];

/// A Machine keeps its node class's provisioning timeout, which then holds even if the node class is removed.
const TIMEOUT: &str = "bigfleet-provisioning-timeout";

/// A MachineDeployment with its templates.
#[derive(Debug, Default)]
pub(crate) struct Recipe {
    pub(crate) deployment: Value,
    /// In the order of [`REFERENCES`], each with the resource of its clones. The second is absent if the
    /// MachineDeployment names a Secret with bootstrap data.
    pub(crate) templates: Vec<(Resource, Value)>,
    /// By zone. Empty if the provider does not choose the failure domain.
    pub(crate) failure_domains: BTreeMap<String, String>,
}

/// The name of all objects of a launch.
fn name(operation: &str) -> String {
    format!("bigfleet-{operation}")
}

pub(crate) fn cloned_kind(template_kind: &str) -> &str {
    template_kind.trim_suffix("Template")
}

impl Recipe {
    pub(crate) fn revision(&self) -> Revision {
        Revision::of(&self.deployment, &Vec::from_iter(self.templates.iter().map(|(_, template)| template)))
    }

    /// Why its templates cannot work for a Machine that no MachineSet owns.
    pub(crate) fn obstacle(&self) -> Option<String> {
        let (_, template) = self.templates.first().filter(|(_, it)| it["spec"]["nodeReuse"] == true)?;
        Some(format!(
            "the infrastructure template {} has nodeReuse, with which a Machine outside a MachineSet cannot be deleted; turn it off",
            names(template).1
        ))
    }

    pub(crate) fn provisioning_timeout(&self) -> Option<Duration> {
        node_class::provisioning_timeout(&self.deployment).ok()?
    }

    /// The templates' clones, and the Machine that refers to them.
    pub(crate) fn objects(
        &self,
        provider: &str,
        operation: &str,
        tags: &Tags,
    ) -> (Vec<(&Resource, Value)>, Value) {
        let (name, spec) = (name(operation), &self.deployment["spec"]);
        let common = &spec["template"]["metadata"];
        // With these labels a MachineSet or the topology controller would take the Machine over, and delete it.
        let selects = |key: &str| {
            spec["selector"]["matchLabels"].get(key).is_some()
                || items(&spec["selector"]["matchExpressions"]).any(|it| it["key"] == key)
                || key.starts_with("topology.cluster.x-k8s.io/")
                || ["cluster.x-k8s.io/deployment-name", "cluster.x-k8s.io/set-name"].contains(&key)
        };
        let metadata = |own: &Value, more: &Tags| {
            let merged = |field| BTreeMap::from_iter(entries(&own[field]).chain(entries(&common[field])));
            let (mut labels, mut annotations) = (merged("labels"), merged("annotations"));
            labels.retain(|key, _| !selects(key));
            labels.insert("cluster.x-k8s.io/cluster-name".to_owned(), text(&spec["clusterName"]).to_owned());
            labels.insert(tags::PROVIDER.to_owned(), provider.to_owned());
            annotations.extend(more.clone());
            json!({"namespace": names(&self.deployment).0, "name": name, "labels": labels, "annotations": annotations})
        };

        let (mut machine, mut clones) = (spec["template"]["spec"].clone(), Vec::new());
        for ((resource, template), pointer) in self.templates.iter().zip(REFERENCES) {
            let Some(reference) = machine.pointer_mut(pointer) else { continue };
            let (group, kind) = (text(&reference["apiGroup"]), text(&reference["kind"]));
            let origin = Tags::from([
                ("cluster.x-k8s.io/cloned-from-name".to_owned(), names(template).1.to_owned()),
                ("cluster.x-k8s.io/cloned-from-groupkind".to_owned(), format!("{kind}.{group}")),
            ]);
            let mut clone =
                Value::Object(template["spec"]["template"].as_object().cloned().unwrap_or_default());
            clone["metadata"] = metadata(&clone["metadata"], &origin);
            clone["apiVersion"] = json!(resource.api_version);
            clone["kind"] = json!(cloned_kind(kind));
            *reference = json!({"apiGroup": group, "kind": cloned_kind(kind), "name": name});
            clones.push((resource, clone));
        }
        let mut metadata = metadata(&Value::Null, tags);
        metadata["annotations"][revision::SOURCE] = json!(self.revision().source);
        if let Some(timeout) = self.provisioning_timeout() {
            metadata["annotations"][TIMEOUT] = json!(bigfleet_types::duration::print(timeout));
        }
        // As a MachineSet does: a Machine that is deleted before its first reconciliation still removes its clones.
        metadata["finalizers"] = json!(["machine.cluster.x-k8s.io"]);
        (clones, json!({"apiVersion": CORE, "kind": "Machine", "metadata": metadata, "spec": machine}))
    }
}

pub(crate) fn is_older(object: &Value, age: Duration) -> bool {
    let created = text(&object["metadata"]["creationTimestamp"]).parse::<Timestamp>();
    created.is_ok_and(|created| {
        Duration::try_from(created.duration_until(Timestamp::now())).is_ok_and(|it| it > age)
    })
}

/// Returns `None` for a Machine that only has a copy of another's annotations.
pub(crate) fn host(machine: &Value, usual_timeout: Duration) -> Option<Host> {
    let tags: Tags = entries(&machine["metadata"]["annotations"])
        .filter(|(key, _)| key.starts_with("bigfleet-"))
        .collect();
    let (namespace, own_name) = names(machine);
    if own_name != name(tags.get(tags::OPERATION)?) {
        return None;
    }
    let condition = |kind: &str| {
        items(&machine["status"]["conditions"]).find(|it| it["type"] == kind).unwrap_or(&Value::Null)
    };
    let provider_id = text(&machine["spec"]["providerID"]);
    let (state, cause) = if !machine["metadata"]["deletionTimestamp"].is_null() {
        (HostState::Terminating, "Deleting")
    } else if provider_id.is_empty() {
        let timeout = tags.get(TIMEOUT).and_then(|it| node_class::timeout(it).ok()).unwrap_or(usual_timeout);
        let state = if is_older(machine, timeout) { HostState::Refused } else { HostState::Starting };
        // Without bootstrap data the infrastructure only says that it waits.
        (
            state,
            if condition("BootstrapConfigReady")["status"] == "False" {
                "BootstrapConfigReady"
            } else {
                "InfrastructureReady"
            },
        )
    } else if condition("NodeReady")["status"] == "True" {
        (HostState::Ready, "NodeReady")
    } else {
        (HostState::Starting, "NodeReady")
    };
    let mut host = Host::new(format!("{namespace}/{own_name}"), state, tags);
    host.reference = provider_id.to_owned();
    host.has_node = machine["status"]["nodeRef"].is_object();
    host.reason = match ["message", "reason"].map(|field| text(&condition(cause)[field])) {
        ["", ""] => format!("the Machine has no {cause} condition; check Cluster API's controllers"),
        ["", reason] => format!("{cause}: {reason}"),
        [message, _] => message.to_owned(),
    };
    Some(host)
}
