//! The end of a node's removal: load balancers, DaemonSet pods, and pods that arrive late.

use bigfleet_cluster_sim::{Call, Event, Process, Workload, World};
use serde_json::json;

use crate::harness::Sim;

fn excluded(world: &World) -> Vec<String> {
    let key = "node.kubernetes.io/exclude-from-external-load-balancers";
    let nodes = world
        .node_objects(0)
        .filter(|node| node.metadata.labels.iter().any(|labels| labels.contains_key(key)));
    nodes.filter_map(|node| node.metadata.name.clone()).collect()
}

fn is_marked(world: &World) -> bool {
    let mut taints = world.node_objects(0).flat_map(|node| node.spec.as_ref()?.taints.as_ref()).flatten();
    taints.any(|taint| taint.key == "bigfleet.lucy.sh/shutting-down") || !excluded(world).is_empty()
}

fn is_drain(event: &Event) -> bool {
    matches!(event, Event::Called { call: Call::Drain, .. })
}

fn with_service(kind: &str) -> Sim {
    let mut sim = Sim::new();
    sim.create(&[
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": {"type": kind}}),
    ]);
    sim
}

/// Empties a node, and returns the seconds from its exclusion until the provider drains it.
fn seconds_to_drain(sim: &mut Sim) -> u64 {
    sim.run(&Workload::deployment("web", 1, "1"), 1);
    sim.kubectl("delete deployment web");
    sim.until(200, |world| !excluded(world).is_empty());
    let since = sim.world.elapsed();
    sim.until(900, |world| world.history().iter().any(|entry| is_drain(&entry.event)));
    (sim.world.elapsed() - since).as_secs()
}

fn daemon(name: &str, stops_in: &str) -> Workload {
    Workload::daemon_set(name, "100m")
        .spec("tolerations", json!([]))
        .annotation("kubelet.example/stops-in", stops_in)
}

fn evicted_daemons(sim: &Sim) -> Vec<String> {
    let timeline = sim.world.timeline();
    let pods = timeline.lines().filter_map(|line| line.split_once("operator: evicts "));
    pods.map(|(_, pod)| pod.split('-').next().unwrap().to_owned()).collect()
}

#[test]
fn a_node_stays_in_its_load_balancers_while_it_has_pods() {
    let mut sim = with_service("LoadBalancer");
    sim.leave_two_nodes_underused(|workload| workload.annotation("kubelet.example/starts-in", "30s"));
    sim.until(900, |world| !excluded(world).is_empty());
    assert!(!sim.world.has_pods(0, &excluded(&sim.world)[0]));
    sim.reach(5, "running==6 evictions==3");
}

#[test]
fn a_node_waits_for_its_deregistration_only_if_a_load_balancer_may_use_it() {
    assert!((30..45).contains(&seconds_to_drain(&mut with_service("LoadBalancer"))));
    assert!((30..45).contains(&seconds_to_drain(&mut with_service("NodePort"))));
    assert!(seconds_to_drain(&mut with_service("ClusterIP")) < 10);
    let mut slow = with_service("LoadBalancer");
    slow.world.set_disruption_file("deregistrationDelay: 5m").unwrap();
    assert!((300..315).contains(&seconds_to_drain(&mut slow)));
}

#[test]
fn a_node_whose_shutdown_is_interrupted_gets_its_traffic_and_its_daemons_back() {
    for process in [Process::Shard, Process::Operator(0)] {
        let mut sim = with_service("LoadBalancer");
        sim.apply(&daemon("logs", "20s"));
        sim.run(&Workload::deployment("web", 1, "1"), 1);
        sim.kubectl("delete deployment web");
        sim.reach(300, "cordoned==1 daemons==0");
        sim.restart(process);
        // A shard that keeps running proposes the node again at once.
        if process == Process::Shard {
            sim.reach(50, "cordoned==0 daemons==1");
            assert!(!is_marked(&sim.world));
        }
        sim.reach(400, "machines==0 daemons_killed==0");
    }
}

#[test]
fn daemon_set_pods_stop_after_the_deregistration_and_critical_ones_last() {
    let mut sim = with_service("LoadBalancer");
    let everywhere = |workload: Workload| workload.spec("tolerations", json!([{"operator": "Exists"}]));
    sim.apply(&daemon("agent", "5s").priority(2_000_001_000));
    sim.apply(&everywhere(daemon("network", "5s")).priority(2_000_001_000));
    sim.apply(
        &daemon("kept", "5s").annotation("cluster-autoscaler.kubernetes.io/enable-ds-eviction", "false"),
    );
    sim.apply(&everywhere(daemon("logs", "20s")));
    assert!((55..80).contains(&seconds_to_drain(&mut sim)));
    assert_eq!(evicted_daemons(&sim), ["logs", "agent"]);
    assert_eq!(sim.warnings("Node/"), "");
}

#[test]
fn a_daemon_set_pod_that_does_not_stop_delays_its_node_for_a_limited_time_and_is_named() {
    let hanging = daemon("logs", "1000h");
    let patient = hanging.clone().spec("terminationGracePeriodSeconds", 86_400.into());
    let mut protected = daemon("logs", "1s").manifests();
    protected.push(json!({
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "logs"},
        "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "logs"}}},
    }));
    for (objects, most) in [(hanging.manifests(), 80), (patient.manifests(), 620), (protected, 140)] {
        let mut sim = Sim::new();
        sim.create(&objects);
        assert!(seconds_to_drain(&mut sim) < most);
        let warnings = sim.warnings("Node/");
        assert!(
            warnings.contains("pod default/logs") && warnings.contains("did not stop in time"),
            "{warnings}"
        );
    }
}

#[test]
fn a_pod_that_is_bound_to_an_emptied_node_keeps_it() {
    for is_reported_drained in [false, true] {
        let mut sim = with_service("LoadBalancer");
        sim.run(&Workload::deployment("web", 1, "1"), 1);
        let node = sim.world.nodes(0).remove(0);
        sim.kubectl("delete deployment web");
        sim.until(200, is_marked);
        if is_reported_drained {
            sim.world.fail_drains(Some("try again"));
            sim.wait(33);
        }
        sim.apply(&Workload::bare_pod("late", "1").spec("nodeName", node.into()));
        sim.wait(5);
        sim.world.fail_drains(None);
        sim.wait(600);
        sim.expect("running==1 killed==0 evictions==0 cordoned==0 joins==1");
        assert!(!is_marked(&sim.world));
    }
}

#[test]
fn a_node_that_recovers_around_its_release_gets_no_pod_that_is_then_killed() {
    for outage in (635..=660).step_by(5) {
        let mut sim = Sim::on(&[bigfleet_cluster_sim::MachineClass::new("m", 1, "8", "32Gi", 0.4)]);
        let cordon = json!([{"key": "node.kubernetes.io/unschedulable", "operator": "Exists"}]);
        sim.run(&Workload::deployment("web", 1, "1").spec("tolerations", cordon), 1);
        sim.world.fail_zone("zone-a");
        sim.wait(outage);
        sim.world.recover_zone("zone-a");
        sim.wait(1800);
        sim.expect("running==1 killed==0");
        assert!(!is_marked(&sim.world));
    }
}
