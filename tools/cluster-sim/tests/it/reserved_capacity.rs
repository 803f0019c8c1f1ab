//! Clusters share a capacity reservation, whose hosts are launched for one cluster each.

use bigfleet_cluster_sim::{MachineClass, Settings, Workload, World};
use bigfleet_types::{MachineState, keys};

use crate::disruption_kit::{are_replaced, is_eviction, node_uids};
use crate::harness::Sim;

const FOUR: &str = "reservations: [{name: gpus, machines: 4, dollarsPerHour: 40}]";

/// The provider offers more slots than the reservation has room for, as it does when it cannot know the size.
fn shared(policy: &str) -> Sim {
    let class = MachineClass {
        capacity_type: "reserved".to_owned(),
        labels: [(keys::SINGLE_USE.to_owned(), "true".to_owned())].into(),
        ..MachineClass::new("gpu", 12, "8", "32Gi", 0.0)
    };
    let mut sim = Sim::with(Settings { fleet: vec![class], clusters: 2, ..Settings::default() });
    sim.set_policy(policy);
    sim
}

fn training(replicas: u32, priority: i32) -> Workload {
    Workload::deployment("training", replicas, "7").priority(priority)
}

fn hosts(world: &World) -> usize {
    let has_host = |state| {
        matches!(state, MachineState::Configuring | MachineState::Configured | MachineState::Draining)
    };
    world.provider_machines().filter(|machine| has_host(machine.state)).count()
}

/// Waits, and checks every second that the reservation is not exceeded.
fn wait(sim: &mut Sim, seconds: u64) {
    for _ in 0..seconds {
        sim.wait(1);
        assert!(hosts(&sim.world) <= 4);
    }
}

#[test]
fn a_reservation_goes_to_the_higher_priority_and_comes_back() {
    let mut sim = shared(FOUR);
    sim.apply(&training(5, 0));
    wait(&mut sim, 300);
    sim.expect("running==4 pending==1");
    assert!(sim.warnings("training").contains("all 4 machines of the reservation gpus"));
    sim.apply_in(1, &training(3, 1_000_000_000));
    wait(&mut sim, 1200);
    sim.expect_in(1, "running==3");
    assert_eq!(sim.count(is_eviction), 3);
    sim.apply_in(1, &training(0, 1_000_000_000));
    wait(&mut sim, 1200);
    sim.expect("running==4");
}

#[test]
fn a_floor_holds_against_a_higher_priority_whichever_comes_first() {
    for order in [[0, 1], [1, 0]] {
        let mut sim = shared(&format!("{FOUR}\nclusters: {{c0: {{floor: {{machines: 1}}}}}}"));
        for cluster in order {
            sim.apply_in(cluster, &training(4, [0, 1_000_000_000][cluster]));
            wait(&mut sim, 1800);
        }
        sim.expect("running==1");
        sim.expect_in(1, "running==3");
        assert_eq!(sim.count(is_eviction), [3, 1][order[0]]);
    }
}

#[test]
fn a_protected_pod_keeps_its_place_in_a_reservation() {
    let mut sim = shared(FOUR);
    sim.run(&training(4, 0).annotation("karpenter.sh/do-not-disrupt", "true"), 4);
    sim.apply_in(1, &training(1, 1_000_000_000));
    wait(&mut sim, 900);
    sim.expect_in(1, "pending==1");
    assert_eq!(sim.count(is_eviction), 0);
}

#[test]
fn reserved_hosts_count_against_the_limits_of_the_fleet() {
    let mut sim = shared(&format!("{FOUR}\nfleet: {{limits: {{machines: 2}}}}"));
    sim.apply(&training(4, 0));
    sim.wait(600);
    sim.expect("running==2");
}

#[test]
fn the_nodes_of_a_full_reservation_are_removed_first_only_on_request_and_one_at_a_time() {
    let mut sim = shared(FOUR);
    sim.pool("gpus", "{disruption: {budgets: [{nodes: '1'}]}}");
    sim.run(&training(4, 0), 4);
    let old = node_uids(&sim.world);
    for node in 1..=4 {
        sim.kubectl(&format!("annotate node node-00{node} bigfleet.lucy.sh/replace=true"));
    }
    wait(&mut sim, 900);
    assert_eq!(sim.count(is_eviction), 0);

    sim.pool("gpus", "{disruption: {removeReservedFirst: true, budgets: [{nodes: '1'}]}}");
    for _ in 0..1800 {
        wait(&mut sim, 1);
        sim.expect("running>=3");
    }
    assert!(are_replaced(&sim.world, &old));
    sim.expect("running==4");
    assert_eq!(sim.count(is_eviction), 4);
}
