//! Machines are bought for whole pods, whatever the provider leaves undeclared.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_cluster_sim::{Call, Event, MachineClass, Process, Settings, Workload, schedule_workloads};
use serde_json::json;

use crate::harness::{HOSTNAME, Sim, ZONE};

fn one(key: &str, value: &str) -> BTreeMap<String, String> {
    BTreeMap::from([(key.to_owned(), value.to_owned())])
}

fn in_three_zones() -> MachineClass {
    MachineClass {
        zones: ["zone-a", "zone-b", "zone-c"].map(String::from).to_vec(),
        ..MachineClass::default()
    }
}

fn large() -> MachineClass {
    MachineClass::new("large", 4, "16", "64Gi", 0.9)
}

#[test]
fn pods_with_one_host_port_get_a_machine_each() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("proxy", 3, "100m").host_port(8080), 3);
    sim.wait(600);
    sim.expect("running==3 machines==3 joins==3 evictions==0");
}

#[test]
fn two_workloads_with_the_same_host_port_do_not_share_a_machine() {
    let mut sim = Sim::new();
    sim.apply(&Workload::deployment("a", 2, "100m").host_port(8080));
    sim.run(&Workload::deployment("b", 2, "200m").host_port(8080), 4);
    sim.wait(600);
    sim.expect("running==4 machines==4 joins==4 evictions==0");
}

#[test]
fn an_undeclared_pod_limit_counts_as_110() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("tiny", 120, "10m"), 120);
    sim.wait(300);
    sim.expect("machines==2 joins==2 evictions==0");
}

#[test]
fn a_lower_pod_limit_is_learned_from_the_first_node() {
    let mut class = MachineClass::default();
    class.resources.extend(one("pods", "10"));
    let mut sim = Sim::on(&[class]);
    sim.run(&Workload::deployment("tiny", 35, "10m"), 35);
    sim.wait(300);
    sim.expect("machines==4 joins==4 evictions==0");
}

#[test]
fn a_kubelet_reservation_is_learned_from_the_first_nodes() {
    let mut sim = Sim::on(&[MachineClass { reserved: one("cpu", "200m"), ..MachineClass::default() }]);
    sim.run(&Workload::deployment("half", 4, "4"), 4);
    sim.wait(300);
    sim.expect("machines==4 joins==4 evictions==0");
}

#[test]
fn a_pod_that_the_reservation_excludes_gets_a_larger_type() {
    let fleet = [MachineClass::default(), large()]
        .map(|class| MachineClass { reserved: one("cpu", "200m"), ..class });
    let mut sim = Sim::on(&fleet);
    sim.run(&Workload::deployment("whole", 1, "8"), 1);
    sim.wait(900);
    sim.expect("running==1 machines==1 joins<=2 evictions==0");
}

#[test]
fn undeclared_ephemeral_storage_is_learned_from_the_first_node() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("scratch", 4, "100m").request("ephemeral-storage", "40Gi"), 4);
    sim.wait(300);
    sim.expect("machines==2 joins==2 evictions==0");
}

#[test]
fn a_pod_with_more_ephemeral_storage_than_any_node_keeps_no_machine() {
    let mut sim = Sim::new();
    sim.apply(&Workload::deployment("scratch", 1, "100m").request("ephemeral-storage", "4Ti"));
    sim.wait(3 * 3600);
    sim.expect("pending==1 untold==0 machines==0 joins<=2");
}

#[test]
fn a_resource_that_no_machine_has_buys_nothing_and_is_named() {
    let mut sim = Sim::new();
    sim.apply(&Workload::deployment("fpga", 2, "1").request("example.com/fpga", "1"));
    sim.wait(40);
    sim.expect("pending==2 untold==0");
    assert!(sim.warnings("fpga").contains("example.com/fpga"));
    sim.wait(600);
    sim.expect("creates==0");
}

#[test]
fn default_kubelet_labels_match_machines_that_do_not_declare_them() {
    let mut sim = Sim::new();
    let web = Workload::deployment("web", 2, "1").select("kubernetes.io/os", "linux");
    sim.run(&web.select("kubernetes.io/arch", "amd64"), 2);
    sim.wait(300);
    sim.expect("machines==1 joins==1 evictions==0");
}

#[test]
fn a_label_that_only_kubelets_set_is_learned_from_a_node() {
    let mut sim =
        Sim::on(&[MachineClass { node_labels: one("example.com/disk", "ssd"), ..MachineClass::default() }]);
    sim.run(&Workload::deployment("first", 1, "7"), 1);
    sim.run(&Workload::deployment("picky", 2, "4").select("example.com/disk", "ssd"), 3);
    sim.wait(300);
    sim.expect("machines==2 joins==2 evictions==0");
}

#[test]
fn a_type_whose_kubelet_label_rejects_the_pod_is_not_bought_again() {
    let mut arm = MachineClass::new("arm", 12, "8", "32Gi", 0.3);
    arm.node_labels = one("kubernetes.io/arch", "arm64");
    let mut sim = Sim::on(&[MachineClass::default(), arm]);
    sim.run(&Workload::deployment("web", 2, "1").select("kubernetes.io/arch", "amd64"), 2);
    sim.wait(900);
    sim.expect("running==2 machines==1 joins==2 evictions==0");
}

#[test]
fn hostname_spread_runs_although_a_full_node_holds_none_of_the_pods() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("full", 1, "8"), 1);
    // The full node keeps the minimum at zero, so every replica needs a node of its own.
    sim.apply(&Workload::deployment("web", 4, "1").spread(HOSTNAME));
    sim.wait(1800);
    sim.expect("running==5 machines==5 joins==5 evictions==0");
}

#[test]
fn hostname_spread_alone_needs_one_machine() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("web", 4, "1").spread(HOSTNAME), 4);
    sim.wait(600);
    sim.expect("machines==1 joins==1");
}

#[test]
fn zone_anti_affinity_gets_one_machine_per_zone_and_warns_the_rest() {
    let mut sim = Sim::on(&[in_three_zones()]);
    sim.apply(&Workload::deployment("quorum", 4, "1").anti_affinity(ZONE, "quorum"));
    sim.wait(1800);
    sim.expect("running==3 pending==1 untold==0 machines==3 joins==3");
}

#[test]
fn a_stateful_set_returns_to_the_zones_of_its_volumes() {
    let mut sim = Sim::on(&[in_three_zones()]);
    sim.run(&Workload::stateful_set("db", 3, "1").zonal_volumes().anti_affinity(ZONE, "db"), 3);
    sim.kubectl("scale statefulset db --replicas=0");
    sim.wait(1200);
    sim.expect("machines==0");
    sim.kubectl("scale statefulset db --replicas=3");
    sim.wait(60);
    sim.expect("running==3 machines==3 joins==6");
}

#[test]
fn a_gated_pod_buys_nothing() {
    let mut sim = Sim::new();
    sim.apply(
        &Workload::deployment("queued", 2, "1")
            .spec("schedulingGates", json!([{"name": "example.com/queue"}])),
    );
    sim.wait(300);
    sim.expect("pending==2 creates==0");
}

#[test]
fn a_pending_pod_is_told_which_machine_is_coming() {
    let mut sim = Sim::new();
    sim.apply(&Workload::deployment("web", 1, "1"));
    let bought = sim.next(30, |event| matches!(event, Event::Called { call: Call::Create, .. }));
    let Event::Called { machine, .. } = bought else { unreachable!() };
    sim.until(60, |world| world.running(0) == 1);
    let names_it = |event: &Event| {
        matches!(event, Event::Told { object, warning: false, message, .. }
            if object.starts_with("web") && message.contains(&machine))
    };
    assert!(sim.count(names_it) > 0);
}

#[test]
fn one_deployment_fits_after_one_round_on_the_cheapest_type() {
    let fleet = [MachineClass::default(), large()];
    let scheduled = schedule_workloads(&fleet, &[Workload::deployment("big", 6, "5")], 0).unwrap();
    assert_eq!((scheduled.running, scheduled.pending, scheduled.rounds, scheduled.machines), (6, 0, 1, 2));
    assert!((scheduled.cost_per_hour - 1.8).abs() < 1e-9, "{scheduled:?}");
}

#[test]
fn nothing_is_bought_for_a_pod_that_waits_for_a_terminating_pod_in_its_zone() {
    let mut sim = Sim::new();
    let web = Workload::deployment("web", 1, "2").anti_affinity(ZONE, "web");
    sim.run(&web.spec("terminationGracePeriodSeconds", 200.into()), 1);
    sim.run(&Workload::bare_pod("small", "1"), 2);
    sim.run(&Workload::bare_pod("large", "6"), 3);
    sim.kubectl("scale deployment web --replicas=0");
    sim.wait(5);
    sim.kubectl("scale deployment web --replicas=1");
    sim.wait(300);
    sim.expect("running==3 pending==0 creates==2");
}

#[test]
fn a_new_bootstrap_revision_drops_the_learned_taints() {
    let mut sim = Sim::stopped(Settings::default());
    let flags = "--node-taints=dedicated=batch:NoSchedule";
    sim.world.set_flags("operator", flags).unwrap();
    sim.world.start_all();
    sim.apply(&Workload::deployment("web", 1, "1"));
    // The second node shows that the first one's taint was no accident.
    sim.wait(1800);
    sim.expect("joins==2");
    sim.world.set_flags("operator", &format!("{flags} --bootstrap-revision=2")).unwrap();
    sim.restart(Process::Operator(0));
    sim.reach(240, "joins==3");
}

#[test]
fn pods_that_a_new_node_leaves_share_a_purchase_with_those_that_arrive_then() {
    let classes =
        [MachineClass::new("large", 4, "8", "32Gi", 0.25), MachineClass::new("small", 8, "4", "8Gi", 0.15)];
    let mut sim = Sim::on(&classes.map(|class| MachineClass { reserved: one("cpu", "2"), ..class }));
    // The periodic roll-up must not fall into the batch.
    sim.wait(3);
    sim.apply(&Workload::deployment("first", 8, "1"));
    sim.next(60, |event| matches!(event, Event::Ready { .. }));
    sim.world.run_for(Duration::from_millis(500)).unwrap();
    sim.run(&Workload::deployment("second", 8, "500m"), 16);
    sim.expect("creates==2 cents==50");
}

#[test]
fn a_node_that_the_shard_takes_for_excess_is_reported_without_waiting_for_a_batch() {
    // The periodic roll-up may come first by chance.
    for seconds in [0, 3, 6] {
        let mut sim = Sim::new();
        sim.wait(seconds);
        sim.apply(&Workload::deployment("huge", 1, "100"));
        sim.apply(&Workload::deployment("brief", 1, "1"));
        sim.next(60, |event| matches!(event, Event::Called { call: Call::Configure, .. }));
        sim.kubectl("scale deployment brief --replicas=0");
        sim.next(60, |event| matches!(event, Event::Ready { .. }));
        let ready = sim.world.elapsed();
        sim.next(5, |event| event.to_string().starts_with("node report: m/0"));
        assert!((sim.world.elapsed() - ready).as_millis() < 1250);
    }
}

#[test]
fn a_machine_that_is_smaller_than_declared_causes_no_back_off() {
    let reserved = [("cpu".to_owned(), "100m".to_owned())].into();
    let taints = serde_json::from_str(r#"[{"key": "dedicated", "effect": "NoSchedule"}]"#).unwrap();
    let mut sim = Sim::on(&[
        MachineClass { node_taints: taints, ..MachineClass::new("tainted", 4, "8", "32Gi", 0.3) },
        MachineClass { reserved, ..MachineClass::default() },
        MachineClass::new("large", 4, "16", "64Gi", 0.9),
    ]);
    sim.apply(&Workload::deployment("web", 1, "8"));
    sim.reach(200, "running==1 creates==3");
}

#[test]
fn a_pod_does_not_wait_for_a_victim_with_a_long_grace_period() {
    let mut sim = Sim::new();
    sim.run(&Workload::stateful_set("slow", 1, "6").spec("terminationGracePeriodSeconds", 900.into()), 1);
    sim.apply(&Workload::deployment("urgent", 1, "6").priority(100));
    sim.until(90, |world| world.node_of(0, "urgent").is_some());
}

#[test]
fn a_pod_does_not_wait_for_a_machine_whose_node_was_deleted_before_it_was_ready() {
    let mut sim = Sim::new();
    sim.apply(&Workload::deployment("web", 1, "1"));
    sim.next(60, |event| matches!(event, Event::Joined { .. }));
    sim.wait(1);
    sim.kubectl("delete node node-001");
    sim.reach(90, "running==1");
}

#[test]
fn a_pod_that_may_choose_its_zone_preempts_only_if_no_zone_has_a_free_machine() {
    let web = || Workload::deployment("web", 1, "6").priority(100);
    for web in [web().spread(ZONE), web().anti_affinity(ZONE, "web")] {
        let fleet = vec![MachineClass { count: 3, ..in_three_zones() }];
        let mut sim = Sim::with(Settings { clusters: 2, fleet, ..Settings::default() });
        sim.run(&Workload::deployment("first", 1, "6").select(ZONE, "zone-a"), 1);
        sim.apply_in(1, &web);
        sim.wait(300);
        sim.expect_in(1, "running==1");
        sim.expect_in(0, "running==1 evictions==0");

        sim.run(&Workload::deployment("second", 1, "6"), 2);
        sim.world.kubectl(1, "scale deployment web --replicas=2").unwrap();
        sim.wait(300);
        sim.expect_in(1, "running==2");
    }
}

#[test]
fn a_pod_without_a_memory_request_gets_a_machine_that_holds_the_daemon_sets() {
    let mut sim = Sim::on(&[
        MachineClass::new("nano", 3, "2", "100Mi", 0.01),
        MachineClass::new("small", 3, "2", "2Gi", 0.05),
    ]);
    sim.apply(&Workload::daemon_set("agent", "100m").request("memory", "256Mi"));
    sim.run(&Workload::deployment("web", 1, "1"), 1);
    sim.wait(600);
    sim.expect("joins==1 cents==5 daemons==1");
}

/// The cheapest type reserves most of its memory, which only its first node shows.
fn with_a_type_that_reserves_memory() -> Sim {
    let reserved = [("memory".to_owned(), "400Mi".to_owned())].into();
    Sim::on(&[
        MachineClass { reserved, ..MachineClass::new("nano", 3, "2", "512Mi", 0.01) },
        MachineClass::new("small", 3, "2", "2Gi", 0.05),
    ])
}

#[test]
fn a_new_node_that_is_too_small_for_its_daemon_sets_is_replaced_and_its_type_is_not_bought_again() {
    let mut sim = with_a_type_that_reserves_memory();
    sim.apply(&Workload::daemon_set("agent", "100m").request("memory", "256Mi"));
    sim.apply(&Workload::deployment("web", 1, "1500m"));
    sim.wait(3600);
    sim.expect("creates==2 running==1 cents==5 daemons==1");
    let says_why = |event: &Event| {
        matches!(event, Event::Told { reason: "BigFleetNodeTooSmall", message, .. }
            if message.contains("request memory 256Mi, and only 112Mi is allocatable"))
    };
    assert_eq!(sim.count(says_why), 1);
    sim.kubectl("scale deployment web --replicas=2");
    sim.wait(3600);
    sim.expect("creates==3 running==2 cents==10 daemons==2");
}

#[test]
fn a_later_daemon_set_that_is_too_large_replaces_no_node() {
    let mut sim = with_a_type_that_reserves_memory();
    sim.run(&Workload::deployment("web", 1, "1500m"), 1);
    sim.wait(900);
    sim.apply(&Workload::daemon_set("agent", "100m").request("memory", "256Mi"));
    sim.wait(3600);
    sim.expect("creates==1 running==1 cents==1 daemons==0");
}

fn with_a_type_that_has_less_cpu_than_the_daemon_set() -> Sim {
    let mut sim = Sim::on(&[
        MachineClass::new("medium", 9, "1", "4Gi", 0.01),
        MachineClass::new("large", 9, "2", "8Gi", 0.05),
    ]);
    sim.apply(&Workload::daemon_set("agent", "1500m"));
    sim
}

#[test]
fn the_minimum_of_a_pool_gets_machines_that_hold_the_daemon_sets() {
    let mut sim = with_a_type_that_has_less_cpu_than_the_daemon_set();
    sim.pool("main", "minNodes: 2");
    sim.wait(3600);
    sim.expect("creates==2 cents==10 daemons==2");
}

#[test]
fn a_node_that_is_too_small_is_not_replaced_by_its_own_type() {
    let mut sim = with_a_type_that_has_less_cpu_than_the_daemon_set();
    sim.apply(&Workload::deployment("web", 1, "0"));
    sim.wait(4 * 3600);
    sim.expect("creates<=2 running==1 cents==5 daemons==1");
}
