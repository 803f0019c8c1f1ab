//! A machine's whole life on hosts that behave like real ones.

use std::time::Duration;

use bigfleet_cluster_sim::{Call, Event, MachineClass, Mode, Process, Settings, Workload, World};
use bigfleet_types::MachineState;
use serde_json::json;

use crate::harness::Sim;

fn real(settings: Settings, prepare: impl FnOnce(&mut World)) -> Sim {
    let mut sim = Sim::stopped(settings);
    sim.world.use_real_hosts();
    sim.world.delay_configures(Settings::default().boot_time);
    prepare(&mut sim.world);
    sim.world.start_all();
    sim.wait(5);
    sim
}

fn fleet(count: u32, capacity_type: &str) -> Settings {
    let class = MachineClass { count, capacity_type: capacity_type.to_owned(), ..MachineClass::default() };
    Settings { fleet: vec![class], ..Settings::default() }
}

fn machines_in(world: &World, state: MachineState) -> usize {
    world.provider_machines().filter(|machine| machine.state == state).count()
}

fn calls(sim: &Sim, kind: Call) -> usize {
    sim.count(|event| matches!(event, Event::Called { call, .. } if *call == kind))
}

fn has_node(world: &World, cluster: usize, name: &str) -> bool {
    world.node_objects(cluster).any(|node| node.metadata.name.as_deref() == Some(name))
}

fn run_and_leave(sim: &mut Sim) {
    sim.run(&Workload::deployment("web", 1, "1"), 1);
    sim.kubectl("scale deployment web --replicas=0");
    sim.until(200, |world| machines_in(world, MachineState::Idle) == 1);
}

#[test]
fn a_machine_whose_id_is_no_label_value_is_given_back_and_leaves_no_node() {
    for mode in [Mode::Placement, Mode::Aggregate] {
        let mut sim = real(Settings { mode, ..Settings::default() }, World::disable_provider_extensions);
        run_and_leave(&mut sim);
        sim.wait(900);
        assert_eq!((calls(&sim, Call::Delete), sim.world.node_objects(0).count()), (1, 0), "{mode:?}");
        sim.expect("creates==1 upcoming==0");
    }
}

#[test]
fn a_released_node_is_deleted_after_a_restart_of_the_operator() {
    let mut sim = real(Settings::default(), |_| {});
    run_and_leave(&mut sim);
    sim.wait(30);
    sim.restart(Process::Operator(0));
    sim.wait(900);
    assert_eq!(sim.world.node_objects(0).count(), 0);
}

#[test]
fn an_idle_machine_rejoins_without_waiting_for_its_old_node_to_fail() {
    let mut sim = real(fleet(1, "on-demand"), |_| {});
    run_and_leave(&mut sim);
    sim.wait(15);
    sim.kubectl("scale deployment web --replicas=1");
    sim.until(35, |world| world.running(0) == 1);
    sim.wait(900);
    sim.expect("running==1 creates==1 joins==2 cordoned==0");
}

#[test]
fn the_next_host_of_a_slot_is_linked_while_the_node_of_the_last_is_still_ready() {
    let mut sim = real(fleet(1, "spot"), |_| {});
    run_and_leave(&mut sim);
    sim.until(120, |world| machines_in(world, MachineState::Speculative) == 1);
    sim.kubectl("scale deployment web --replicas=1");
    sim.until(45, |world| world.running(0) == 1);
    assert_eq!(sim.world.node_objects(0).count(), 1);
    sim.kubectl("scale deployment web --replicas=0");
    sim.until(200, |world| machines_in(world, MachineState::Configured) == 0);
    sim.expect("creates==2");
}

#[test]
fn a_configure_waits_until_the_new_host_has_booted() {
    for (delay, failed) in [(0, true), (45, false)] {
        let settings = Settings { boot_time: Duration::from_secs(40), ..Settings::default() };
        let mut sim = real(settings, |world| world.delay_configures(Duration::from_secs(delay)));
        sim.apply(&Workload::deployment("web", 1, "1"));
        sim.wait(115);
        assert_eq!(machines_in(&sim.world, MachineState::Failed) > 0, failed);
        if !failed {
            sim.until(60, |world| world.running(0) == 1);
            sim.expect("creates==1");
        }
    }
}

/// Stops the kubelet under a StatefulSet's pod, and returns its node. `expect` fails if the Node is deleted while
/// the containers run.
fn stop_kubelet_under_database(sim: &mut Sim) -> String {
    sim.run(&Workload::stateful_set("db", 1, "1"), 1);
    let node = sim.world.nodes(0).remove(0);
    sim.kill_kubelet(&node);
    sim.wait(60);
    node
}

#[test]
fn the_pod_of_a_dead_kubelet_starts_on_other_hardware_once_the_host_is_deleted() {
    for capacity_type in ["on-demand", "bare-metal"] {
        let mut sim = real(fleet(2, capacity_type), |_| {});
        let node = stop_kubelet_under_database(&mut sim);
        sim.until(900, |world| world.running(0) == 1);
        assert!(!has_node(&sim.world, 0, &node));
        sim.expect("machines==1");
        let bound = sim.world.provider_machines().find(|machine| machine.cluster.is_some()).unwrap();
        assert!(capacity_type != "bare-metal" || bound.id.as_str() == "m/1", "{}", bound.id);
    }
}

#[test]
fn the_node_of_a_host_that_cannot_be_stopped_is_kept_and_the_user_is_told() {
    let mut sim = real(fleet(2, "bare-metal"), World::disable_delete);
    let node = stop_kubelet_under_database(&mut sim);
    sim.wait(3600);
    sim.expect("running==0 machines==0");
    assert!(has_node(&sim.world, 0, &node));
    assert!(sim.warnings("Node/").contains("its containers may still run"), "{}", sim.warnings("Node/"));
    sim.kubectl(&format!("delete node {node}"));
    sim.until(200, |world| world.running(0) == 1);
}

#[test]
fn restarts_do_not_lose_the_question_whether_a_host_has_stopped() {
    let mut sim = real(fleet(2, "on-demand"), |_| {});
    stop_kubelet_under_database(&mut sim);
    sim.until(900, |world| machines_in(world, MachineState::Deleting) == 1);
    sim.world.kill(Process::Operator(0));
    sim.restart(Process::Shard);
    sim.world.start(Process::Operator(0));
    sim.until(300, |world| world.running(0) == 1);
    sim.expect("machines==1");
}

#[test]
fn a_vanished_host_frees_its_slot_and_its_node() {
    let mut sim = real(fleet(1, "spot"), |_| {});
    sim.run(&Workload::stateful_set("db", 1, "1"), 1);
    let node = sim.world.nodes(0).remove(0);
    sim.world.lose_host(&node);
    sim.wait(60);
    sim.until(300, |world| world.running(0) == 1);
    assert!(!has_node(&sim.world, 0, &node));
    sim.expect("machines==1 creates==2 upcoming==1");
}

#[test]
fn without_the_extension_a_vanished_machine_stays_failed_and_opens_no_breaker() {
    let mut sim = real(fleet(8, "spot"), World::disable_provider_extensions);
    sim.run(&Workload::deployment("web", 1, "1"), 1);
    for lost in 1..=3 {
        let node = sim.world.node_of(0, "web").unwrap();
        sim.world.lose_host(&node);
        sim.wait(900);
        assert_eq!(machines_in(&sim.world, MachineState::Failed), lost);
    }
    assert_eq!(calls(&sim, Call::Delete), 0);
    sim.kubectl("scale deployment web --replicas=0");
    sim.until(120, |world| machines_in(world, MachineState::Configured) == 0);
}

#[test]
fn the_only_slot_is_released_after_a_failed_join_and_its_pod_is_told_the_cause() {
    let mut sim =
        real(fleet(1, "on-demand"), |world| world.fail_configures(Some("kubeadm is not installed")));
    sim.apply(&Workload::deployment("web", 1, "1"));
    sim.wait(60);
    assert!(sim.warnings("web").contains("kubeadm is not installed"), "{}", sim.warnings("web"));
    sim.world.fail_configures(None);
    sim.until(200, |world| world.running(0) == 1);
    sim.expect("creates==2 machines==1");
}

#[test]
fn joins_that_keep_failing_leave_few_hosts_billed() {
    let mut sim = real(fleet(40, "on-demand"), |world| world.fail_configures(Some("wrong address")));
    sim.apply(&Workload::deployment("web", 1, "1"));
    sim.wait(3 * 3600);
    assert!(machines_in(&sim.world, MachineState::Failed) <= 1);
    sim.expect("creates<=28 untold==0");
}

#[test]
fn a_failed_machine_whose_node_works_is_released_only_when_its_pods_have_moved() {
    let mut sim = real(Settings::default(), |_| {});
    let protected = Workload::deployment("web", 1, "1").annotation("karpenter.sh/do-not-disrupt", "true");
    sim.run(&protected, 1);
    let node = sim.world.nodes(0).remove(0);
    sim.world.fail_machine(&node, "the health check timed out");
    sim.wait(3600);
    sim.expect("running==1 evictions==0 killed==0 creates==1");
    sim.kubectl("scale deployment web --replicas=0");
    sim.until(200, |world| machines_in(world, MachineState::Failed) == 0);
    sim.wait(120);
    sim.expect("killed==0 grace_cut==0 upcoming==0");
    assert_eq!(sim.world.node_objects(0).count(), 0);
}

#[test]
fn drains_that_keep_failing_stop_the_scale_down() {
    let mut sim = real(Settings::default(), World::disable_provider_extensions);
    sim.run(&Workload::deployment("web", 10, "7"), 10);
    sim.world.fail_drains(Some("kubectl: not found"));
    sim.kubectl("scale deployment web --replicas=0");
    sim.wait(330);
    assert!((3..=4).contains(&calls(&sim, Call::Drain)), "{}", calls(&sim, Call::Drain));
    sim.world.fail_drains(None);
    sim.until(900, |world| machines_in(world, MachineState::Configured) == 0);
    assert!(machines_in(&sim.world, MachineState::Failed) <= 4);
}

#[test]
fn a_preempted_pod_gets_its_grace_period_from_a_provider_that_does_not_wait() {
    for mode in [Mode::Placement, Mode::Aggregate] {
        let mut sim = real(Settings { clusters: 2, mode, ..fleet(2, "on-demand") }, |_| {});
        let slow = Workload::stateful_set("slow", 2, "7").spec("terminationGracePeriodSeconds", json!(90));
        sim.run(&slow, 2);
        sim.apply_in(1, &Workload::deployment("urgent", 1, "7").priority(1000));
        sim.until(300, |world| world.running(1) == 1);
        sim.wait(300);
        sim.expect("running==1 evictions==1 killed==0 grace_cut==0");
        assert_eq!(sim.world.node_objects(0).count(), 1, "{mode:?}");
    }
}

#[test]
fn the_node_of_a_host_that_moved_is_deleted_although_a_budget_kept_its_pod() {
    let mut sim = real(Settings { clusters: 2, ..fleet(1, "bare-metal") }, |_| {});
    sim.set_policy("defaults: {preemption: {ignore: [budgets]}}");
    sim.run(&Workload::stateful_set("db", 1, "7").budget(0), 1);
    sim.apply_in(1, &Workload::deployment("urgent", 1, "7").priority(1_000_000));
    sim.until(120, |world| world.running(1) == 1);
    sim.until(120, |world| world.node_objects(0).count() == 0);
    sim.expect("machines==0");
}

#[test]
fn a_host_whose_pod_left_while_it_booted_is_not_held_for_ten_minutes() {
    let mut sim = real(Settings::default(), |_| {});
    sim.apply(&Workload::deployment("web", 1, "1"));
    sim.next(30, |event| matches!(event, Event::Called { call: Call::Create, .. }));
    sim.kubectl("scale deployment web --replicas=0");
    sim.reach(200, "deletes==1 creates==1 joins==0");
}
