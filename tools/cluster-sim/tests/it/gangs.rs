//! PodGroups with the gang policy. The simulated scheduler binds their pods one by one, so these tests judge purchases.

use bigfleet_cluster_sim::{MachineClass, Workload};
use serde_json::json;

use crate::harness::Sim;

/// Each pod needs a machine of its own.
fn members(name: &str, pods: u32) -> Workload {
    Workload::deployment(name, pods, "7").spec("schedulingGroup", json!({"podGroupName": "train"}))
}

fn gang_of_four(machines: u32) -> Sim {
    let mut sim = Sim::on(&[MachineClass { count: machines, ..MachineClass::default() }]);
    let spec = json!({"schedulingPolicy": {"gang": {"minCount": 4}}});
    sim.create(&[json!({"kind": "PodGroup", "metadata": {"name": "train"}, "spec": spec})]);
    sim
}

#[test]
fn a_gang_that_the_fleet_cannot_hold_gets_no_machine() {
    let mut sim = gang_of_four(3);
    sim.apply(&members("workers", 3));
    sim.apply(&members("launcher", 1).request("memory", "9Gi"));
    sim.wait(900);
    sim.expect("creates==0 untold==0");
    assert!(sim.warnings("workers").contains("for all pods at once"));
}

#[test]
fn a_gang_gets_machines_once_it_has_enough_pods() {
    let mut sim = gang_of_four(8);
    sim.apply(&members("workers", 3));
    sim.wait(300);
    sim.expect("creates==0 untold==0");
    assert!(sim.warnings("workers").contains("starts with 4 pods"));
    sim.run(&members("launcher", 1), 4);
    sim.expect("creates==4");
}

#[test]
fn the_pods_above_the_minimum_do_not_keep_a_gang_from_starting() {
    let mut sim = gang_of_four(5);
    sim.run(&members("workers", 6), 5);
    sim.expect("creates==5");
}
