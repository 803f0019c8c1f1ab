//! Workloads that start slowly, crash, never stop or cannot be recreated.

use bigfleet_cluster_sim::{Event, MachineClass, Process, Settings, Workload};
use serde_json::json;

use crate::harness::{DO_NOT_DISRUPT, Sim};

const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";

/// Runs `pods` pods of one CPU on a node that they fill together with the Deployment `filler`. A second node has
/// one protected pod, so deleting `filler` makes the first node removable.
fn beside_a_protected_node(workload: &Workload, pods: u32) -> Sim {
    let mut sim = Sim::new();
    sim.apply(&Workload::deployment("filler", 8 - pods, "1"));
    sim.run(workload, 8);
    sim.run(&Workload::bare_pod("anchor", "1"), 9);
    sim.wait(200);
    sim
}

fn slow(workload: Workload) -> Workload {
    workload.annotation("kubelet.example/starts-in", "150s")
}

#[test]
fn replicas_that_start_slower_than_the_stall_timeout_move_under_their_budget() {
    let mut sim = beside_a_protected_node(&slow(Workload::deployment("api", 5, "1")).budget(1), 5);
    sim.world.track(0, "api");
    sim.kubectl("delete deployment filler");
    sim.wait(1200);
    sim.expect("running==6 machines==1 evictions==5 fewest_ready==4");
}

#[test]
fn two_nodes_that_go_together_leave_a_ready_replica() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("filler", 2, "7"), 2);
    sim.run(&slow(Workload::deployment("api", 2, "1")), 4);
    sim.run(&Workload::bare_pod("anchor", "1"), 5);
    sim.wait(200);
    sim.world.track(0, "api");
    sim.kubectl("delete deployment filler");
    sim.wait(1200);
    sim.expect("running==3 machines==1 evictions==2 fewest_ready==1");
}

#[test]
fn a_workload_whose_new_pods_crash_loses_one_replica_and_no_more() {
    let mut sim = beside_a_protected_node(&Workload::deployment("api", 5, "1"), 5);
    sim.world.track(0, "api");
    sim.world.break_new_pods(0, "api");
    sim.kubectl("delete deployment filler");
    sim.wait(1800);
    assert!(sim.warnings("Node/").contains("did not become Ready"), "{}", sim.warnings("Node/"));
    sim.restart(Process::Operator(0));
    sim.wait(30 * 3600);
    sim.expect("machines==2 evictions==1 fewest_ready==4 cordoned==0");
    sim.kubectl("rollout restart deployment api");
    sim.wait(1800);
    sim.expect("running==6 machines==1");
}

#[test]
fn a_workload_that_cannot_create_pods_loses_one_replica_and_no_more() {
    let mut sim = beside_a_protected_node(&Workload::stateful_set("db", 5, "1"), 5);
    let quota = json!({
        "apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team"},
        "spec": {"hard": {"requests.memory": "1Gi"}},
    });
    sim.world.apply(0, &[quota]).unwrap();
    sim.kubectl("delete deployment filler");
    sim.wait(5 * 3600);
    sim.expect("running==5 machines==2 evictions==1 cordoned==0");
    sim.kubectl("delete resourcequota team");
    sim.wait(900);
    sim.expect("running==6 machines==1");
}

#[test]
fn the_only_ready_replica_of_several_is_not_evicted() {
    let mut sim = beside_a_protected_node(&Workload::deployment("api", 1, "1"), 1);
    sim.world.break_new_pods(0, "api");
    sim.kubectl("scale deployment api --replicas=3");
    sim.wait(10);
    sim.world.track(0, "api");
    sim.kubectl("delete deployment filler");
    sim.wait(1800);
    sim.expect("machines==2 fewest_ready==1");
}

#[test]
fn a_workload_whose_pods_return_to_the_cordoned_node_is_evicted_once() {
    let tough = Workload::deployment("tough", 1, "1")
        .spec("tolerations", json!([{"operator": "Exists"}]))
        .annotation(SAFE_TO_EVICT, "true");
    let mut sim = beside_a_protected_node(&tough, 1);
    // The scheduler prefers the emptier node.
    sim.run(&Workload::bare_pod("heavy", "5"), 10);
    sim.kubectl("delete deployment filler");
    sim.wait(5 * 3600);
    sim.expect("running==3 machines==2 evictions==1 cordoned==0");
}

#[test]
fn a_pod_that_hangs_after_its_eviction_does_not_keep_the_node() {
    let hung = Workload::deployment("hung", 2, "1").annotation("kubelet.example/stops-in", "1000h");
    let mut sim = beside_a_protected_node(&hung, 2);
    sim.kubectl("delete deployment filler");
    sim.wait(1200);
    sim.expect("running==3 machines==1 evictions==2 grace_cut==0");
}

#[test]
fn a_duration_protects_a_pod_for_that_long() {
    let mut sim =
        beside_a_protected_node(&Workload::deployment("api", 1, "1").annotation(DO_NOT_DISRUPT, "1h"), 1);
    sim.kubectl("delete deployment filler");
    sim.wait(3000);
    sim.expect("machines==2 evictions==0");
    sim.wait(900);
    sim.expect("machines==1 evictions==1");
}

#[test]
fn an_invalid_annotation_protects_its_pod_and_gets_a_warning() {
    for (key, value) in [
        (DO_NOT_DISRUPT, "yes"),
        (DO_NOT_DISRUPT, "-5m"),
        (SAFE_TO_EVICT, "False"),
        ("bigfleet.lucy.sh/reclamation-penalty", "much"),
    ] {
        let mut sim = beside_a_protected_node(&Workload::deployment("api", 1, "1").annotation(key, value), 1);
        sim.kubectl("delete deployment filler");
        sim.wait(900);
        sim.expect("machines==2 evictions==0");
        assert!(sim.warnings("api").contains(key), "{key}: {}", sim.warnings("api"));
    }
}

#[test]
fn an_invalid_annotation_protects_its_node_and_gets_a_warning() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("web", 1, "1"), 1);
    let node = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("annotate node {node} {DO_NOT_DISRUPT}=yes"));
    sim.kubectl("delete deployment web");
    sim.wait(900);
    sim.expect("machines==1");
    assert!(sim.warnings("Node/").contains(DO_NOT_DISRUPT));
}

#[test]
fn overlapping_jobs_do_not_keep_a_node_whose_pods_fit_elsewhere() {
    let mut sim = beside_a_protected_node(&Workload::deployment("api", 1, "1"), 1);
    sim.run(&Workload::bare_pod("heavy", "3"), 10);
    sim.kubectl("delete deployment filler");
    sim.wait(35);
    for number in 0..20 {
        sim.apply(&Workload::job(&format!("job{number}"), 1, "100m", 50));
        sim.wait(30);
    }
    sim.expect("machines==1 evictions==1 killed==0");
}

/// Runs `harm` on the node of every new binding for an hour.
fn harm_each_new_node(sim: &mut Sim, harm: impl Fn(&mut Sim, &str, &str)) {
    let mut seen = sim.world.history().len();
    for _ in 0..720 {
        sim.wait(5);
        let entries = sim.world.history()[seen..].to_vec();
        seen += entries.len();
        for entry in entries {
            if let Event::Bound { pod, node } = entry.event {
                harm(sim, &pod, &node);
            }
        }
    }
}

#[test]
fn purchases_are_bounded_for_a_pod_that_makes_each_node_unusable() {
    let mut sim = Sim::on(&[MachineClass { count: 100, ..MachineClass::default() }]);
    sim.apply(&Workload::deployment("greedy", 1, "1").annotation("kubelet.example/stops-in", "1s"));
    harm_each_new_node(&mut sim, |sim, pod, node| {
        sim.kubectl(&format!("taint node {node} node.kubernetes.io/disk-pressure:NoSchedule"));
        sim.kubectl(&format!("delete pod {pod}"));
    });
    sim.expect("joins>=3 joins<=6");
    assert!(sim.warnings("greedy").contains("did not stay"), "{}", sim.warnings("greedy"));
}

#[test]
fn purchases_are_bounded_for_a_pod_that_kills_each_node() {
    let mut sim = Sim::on(&[MachineClass { count: 100, ..MachineClass::default() }]);
    let impatient = json!([{"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 5}]);
    sim.apply(&Workload::deployment("greedy", 1, "1").spec("tolerations", impatient));
    harm_each_new_node(&mut sim, |sim, _, node| sim.kill_kubelet(node));
    sim.expect("joins>=3 joins<=6");
}

#[test]
fn a_pod_that_may_not_preempt_takes_no_machine_from_another_cluster() {
    let fleet = vec![MachineClass { count: 1, ..MachineClass::default() }];
    let mut sim = Sim::with(Settings { fleet, clusters: 2, ..Settings::default() });
    sim.run(&Workload::deployment("web", 1, "7"), 1);
    let batch = Workload::deployment("batch", 1, "7").priority(1000).spec("preemptionPolicy", json!("Never"));
    sim.apply_in(1, &batch);
    sim.wait(1200);
    sim.expect("running==1 evictions==0");
    assert!(!sim.warnings("batch").contains("raise its priority"), "{}", sim.warnings("batch"));
    sim.kubectl("delete deployment web");
    sim.wait(300);
    sim.expect_in(1, "running==1");
}

#[test]
fn lost_spot_machines_are_replaced_at_once_and_released() {
    for nodes_are_deleted in [true, false] {
        let spot = MachineClass { count: 30, capacity_type: "spot".to_owned(), ..MachineClass::default() };
        let mut sim = Sim::on(&[spot]);
        sim.world.disable_provider_extensions();
        sim.run(&Workload::deployment("web", 10, "7"), 10);
        sim.wait(900);
        for node in &sim.world.nodes(0)[..4] {
            sim.kill_kubelet(node);
            if nodes_are_deleted {
                sim.kubectl(&format!("delete node {node}"));
            }
        }
        sim.wait(420);
        sim.expect("running==10");
        // Later demand is not slowed down either.
        sim.apply(&Workload::deployment("more", 8, "7"));
        sim.wait(30);
        sim.expect("running==18");
        sim.wait(1200);
        sim.expect("machines==18");
    }
}

#[test]
fn a_workload_that_never_becomes_ready_delays_no_other_node_or_purchase() {
    let mut sim = beside_a_protected_node(&Workload::deployment("api", 2, "1"), 2);
    sim.run(&Workload::deployment("large", 1, "7500m"), 10);
    sim.run(&Workload::deployment("small", 1, "500m"), 11);
    sim.world.break_new_pods(0, "api");
    sim.kubectl("delete deployment filler");
    sim.next(300, |event| matches!(event, Event::Evicted { pod, .. } if pod.starts_with("api")));
    let node = sim.world.node_of(0, "large").unwrap();
    sim.kubectl("delete deployment large");
    sim.until(180, |world| !world.nodes(0).contains(&node));
    sim.apply(&Workload::deployment("next", 1, "8"));
    sim.until(30, |world| world.node_of(0, "next").is_some());
    sim.expect("cordoned==1");
}

#[test]
fn a_zone_is_avoided_after_its_dead_machines_have_left_unless_no_other_can_serve() {
    let cheap = MachineClass { price_per_hour: 0.38, ..MachineClass::default() };
    let other =
        MachineClass { zones: vec!["zone-b".to_owned()], ..MachineClass::new("b", 3, "8", "32Gi", 0.4) };
    let mut sim = Sim::on(&[cheap, other]);
    sim.run(&Workload::deployment("web", 2, "7"), 2);
    sim.world.fail_zone("zone-a");
    sim.wait(1500);
    sim.expect("running==2 machines==2 creates==4");
    sim.kubectl("scale deployment web --replicas=3");
    sim.wait(30);
    sim.expect("running==3");
    sim.world.recover_zone("zone-a");
    sim.kubectl("scale deployment web --replicas=4");
    sim.wait(30);
    sim.expect("running==4");
}

#[test]
fn an_ordered_stateful_set_is_not_moved_while_an_earlier_pod_is_unready() {
    let mut sim = Sim::new();
    let mut set = Workload::stateful_set("db", 3, "1").manifests();
    set[0]["spec"]["podManagementPolicy"] = json!("OrderedReady");
    sim.run(&Workload::deployment("filler", 5, "1"), 5);
    sim.world.apply(0, &set).unwrap();
    sim.until(60, |world| world.running(0) == 8);
    sim.run(&Workload::bare_pod("anchor", "1"), 9);
    sim.world.break_new_pods(0, "db");
    sim.kubectl("delete pod db-0");
    sim.wait(60);
    sim.kubectl("delete deployment filler");
    sim.wait(1800);
    sim.expect("running==4 machines==2 evictions==0");
}

#[test]
fn pods_that_are_bound_elsewhere_do_not_keep_an_empty_node() {
    let mut sim = Sim::on(&[MachineClass::default(), MachineClass::new("small", 4, "2", "8Gi", 0.11)]);
    sim.run(&Workload::deployment("first", 1, "1"), 1);
    sim.run(&Workload::deployment("web", 1, "4").select("node.kubernetes.io/instance-type", "m"), 2);
    sim.kubectl("delete deployment first");
    for number in 0..20 {
        sim.apply(&Workload::job(&format!("job{number}"), 1, "100m", 2));
        sim.wait(20);
    }
    sim.expect("machines==1 evictions==0");
}

#[test]
fn no_pod_is_evicted_into_room_that_a_hanging_pod_still_holds() {
    let mut sim = beside_a_protected_node(&Workload::deployment("api", 1, "1"), 1);
    let hung = Workload::deployment("hung", 1, "7").annotation("kubelet.example/stops-in", "1000h");
    sim.run(&hung.spec("terminationGracePeriodSeconds", json!(59)), 10);
    sim.kubectl("delete deployment filler hung");
    sim.wait(600);
    sim.expect("running==2 evictions==0 joins==2");
}

#[test]
fn a_few_faulty_machines_do_not_stop_a_growing_workload() {
    let mut sim = Sim::on(&[MachineClass { count: 40, ..MachineClass::default() }]);
    sim.run(&Workload::deployment("web", 1, "7"), 1);
    for round in 1..=3 {
        sim.kubectl(&format!("scale deployment web --replicas={}", 6 * round));
        sim.wait(60);
        sim.expect("pending==0");
        let newest = sim.world.nodes(0).pop().unwrap();
        sim.kill_kubelet(&newest);
        sim.wait(55);
    }
}
