//! Machines whose host is launched by Configure and terminated by Drain.

use std::time::Duration;

use bigfleet_cluster_sim::{Call, Event, Lie, MachineClass, Mode, Process, Settings, Workload};
use bigfleet_types::{MachineState, keys};
use serde_json::json;

use crate::harness::{Sim, ZONE};

fn class(name: &str, cpu: &str, price: f64, labels: &[(&str, &str)]) -> MachineClass {
    let labels = labels.iter().chain(&[(keys::SINGLE_USE, "true")]);
    let labels = labels.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    MachineClass { labels, ..MachineClass::new(name, 5, cpu, "32Gi", price) }
}

/// The instance type `m` in a node class.
fn node_class(name: &str, price: f64) -> MachineClass {
    class(name, "8", price, &[(keys::INSTANCE_TYPE, "m"), (keys::NODE_CLASS, name)])
}

fn two_types() -> Vec<MachineClass> {
    vec![class("cheap", "8", 0.2, &[]), class("other", "8", 0.4, &[])]
}

fn spot_types(count: u32) -> Vec<MachineClass> {
    let spot =
        |n| MachineClass { capacity_type: "spot".to_owned(), ..class(&format!("s{n}.large"), "8", 0.1, &[]) };
    (0..count).map(spot).collect()
}

fn settings(fleet: Vec<MachineClass>) -> Settings {
    Settings { fleet, boot_time: Duration::from_secs(10), ..Settings::default() }
}

fn start(fleet: Vec<MachineClass>, provider_flags: &str) -> Sim {
    let mut sim = Sim::with(settings(fleet));
    sim.world.set_flags("provider", provider_flags).unwrap();
    sim
}

/// Pods that each need a machine.
fn web(replicas: u32) -> Workload {
    Workload::deployment("web", replicas, "6")
}

fn is_launch(event: &Event) -> bool {
    matches!(event, Event::Called { call: Call::Configure, .. })
}

fn slots_in_use(sim: &Sim) -> usize {
    sim.world.provider_machines().filter(|machine| machine.state != MachineState::Speculative).count()
}

#[test]
fn a_host_whose_demand_went_during_its_launch_is_not_terminated_under_a_later_pod() {
    let mut sim = start(two_types(), "");
    sim.apply(&web(1));
    sim.next(30, is_launch);
    sim.kubectl("delete deployment web");
    sim.wait(25);
    sim.run(&Workload::deployment("kept", 1, "1").annotation("karpenter.sh/do-not-disrupt", "true"), 1);
    sim.wait(1200);
    sim.expect("running==1 creates==1 deletes==0 killed==0 evictions==0");
}

#[test]
fn a_sold_out_type_gives_way_to_another_and_its_slots_are_freed_at_once() {
    let mut sim = start(two_types(), "--async-stock-out=cheap");
    sim.apply(&web(5));
    sim.reach(45, "running==5");
    assert_eq!((sim.count(is_launch), slots_in_use(&sim)), (10, 5));
    assert!(!sim.warnings("web").contains("joins"));
}

#[test]
fn the_pause_after_a_refusal_grows_although_each_create_is_accepted() {
    let mut sim = start(vec![class("m", "8", 0.4, &[])], "--async-stock-out=m");
    sim.apply(&web(1));
    // The pauses are 30, 60, 120, 240 and 480 seconds.
    sim.wait(900);
    assert_eq!(sim.count(is_launch), 5);
    assert!(sim.warnings("web").contains("m in zone-a cannot be launched: out of stock"));
    sim.world.set_flags("provider", "--async-stock-out=").unwrap();
    sim.reach(180, "running==1");
}

#[test]
fn a_terminated_host_has_no_hold_and_is_not_launched_again_for_a_small_pod() {
    for capacity_type in ["on-demand", "reserved"] {
        let large =
            MachineClass { capacity_type: capacity_type.to_owned(), ..class("large", "64", 3.2, &[]) };
        let mut sim = start(vec![large, class("small", "2", 0.1, &[])], "");
        sim.run(&web(1), 1);
        sim.kubectl("delete deployment web");
        sim.next(300, |event| matches!(event, Event::Called { call: Call::Drain, .. }));
        sim.wait(2);
        sim.run(&Workload::deployment("tiny", 1, "1"), 1);
        sim.expect("cents==10 deletes==1");
        sim.until(60, |world| world.nodes(0).len() == 1);
    }
}

#[test]
fn a_node_that_joins_without_labels_gets_them_and_is_released() {
    let mut fleet = vec![class("m", "8", 0.4, &[("team", "a"), ("image", "declared")])];
    fleet[0].node_labels.insert("image".to_owned(), "own".to_owned());
    let mut sim = start(fleet, "--ignore-labels=true");
    for joins in 1..=2 {
        sim.run(&web(1).select(ZONE, "zone-a").select("team", "a"), 1);
        let labels = sim.world.node_objects(0).next().unwrap().metadata.labels.clone().unwrap();
        assert_eq!([&labels[keys::INSTANCE_TYPE], &labels["image"]], ["m", "own"]);
        sim.kubectl("delete deployment web");
        sim.wait(300);
        assert_eq!((sim.count(is_launch), slots_in_use(&sim), sim.world.nodes(0).len()), (joins, 0, 0));
    }
}

#[test]
fn one_refusal_by_a_quota_moves_demand_past_all_the_types_that_it_covers() {
    let mut sim = start([spot_types(150), two_types()].concat(), "--refuse-spot=QuotaExceeded");
    sim.apply(&web(1));
    sim.reach(45, "running==1");
    sim.expect("creates==2 cents==20");
}

#[test]
fn a_missing_permission_costs_one_launch_in_three_minutes_and_is_named_on_the_pod() {
    let mut sim = start(spot_types(50), "--refuse-spot=UnauthorizedOperation");
    sim.apply(&web(1));
    sim.wait(900);
    assert_eq!(sim.count(is_launch), 5);
    let warnings = sim.warnings("web");
    assert!(warnings.contains("spot machines cannot be launched: UnauthorizedOperation"));
    assert!(warnings.lines().all(|line| line.contains("UnauthorizedOperation")), "{warnings}");
    sim.world.set_flags("provider", "--refuse-spot=").unwrap();
    sim.reach(240, "running==1");
}

#[test]
fn launches_that_fail_without_a_refusal_move_demand_too() {
    let mut sim = start(two_types(), "--fail-launches=cheap");
    sim.apply(&web(3));
    sim.reach(120, "running==3");
    sim.expect("creates==6");
    sim.reach(300, "machines==3");
}

#[test]
fn when_every_launch_fails_one_is_tried_at_a_time_and_the_pod_is_told_why() {
    let fleet = spot_types(50);
    let names = Vec::from_iter(fleet.iter().map(|class| class.name.clone())).join(",");
    let mut sim = start(fleet, &format!("--fail-launches={names}"));
    sim.apply(&web(1));
    sim.wait(900);
    sim.expect("creates<=10 pending==1");
    assert!(sim.warnings("web").lines().last().unwrap().contains("no such subnet"));
    sim.world.set_flags("provider", "--fail-launches=").unwrap();
    sim.reach(400, "running==1");
}

#[test]
fn slow_refusals_of_two_node_classes_do_not_keep_a_third_from_being_tried() {
    let fleet = [("a", 0.1), ("b", 0.2), ("c", 0.3)]
        .map(|(name, price)| class(name, "8", price, &[(keys::NODE_CLASS, name)]));
    let mut sim = start(fleet.into(), "--async-stock-out=a,b --configure-latency=3m");
    sim.apply(&web(1));
    sim.reach(1500, "running==1");
    sim.expect("creates==3");
}

#[test]
fn a_launch_of_fourteen_minutes_is_awaited_across_a_restart() {
    let mut sim = Sim::with(Settings { boot_time: Duration::from_mins(14), ..settings(two_types()) });
    sim.apply(&web(1));
    sim.wait(700);
    assert_eq!(sim.warnings("web"), "");
    sim.restart(Process::Shard);
    sim.reach(200, "running==1 creates==1");
}

#[test]
fn a_launch_that_times_out_after_its_node_has_joined_keeps_a_protected_pod() {
    let mut sim = start(two_types(), "");
    sim.world.fail_configures(Some("timed out"));
    sim.run(&web(1).annotation("karpenter.sh/do-not-disrupt", "true"), 1);
    sim.wait(900);
    sim.expect("running==1 killed==0 deletes==0");
    sim.kubectl("delete deployment web");
    sim.reach(400, "deletes==1");
}

#[test]
fn an_interrupted_host_is_cordoned_within_one_list_and_loses_no_slot() {
    let mut sim = start(spot_types(1), "");
    sim.run(&web(5), 5);
    sim.wait(30);
    let node = sim.world.nodes(0).remove(0);
    sim.world.announce_interruption(&node);
    sim.next(12, |event| matches!(event, Event::Cordoned { .. }));
    sim.wait(180);
    sim.expect("running==5 machines==5 creates==6 killed==0");
}

#[test]
fn a_node_class_with_declared_taints_is_bought_only_for_pods_that_tolerate_them() {
    // Longer than a label's value may be.
    let taints = "example.com/dedicated=batch:NoSchedule,example.com/licensed-software:NoExecute";
    let mut fleet = vec![node_class("tainted", 0.1), node_class("plain", 0.4)];
    fleet[0].labels.insert(keys::TAINTS.to_owned(), taints.to_owned());
    let mut sim = start(fleet, "");
    sim.run(&web(5), 5);
    sim.expect("creates==5 cents==200");
    sim.run(&Workload::deployment("batch", 1, "6").spec("tolerations", json!([{"operator": "Exists"}])), 6);
    let taints = sim.world.node_objects(0).filter_map(|node| node.spec.clone()?.taints).flatten();
    assert_eq!(taints.filter(|taint| taint.key.starts_with("example.com/")).count(), 2);
}

#[test]
fn a_tainted_node_class_that_appears_is_not_bought_for_the_pods_that_are_pending() {
    let mut fleet = vec![node_class("tainted", 0.1), node_class("plain", 0.4)];
    fleet[0].labels.insert(keys::TAINTS.to_owned(), "dedicated=batch:NoSchedule".to_owned());
    let mut sim = Sim::stopped(settings(fleet));
    sim.world.tell_lie(Some(Lie::EmptyList));
    sim.world.start_all();
    sim.apply(&web(2));
    sim.wait(60);
    sim.world.tell_lie(None);
    sim.reach(200, "running==2");
    sim.expect("creates==2 cents==80");
}

#[test]
fn a_taint_or_a_size_that_one_node_class_shows_does_not_exclude_another_of_the_same_type() {
    let (mut tainted, mut small) = (node_class("tainted", 0.1), node_class("small", 0.1));
    tainted.node_taints = serde_json::from_value(json!([{"key": "own", "effect": "NoSchedule"}])).unwrap();
    small.reserved.insert("ephemeral-storage".to_owned(), "80Gi".to_owned());
    for first in [tainted, small] {
        let mut sim = start(vec![first, node_class("plain", 0.4)], "");
        sim.run(&web(1).request("ephemeral-storage", "50Gi"), 1);
        sim.expect("creates==2");
    }
}

#[test]
fn another_cluster_neither_buys_nor_preempts_nor_spreads_over_dedicated_machines() {
    for mode in [Mode::Placement, Mode::Aggregate] {
        let mut fleet =
            vec![class("own", "8", 0.1, &[(keys::ONLY_CLUSTER, "c0")]), class("shared", "8", 0.4, &[])];
        fleet[0].zones = vec!["zone-b".to_owned()];
        let mut sim = Sim::with(Settings { clusters: 2, mode, ..settings(fleet) });
        sim.run(&web(2), 2);
        sim.apply_in(1, &web(8).priority(1000).spread(ZONE));
        sim.wait(300);
        sim.expect_in(0, "running==2 cents==20 evictions==0");
        sim.expect_in(1, "running==5 cents==200");
    }
}

#[test]
fn a_preempted_machine_goes_to_its_preemptor_with_a_new_host() {
    for mode in [Mode::Placement, Mode::Aggregate] {
        let mut sim = Sim::with(Settings { clusters: 2, mode, ..settings(vec![class("m", "8", 0.4, &[])]) });
        sim.run(&Workload::deployment("batch", 5, "8"), 5);
        sim.wait(60);
        sim.apply_in(1, &Workload::deployment("high", 1, "8").priority(500));
        sim.apply_in(1, &Workload::deployment("higher", 1, "8").priority(1000));
        sim.wait(900);
        sim.expect_in(0, "running==3 evictions==2 killed==0");
        sim.expect_in(1, "running==2 joins==2");
    }
}

#[test]
fn an_outdated_host_is_replaced_as_drifted() {
    let mut sim = start(two_types(), "");
    sim.world.set_disruption_file("drift: true").unwrap();
    sim.run(&web(2), 2);
    sim.wait(60);
    let node = sim.world.nodes(0).remove(0);
    sim.world.set_flags("provider", &format!("--outdated={node}")).unwrap();
    sim.wait(900);
    assert!(!sim.world.nodes(0).contains(&node));
    sim.expect("running==2 machines==2 creates==3 killed==0");
    assert_eq!(sim.world.placement_stats(0).unwrap().disruptions["drifted"], 1);
}
