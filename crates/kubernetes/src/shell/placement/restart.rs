//! Restarts a Deployment, as `kubectl rollout restart` does, and undoes a restart whose new pod has failed.

use bigfleet_operator::io::WriteError;
use bigfleet_operator::placement::DeploymentRestart;
use k8s_openapi::api::apps::v1::Deployment;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};

use crate::observe::restart_obstacle;
use crate::shell::Inner;
use crate::shell::write::write_error;

const ATTEMPTS: u32 = 3;
const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";
/// On the Deployment: the value of [`RESTARTED_AT`] before the operator's last restart, if it had one.
const PREVIOUS: &str = "bigfleet.lucy.sh/previous-restart";

pub(super) async fn apply(inner: &Inner, restart: &DeploymentRestart) -> Result<(), WriteError> {
    let DeploymentRestart { namespace, name, at, .. } = restart;
    patch(inner, restart, |deployment| match restart_obstacle(deployment) {
        Some(obstacle) => Err(WriteError::Other(format!(
            "Deployment {namespace}/{name} is not restarted, because {obstacle}"
        ))),
        None => Ok(annotations(Some(at), restarted_at(deployment))),
    })
    .await
}

pub(super) async fn undo(inner: &Inner, restart: &DeploymentRestart) -> Result<(), WriteError> {
    patch(inner, restart, |deployment| {
        let previous = deployment.metadata.annotations.as_ref().and_then(|all| all.get(PREVIOUS));
        (restarted_at(deployment) == Some(&restart.at))
            .then(|| annotations(previous, None))
            .ok_or(WriteError::Gone)
    })
    .await
}

fn restarted_at(deployment: &Deployment) -> Option<&String> {
    deployment.spec.template.metadata.as_ref()?.annotations.as_ref()?.get(RESTARTED_AT)
}

fn annotations(restarted_at: Option<&String>, previous: Option<&String>) -> Value {
    json!({
        "metadata": {"annotations": {PREVIOUS: previous}},
        "spec": {"template": {"metadata": {"annotations": {RESTARTED_AT: restarted_at}}}},
    })
}

/// Applies the patch that `build` makes from the current object.
async fn patch(
    inner: &Inner,
    restart: &DeploymentRestart,
    build: impl Fn(&Deployment) -> Result<Value, WriteError>,
) -> Result<(), WriteError> {
    let api = Api::<Deployment>::namespaced(inner.client.clone(), &restart.namespace);
    for _ in 0..ATTEMPTS {
        let deployment = api.get(&restart.name).await.map_err(write_error)?;
        if deployment.metadata.uid.as_deref() != Some(&restart.uid) {
            return Err(WriteError::Gone);
        }
        let mut patch = build(&deployment)?;
        // The version keeps the checks true.
        patch["metadata"]["resourceVersion"] = json!(deployment.metadata.resource_version);
        match api
            .patch(&restart.name, &PatchParams::default(), &Patch::Merge(patch))
            .await
            .map_err(write_error)
        {
            Err(WriteError::Conflict) => inner.check_leading()?,
            result => return result.map(drop),
        }
    }
    Err(WriteError::Conflict)
}
