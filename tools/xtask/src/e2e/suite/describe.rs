//! The operator reports its results as Events on the pods.

use anyhow::{Context, Result};
use serde_json::json;

use super::super::fleet;
use super::super::kubectl::list;
use super::super::world::{World, ensure};
use super::pods;

const NAMESPACE: &str = "describe";

pub(super) fn run(world: &mut World) -> Result<()> {
    world.fleet()?.start()?;
    pods::namespace(world, NAMESPACE)?;
    let deployment = |name: &str, cpu: &str| {
        let container = json!({"name": "c", "image": "x:1", "resources": {"requests": {"cpu": cpu}}});
        pods::deployment(NAMESPACE, name, 1, &json!({"containers": [container]}))
    };
    world.kubectl.apply(&list(&[deployment("fits", "1"), deployment("typo", "500")]))?;
    let machine = world.until("the pod that fits to run", |world| {
        let pods = world.kubectl.list(&["pods", "-n", NAMESPACE, "-l", "app=fits"])?;
        let pod = pods.iter().find(|pod| pod["status"]["phase"] == "Running").context("it does not")?;
        let machine = pod["spec"]["nodeName"].as_str().and_then(|node| node.strip_prefix("node-"));
        Ok(machine.context("its node is not a machine's")?.to_owned())
    })?;
    until_described(world, "fits", &["Normal", &machine])?;
    until_described(world, "typo", &["Warning", "cpu", "500"])?;
    // The RBAC step expects this write.
    world.until("the operator to save what it learned of the instance type", |world| {
        world.kubectl.get(&["configmap", "bigfleet-operator-state", "-n", fleet::NAMESPACE])
    })?;
    world.kubectl.run(&["delete", "namespace", NAMESPACE, "--wait=false"])?;
    // A node with free capacity would keep the pod of a later step from getting a new machine.
    world.until("the machine's Node to go", |world| {
        let nodes = world.kubectl.list(&["nodes", "-l", "bigfleet.lucy.sh/machine-id"])?;
        ensure(nodes.is_empty(), || format!("{} are left", nodes.len()))
    })
}

/// Waits until `kubectl describe pod` shows an Event of BigFleet's that contains all of `words`.
fn until_described(world: &mut World, app: &str, words: &[&str]) -> Result<()> {
    world.until(&format!("an Event with {words:?} on the pod of {app}"), |world| {
        let text = world.kubectl.run(&["describe", "pod", "-n", NAMESPACE, "-l", &format!("app={app}")])?;
        let events = text.split_once("\nEvents:").map_or("", |(_, events)| events);
        let matches = |line: &str| line.contains("bigfleet") && words.iter().all(|word| line.contains(word));
        ensure(events.lines().any(matches), || format!("its Events are {events}"))
    })
}
