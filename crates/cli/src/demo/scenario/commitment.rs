//! `commitment`: two clusters share prepaid on-demand machines, and only what exceeds them goes to spot.

use anyhow::ensure;
use bigfleet_types::{CapacityType, MachineState};

use super::{Claim, Director};
use crate::demo::cluster::{Cluster, Tier};
use crate::demo::world::{COMMITTED_MACHINES, World, is_bought, state};

/// The machines that each of the two clusters adds.
const PEAK: u32 = 4;

/// A cluster's on-demand and spot machines, and the same in words.
fn bought(world: &World, cluster: &Cluster) -> ([u32; 2], String) {
    let machines = world.machines();
    let own = || {
        machines.iter().filter(|m| m.cluster == cluster.name() && state(m) == Some(MachineState::Configured))
    };
    let [on_demand, spot] = [CapacityType::OnDemand, CapacityType::Spot]
        .map(|kind| own().map(|m| u32::from(CapacityType::from_number(m.capacity_type) == Some(kind))).sum());
    ([on_demand, spot], format!("{} has {on_demand} on-demand and {spot} spot", cluster.name()))
}

pub(super) async fn play(director: &Director<'_>) -> anyhow::Result<Vec<Claim>> {
    let world = director.world;
    ensure!(world.has_commitment(), "scenario commitment: start the demo with --scenario commitment");
    let (first, second) = (world.cluster("cluster-b")?, world.cluster("cluster-c")?);
    let grow =
        |cluster: &Cluster, by: u32| director.scale(cluster, Tier::Batch, cluster.level(Tier::Batch) + by);
    let claim = |what, cluster, wanted| {
        let (counts, found) = bought(world, cluster);
        Claim::new(what, counts == wanted, found)
    };

    director.start_on_owned_machines().await?;
    let owned = world.machines().iter().filter(|machine| !is_bought(machine)).count();
    let free = u32::try_from(owned - world.clusters().iter().map(Cluster::nodes_needed).sum::<usize>())?;
    director.say(format!(
        "the fleet has prepaid {COMMITTED_MACHINES} on-demand machines; spot has the lower list price"
    ));
    grow(first, free)?;
    director.rest().await?;
    grow(first, PEAK)?;
    director.rest().await?;
    let mut claims = vec![claim("prepaid machines are taken before spot", first, [PEAK, 0])];

    director.say(format!("{} grows too, beyond what is left of the commitment", second.name()));
    grow(second, PEAK)?;
    director.rest().await?;
    let left = COMMITTED_MACHINES - PEAK;
    claims.push(claim("another cluster gets the rest, and then spot", second, [left, PEAK - left]));
    let is_used = async || Ok::<_, anyhow::Error>(world.commitment_told_by_shard().await? >= 1.0);
    while !is_used().await? {
        director.check_time("the shard reports the whole commitment as used")?;
        tokio::time::sleep(super::LOOK_EVERY).await;
    }
    director.say("the shard reports the whole commitment as used; the dashboard's Cost screen shows it");
    Ok(claims)
}
