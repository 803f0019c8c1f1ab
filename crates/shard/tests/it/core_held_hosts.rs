//! Demand that arrives while a restarted shard holds its Idle hosts for a cluster that has not reconnected.

use bigfleet_types::Machine;
use bigfleet_types::MachineState::{Configured, Idle, Speculative};

use crate::core_coordinated::Coordinated;
use crate::core_model::{Op, bound, gpu, id, need};

/// Connects cluster `a`, which has a node on each of these machines.
fn report_nodes(shard: &mut Coordinated, machines: &[&str]) {
    let session = shard.connect("a");
    shard.send_evidence(session, machines);
    shard.rollup("a", vec![need(1000, machines.len().try_into().unwrap())]);
    shard.wait(2);
}

/// Machine `held` of cluster `a` became Idle after the shard's last write. Cluster `b` reconnects first, with demand.
fn restarted_with(other: Machine) -> Coordinated {
    let [kept, held] = ["kept", "held"].map(|name| bound(name, Configured, "a", &need(1000, 2)));
    let mut shard = Coordinated::new([kept, held, other]);
    report_nodes(&mut shard, &["kept", "held"]);
    shard.wait(30);
    shard.model.machines.insert(id("held"), gpu("held", Idle));
    let mut shard = shard.restart();
    shard.rollup("b", vec![need(1000, 1)]);
    shard
}

fn creates_configures_drains(shard: &Coordinated) -> [usize; 3] {
    [Op::Create, Op::Configure, Op::Drain].map(|op| shard.calls(op))
}

#[test]
fn nothing_is_bought_in_place_of_a_host_that_is_held_until_a_cluster_reconnects() {
    let mut shard = restarted_with(gpu("slot", Speculative));
    shard.wait(30);
    report_nodes(&mut shard, &["kept"]);
    assert_eq!((creates_configures_drains(&shard), shard.state("held")), ([0, 1, 0], Configured));
}

#[test]
fn nothing_is_preempted_in_place_of_a_host_that_is_held_until_a_cluster_reconnects() {
    let mut shard = restarted_with(bound("victim", Configured, "c", &need(1, 1)));
    shard.rollup("c", vec![need(1, 1)]);
    shard.wait(30);
    report_nodes(&mut shard, &["kept"]);
    assert_eq!((creates_configures_drains(&shard), shard.state("held")), ([0, 1, 0], Configured));
}

#[test]
fn demand_beyond_the_held_hosts_gets_a_machine_as_soon_as_the_cluster_reconnects() {
    let mut shard = restarted_with(gpu("slot", Speculative));
    shard.rollup("b", vec![need(1000, 2)]);
    report_nodes(&mut shard, &["kept"]);
    assert_eq!((creates_configures_drains(&shard), shard.state("slot")), ([1, 2, 0], Configured));
}

#[test]
fn a_cluster_that_stays_silent_delays_the_purchases_of_others_by_a_minute() {
    let mut shard = restarted_with(gpu("slot", Speculative));
    shard.wait(55);
    assert_eq!(creates_configures_drains(&shard), [0, 0, 0]);
    assert!(shard.causes().contains("the wait ends a minute after the start"), "{}", shard.causes());
    shard.wait(15);
    assert_eq!((shard.state("slot"), shard.state("held")), (Configured, Idle));
}
