//! A control plane, prepared as `kubeadm init` would, and what the scenes ask of it.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::super::api::Api;
use super::super::certs::KUBELET_CLIENT;
use super::super::kubebox::Kubebox;
use super::super::kubectl::Kubectl;
use super::super::plane::{Plane, Timing};
use super::super::watch::condition;
use super::super::world::{ensure, name};
use super::app::App;
use super::host::{BRIDGE, Host, script};
use crate::workspace;

#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) id: &'static str,
    /// The first two bytes of its pods' addresses.
    pub(super) range: String,
    pub(super) api: Api,
    pub(super) plane: Plane,
}

impl Cluster {
    /// Starts a control plane in a subfolder of the scene's. `index` selects the pod network.
    pub(super) fn start(id: &'static str, index: usize, kubebox: &Kubebox, scene: &Path) -> Result<Self> {
        let (folder, range) = (scene.join(id), format!("10.{}", 101 + index));
        std::fs::create_dir(&folder)?;
        let plane = Plane::start_on(kubebox, &folder, Timing::Default, Some(BRIDGE))?;
        let kubectl = plane.admin();
        let kubeadm = |args: &str| {
            let mut command = Command::new(scene.join("../node/real/kubeadm"));
            workspace::output(command.args(args.split(' ')).current_dir(&folder))
        };
        let config = std::fs::read_to_string(script("kubeadm.yaml"))?
            .replace("$VERSION", kubeadm("version -o short")?.trim())
            .replace("$ENDPOINT", plane.server().trim_start_matches("https://"));
        std::fs::write(folder.join("kubeadm.yaml"), config)?;
        for phase in ["upload-config all", "bootstrap-token"] {
            kubeadm(&format!("init phase {phase} --config kubeadm.yaml --kubeconfig admin.kubeconfig"))?;
        }
        let network = std::fs::read_to_string(script("network.yaml"))?.replace("$RANGE", &range);
        let binding = json!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": {"name": KUBELET_CLIENT},
            "roleRef": {"kind": "ClusterRole", "name": "system:kubelet-api-admin"},
            "subjects": [{"kind": "User", "name": KUBELET_CLIENT}],
        });
        kubectl.call(&["create", "--validate=false", "-f", "-"], &format!("{network}---\n{binding}"))?;
        Ok(Self { id, range, api: Api::start(kubectl, &folder)?, plane })
    }

    pub(super) fn kubectl(&self) -> &Kubectl {
        self.plane.admin()
    }

    pub(super) fn create(&self, app: &App) -> Result<()> {
        let kind = app.0["kind"].as_str().unwrap_or_default().to_lowercase();
        self.api.send("POST", &format!("/apis/apps/v1/namespaces/default/{kind}s"), &app.0).map(drop)
    }

    pub(super) fn scale(&self, deployment: &str, replicas: usize) -> Result<()> {
        let path = format!("/apis/apps/v1/namespaces/default/deployments/{deployment}");
        let exists = self.api.send("PATCH", &path, &json!({"spec": {"replicas": replicas}}))?;
        ensure(exists, || format!("cluster {} has no Deployment {deployment}", self.id))
    }

    /// The app's pod that is not terminating.
    pub(super) fn pod(&self, app: &str) -> Result<Value> {
        let pods = self.api.list(&format!("/api/v1/namespaces/default/pods?labelSelector=app%3D{app}"))?;
        let pod = pods.into_iter().find(|pod| pod["metadata"]["deletionTimestamp"].is_null());
        pod.with_context(|| format!("{app} has no pod in cluster {}", self.id))
    }

    /// The app's pod, if it is ready.
    pub(super) fn ready_pod(&self, app: &str) -> Result<Value> {
        let pod = self.pod(app)?;
        ensure(condition(&pod, "Ready") == Some("True"), || {
            let (status, node) = (&pod["status"], &pod["spec"]["nodeName"]);
            format!(
                "{} is {} on {node}: {}",
                name(&pod),
                status["phase"],
                status["containerStatuses"][0]["state"]
            )
        })?;
        Ok(pod)
    }

    pub(super) fn nodes(&self) -> Result<Vec<Value>> {
        self.api.list("/api/v1/nodes")
    }

    pub(super) fn node(&self, host: &Host) -> Result<Option<Value>> {
        Ok(self.nodes()?.into_iter().find(|node| name(node) == host.name()))
    }

    pub(super) fn is_ready(&self, host: &Host) -> Result<bool> {
        Ok(self.node(host)?.is_some_and(|node| condition(&node, "Ready") == Some("True")))
    }

    /// Fails if the host has a Node.
    pub(super) fn lacks_node(&self, host: &Host) -> Result<()> {
        ensure(self.node(host)?.is_none(), || format!("cluster {} has the Node {}", self.id, host.name()))
    }

    pub(super) fn upcoming_nodes(&self) -> Result<Vec<Value>> {
        self.api.list("/apis/bigfleet.lucy.sh/v1alpha1/upcomingnodes")
    }

    /// Fails unless an UpcomingNode names the host's Node.
    pub(super) fn links(&self, host: &Host) -> Result<()> {
        let all = self.upcoming_nodes()?;
        ensure(all.iter().any(|it| it["status"]["nodeRef"]["name"] == host.name()), || {
            format!("the UpcomingNodes are {}", Value::from_iter(all.iter().map(|it| it["status"].clone())))
        })
    }

    /// BigFleet's Warning Event on an object with this reason.
    pub(super) fn warning(&self, object: &str, reason: &str) -> Result<String> {
        let warnings = self.warnings(object)?;
        let found = warnings.iter().find(|warning| warning.starts_with(&format!("{reason}: ")));
        found.cloned().with_context(|| format!("{object} has {warnings:?}"))
    }

    /// BigFleet's Warning Events on an object, each as `REASON: MESSAGE`.
    pub(super) fn warnings(&self, object: &str) -> Result<Vec<String>> {
        let selector = format!("type%3DWarning,involvedObject.name%3D{object}");
        let events = self.api.list(&format!("/api/v1/events?fieldSelector={selector}"))?;
        let text = |event: &Value, field: &str| event[field].as_str().unwrap_or_default().to_owned();
        let ours = events.iter().filter(|event| text(event, "reportingComponent").contains("bigfleet"));
        Ok(ours.map(|event| format!("{}: {}", text(event, "reason"), text(event, "message"))).collect())
    }
}
