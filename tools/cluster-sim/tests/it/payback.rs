//! A move is made only if its saving pays for its evictions.

use bigfleet_cluster_sim::{MachineClass, Workload};
use serde_json::{Value, json};

use crate::disruption_kit::{install, reasons};
use crate::harness::Sim;

/// Two nodes at $0.40 are each left with `pods` pods, and either has room for all.
fn leave_two_nodes(sim: &mut Sim, pods: u32) {
    sim.run(&Workload::deployment("first", 32, "250m"), 32);
    sim.run(&Workload::deployment("second", 32, "250m"), 64);
    sim.kubectl(&format!("scale deployment first second --replicas={pods}"));
    sim.wait(900);
}

fn in_pool(disruption: &Value, pods: u32) -> Sim {
    let mut sim = install(&json!({"disruption": disruption}));
    leave_two_nodes(&mut sim, pods);
    sim
}

/// Sixteen evictions count as $1.12, which $0.40 an hour pay in 2.8 hours.
#[test]
fn a_node_with_many_pods_goes_once_waiting_has_cost_as_much_as_their_evictions() {
    let mut sim = in_pool(&json!({}), 16);
    sim.wait(2 * 3600);
    sim.expect("machines==2 evictions==0");
    let told = "would save $0.400 an hour, which does not pay yet for 16 evictions that count as $1.12; lower evictionCost";
    assert!(reasons(&sim).contains(told), "{}", reasons(&sim));
    sim.wait(3600);
    sim.expect("machines==1 evictions==16");
}

#[test]
fn the_eviction_cost_decides_and_balanced_has_a_higher_one() {
    in_pool(&json!({}), 6).expect("machines==1");
    in_pool(&json!({"evictionCost": 0}), 16).expect("machines==1");
    in_pool(&json!({"consolidationPolicy": "Balanced"}), 6).expect("machines==2 evictions==0");
    in_pool(&json!({"consolidationPolicy": "Balanced"}), 2).expect("machines==1");
    in_pool(&json!({"consolidationPolicy": "Balanced", "evictionCost": 0.07}), 6).expect("machines==1");
}

#[test]
fn a_pool_that_removes_only_empty_nodes_gets_no_advice_about_the_eviction_cost() {
    let told = reasons(&in_pool(&json!({"consolidationPolicy": "WhenEmpty"}), 16));
    assert!(told.contains("removes only empty nodes") && !told.contains("evictionCost"), "{told}");
}

#[test]
fn an_owned_machine_is_given_back_although_that_saves_no_money() {
    let mut sim = Sim::on(&[MachineClass::new("owned", 4, "8", "32Gi", 0.0)]);
    leave_two_nodes(&mut sim, 16);
    sim.expect("machines==1 evictions==16");
}

#[test]
fn a_node_is_emptied_for_a_pod_that_waits_at_its_pools_limit() {
    let mut sim = install(&json!({"limits": {"nodes": 2}}));
    leave_two_nodes(&mut sim, 16);
    sim.expect("evictions==0");
    sim.apply(&Workload::deployment("large", 1, "7"));
    sim.reach(900, "running==33 pending==0");
}

#[test]
fn a_machine_of_half_the_price_must_pay_for_the_evictions_too() {
    let class = |name, cpus, price| MachineClass::new(name, 4, cpus, "32Gi", price);
    let mut sim = Sim::on(&[class("small", "4", 0.2), class("large", "8", 0.4)]);
    sim.run(&Workload::deployment("gone", 1, "5"), 1);
    sim.run(&Workload::deployment("web", 10, "250m"), 11);
    sim.kubectl("delete deployment gone");
    sim.wait(3600);
    sim.expect("cents==40 creates==1");
    assert!(reasons(&sim).contains("would save $0.200 an hour"), "{}", reasons(&sim));
    sim.wait(4 * 3600);
    sim.expect("cents==20 evictions==10");
}

#[test]
fn a_pod_that_has_just_moved_moves_again_only_when_waiting_has_cost_as_much() {
    let class = |name, cpus, price| MachineClass::new(name, 4, cpus, "32Gi", price);
    let mut sim = Sim::on(&[class("small", "2", 0.1), class("large", "8", 0.4)]);
    sim.run(&Workload::deployment("wiki", 1, "500m"), 1);
    sim.run(&Workload::deployment("worker", 2, "3"), 3);
    sim.reach(300, "machines==1 evictions==1");
    sim.kubectl("delete deployment worker");
    sim.wait(600);
    sim.expect("cents==40 evictions==1");
    assert!(reasons(&sim).contains("so soon after an earlier move"), "{}", reasons(&sim));
    sim.reach(900, "cents==10 evictions==2");
}
