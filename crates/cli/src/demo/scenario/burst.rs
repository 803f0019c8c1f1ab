//! `burst`: the racks fill first, the cheaper cloud takes the peak and fails, the other takes over, and the cloud
//! machines go first in the evening.

use anyhow::{Context as _, ensure};
use bigfleet_types::{MachineState, provider};

use super::{Claim, Director};
use crate::demo::cluster::{Cluster, MOST_LEVELS, Tier};
use crate::demo::providers::{CLOUDS, FAILOVER_AFTER, RACKS};
use crate::demo::world::{World, is_bought, state};

/// The machines that each cloud has to add.
const PEAK: u32 = 4;

/// The Configured machines of the racks and of each cloud, and the same in words.
fn in_use(world: &World) -> ([usize; 3], String) {
    let (machines, names) = (world.machines(), [RACKS, CLOUDS[0], CLOUDS[1]]);
    let configured = || machines.iter().filter(|m| state(m) == Some(MachineState::Configured));
    let counts = names.map(|name| configured().filter(|m| provider::bare_id(name, &m.id).is_some()).count());
    (
        counts,
        Vec::from_iter(names.iter().zip(counts).map(|(name, count)| format!("{name} {count}"))).join(", "),
    )
}

pub(super) async fn play(director: &Director<'_>) -> anyhow::Result<Vec<Claim>> {
    let (world, [cheaper, other], peak) = (director.world, CLOUDS, PEAK as usize);
    let failing =
        world.control_of(cheaper).context("scenario burst: start the demo with --scenario burst")?;
    let (cluster, mut claims) = (world.cluster("cluster-b")?, Vec::new());
    let mut expect = |what, wanted| {
        let (counts, found) = in_use(world);
        claims.push(Claim::new(what, counts == wanted, found));
    };

    director.start_on_owned_machines().await?;
    let racks = world.machines().iter().filter(|machine| !is_bought(machine)).count();
    let needed: usize = world.clusters().iter().map(Cluster::nodes_needed).sum();
    let free = u32::try_from(racks - needed)?;
    ensure!(
        free + 2 * PEAK <= MOST_LEVELS,
        "scenario burst: cannot fill {racks} owned machines; lower --onprem"
    );
    director.say("morning: the racks have room");
    director.scale(cluster, Tier::Production, free)?;
    director.rest().await?;
    expect("the racks fill first", [racks, 0, 0]);

    director.say(format!("noon: the racks are full, and {cheaper} has the cheapest machines"));
    director.scale(cluster, Tier::Production, free + PEAK)?;
    director.rest().await?;
    expect("the cheaper cloud takes the peak", [racks, peak, 0]);

    let seconds = FAILOVER_AFTER.as_secs();
    director.say(format!(
        "{cheaper} stops answering; after {seconds} s (60 s in a real shard), demand goes to {other}"
    ));
    failing.break_provider();
    director.scale(cluster, Tier::Production, free + 2 * PEAK)?;
    director.rest().await?;
    expect("the other cloud takes over, and the failed one keeps its nodes", [racks, peak, peak]);

    director.say(format!("evening: {cheaper} answers again, and demand falls to what the racks can hold"));
    failing.heal();
    let since = world.audit()?.len();
    director.scale(cluster, Tier::Production, free)?;
    let is_over = || (world.is_consolidated() && in_use(world).0[1..] == [0, 0]).then_some(());
    director.wait("no cloud machine is left", is_over, || in_use(world).1).await?;
    let audit = world.audit()?;
    let released =
        audit[since..].iter().filter(|entry| entry.kind == "Reclaim" && entry.outcome == "success");
    let (owned, bought): (Vec<_>, Vec<_>) =
        released.partition(|entry| provider::bare_id(RACKS, &entry.machine).is_some());
    let found = format!("released {} of the clouds and {} of the racks", bought.len(), owned.len());
    claims.push(Claim::new("the cloud machines go first", owned.is_empty(), found));
    let lost: u64 =
        world.clusters().iter().map(|cluster| cluster.memory().view().disruptions.node_lost).sum();
    claims.push(Claim::new("no pod is lost with its node", lost == 0, format!("{lost} lost")));
    Ok(claims)
}
