//! Kills the shard and the provider with SIGKILL while demand changes.
//!
//! Both are child processes with durable directories and fixed addresses. Three clusters with the real
//! operator in `pods` mode run in this process ([`world`]), and the provider's boot command makes their nodes join
//! and leave. Two clusters compete for one machine type, which one of them gradually loses to the other. At
//! random points a program is killed and restarted. Then demand stops changing, and the settled fleet is
//! compared with it. Finally each program is killed once more, which must change nothing.
//!
//! `BIGFLEET_KILL9_POINTS` sets the number of kill points (default 5). `BIGFLEET_KILL9_SEED` reproduces a
//! run's random choices.

mod demand;
mod fleet;
mod ledger;
mod programs;
mod settled;
mod world;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bigfleet_types::chance::{Rng as _, Seeded};

use fleet::{Fleet, Victim};

/// The default number of kill points.
const POINTS: u64 = 5;

pub(crate) fn from_environment(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{name}={text} is no number")))
}

pub(crate) fn some_seed() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    u64::from(now.subsec_nanos()) ^ now.as_secs() ^ u64::from(std::process::id())
}

fn millis(chance: &mut Seeded, least: u64, most: u64) -> Duration {
    Duration::from_millis(least + chance.below(most - least))
}

/// Kills the shard and the provider at random points, with drains by Reclaim and by Preempt.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn the_fleet_survives_kills_while_demand_moves() {
    let points = from_environment("BIGFLEET_KILL9_POINTS").unwrap_or(POINTS);
    let seed = from_environment("BIGFLEET_KILL9_SEED").unwrap_or_else(some_seed);
    println!("kill9: {points} points, BIGFLEET_KILL9_SEED={seed}");
    let mut chance = Seeded::new(seed);
    let mut fleet = Fleet::start(points, seed).await;
    fleet.settle("before anything is wanted urgently").await;
    let moving = fleet.move_demand(seed ^ 1);
    for point in 1..=points {
        // So that some kills hit a preemption.
        fleet.urge();
        if point % 2 == 1 {
            // The operator collects pending pods for up to five seconds, so most random moments find nothing under way.
            fleet.until_a_machine_changes().await;
            tokio::time::sleep(millis(&mut chance, 0, 1000)).await;
        } else {
            tokio::time::sleep(millis(&mut chance, 300, 2500)).await;
        }
        let victim = match chance.below(5) {
            0 | 1 => Victim::Shard,
            2 | 3 => Victim::Provider,
            _ => Victim::Both,
        };
        let down = millis(&mut chance, 0, 1200);
        println!("kill9: point {point} of {points}: {victim:?}, down for {down:?}; {}", fleet.summary());
        fleet.kill(victim);
        tokio::time::sleep(down).await;
        fleet.restart(victim);
    }
    tokio::time::sleep(millis(&mut chance, 300, 1500)).await;
    moving.hold().await;
    println!("kill9: demand is held; {}", fleet.summary());

    fleet.settle("after the kills").await;
    fleet.check_history();
    // Remove the nodes of Failed hosts, as their owner would. Their pods then need other machines.
    fleet.clear_failed_hosts().await;
    fleet.settle("after the broken hosts were taken away").await;
    fleet.check_purchases();

    let before = fleet.standing().await;
    for victim in [Victim::Shard, Victim::Provider, Victim::Both] {
        fleet.kill(victim);
        tokio::time::sleep(millis(&mut chance, 0, 500)).await;
        fleet.restart(victim);
        fleet.settle(&format!("after a kill of {victim:?} at rest")).await;
        fleet.some_cycles().await;
        let after = fleet.standing().await;
        assert_eq!(after, before, "a kill of {victim:?} changed a fleet at rest ({})", fleet.story());
    }
    println!("kill9: {}", fleet.summary());
    fleet.stop().await;
}
