//! Measures the cost of a set of workloads after the scheduler has placed them.

use anyhow::Result;

use crate::class::MachineClass;
use crate::history::{Call, Event};
use crate::settings::Settings;
use crate::time::seconds;
use crate::workload::Workload;
use crate::world::World;

/// The result of [`schedule_workloads`].
#[derive(Debug, Clone, PartialEq)]
pub struct Scheduled {
    /// The number of running pods.
    pub running: usize,
    /// The number of Pending pods.
    pub pending: usize,
    /// The number of purchase rounds. A round includes all machines bound before its first one can be Ready.
    pub rounds: u32,
    /// Machines bound to the cluster.
    pub machines: usize,
    /// The total cost of those machines, in dollars per hour.
    pub cost_per_hour: f64,
}

/// Applies workloads to an empty cluster and runs until every pod runs, or for 30 virtual minutes. The result is taken
/// at that moment, before any consolidation.
///
/// # Errors
/// A machine class or workload is invalid, or BigFleet showed a defect.
pub fn schedule_workloads(fleet: &[MachineClass], workloads: &[Workload], seed: u64) -> Result<Scheduled> {
    // Longer than the shard takes to bind one decision's machines, so that one decision is one round.
    let boot_time = seconds(60);
    let mut world =
        World::new(Settings { seed, fleet: fleet.to_vec(), boot_time, trace: false, ..Settings::default() })?;
    // A merge may begin before the last pod runs, and its purchase would count as a round.
    world.set_disruption_file("evictionCost: 1000000")?;
    world.start_all();
    world.run_for(seconds(4))?;
    world.apply(0, &workloads.iter().flat_map(Workload::manifests).collect::<Vec<_>>())?;
    for _ in 0..360 {
        world.run_for(seconds(5))?;
        if world.pending_pods(0).next().is_none() {
            break;
        }
    }
    world.expect(0, "")?;
    let (mut rounds, mut began) = (0, None);
    for entry in world.history() {
        let is_purchase = matches!(entry.event, Event::Called { call: Call::Configure, .. });
        if is_purchase && began.is_none_or(|at| entry.at >= at + boot_time) {
            (rounds, began) = (rounds + 1, Some(entry.at));
        }
    }
    Ok(Scheduled {
        running: world.running(0),
        pending: world.pending_pods(0).count(),
        rounds,
        machines: world.provider.bound_to(0).count(),
        cost_per_hour: world.cost(0),
    })
}
