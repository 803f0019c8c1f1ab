//! `day`: traffic rises, and machines are bought for the Pending pods. Then it falls, the remaining pods are moved
//! onto fewer nodes, and the bill falls.

use std::time::Duration;

use super::{Director, declared};
use crate::demo::cluster::{Cluster, Tier};
use crate::demo::world::World;

/// The time that a viewer gets to look at each state.
const LOOK: Duration = Duration::from_secs(3);

/// The levels of each step. The evening needs a few more machines than are owned by default.
type Step = &'static [(&'static str, Tier, u32)];
const MORNING: Step = &[("cluster-a", Tier::Production, 28), ("cluster-b", Tier::Production, 8)];
const PEAK: Step = &[("cluster-c", Tier::Critical, 8)];
const EVENING: Step = &[
    ("cluster-a", Tier::Production, 23),
    ("cluster-b", Tier::Production, 5),
    ("cluster-c", Tier::Critical, 4),
];

pub(super) async fn play(director: &Director<'_>) -> anyhow::Result<()> {
    let world = director.world;
    world.reset()?;
    director.say("the pods of new Deployments are Pending, so machines are added");
    director.until("every pod runs", || world.at_rest()).await?;
    director.say(format!("{} pods run on {} nodes", pods(world), nodes(world)));

    step(director, MORNING, "traffic rises; idle machines are used first, then the cheapest are bought")
        .await?;
    director.until("every pod runs", || world.at_rest()).await?;
    step(director, PEAK, "interrupting checkout costs $16, which counts against spot machines").await?;
    director.until("every pod runs", || world.at_rest()).await?;
    let (peak_nodes, peak) = (nodes(world), dollars(director).await?);
    director
        .say(format!("at the peak, {} pods run on {peak_nodes} nodes for ${peak:.2} an hour", pods(world)));

    let evicted_before = evicted(world);
    step(director, EVENING, "traffic falls, and leaves many nodes partly used").await?;
    director.until("a pod is evicted", || evicted(world) > evicted_before || world.is_consolidated()).await?;
    director.say("consolidating: pods are evicted, and recreated on the nodes that stay");
    director.until("the spare nodes are gone", || world.is_consolidated()).await?;
    let (remaining, now) = (nodes(world), dollars(director).await?);
    director.say(format!(
        "after {} evictions, {} pods run on {remaining} nodes for ${now:.2} an hour",
        evicted(world) - evicted_before,
        pods(world)
    ));
    director.say(format!(
        "saving: ${:.2} an hour against keeping the peak's {peak_nodes} nodes, at simulated prices",
        peak - now
    ));
    Ok(())
}

async fn step(director: &Director<'_>, step: Step, narration: &str) -> anyhow::Result<()> {
    tokio::time::sleep(LOOK).await;
    for (cluster, tier, level) in step {
        director.scale(director.world.cluster(cluster)?, *tier, *level)?;
    }
    director.say(narration);
    Ok(())
}

/// The fleet's hourly cost by the shard's metrics.
async fn dollars(director: &Director<'_>) -> anyhow::Result<f64> {
    let control = director.world.control();
    director.until("the provider answers", || !control.is_broken()).await?;
    director.dollars_told_by_shard(declared(&director.list().await?)).await
}

fn pods(world: &World) -> usize {
    world.clusters().iter().map(Cluster::pods_wanted).sum()
}

fn nodes(world: &World) -> usize {
    world.clusters().iter().map(|cluster| cluster.memory().view().nodes.len()).sum()
}

fn evicted(world: &World) -> u64 {
    world.clusters().iter().map(|cluster| cluster.memory().view().disruptions.evicted).sum()
}
