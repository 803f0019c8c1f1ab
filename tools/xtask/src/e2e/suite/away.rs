//! Outages of BigFleet or one of its parts must not affect the cluster.

use std::collections::BTreeSet;

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};

use super::super::fleet::NAMESPACE;
use super::super::world::{World, ensure, name};
use super::pods::{self, COUNT};

/// A snapshot for `undisturbed` to compare with.
pub(super) struct Before {
    /// The recorder's position.
    mark: usize,
    /// The UIDs of the pods that `pods::fifty` created.
    pods: BTreeSet<String>,
}

/// Takes a snapshot of the current state.
pub(super) fn before(world: &World) -> Result<Before> {
    Ok(Before { mark: world.recorder()?.mark(), pods: uids(&world.pods(pods::NAMESPACE)?) })
}

fn uids(pods: &[Value]) -> BTreeSet<String> {
    pods.iter().filter_map(|pod| pod["metadata"]["uid"].as_str().map(str::to_owned)).collect()
}

const LEASE: [&str; 4] = ["lease", "bigfleet-operator", "-n", NAMESPACE];

fn holder(world: &World) -> Result<String> {
    let lease = world.kubectl.get(&LEASE)?;
    Ok(lease["spec"]["holderIdentity"].as_str().context("nobody holds the lease")?.to_owned())
}

pub(super) fn second_replica(world: &mut World) -> Result<()> {
    let first = holder(world)?;
    let before = before(world)?;
    let shard = world.fleet()?.shard_addr();
    world.fleet()?.start_operator(&shard, &[], false)?;
    // Long enough for an operator that ignores the Lease to take over the session.
    world.pass(std::time::Duration::from_secs(5))?;
    ensure(holder(world)? == first, || "the second operator took the lease from a living one".to_owned())?;
    let up = |world: &mut World, at: usize| {
        let mut operators = world.fleet()?.programs.0.iter().filter(|it| it.invocation.args[0] == "operator");
        operators.nth(at).context("the operator does not run")?.metric("bigfleet_operator_session_up", &[])
    };
    ensure(up(world, 0)? == 1.0 && up(world, 1)? == 0.0, || "not the first alone has a session".to_owned())?;
    world.fleet()?.programs.take("operator")?.process.kill()?;
    world.until("the second operator to hold the lease and a session", |world| {
        let now = holder(world)?;
        ensure(now != first, || format!("{now} still holds the lease"))?;
        ensure(up(world, 0)? == 1.0, || "it has no session".to_owned())
    })?;
    // Check that the new leader works: a pod that needs a whole machine gets to run.
    let spec =
        json!({"containers": [{"name": "c", "image": "x:1", "resources": {"requests": {"cpu": "8"}}}]});
    pods::namespace(world, "second")?;
    world.kubectl.apply(&pods::deployment("second", "big", 1, &spec).to_string())?;
    world.until_running("second", 1)?;
    undisturbed(world, &before)?;
    world.kubectl.run(&["delete", "namespace", "second", "--wait=false"])?;
    Ok(())
}

/// Checks that since `before` none of the fifty pods was deleted and none of their nodes was cordoned or
/// deleted.
pub(super) fn undisturbed(world: &World, before: &Before) -> Result<()> {
    // Compare UIDs too, in case the watch missed an event.
    let now = uids(&world.pods(pods::NAMESPACE)?);
    ensure(now == before.pods && now.len() == COUNT, || {
        format!(
            "the {COUNT} pods are not those that there were: {:?}",
            now.symmetric_difference(&before.pods)
        )
    })?;
    let recorder = world.recorder()?;
    for change in recorder.since(before.mark, "pod") {
        let ours = change.object["metadata"]["namespace"] == pods::NAMESPACE;
        let goes = change.what == "DELETED" || !change.object["metadata"]["deletionTimestamp"].is_null();
        ensure(!(ours && goes), || format!("pod {} was evicted or deleted", change.name()))?;
    }
    let used: Vec<String> = world
        .pods(pods::NAMESPACE)?
        .iter()
        .filter_map(|pod| pod["spec"]["nodeName"].as_str().map(str::to_owned))
        .collect();
    for change in recorder.since(before.mark, "node") {
        let hurt = change.what == "DELETED" || change.object["spec"]["unschedulable"] == true;
        if hurt && used.iter().any(|node| node == change.name()) {
            bail!("node {}, which is in use, was cordoned or deleted", change.name());
        }
    }
    Ok(())
}

pub(super) fn silence(world: &mut World) -> Result<()> {
    // Four of these pods and the fifty leave less than one node free, so scale-down has no reason to evict.
    let load =
        json!({"containers": [{"name": "c", "image": "x:1", "resources": {"requests": {"cpu": "4"}}}]});
    pods::namespace(world, "load")?;
    // Change demand while BigFleet is down. The pods that fit on no existing node stay Pending.
    let before = before(world)?;
    world.kubectl.apply(&pods::deployment("load", "waiting", 2, &load).to_string())?;
    world.fleet()?.programs.0.clear();
    // An in-flight call may still arrive, and an in-flight drain may have cordoned its Node or may still
    // delete it. Nodes that exist and are not cordoned after this pause must stay untouched.
    world.pass(std::time::Duration::from_secs(3))?;
    let free = |node: &&Value| node["spec"]["unschedulable"] != true;
    let steady: BTreeSet<String> =
        world.kubectl.list(&["nodes"])?.iter().filter(free).map(|node| name(node).to_owned()).collect();
    let alone = world.recorder()?.mark();
    world.kubectl.run(&["scale", "deployment/waiting", "-n", "load", "--replicas=4"])?;
    let time = world.silence;
    world.pass(time)?;
    undisturbed(world, &before)?;
    for change in world.recorder()?.since(alone, "node") {
        let hurt = change.what == "DELETED" || change.object["spec"]["unschedulable"] == true;
        ensure(!(hurt && steady.contains(change.name())), || {
            format!("{} was cordoned or deleted though nobody of BigFleet runs", change.name())
        })?;
    }
    world.fleet()?.start()?;
    world.until_running("load", 4)?;
    world.until("the operator's session", |world| {
        let up = world.fleet()?.operator()?.metric("bigfleet_operator_session_up", &[])?;
        ensure(up == 1.0, || "it is down".to_owned())
    })?;
    // Wait for several roll-ups and cycles, which is longer than the shard needs to start a reclaim.
    world.pass(std::time::Duration::from_secs(25))?;
    undisturbed(world, &before)?;
    let nodes = world.kubectl.list(&["nodes", "-l", "bigfleet.lucy.sh/machine-id"])?;
    for pod in world.pods("load")?.iter().chain(&world.pods(pods::NAMESPACE)?) {
        let node = pod["spec"]["nodeName"].as_str().unwrap_or_default();
        let cordoned = nodes.iter().any(|n| name(n) == node && n["spec"]["unschedulable"] == true);
        ensure(!cordoned, || format!("{node}, on which {} runs, is being reclaimed", name(pod)))?;
    }
    world.kubectl.run(&["delete", "namespace", "load", "--wait=false"])?;
    Ok(())
}
