//! The workloads of the scenes.

use serde_json::{Value, json};

use super::super::suite::deployment;

/// A workload of one pod in the namespace `default`, labelled `app=NAME`.
#[derive(Debug, Clone)]
pub(super) struct App(pub(super) Value);

impl App {
    /// A Deployment whose pod sleeps and requests 1 GiB.
    pub(super) fn new(name: &str) -> Self {
        let requests = json!({"cpu": "100m", "memory": "1Gi"});
        let container = json!({"name": "app", "image": "busybox:1.37", "resources": {"requests": requests}});
        Self(deployment(
            "default",
            name,
            1,
            &json!({"terminationGracePeriodSeconds": 1, "containers": [container]}),
        ))
    }

    pub(super) fn stateful(mut self) -> Self {
        self.0["kind"] = "StatefulSet".into();
        self
    }

    /// Forbids scale-down of its node.
    pub(super) fn protected(mut self) -> Self {
        self.0["spec"]["template"]["metadata"]["annotations"] =
            json!({"karpenter.sh/do-not-disrupt": "true"});
        self
    }

    /// Sets a field of the pod's spec.
    pub(super) fn pod(mut self, field: &str, value: Value) -> Self {
        self.0["spec"]["template"]["spec"][field] = value;
        self
    }

    /// Sets a field of the container.
    pub(super) fn container(mut self, field: &str, value: Value) -> Self {
        self.0["spec"]["template"]["spec"]["containers"][0][field] = value;
        self
    }

    pub(super) fn memory(self, memory: &str) -> Self {
        self.container("resources", json!({"requests": {"cpu": "100m", "memory": memory}}))
    }

    pub(super) fn script(self, script: &str) -> Self {
        self.container("command", json!(["sh", "-c", script]))
    }
}
