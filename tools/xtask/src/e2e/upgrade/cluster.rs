//! One cluster of the upgrade test: its control plane and its workloads.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::super::api::{Api, audited, forbidden};
use super::super::kubebox::Kubebox;
use super::super::plane::{Plane, Timing};
use super::super::suite::deployment;
use super::super::world::name;

const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";
const PODS: &str = "/api/v1/namespaces/default/pods";

/// The name of a step's Deployment, and of the only instance type on which it runs.
pub(super) fn workload(side: &str, step: usize) -> String {
    format!("{side}{step}")
}

pub(super) struct Cluster {
    side: &'static str,
    api: Api,
    pub(super) plane: Plane,
    /// The uids of the pods of step 0, as first seen.
    lasting: Option<Vec<Value>>,
}

impl Cluster {
    pub(super) fn start(side: &'static str, kubebox: &Kubebox, folder: &Path) -> Result<Self> {
        std::fs::create_dir(folder)?;
        let plane = Plane::start(kubebox, folder, Timing::Default)?;
        Ok(Self { side, api: Api::start(plane.admin(), folder)?, plane, lasting: None })
    }

    /// Creates the workload of `step`, and deletes the previous one unless it is that of step 0.
    pub(super) fn advance(&self, step: usize) -> Result<()> {
        let name = workload(self.side, step);
        let spec = json!({
            "nodeSelector": {"node.kubernetes.io/instance-type": name},
            "containers": [{"name": "c", "image": "app:1", "resources": {"requests": {"cpu": "3"}}}],
        });
        self.api.send("POST", DEPLOYMENTS, &deployment("default", &name, 1, &spec))?;
        if step > 1 {
            self.api.send(
                "DELETE",
                &format!("{DEPLOYMENTS}/{}", workload(self.side, step - 1)),
                &json!({}),
            )?;
        }
        Ok(())
    }

    /// Fails unless the pods of `steps` run, and the cluster has no other node and no cordoned one.
    pub(super) fn runs_only(&self, steps: &[usize]) -> Result<()> {
        let (pods, nodes) = (self.api.list(PODS)?, self.api.list("/api/v1/nodes")?);
        for app in steps.iter().map(|&step| workload(self.side, step)) {
            let runs =
                |pod: &Value| pod["metadata"]["labels"]["app"] == app && pod["status"]["phase"] == "Running";
            ensure!(pods.iter().any(runs), "the pod of {app} does not run");
        }
        let names = Vec::from_iter(nodes.iter().map(name));
        ensure!(nodes.len() == steps.len(), "{} has the nodes {names:?}", self.side);
        ensure!(
            nodes.iter().all(|node| node["spec"]["unschedulable"] != true),
            "one of {names:?} is cordoned"
        );
        Ok(())
    }

    /// Asks for the replacement of the node of step 0, and returns its name.
    pub(super) fn replace_first_node(&self) -> Result<String> {
        let pods = self.api.list(&format!("{PODS}?labelSelector=app%3D{}", workload(self.side, 0)))?;
        let node =
            pods.first().and_then(|pod| pod["spec"]["nodeName"].as_str()).context("no pod has a node")?;
        let patch = json!({"metadata": {"annotations": {"bigfleet.lucy.sh/replace": "true"}}});
        self.api.send("PATCH", &format!("/api/v1/nodes/{node}"), &patch)?;
        Ok(node.to_owned())
    }

    pub(super) fn has_node(&self, node: &str) -> Result<bool> {
        Ok(self.api.list("/api/v1/nodes")?.iter().any(|one| name(one) == node))
    }

    pub(super) fn evictions(&self) -> Result<usize> {
        Ok(audited(&self.plane.audit_log(), r#""subresource":"eviction""#)?.len())
    }

    /// Fails if the pod of step 0 was replaced, BigFleet tried to evict a pod, or RBAC denied it a request.
    pub(super) fn check_undisturbed(&mut self) -> Result<()> {
        let (side, log) = (self.side, self.plane.audit_log());
        let pods = self.api.list(&format!("{PODS}?labelSelector=app%3D{}", workload(side, 0)))?;
        let uids = Vec::from_iter(pods.iter().map(|pod| pod["metadata"]["uid"].clone()));
        ensure!(
            uids.len() == 1 && *self.lasting.get_or_insert(uids.clone()) == uids,
            "the first pod of {side} was replaced"
        );
        let evictions = self.evictions()?;
        ensure!(evictions == 0, "{side} had {evictions} evictions; see {}", log.display());
        let denied = forbidden(&log)?;
        ensure!(denied.is_empty(), "RBAC denied {denied:?} in {side}");
        Ok(())
    }
}
