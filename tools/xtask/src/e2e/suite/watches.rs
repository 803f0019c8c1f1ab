//! Watches that break and cannot resume from their resource version.

use anyhow::{Context, Result};
use rustix::process::Signal;
use serde_json::json;

use super::super::fleet::CLUSTER;
use super::super::world::{World, ensure};
use super::{away, pods, rights};

/// Checks that the operator relists, without a dip in demand, when its watch cannot resume.
///
/// While the operator is suspended, requests are created and deleted, the API server restarts and etcd is
/// compacted.
pub(super) fn compaction(world: &mut World) -> Result<()> {
    // On a busy machine the API server can be down for longer than the Lease duration, and a program that
    // loses its Lease exits. The operator must survive here, so it runs without leader election.
    world.fleet()?.stop_cluster_side()?;
    let shard = world.fleet()?.shard_addr();
    world.fleet()?.start_operator(&shard, &["--leader-elect=false"], true)?;
    story(world)?;
    world.fleet()?.stop_cluster_side()?;
    world.fleet()?.start()
}

fn story(world: &mut World) -> Result<()> {
    let before = away::before(world)?;
    let request = |name: &str, cpu: &str| {
        json!({"apiVersion": "bigfleet.lucy.sh/v1alpha1", "kind": "CapacityRequest",
               "metadata": {"name": name, "namespace": "default"}, "spec": {"priority": 7, "resources": {"cpu": cpu}}})
    };
    world.kubectl.apply(&request("goes", "1").to_string())?;
    world.until("the shard to know of the first request", |world| {
        ensure(cpu_rows(world)? == 1, || "it does not".to_owned())
    })?;
    let lists = lists(world)?;
    world.fleet()?.operator()?.process.signal(Signal::STOP)?;
    let result = miss(world, &request);
    world.fleet()?.operator()?.process.signal(Signal::CONT)?;
    result?;
    world.until("the new request to be acknowledged", |world| {
        let comes = world.kubectl.get(&["cr", "comes", "-n", "default"])?;
        ensure(comes["status"]["phase"] == "Acknowledged", || format!("it is {}", comes["status"]))
    })?;
    // The operator must notice that its watch cannot resume.
    world.until("the operator to read the requests again", |world| {
        ensure(self::lists(world)? > lists, || "it has not listed them since".to_owned())
    })?;
    away::undisturbed(world, &before)?;
    world.kubectl.run(&["delete", "cr", "comes", "-n", "default"])?;
    world.until("the shard to know that both are gone", |world| {
        ensure(cpu_rows(world)? == 0, || "it does not".to_owned())
    })?;
    away::undisturbed(world, &before)
}

fn miss(world: &mut World, request: &impl Fn(&str, &str) -> serde_json::Value) -> Result<()> {
    // Break the watches first. Otherwise the events would be buffered in the suspended operator's socket, and
    // it could resume from the last one.
    world.plane.stop_api_server()?;
    world.plane.start_api_server()?;
    world.kubectl.run(&["delete", "cr", "goes", "-n", "default"])?;
    world.kubectl.apply(&request("comes", "2").to_string())?;
    // The restart clears the API server's watch cache, and the compaction removes the history from etcd.
    world.plane.stop_api_server()?;
    world.plane.start_api_server()?;
    world.kubectl.run(&["annotate", "cr", "comes", "-n", "default", "touched=yes"])?;
    world.plane.compact().context("compaction")?;
    // Wait until the pods are back in their earlier state before checking anything.
    world.until_running(pods::NAMESPACE, pods::COUNT)?;
    Ok(())
}

/// Counts the Needs with the priority that only this step uses.
fn cpu_rows(world: &mut World) -> Result<usize> {
    let needs = world.fleet()?.ctl(&["needs", "--cluster", CLUSTER])?;
    Ok(needs.iter().filter(|need| need["priority"] == 7).count())
}

/// How often operators have listed all requests.
fn lists(world: &World) -> Result<usize> {
    let asked = rights::requests(world)?;
    let lists = rights::asked_by(&asked, "bigfleet-operator")
        .filter(|r| r["verb"] == "list" && r["objectRef"]["resource"] == "capacityrequests");
    Ok(lists.count())
}
