//! Pods that compete for new nodes, with and without steering, and capacity that is sold out.

use std::collections::HashMap;
use std::time::Duration;

use bigfleet_cluster_sim::{Call, Event, MachineClass, Process, Settings, Workload, World};
use bigfleet_operator::placement::STEERING_TAINT;
use bigfleet_real_data::{Offering, Pod, Source, offerings, pods, shapes};

use crate::harness::Sim;

fn class(one: &Offering) -> MachineClass {
    let (name, resources, capacity_type) = (one.name(), one.allocatable(), one.capacity_type.to_owned());
    MachineClass {
        name,
        count: 20,
        price_per_hour: one.price,
        capacity_type,
        resources,
        ..MachineClass::default()
    }
}

/// On-demand machines of two families, which are Ready about 21 s after a pod asks for one. The scheduler's back-off
/// adds up to 10 s.
fn start(seed: u64, steering: bool) -> Sim {
    let mut all = offerings();
    all.retain(|one| {
        one.capacity_type == "on-demand"
            && ["m6a.", "c6a."].iter().any(|family| one.name().starts_with(family))
    });
    let (fleet, boot_time) = (all.iter().map(class).collect(), Duration::from_secs(8));
    let mut sim = Sim::stopped(Settings { seed, fleet, boot_time, ..Settings::default() });
    sim.world.set_flags("operator", &format!("--steering={steering}")).unwrap();
    sim.world.set_pod_demand(true);
    sim.world.start_all();
    sim.wait(5);
    sim
}

fn deployment(name: &str, replicas: u32, pod: Pod) -> Workload {
    Workload::deployment(name, replicas, &format!("{}m", pod.millicores))
        .request("memory", &format!("{}Mi", pod.mib))
}

fn deploy(sim: &mut Sim, count: usize) {
    for (number, (pod, replicas)) in shapes(Source::Cpu, count, 1).into_iter().enumerate() {
        sim.apply(&deployment(&format!("app-{number}"), replicas, pod));
    }
}

fn closed_nodes(world: &World) -> usize {
    let taints =
        world.node_objects(0).flat_map(|node| node.spec.iter().flat_map(|spec| spec.taints.iter().flatten()));
    taints.filter(|taint| taint.key == STEERING_TAINT).count()
}

fn creates(sim: &Sim) -> usize {
    sim.count(|event| matches!(event, Event::Called { call: Call::Create, .. }))
}

/// The longest time from Unschedulable to bound, in seconds, when a pod arrives every five seconds.
fn longest_wait_in_a_stream(seed: u64, steering: bool) -> u64 {
    let mut sim = start(seed, steering);
    for (number, pod) in pods(Source::Cpu, 30, seed).into_iter().enumerate() {
        sim.apply(&deployment(&format!("app-{number}"), 1, pod));
        sim.wait(5);
    }
    sim.reach(300, "running==30");
    let mut since = HashMap::new();
    let waits = sim.world.history().iter().filter_map(|entry| match &entry.event {
        Event::Unschedulable { pod } => since.insert(pod, entry.at).and(None),
        Event::Bound { pod, .. } => Some(entry.at - since.remove(pod)?),
        _ => None,
    });
    waits.max().unwrap().as_secs()
}

#[test]
fn a_pod_does_not_keep_losing_its_node_to_newer_pods() {
    let mut waits = Vec::from_iter((0..24).map(|seed| longest_wait_in_a_stream(seed, false)));
    waits.sort_unstable();
    // Usually two boots, and never until the stream ends after 150 s.
    assert!(waits[12] <= 60 && waits[23] <= 120, "{waits:?}");
}

#[test]
fn a_steered_pod_waits_for_one_boot() {
    let waits = Vec::from_iter((0..4).map(|seed| longest_wait_in_a_stream(seed, true)));
    // The scheduler's back-off adds up to ten seconds.
    assert!(waits.iter().all(|seconds| *seconds <= 40), "{waits:?}");
}

#[test]
fn steered_pods_need_only_the_machines_of_the_first_plan() {
    let mut sim = start(1, true);
    deploy(&mut sim, 100);
    sim.until(60, |world| closed_nodes(world) > 0);
    let planned = creates(&sim);
    sim.reach(30, "running==100");
    sim.until(5, |world| closed_nodes(world) == 0);
    assert_eq!(creates(&sim), planned);
}

#[test]
fn the_operator_closes_the_nodes_of_a_provider_that_drops_the_taint() {
    let mut sim = start(1, true);
    sim.world.set_flags("provider", "--ignore-taints=true").unwrap();
    deploy(&mut sim, 100);
    sim.until(60, |world| closed_nodes(world) > 0);
    let planned = creates(&sim);
    sim.reach(30, "running==100");
    sim.until(5, |world| closed_nodes(world) == 0);
    assert_eq!(creates(&sim), planned);
}

#[test]
fn every_node_is_steered_although_patches_and_the_scheduler_are_slow() {
    let mut sim = start(1, true);
    sim.world.set_flags("simulator", "--pod-patch-time=150ms").unwrap();
    sim.restart(Process::Operator(0));
    deploy(&mut sim, 100);
    sim.until(60, |world| closed_nodes(world) > 0);
    let planned = creates(&sim);
    sim.world.set_flags("simulator", "--scheduler-lag=90s").unwrap();
    sim.wait(60);
    assert_eq!(closed_nodes(&sim.world), planned);
    sim.reach(300, "running==100");
    assert_eq!(creates(&sim), planned);
}

#[test]
fn steered_pods_run_without_the_operator_and_their_nodes_open_when_it_returns() {
    for steering_afterwards in [true, false] {
        let mut sim = start(1, true);
        deploy(&mut sim, 20);
        sim.next(60, |event| matches!(event, Event::Joined { .. }));
        sim.world.kill(Process::Operator(0));
        sim.reach(60, "running==20");
        assert!(closed_nodes(&sim.world) > 0);
        sim.world.set_flags("operator", &format!("--steering={steering_afterwards}")).unwrap();
        sim.world.start(Process::Operator(0));
        sim.until(5, |world| closed_nodes(world) == 0);
    }
}

#[test]
fn no_node_is_closed_without_the_right_to_patch_pods() {
    let mut sim = start(1, true);
    sim.kubectl("delete clusterrolebinding bigfleet-operator-steering");
    deploy(&mut sim, 20);
    sim.until(120, |world| {
        assert_eq!(closed_nodes(world), 0);
        world.running(0) == 20
    });
}

#[test]
fn a_steered_node_gets_its_daemon_set_and_serves_later_pods() {
    let mut sim = start(1, true);
    let agent = Workload::daemon_set("agent", "100m").spec("tolerations", serde_json::json!([]));
    sim.apply(&agent.annotation("karpenter.sh/do-not-disrupt", "true"));
    sim.run(&Workload::deployment("first", 1, "1"), 1);
    sim.run(&Workload::deployment("second", 1, "100m"), 2);
    sim.wait(30);
    assert_eq!((closed_nodes(&sim.world), creates(&sim)), (0, 1));
    // Only the DaemonSet's pod keeps the node now.
    sim.kubectl("delete deployment first");
    sim.kubectl("delete deployment second");
    sim.wait(1800);
    sim.expect("machines==1");
}

#[test]
fn a_pod_is_told_that_spot_is_unavailable_and_runs_on_demand() {
    let mut all = offerings();
    all.retain(|one| one.of.instance_type.ends_with(".large"));
    let spot =
        Vec::from_iter(all.iter().filter(|one| one.capacity_type == "spot").map(Offering::name)).join(",");
    let zones = Vec::from(["a", "b", "c"].map(str::to_owned));
    let mut sim = Sim::on(&Vec::from_iter(all.iter().map(|one| MachineClass {
        count: 6,
        zones: zones.clone(),
        ..class(one)
    })));
    sim.world.set_flags("provider", &format!("--async-stock-out={spot}")).unwrap();
    sim.apply(&Workload::deployment("web", 1, "1"));
    sim.reach(60, "running==1");
    assert!(
        sim.warnings("").contains("while spot machines cannot be created: out of stock"),
        "{}",
        sim.warnings("")
    );
}
