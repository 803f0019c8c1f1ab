//! Restarts a Deployment, as `kubectl rollout restart` does.

use bigfleet_operator::io::WriteError;
use bigfleet_operator::placement::DeploymentRestart;
use k8s_openapi::api::apps::v1::Deployment;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use crate::observe::restart_obstacle;
use crate::shell::Inner;
use crate::shell::write::write_error;

const ATTEMPTS: u32 = 3;

pub(super) async fn apply(inner: &Inner, restart: &DeploymentRestart) -> Result<(), WriteError> {
    for _ in 1..ATTEMPTS {
        match attempt(inner, restart).await {
            Err(WriteError::Conflict) => inner.check_leading()?,
            result => return result,
        }
    }
    attempt(inner, restart).await
}

async fn attempt(inner: &Inner, restart: &DeploymentRestart) -> Result<(), WriteError> {
    let DeploymentRestart { uid, namespace, name, at, .. } = restart;
    let api = Api::<Deployment>::namespaced(inner.client.clone(), namespace);
    let deployment = api.get(name).await.map_err(write_error)?;
    if deployment.metadata.uid.as_deref() != Some(uid) {
        return Err(WriteError::Gone);
    }
    if let Some(obstacle) = restart_obstacle(&deployment) {
        return Err(WriteError::Other(format!(
            "Deployment {namespace}/{name} is not restarted, because {obstacle}"
        )));
    }
    // The version keeps the check above true.
    let patch = json!({
        "metadata": {"resourceVersion": deployment.metadata.resource_version},
        "spec": {"template": {"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": at}}}},
    });
    api.patch(name, &PatchParams::default(), &Patch::Merge(patch)).await.map(drop).map_err(write_error)
}
