//! A second process starts with the id of a running shard, and with a disk of its own.

use super::fleet::{Fleet, NO_REBALANCING, Shard, Supply};

/// Both shards, and a second `shard-a` that the coordinator has refused.
fn with_twin(zones: &[(&str, u32)], quota: u32) -> (Fleet, [Shard; 2], Shard) {
    let mut fleet = Fleet::start(Supply::Cloud, zones, NO_REBALANCING);
    // A shard that misses three reports counts as stopped, which must not happen on a slow machine.
    fleet.link.retain(|flag| !flag.contains("heartbeat"));
    fleet.link.push("--coordinator-heartbeat-interval=2s".to_owned());
    let shards = fleet.two_shards(quota);
    let mut twin = fleet.process("twin", "shard-a", &[]);
    twin.start();
    twin.wait_for("superseded", 1);
    (fleet, shards, twin)
}

#[test]
fn of_two_processes_with_one_id_only_the_first_buys() {
    let (fleet, [a, _b], twin) = with_twin(&[("a", 60), ("b", 10)], 20);
    let _clusters = [fleet.cluster(&twin, "batch", 20, 1000), fleet.cluster(&a, "web", 20, 1000)];
    fleet.served("web", 20);
    a.run_some_cycles();
    assert_eq!((fleet.bought("ab"), a.metric("superseded"), twin.metric("superseded")), (20, 0.0, 1.0));
}

#[test]
fn a_second_process_that_has_stopped_does_not_lock_the_shard_out() {
    let (fleet, [a, _b], twin) = with_twin(&[("a", 5), ("b", 5), ("c", 10)], 0);
    drop(twin);
    let _web = fleet.cluster(&a, "web", 15, 1000);
    fleet.assign("shard-a", "c");
    fleet.served("web", 15);
}
