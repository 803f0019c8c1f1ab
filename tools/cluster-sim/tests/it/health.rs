//! Broken nodes are replaced, but not all at once.

use std::time::Duration;

use bigfleet_cluster_sim::{Call, Event, MachineClass, Settings, Workload};
use bigfleet_types::MachineState;

use crate::harness::Sim;

/// A cluster in which each of `count` nodes holds one pod.
fn full_nodes(count: u32) -> (Sim, Vec<String>) {
    let mut sim = Sim::on(&[MachineClass { count: 24, ..MachineClass::default() }]);
    sim.run(&Workload::deployment("web", count, "7"), count.try_into().unwrap());
    let nodes = sim.world.nodes(0);
    (sim, nodes)
}

/// Machines cost more in zone-b than in zone-a.
fn two_zones() -> Vec<MachineClass> {
    let other = MachineClass {
        zones: vec!["zone-b".to_owned()],
        ..MachineClass::new("expensive", 4, "8", "32Gi", 0.5)
    };
    vec![MachineClass::default(), other]
}

fn drains(sim: &Sim) -> usize {
    sim.count(|event| matches!(event, Event::Called { call: Call::Drain, .. }))
}

#[test]
fn a_dead_node_is_replaced_and_released() {
    let (mut sim, nodes) = full_nodes(2);
    sim.kill_kubelet(&nodes[0]);
    sim.wait(400);
    sim.expect("running==2 machines==3");
    sim.wait(1200);
    sim.expect("running==2 machines==2 joins==3");
}

#[test]
fn the_pod_of_a_stateful_set_on_a_dead_node_runs_again() {
    let mut sim = Sim::new();
    sim.run(&Workload::stateful_set("db", 2, "7"), 2);
    let node = sim.world.nodes(0).remove(0);
    sim.kill_kubelet(&node);
    sim.wait(2400);
    sim.expect("running==2 machines==2");
}

#[test]
fn a_deleted_node_is_replaced_and_its_machine_released() {
    let (mut sim, nodes) = full_nodes(2);
    sim.kubectl(&format!("delete node {}", nodes[0]));
    sim.wait(100);
    sim.expect("running==2 machines==3");
    sim.wait(700);
    sim.expect("running==2 machines==2 joins==3");
}

#[test]
fn a_machine_that_never_joins_is_replaced_and_not_used_again() {
    let mut sim = Sim::new();
    sim.world.fail_joins(1);
    sim.apply(&Workload::deployment("web", 2, "1"));
    sim.wait(500);
    sim.expect("pending==2 creates==1");
    sim.wait(300);
    sim.expect("running==2 machines==1 creates==2");
}

#[test]
fn machines_that_never_join_are_bought_at_a_falling_rate() {
    let mut sim = Sim::new();
    sim.world.fail_joins(u32::MAX);
    sim.apply(&Workload::deployment("web", 1, "1"));
    sim.wait(4 * 3600);
    // Two attempts, then retries after 5, 10, 20, 40 and 60 minutes, each of which takes ten minutes to fail.
    sim.expect("pending==1 untold==0 machines<=1 creates<=8");
}

#[test]
fn a_pod_is_told_why_its_machines_fail_and_runs_once_they_join() {
    let mut sim = Sim::new();
    sim.world.fail_configures(Some("the boot hook exited with 1"));
    sim.apply(&Workload::deployment("web", 1, "1"));
    sim.wait(60);
    sim.expect("pending==1 creates<=5");
    assert!(sim.warnings("web").contains("the boot hook exited with 1"), "{}", sim.warnings("web"));
    sim.world.fail_configures(None);
    sim.until(180, |world| world.running(0) == 1);
}

#[test]
fn a_node_cordoned_by_a_user_offers_no_room_and_stays_cordoned() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("web", 2, "1"), 2);
    let node = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("cordon {node}"));
    sim.kubectl("rollout restart deployment web");
    sim.wait(1800);
    sim.expect("running==2 pending==0 machines==2 cordoned==1 evictions==0");
    assert_ne!(sim.world.node_of(0, "web"), Some(node));
}

#[test]
fn a_node_that_recovers_within_minutes_is_kept() {
    let (mut sim, nodes) = full_nodes(2);
    sim.kill_kubelet(&nodes[0]);
    sim.wait(200);
    sim.kubectl(&format!("annotate node {} bigfleet-e2e/kubelet-off-", nodes[0]));
    sim.wait(1200);
    sim.expect("running==2 creates==2 evictions==0");
}

#[test]
fn no_machine_is_released_during_a_mass_failure() {
    let (mut sim, nodes) = full_nodes(8);
    nodes[..5].iter().for_each(|node| sim.kill_kubelet(node));
    sim.wait(360);
    // Five replacement pods have just appeared; purchases are limited to one machine in ten seconds.
    sim.expect("creates<=10");
    sim.wait(1800);
    assert!(sim.world.placement_stats(0).unwrap().mass_failure);
    assert_eq!(drains(&sim), 0);
    for node in &nodes[..5] {
        sim.kubectl(&format!("annotate node {node} bigfleet-e2e/kubelet-off-"));
    }
    sim.wait(600);
    assert!(!sim.world.placement_stats(0).unwrap().mass_failure);
    sim.expect("running==8 machines==8 killed==0");
}

#[test]
fn nodes_left_behind_by_scale_down_are_not_a_mass_failure() {
    let (mut sim, _) = full_nodes(8);
    sim.kubectl("scale deployment web --replicas=2");
    sim.wait(1200);
    sim.expect("machines==2");
    let node = sim.world.nodes(0).remove(0);
    sim.kill_kubelet(&node);
    sim.wait(1600);
    assert_eq!(drains(&sim), 7);
    sim.expect("running==2 machines==2");
}

#[test]
fn a_failed_configure_does_not_abandon_the_other_machines_of_its_zone() {
    let (fleet, boot_time) = (two_zones(), Duration::from_secs(90));
    let mut sim = Sim::with(Settings { fleet, boot_time, ..Settings::default() });
    sim.apply(&Workload::deployment("web", 3, "5"));
    sim.wait(20);
    sim.world.fail_configures(Some("interrupted by a restart of the provider"));
    sim.kubectl("scale deployment web --replicas=4");
    sim.until(60, |world| world.provider_machines().any(|machine| machine.state == MachineState::Failed));
    sim.world.fail_configures(None);
    sim.wait(300);
    sim.expect("running==4 creates==5");
}

#[test]
fn a_spot_host_that_is_taken_back_does_not_count_against_its_zone() {
    let spot =
        MachineClass { capacity_type: "spot".to_owned(), ..MachineClass::new("spot", 1, "8", "32Gi", 0.1) };
    let mut sim = Sim::on(&[vec![spot], two_zones()].concat());
    sim.run(&Workload::deployment("web", 1, "5"), 1);
    let node = sim.world.nodes(0).remove(0);
    sim.world.lose_host(&node);
    sim.kubectl(&format!("delete node {node}"));
    sim.wait(150);
    sim.expect("running==1 creates==2");
    assert!(
        sim.world.provider_machines().all(|machine| machine.host.is_none() || &*machine.zone == "zone-a")
    );
}

#[test]
fn deleting_the_working_nodes_of_failed_machines_does_not_count_against_their_zone() {
    let mut sim = Sim::on(&two_zones());
    sim.run(&Workload::deployment("web", 3, "5"), 3);
    let nodes = sim.world.nodes(0);
    nodes.iter().for_each(|node| sim.world.fail_machine(node, "the health check timed out"));
    sim.wait(20);
    nodes.iter().for_each(|node| sim.kubectl(&format!("delete node {node}")));
    sim.wait(300);
    sim.expect("running==3 creates==6");
    let bought = sim.world.provider_machines().filter(|machine| machine.state == MachineState::Configured);
    assert_eq!(Vec::from_iter(bought.map(|machine| &*machine.zone)), ["zone-a"; 3]);
}
