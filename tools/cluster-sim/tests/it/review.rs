//! A disruption goes on for as long as it would be chosen again, and no longer.

use std::time::Duration;

use bigfleet_cluster_sim::{Event, MachineClass, Settings, Workload};
use bigfleet_operator::placement::CANDIDATE_TAINT;
use serde_json::json;

use crate::disruption_kit::{install, is_eviction, is_launch, set_pool};
use crate::harness::Sim;

/// A machine at a quarter of the price is booting for the two pods that are left on a node.
fn during_a_boot() -> Sim {
    let fleet = vec![
        MachineClass::new("small", 4, "2", "32Gi", 0.1),
        MachineClass::new("large", 4, "8", "32Gi", 0.4),
    ];
    let mut sim = Sim::with(Settings { fleet, boot_time: Duration::from_secs(60), ..Settings::default() });
    set_pool(&mut sim, &json!({"disruption": {"consolidateAfter": "2m"}}));
    sim.run(&Workload::deployment("gone", 1, "6"), 1);
    sim.run(&Workload::deployment("web", 2, "250m"), 3);
    sim.kubectl("delete deployment gone");
    sim.next(600, is_launch);
    sim.wait(20);
    sim
}

#[test]
fn a_change_of_pods_during_the_boot_does_not_restart_the_pools_waiting_time() {
    let mut sim = during_a_boot();
    sim.kubectl("scale deployment web --replicas=3");
    sim.wait(900);
    sim.expect("cents==10 creates==2 evictions==3");
}

#[test]
fn new_pods_avoid_a_node_whose_replacement_is_booting() {
    let sim = during_a_boot();
    let taints = sim.world.node_objects(0).filter_map(|node| node.spec.as_ref()?.taints.as_ref());
    assert!(taints.flatten().any(|taint| taint.key == CANDIDATE_TAINT));
}

#[test]
fn the_move_begins_as_soon_as_its_machine_has_joined() {
    let mut sim = install(&json!({}));
    sim.world.set_flags("shard", "--reclaim-after=5m").unwrap();
    sim.restart(bigfleet_cluster_sim::Process::Shard);
    sim.run(&Workload::deployment("web", 2, "1"), 2);
    sim.kubectl(&format!("annotate node {} bigfleet.lucy.sh/replace=true", sim.world.nodes(0)[0]));
    sim.next(120, |event| matches!(event, Event::Ready { .. }));
    sim.next(30, is_eviction);
}

#[test]
fn a_replacement_is_given_up_with_an_event_when_its_node_has_gained_too_many_pods() {
    let mut sim = during_a_boot();
    sim.run(&Workload::deployment("tiny", 20, "10m"), 22);
    sim.wait(900);
    sim.expect("cents==40 evictions==0");
    assert!(sim.warnings("Node/").contains("given up for now: moving its pods would save"));
}

#[test]
fn a_drain_stops_when_the_request_to_replace_its_node_is_withdrawn() {
    let mut sim = install(&json!({}));
    sim.run(&Workload::deployment("web", 3, "2").annotation("kubelet.example/starts-in", "60s"), 3);
    let node = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
    sim.next(120, is_eviction);
    sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace-"));
    sim.wait(10);
    sim.expect("cordoned==0 evictions==1");
    assert!(sim.warnings("Node/").contains("no longer due"));
}

/// Each workload's budget allows one pod at a time, which takes 30 s to start.
#[test]
fn workloads_do_not_wait_for_each_others_budgets_if_one_node_holds_them_all() {
    let mut sim = install(&json!({}));
    for (at, name) in ["a", "b", "c", "d"].into_iter().enumerate() {
        let service = Workload::deployment(name, 4, "250m").annotation("kubelet.example/starts-in", "30s");
        sim.run(&service.budget(1), 4 * at + 4);
    }
    sim.kubectl(&format!("annotate node {} bigfleet.lucy.sh/replace=true", sim.world.nodes(0)[0]));
    sim.next(120, is_eviction);
    sim.reach(200, "evictions==16 running==16");
}
