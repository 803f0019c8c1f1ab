//! Lasting pods keep off the nodes of pods that end by themselves.

use std::assert_matches;

use bigfleet_cluster_sim::{Call, Event, MachineClass, Process, Workload};
use bigfleet_operator::placement::SHORT_LIVED_TAINT;
use serde_json::json;

use crate::disruption_kit::{install, is_cordon};
use crate::harness::{DO_NOT_DISRUPT, Sim};

fn avoided_nodes(sim: &Sim) -> usize {
    let taints = sim.world.node_objects(0).filter_map(|node| node.spec.as_ref()?.taints.as_ref());
    taints.flatten().filter(|taint| taint.key == SHORT_LIVED_TAINT).count()
}

/// A node whose service leaves 3 CPUs, and an emptier one that was bought for `work`.
fn beside_a_service(work: &Workload) -> Sim {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("web", 5, "1"), 5);
    sim.run(work, 6);
    sim.wait(5);
    sim
}

#[test]
fn a_service_does_not_grow_onto_the_node_of_a_job_whose_host_then_goes_at_once() {
    for restarts in [false, true] {
        let mut sim = beside_a_service(&Workload::job("batch", 1, "3500m", 600));
        if restarts {
            sim.restart(Process::Operator(0));
        }
        sim.kubectl("scale deployment web --replicas=8");
        sim.next(800, |event| matches!(event, Event::Called { call: Call::Delete, .. }));
        sim.expect("running==8 machines==1 evictions==0");
    }
}

#[test]
fn a_pod_that_fits_nowhere_else_uses_the_node_of_a_job() {
    let mut sim = beside_a_service(&Workload::job("batch", 1, "3500m", 600));
    sim.kubectl("scale deployment web --replicas=10");
    sim.wait(60);
    sim.expect("running==11 creates==2");
}

#[test]
fn a_protected_pod_counts_as_lasting_after_an_hour() {
    let mut sim =
        beside_a_service(&Workload::deployment("db", 1, "3500m").annotation(DO_NOT_DISRUPT, "true"));
    sim.wait(3000);
    assert_eq!(avoided_nodes(&sim), 1);
    sim.wait(1500);
    assert_eq!(avoided_nodes(&sim), 0);
}

#[test]
fn a_small_job_among_services_changes_no_node() {
    let sim = beside_a_service(&Workload::job("batch", 1, "1", 600));
    sim.expect("machines==1");
    assert_eq!(avoided_nodes(&sim), 0);
}

/// Half an hour of a node of $0.40 pays for two evictions, but not for six.
#[test]
fn a_move_onto_the_node_of_a_job_must_pay_for_moving_again() {
    for (replicas, expected) in [(1, "machines==1"), (3, "machines==2")] {
        let mut sim = Sim::new();
        sim.run(&Workload::deployment("web", 16, "500m"), 16);
        sim.run(&Workload::job("batch", 1, "4", 1800), 17);
        sim.kubectl(&format!("scale deployment web --replicas={replicas}"));
        sim.wait(900);
        sim.expect(expected);
    }
}

#[test]
fn a_job_and_a_service_that_wait_together_get_separate_machines() {
    let class = |name, cpus, price| MachineClass::new(name, 4, cpus, "32Gi", price);
    let mut sim = Sim::on(&[class("small", "4", 0.21), class("large", "8", 0.4)]);
    sim.world.set_flags("operator", "--steering=true").unwrap();
    sim.restart(Process::Operator(0));
    sim.wait(20);
    sim.apply(&Workload::job("batch", 1, "4", 600));
    sim.run(&Workload::deployment("web", 4, "1"), 5);
    sim.wait(1200);
    sim.expect("cents==21 creates==2 evictions==0");
}

/// The seconds from the end of a Job until its node is cordoned.
fn seconds_until_release(sim: &mut Sim) -> u64 {
    sim.run(&Workload::job("batch", 1, "4", 300), 1);
    sim.until(400, |world| world.running(0) == 0);
    let end = sim.world.elapsed();
    sim.next(900, is_cordon);
    (sim.world.elapsed() - end).as_secs()
}

#[test]
fn the_node_of_a_job_goes_soon_after_it_unless_its_pool_says_otherwise() {
    assert_matches!(seconds_until_release(&mut Sim::new()), 15..30);
    let mut warm = install(&json!({"disruption": {"consolidateAfter": "2m"}}));
    assert_matches!(seconds_until_release(&mut warm), 120..135);
}

#[test]
fn the_node_of_a_job_is_drained_once_although_its_daemons_must_be_shut_down() {
    let mut sim = Sim::new();
    sim.apply(&Workload::daemon_set("agent", "100m"));
    seconds_until_release(&mut sim);
    sim.next(90, |event| matches!(event, Event::Called { call: Call::Drain, .. }));
    assert_eq!(sim.count(|event| matches!(event, Event::Uncordoned { .. })), 0);
}
