//! A chart installation with three coordinators: it forms one group, has a disruption budget, and restarts whole.

use anyhow::Result;
use bigfleet_harness::http::metric;
use serde_json::json;

use super::super::world::ensure;
use super::charts::SERVERS;
use super::{IMAGE, Installation, NAMESPACE};

/// The coordinators, a shard and fakecloud.
const PODS: usize = 5;
const COORDINATOR: &str = "bigfleet-coordinator";

/// The leader's epoch, if there is exactly one leader, with three voters and a live shard.
fn epoch(it: &Installation) -> Result<f64> {
    it.pods.ready(PODS)?;
    let mut epochs = Vec::new();
    for (_, address) in it.pods.targets().filter(|(job, _)| *job == COORDINATOR) {
        let read = |name: &str, labels: &[&str]| {
            anyhow::Ok(metric(&address, &format!("bigfleet_coordinator_{name}"), labels)?.unwrap_or(0.0))
        };
        if read("is_leader", &[])? > 0.0
            && read("voters", &[])? > 2.0
            && read("shards", &["state=\"live\""])? > 0.0
        {
            epochs.push(read("leader_epoch", &[])?);
        }
    }
    ensure(epochs.len() == 1, || format!("{} replicas lead three voters and a live shard", epochs.len()))?;
    Ok(epochs[0])
}

pub(super) fn restart(it: &mut Installation) -> Result<()> {
    let three = "--set=coordinator.replicas=3";
    it.helm.run(&["install", SERVERS, SERVERS, IMAGE, "--values", "bigfleet/values-trial.yaml", three])?;
    let first = it.until("three coordinators to elect a leader", epoch)?;

    it.until("the budget to allow one eviction", |it| {
        let status = it.kubectl.get(&["poddisruptionbudget", COORDINATOR, "-n", NAMESPACE])?["status"].take();
        ensure(status["disruptionsAllowed"] == json!(1), || status.to_string())
    })?;
    it.kubectl.run(&[
        "delete",
        "pods",
        "-n",
        NAMESPACE,
        &format!("-l=app.kubernetes.io/name={COORDINATOR}"),
    ])?;
    it.until("the restarted coordinators to continue the same group", |it| {
        let epoch = epoch(it)?;
        ensure(epoch > first, || format!("the leader epoch is {epoch}, and was {first}"))
    })?;

    it.helm.run(&["uninstall", SERVERS])?;
    it.until("the pods to end", |it| it.pods.ready(0))?;
    it.kubectl.run(&["delete", "pvc", "--all", "-n", NAMESPACE])?;
    Ok(std::fs::remove_dir_all(it.folder.join("volumes"))?)
}
