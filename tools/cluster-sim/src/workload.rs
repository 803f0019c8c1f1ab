//! A builder for the manifests of a workload.

pub(crate) mod stored;

use std::fmt;

use serde_json::{Value, json};

use crate::kube::objects::GPU;

/// A workload with one container. Its pods have the label `app=NAME`.
#[derive(Debug, Clone, PartialEq)]
pub struct Workload {
    pub(crate) kind: &'static str,
    pub(crate) name: String,
    pub(crate) replicas: u32,
    template: Value,
    claim: Option<Value>,
    /// Objects that are applied before it.
    companions: Vec<Value>,
}

impl Workload {
    /// A Deployment whose pods request `cpu`.
    #[must_use]
    pub fn deployment(name: &str, replicas: u32, cpu: &str) -> Self {
        let container = json!({"name": "c", "image": "app:1", "resources": {"requests": {"cpu": cpu}}});
        let template = json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}});
        Self {
            kind: "Deployment",
            name: name.to_owned(),
            replicas,
            template,
            claim: None,
            companions: Vec::new(),
        }
    }

    /// A StatefulSet that starts its pods in parallel.
    #[must_use]
    pub fn stateful_set(name: &str, replicas: u32, cpu: &str) -> Self {
        Self { kind: "StatefulSet", ..Self::deployment(name, replicas, cpu) }
    }

    /// A DaemonSet that tolerates every taint and has a higher priority than workloads.
    #[must_use]
    pub fn daemon_set(name: &str, cpu: &str) -> Self {
        let set = Self { kind: "DaemonSet", ..Self::deployment(name, 0, cpu) };
        set.priority(1_000_000).spec("tolerations", json!([{"operator": "Exists"}]))
    }

    /// A Job whose pods run in parallel and succeed after `seconds`.
    #[must_use]
    pub fn job(name: &str, pods: u32, cpu: &str, seconds: u32) -> Self {
        let job = Self { kind: "Job", ..Self::deployment(name, pods, cpu) };
        job.container("command", json!(["sleep", seconds.to_string()])).spec("restartPolicy", json!("Never"))
    }

    /// One pod without a controller.
    #[must_use]
    pub fn bare_pod(name: &str, cpu: &str) -> Self {
        Self { kind: "Pod", ..Self::deployment(name, 1, cpu) }
    }

    /// Requests an amount of a resource.
    #[must_use]
    pub fn request(mut self, resource: &str, amount: &str) -> Self {
        let resources = &mut self.template["spec"]["containers"][0]["resources"];
        resources["requests"][resource] = amount.into();
        // The API server demands a limit for extended resources.
        if resource.contains('/') {
            resources["limits"][resource] = amount.into();
        }
        self
    }

    /// Sets a field of the pod spec.
    #[must_use]
    pub fn spec(mut self, field: &str, value: Value) -> Self {
        self.template["spec"][field] = value;
        self
    }

    /// Sets a field of the container.
    #[must_use]
    pub fn container(mut self, field: &str, value: Value) -> Self {
        self.template["spec"]["containers"][0][field] = value;
        self
    }

    /// Annotates the pods.
    #[must_use]
    pub fn annotation(mut self, key: &str, value: &str) -> Self {
        self.template["metadata"]["annotations"][key] = value.into();
        self
    }

    /// Adds to the node selector.
    #[must_use]
    pub fn select(mut self, label: &str, value: &str) -> Self {
        self.template["spec"]["nodeSelector"][label] = value.into();
        self
    }

    /// Requires node affinity: one alternative for each expression of label, operator and values.
    #[must_use]
    pub fn node_affinity(mut self, alternatives: &[(&str, &str, &[&str])]) -> Self {
        let term = |(key, operator, values): &(&str, &str, &[&str])| json!({"matchExpressions": [{"key": key, "operator": operator, "values": values}]});
        *self.required("nodeAffinity") =
            json!({"nodeSelectorTerms": alternatives.iter().map(term).collect::<Vec<_>>()});
        self
    }

    /// Requires a domain of `topology_key` in which the workload `app` runs.
    #[must_use]
    pub fn affinity(mut self, topology_key: &str, app: &str) -> Self {
        *self.required("podAffinity") =
            json!([{"topologyKey": topology_key, "labelSelector": selector(app)}]);
        self
    }

    /// Requires a domain of `topology_key` in which the workload `app` does not run.
    #[must_use]
    pub fn anti_affinity(mut self, topology_key: &str, app: &str) -> Self {
        *self.required("podAntiAffinity") =
            json!([{"topologyKey": topology_key, "labelSelector": selector(app)}]);
        self
    }

    /// Requires a spread over `topology_key` with a skew of at most one.
    #[must_use]
    pub fn spread(self, topology_key: &str) -> Self {
        let constraint = json!({
            "maxSkew": 1,
            "topologyKey": topology_key,
            "whenUnsatisfiable": "DoNotSchedule",
            "labelSelector": selector(&self.name),
        });
        self.spec("topologySpreadConstraints", json!([constraint]))
    }

    /// Opens a port on the node.
    #[must_use]
    pub fn host_port(self, port: u16) -> Self {
        self.container("ports", json!([{"containerPort": port, "hostPort": port}]))
    }

    /// Gives the pods a PriorityClass of this value.
    #[must_use]
    pub fn priority(mut self, value: i32) -> Self {
        let name = format!("priority-{value}");
        self.companions.push(json!({
            "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}, "value": value,
        }));
        self.spec("priorityClassName", name.into())
    }

    /// Adds a PodDisruptionBudget of the workload's name.
    #[must_use]
    pub fn budget(mut self, max_unavailable: u32) -> Self {
        self.companions.push(json!({
            "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": self.name},
            "spec": {"maxUnavailable": max_unavailable, "selector": selector(&self.name)},
        }));
        self
    }

    /// Gives each pod of a StatefulSet a volume, which is created in the zone where the pod first runs.
    #[must_use]
    pub fn zonal_volumes(mut self) -> Self {
        self.companions.push(json!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "zonal"},
            "provisioner": "disk.example", "volumeBindingMode": "WaitForFirstConsumer",
        }));
        self.claim = Some(json!({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
            "spec": {"storageClassName": "zonal"},
        }));
        self
    }

    /// Gives each pod a DRA claim for GPUs, of one model or of any.
    #[must_use]
    pub fn claim_gpus(mut self, count: u32, model: Option<&str>) -> Self {
        let selector = model.map(|model| format!("device.attributes['gpu.example'].model == '{model}'"));
        let selectors = Vec::from_iter(selector.map(|text| json!({"cel": {"expression": text}})));
        let exactly = json!({"deviceClassName": "gpu", "count": count, "selectors": selectors});
        let spec = json!({"spec": {"devices": {"requests": [{"name": "gpu", "exactly": exactly}]}}});
        self.companions.extend([
            object("resource.k8s.io/v1", "DeviceClass", "gpu", &json!({"extendedResourceName": GPU})),
            object("resource.k8s.io/v1", "ResourceClaimTemplate", &self.name, &spec),
        ]);
        let claims = json!([{"name": "gpu", "resourceClaimTemplateName": self.name}]);
        self.spec("resourceClaims", claims)
    }

    /// The objects of a CapacityBuffer for these pods, which comes last.
    #[must_use]
    pub fn buffer(&self) -> Vec<Value> {
        let spec = json!({"podTemplateRef": {"name": self.name}, "replicas": self.replicas});
        self.pod_template()
            .chain([object("autoscaling.x-k8s.io/v1beta1", "CapacityBuffer", &self.name, &spec)])
            .collect()
    }

    /// The objects of a ProvisioningRequest, which comes last and has the name of its first pod set. `class` is written
    /// without its domain.
    #[must_use]
    pub fn provisioning_request(class: &str, sets: &[Self], parameters: &Value) -> Vec<Value> {
        let pod_sets =
            sets.iter().map(|set| json!({"podTemplateRef": {"name": set.name}, "count": set.replicas}));
        let spec = json!({
            "provisioningClassName": format!("{class}.autoscaling.x-k8s.io"),
            "podSets": Vec::from_iter(pod_sets),
            "parameters": parameters,
        });
        let request = sets
            .first()
            .map(|first| object("autoscaling.x-k8s.io/v1", "ProvisioningRequest", &first.name, &spec));
        sets.iter().flat_map(Self::pod_template).chain(request).collect()
    }

    /// Makes the pods consume the ProvisioningRequest of this name.
    #[must_use]
    pub fn consume(self, request: &str) -> Self {
        self.annotation("autoscaling.x-k8s.io/consume-provisioning-request", request)
    }

    fn pod_template(&self) -> impl Iterator<Item = Value> {
        let mut own = json!({"apiVersion": "v1", "kind": "PodTemplate", "metadata": {"name": self.name}});
        own["template"] = self.template.clone();
        [own].into_iter().chain(self.companions.clone())
    }

    /// The objects to apply, in order.
    #[must_use]
    pub fn manifests(&self) -> Vec<Value> {
        let mut spec = json!({"selector": selector(&self.name), "template": self.template});
        let mut metadata = json!({});
        let mut api_version = "apps/v1";
        match self.kind {
            "Deployment" => spec["replicas"] = self.replicas.into(),
            "StatefulSet" => {
                spec["replicas"] = self.replicas.into();
                spec["podManagementPolicy"] = "Parallel".into();
                spec["volumeClaimTemplates"] = self.claim.iter().cloned().collect();
            }
            "Job" => {
                (api_version, spec) =
                    ("batch/v1", json!({"parallelism": self.replicas, "template": self.template}))
            }
            "Pod" => {
                (api_version, metadata, spec) =
                    ("v1", self.template["metadata"].clone(), self.template["spec"].clone())
            }
            _ => {}
        }
        metadata["name"] = self.name.as_str().into();
        let own = json!({"apiVersion": api_version, "kind": self.kind, "metadata": metadata, "spec": spec});
        self.companions.iter().cloned().chain([own]).collect()
    }

    fn required(&mut self, affinity: &str) -> &mut Value {
        &mut self.template["spec"]["affinity"][affinity]["requiredDuringSchedulingIgnoredDuringExecution"]
    }
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} x {} {}", self.kind, self.name, self.replicas, self.template)?;
        self.companions.iter().try_for_each(|one| write!(f, " with {} {}", one["kind"], one["spec"]))
    }
}

fn selector(app: &str) -> Value {
    json!({"matchLabels": {"app": app}})
}

fn object(api_version: &str, kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, "spec": spec})
}
