//! The hook that removes the operator's cordons and taints after an uninstallation.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::super::kubectl::list;
use super::super::world::{ensure, name};
use super::{Installation, NAMESPACE, host};

const TAINT: &str = "bigfleet.lucy.sh/shutting-down";

/// The objects that a release creates after its deletion.
pub(super) fn hooks(it: &Installation, release: &str) -> Result<Vec<Value>> {
    let all: Vec<Value> = serde_saphyr::from_multiple(&it.helm.run(&["get", "hooks", release])?)?;
    Ok(all
        .into_iter()
        .filter(|object| object["metadata"]["annotations"]["helm.sh/hook"] == "post-delete")
        .collect())
}

/// kwok completes a Job without running it. So this runs the Job's command with the hook's own permissions, on a node that was
/// being removed, and beside one that a user has cordoned.
pub(super) fn check(it: &Installation, hooks: Vec<Value>) -> Result<()> {
    let (jobs, rights): (Vec<_>, Vec<_>) = hooks.into_iter().partition(|object| object["kind"] == "Job");
    let job = jobs.first().context("the release has no Job for its deletion")?;
    let marks = json!({
        "metadata": {"annotations": {"bigfleet.lucy.sh/cordoned-by": "bigfleet-operator"}},
        "spec": {"unschedulable": true, "taints": [{"key": TAINT, "effect": "NoSchedule"}]},
    });
    it.kubectl.run(&["patch", "node", host::NODE, "--type=merge", "-p", &marks.to_string()])?;
    it.kubectl.run(&["cordon", "static"])?;

    it.kubectl.create(&rights)?;
    let kubeconfig = it.plane.service_account(name(job), NAMESPACE)?;
    let args = job["spec"]["template"]["spec"]["containers"][0]["args"].as_array().into_iter().flatten();
    let args = Vec::from_iter(args.filter_map(Value::as_str)).join(" ");
    it.bigfleet(&format!("{args} --kubeconfig={}", kubeconfig.display()))?;
    it.kubectl.call(&["delete", "-f", "-"], &list(&rights))?;

    let ours = it.kubectl.get(&["node", host::NODE])?["spec"].take();
    ensure(ours["unschedulable"] != true && !ours.to_string().contains(TAINT), || {
        format!("marks are left: {ours}")
    })?;
    let theirs = it.kubectl.get(&["node", "static"])?["spec"].take();
    ensure(theirs["unschedulable"] == true, || "a user's cordon was removed".to_owned())
}
