//! Scale-down stops while the evicted pods of two workloads have no Ready successor.

use bigfleet_cluster_sim::{Event, Process, Workload};
use serde_json::json;

use crate::disruption_kit::{install, is_eviction, large, publish, reasons, refuse_new_pods};
use crate::harness::Sim;

const SERVICES: usize = 6;

/// Six services of one replica, each on its own node beside a pod of `filler`.
fn six_services() -> Sim {
    let mut sim = install(&json!({"disruption": {"drift": true}}));
    sim.run(&large("filler", 6), 6);
    for number in 0..SERVICES {
        let service = Workload::deployment(&format!("service{number}"), 1, "1100m");
        let service = service.annotation("kubelet.example/stops-in", "1s");
        sim.run(&service.annotation("kubelet.example/starts-in", "30s"), 7 + number);
    }
    sim
}

/// The Deployments that have had a pod evicted.
fn evicted(sim: &Sim) -> Vec<String> {
    let pods = sim.world.history().iter().filter_map(|entry| match &entry.event {
        Event::Evicted { pod, .. } => pod.split('-').next(),
        _ => None,
    });
    pods.map(str::to_owned).collect()
}

fn scale_down_without_new_pods() -> Sim {
    let mut sim = six_services();
    refuse_new_pods(&mut sim);
    sim.kubectl("scale deployment filler --replicas=0");
    sim
}

#[test]
fn two_services_lose_their_pod_when_none_can_be_created_and_the_other_nodes_say_why_they_stay() {
    let mut sim = scale_down_without_new_pods();
    sim.wait(3 * 3600);
    sim.expect("running==4 evictions==2 cordoned==0");
    assert!(reasons(&sim).contains("have no Ready successor"));
    sim.kubectl("delete resourcequota webhook");
    sim.reach(3600, "running==6 machines==1");
}

#[test]
fn two_services_lose_their_pod_when_new_ones_never_become_ready() {
    let mut sim = six_services();
    (0..SERVICES).for_each(|number| sim.world.break_new_pods(0, &format!("service{number}")));
    sim.kubectl("scale deployment filler --replicas=0");
    sim.wait(3 * 3600);
    // An unready pod may move again.
    let mut services = evicted(&sim);
    services.sort_unstable();
    services.dedup();
    assert_eq!(services.len(), 2);
}

#[test]
fn a_restart_does_not_forget_the_evicted_pods() {
    for seconds in [1, 30, 600] {
        let mut sim = scale_down_without_new_pods();
        sim.next(200, is_eviction);
        for _ in 0..3 {
            sim.wait(seconds);
            sim.restart(Process::Operator(0));
            sim.wait(100);
        }
        sim.wait(900);
        sim.expect("running==4 evictions==2");
    }
}

#[test]
fn a_workload_that_is_deleted_or_scaled_to_zero_stops_counting() {
    for command in ["delete deployment NAME", "scale deployment NAME --replicas=0"] {
        let mut sim = scale_down_without_new_pods();
        sim.wait(900);
        sim.kubectl(&command.replace("NAME", &evicted(&sim)[0]));
        sim.wait(900);
        sim.expect("running==3 evictions==3");
    }
}

#[test]
fn parallel_drains_move_two_workloads_at_a_time() {
    let mut sim = six_services();
    sim.kubectl("scale deployment filler --replicas=0");
    sim.reach(60, "running==6");
    let mut fewest = SERVICES;
    sim.until(600, |world| {
        fewest = fewest.min(world.running(0));
        world.nodes(0).len() == 1 && world.running(0) == SERVICES
    });
    assert_eq!((fewest, sim.warnings("Node/")), (SERVICES - 2, String::new()));
    sim.expect("evictions==5");
}

#[test]
fn a_rollout_stops_at_the_first_pod_that_cannot_be_created() {
    let mut sim = six_services();
    refuse_new_pods(&mut sim);
    publish(&mut sim, "good");
    sim.wait(3 * 3600);
    sim.expect("running==11 evictions==1 cordoned==0");
}
