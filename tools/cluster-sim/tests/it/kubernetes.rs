//! The simulated Kubernetes by itself, without BigFleet. The other tests mean little unless it is as strict as a real
//! one.

use bigfleet_cluster_sim::{Settings, Workload};
use serde_json::json;

use crate::harness::{HOSTNAME, Sim, ZONE};

/// Nodes `n0`, `n1` and so on in these zones, with 4 CPUs and room for 10 pods.
fn cluster(zones: &[&str]) -> Sim {
    let mut sim = Sim::stopped(Settings::default());
    for (number, zone) in zones.iter().enumerate() {
        let name = format!("n{number}");
        let node = json!({
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": name, "labels": {HOSTNAME: name, ZONE: zone, "generation": number.to_string()}},
            "status": {"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "10"}},
        });
        sim.world.apply(0, &[node]).unwrap();
    }
    sim.wait(5);
    sim
}

#[test]
fn each_filter_limits_how_many_pods_run() {
    let web = |cpu| Workload::deployment("web", 40, cpu);
    let large_init = json!([{"name": "init", "resources": {"requests": {"cpu": "3"}}}]);
    for (workload, running) in [
        (web("1500m"), 6),
        (web("1m"), 30),
        (web("1m").request("memory", "3Gi"), 6),
        (web("1m").request("example.com/fpga", "1"), 0),
        (web("1m").spec("initContainers", large_init), 3),
        (web("1").select(ZONE, "b"), 4),
        (web("1").node_affinity(&[("generation", "Gt", &["0"])]), 8),
        (web("1").node_affinity(&[("generation", "Lt", &["1"]), (ZONE, "NotIn", &["a"])]), 8),
        (web("1").host_port(80), 3),
        (web("1").anti_affinity(HOSTNAME, "web"), 3),
        (web("1").anti_affinity(ZONE, "web"), 2),
        (web("1").affinity(HOSTNAME, "web"), 4),
        (web("1").affinity(ZONE, "absent"), 0),
        (web("1").spread(ZONE), 9),
    ] {
        let mut sim = cluster(&["a", "a", "b"]);
        sim.apply(&workload);
        sim.wait(120);
        assert_eq!(sim.world.running(0), running, "{workload}");
    }
}

#[test]
fn taints_and_cordons_keep_pods_off() {
    let mut sim = cluster(&["a", "a", "a"]);
    sim.kubectl("cordon n0");
    sim.kubectl("taint node n1 dedicated=batch:NoSchedule");
    sim.run(&Workload::deployment("web", 12, "1"), 4);
    let tolerant = Workload::deployment("batch", 12, "1");
    sim.apply(&tolerant.spec("tolerations", json!([{"key": "dedicated", "value": "batch"}])));
    sim.wait(60);
    sim.expect("running==8");
}

#[test]
fn the_anti_affinity_of_a_running_pod_keeps_others_off() {
    let mut sim = cluster(&["a"]);
    sim.run(&Workload::deployment("loner", 1, "1").anti_affinity(HOSTNAME, "web"), 1);
    sim.apply(&Workload::deployment("web", 1, "1"));
    sim.wait(60);
    sim.expect("running==1 pending==1");
}

#[test]
fn pods_go_to_the_emptiest_node_without_a_soft_taint() {
    let mut sim = cluster(&["a", "a", "a"]);
    sim.kubectl("taint node n0 leaving:PreferNoSchedule");
    sim.run(&Workload::bare_pod("first", "2").select(HOSTNAME, "n1"), 1);
    sim.run(&Workload::bare_pod("second", "1"), 2);
    assert_eq!(sim.world.node_of(0, "second").unwrap(), "n2");
}

#[test]
fn a_preemptor_waits_for_the_whole_grace_period_of_its_victims() {
    let mut sim = cluster(&["a"]);
    sim.run(&Workload::deployment("low", 4, "1"), 4);
    sim.apply(&Workload::deployment("high", 1, "2").priority(10));
    sim.wait(29);
    sim.expect("running==2 pending==3");
    sim.wait(15);
    sim.expect("running==3 pending==2");
    assert!(sim.world.node_of(0, "high").is_some());
}

#[test]
fn a_rolling_restart_surges_by_a_quarter() {
    let mut sim = cluster(&["a", "a", "a", "a"]);
    sim.run(&Workload::deployment("web", 8, "100m"), 8);
    sim.kubectl("rollout restart deployment web");
    let (mut fewest, mut most) = (8, 8);
    sim.until(60, |world| {
        (fewest, most) = (fewest.min(world.running(0)), most.max(world.running(0)));
        world.running(0) == 8 && world.node_of(0, "web-r1").is_none()
    });
    assert_eq!((fewest, most), (6, 10));
}

#[test]
fn pods_on_a_dead_node_never_terminate_until_the_node_is_deleted() {
    let mut sim = cluster(&["a"]);
    sim.run(&Workload::stateful_set("db", 1, "1"), 1);
    sim.run(&Workload::deployment("web", 1, "1"), 2);
    sim.kill_kubelet("n0");
    sim.wait(340);
    sim.expect("running==0 pending==0");
    sim.wait(3600);
    sim.expect("pending==1");
    sim.kubectl("delete node n0");
    sim.wait(60);
    sim.expect("pending==2");
}

#[test]
fn a_volume_ties_its_pod_to_a_zone() {
    let mut sim = cluster(&["a", "b"]);
    sim.run(&Workload::stateful_set("db", 1, "1").zonal_volumes(), 1);
    let node = sim.world.node_of(0, "db").unwrap();
    sim.kubectl(&format!("cordon {node}"));
    sim.kubectl("delete pod db-0");
    sim.wait(120);
    sim.expect("running==0 pending==1");
}
