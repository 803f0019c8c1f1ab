//! The checks of Kubernetes versions that a MachineSet makes before it creates a Machine.

use serde_json::Value;

use crate::api::text;
use crate::machine::Recipe;
use crate::node_class::{annotation, list};

const SKIP: &str = "machineset.cluster.x-k8s.io/skip-preflight-checks";
/// How many minor versions a kubelet may be behind the API server.
const MOST_SKEW: u64 = 3;

/// Major, minor and patch. Managed control planes may omit the last, or add a suffix.
fn numbers(version: &str) -> Option<[u64; 3]> {
    let mut parts = version.trim_start_matches('v').split(['-', '+']).next()?.split('.').map(str::parse);
    Some([parts.next()?.ok()?, parts.next()?.ok()?, parts.next().unwrap_or(Ok(0)).ok()?])
}

/// Why a new Machine would not suit the control plane. What has no version is not checked.
pub(crate) fn obstacle(recipe: &Recipe, cluster: &Value, control_plane: &Value) -> Option<String> {
    let bootstrap = recipe.templates.get(1).map(|(_, it)| it);
    let skipped = annotation(&recipe.deployment, SKIP).or_else(|| annotation(bootstrap?, SKIP));
    let runs = |check: &str| !list(skipped.unwrap_or_default()).any(|it| it == "All" || it == check);

    let theirs = text(&control_plane["spec"]["version"]);
    let wanted = numbers(theirs)?;
    let running = numbers(text(&control_plane["status"]["version"]));
    if running.is_some_and(|it| it < wanted) && runs("ControlPlaneIsStable") {
        return Some(format!("the control plane is being upgraded to {theirs}; wait for that to end"));
    }
    let spec = &recipe.deployment["spec"]["template"]["spec"];
    let ours = text(&spec["version"]);
    let (minor, their_minor) = (numbers(ours)?[1], wanted[1]);
    let checks = [
        (
            "KubernetesVersionSkew",
            their_minor.checked_sub(minor).is_none_or(|behind| behind > MOST_SKEW),
            "a kubelet must not be newer, or more than three minor versions older",
        ),
        (
            "KubeadmVersionSkew",
            spec["bootstrap"]["configRef"]["kind"] == "KubeadmConfigTemplate" && minor != their_minor,
            "kubeadm joins only the same minor version",
        ),
        (
            "ControlPlaneVersionSkew",
            cluster["spec"]["topology"].is_object() && ours != theirs,
            "a managed topology needs the same version",
        ),
    ];
    let (check, _, rule) = checks.into_iter().find(|(check, fails, _)| *fails && runs(check))?;
    Some(format!(
        "the MachineDeployment has {ours} and the control plane {theirs}, but {rule} ({check}); make the versions equal"
    ))
}
