//! Capacity that is no longer needed is reclaimed.

use anyhow::Result;
use serde_json::Value;

use super::super::world::{World, ensure, name};
use super::pods;

pub(super) fn back_to_idle(world: &mut World) -> Result<()> {
    world.kubectl.run(&["delete", "deployments", "--all", "-n", pods::NAMESPACE])?;
    // The reclaim rate limit is at its default, so this releases one machine every ten seconds.
    world.until("every machine Idle, or a slot", |world| {
        let machines = world.fleet()?.ctl(&["machines"])?;
        let busy: Vec<(&Value, &Value)> = machines
            .iter()
            .filter(|m| m["state"] != "Idle" && m["state"] != "Speculative")
            .map(|m| (&m["id"], &m["state"]))
            .collect();
        ensure(!machines.is_empty() && busy.is_empty(), || format!("{busy:?}"))
    })?;
    world.until("no Node of BigFleet's and no UpcomingNode", |world| {
        let nodes = world.kubectl.list(&["nodes", "-l", "bigfleet.lucy.sh/machine-id"])?;
        let upcoming = world.kubectl.list(&["upcomingnodes"])?;
        let names: Vec<&str> = nodes.iter().chain(&upcoming).map(name).collect();
        ensure(names.is_empty(), || format!("{names:?} are left"))
    })?;
    let failed = world.fleet()?.ctl(&["machines", "--state", "Failed"])?;
    ensure(failed.is_empty(), || format!("machines failed: {failed:?}"))
}
