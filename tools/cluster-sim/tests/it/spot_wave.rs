//! The pods of a node with a deadline get their machines at the notice, and only once.

use std::time::Duration;

use bigfleet_cluster_sim::{MachineClass, Process, Workload};
use serde_json::json;

use crate::disruption_kit::{install_on, is_launch, large, machines};
use crate::harness::{HOSTNAME, Sim, ZONE};

/// Announces the interruption of the six nodes of a workload. A boot takes 40 seconds.
fn announce_wave(workload: &Workload) -> (Sim, Vec<String>) {
    let zones = ["zone-a", "zone-b", "zone-c"].map(str::to_owned).to_vec();
    let class = MachineClass { capacity_type: "spot".to_owned(), zones, ..machines() };
    let mut sim = install_on(class, Duration::from_secs(40), &json!({}));
    sim.run(workload, 6);
    sim.wait(30);
    let nodes = sim.world.nodes(0);
    assert_eq!((nodes.len(), sim.count(is_launch)), (6, 6));
    nodes.iter().for_each(|node| sim.world.announce_interruption(node));
    (sim, nodes)
}

#[track_caller]
fn expect_no_loss(mut sim: Sim, nodes: &[String]) {
    assert!(!nodes.iter().any(|node| sim.world.has_pods(0, node)));
    sim.wait(600);
    sim.expect("running==6 machines==6 killed==0 evictions==6");
    assert_eq!(sim.count(is_launch), 12);
}

#[test]
fn machines_are_bought_together_although_a_budget_allows_one_eviction_at_a_time() {
    let stateful = Workload::stateful_set("web", 6, "6").annotation("kubelet.example/stops-in", "3s");
    let small = Workload::deployment("web", 6, "1").anti_affinity(HOSTNAME, "web");
    for workload in [large("web", 6), large("web", 6).spread(ZONE), stateful.zonal_volumes(), small] {
        let (mut sim, nodes) = announce_wave(&workload.budget(1));
        sim.wait(20);
        assert_eq!(sim.count(is_launch), 12);
        sim.wait(100);
        expect_no_loss(sim, &nodes);
    }
}

#[test]
fn pods_that_are_evicted_at_once_get_no_second_machine() {
    for workload in [Workload::deployment("web", 6, "6"), Workload::stateful_set("web", 6, "6")] {
        let (mut sim, nodes) = announce_wave(&workload);
        sim.wait(20);
        assert_eq!(sim.count(is_launch), 12);
        sim.wait(100);
        expect_no_loss(sim, &nodes);
    }
}

#[test]
fn a_restart_during_the_warning_neither_drops_nor_doubles_the_demand() {
    for process in [Process::Operator(0), Process::Shard] {
        let (mut sim, nodes) = announce_wave(&large("web", 6).budget(1));
        sim.wait(20);
        sim.restart(process);
        sim.wait(95);
        expect_no_loss(sim, &nodes);
    }
}

#[test]
fn nothing_is_bought_for_pods_that_fit_elsewhere_or_have_no_controller() {
    let class = MachineClass { capacity_type: "spot".to_owned(), ..machines() };
    let mut sim = install_on(class, Duration::from_secs(40), &json!({}));
    sim.run(&Workload::bare_pod("alone", "6"), 1);
    sim.run(&Workload::deployment("small", 1, "1").budget(0), 2);
    let old = sim.world.nodes(0);
    sim.run(&large("web", 1), 3);
    sim.world.announce_interruption(&old[0]);
    sim.wait(120);
    assert_eq!(sim.count(is_launch), 2);
}

#[test]
fn the_notice_for_an_on_demand_host_counts_too() {
    let mut sim = install_on(machines(), Duration::from_secs(40), &json!({}));
    sim.run(&large("web", 2).budget(1), 2);
    sim.wait(30);
    let nodes = sim.world.nodes(0);
    nodes.iter().for_each(|node| sim.world.announce_interruption(node));
    sim.reach(120, "evictions==2 running==2");
    assert_eq!(sim.count(is_launch), 4);
}
