//! Two clusters on one shard.

use bigfleet_cluster_sim::{Event, MachineClass, Process, Settings, Workload};

use crate::harness::Sim;

fn two_clusters(machines: u32) -> Sim {
    let fleet = vec![MachineClass { count: machines, ..MachineClass::default() }];
    Sim::with(Settings { clusters: 2, fleet, ..Settings::default() })
}

fn evicted(sim: &Sim, prefix: &str) -> usize {
    sim.count(|event| matches!(event, Event::Evicted { pod, .. } if pod.starts_with(prefix)))
}

#[test]
fn a_machine_that_one_cluster_frees_serves_the_other_without_a_purchase() {
    let mut sim = two_clusters(12);
    sim.run(&Workload::deployment("batch", 2, "7"), 2);
    sim.kubectl("delete deployment batch");
    sim.wait(200);
    sim.apply_in(1, &Workload::deployment("web", 2, "7"));
    sim.wait(30);
    sim.expect_in(0, "machines==0");
    sim.expect_in(1, "running==2 machines==2 creates==2");
}

#[test]
fn preemption_across_clusters_takes_the_node_of_the_lowest_priority() {
    let mut sim = two_clusters(3);
    sim.run(&Workload::deployment("middle", 1, "7").priority(100), 1);
    sim.run(&Workload::deployment("low", 1, "7"), 2);
    sim.run(&Workload::deployment("high", 1, "7").priority(500), 3);
    sim.apply_in(1, &Workload::deployment("urgent", 1, "7").priority(1000));
    sim.wait(900);
    sim.expect_in(1, "running==1 machines==1");
    sim.expect_in(0, "running==2 pending==1 untold==0 evictions==1 killed==0");
    assert_eq!(evicted(&sim, "low"), 1);
}

#[test]
fn preemption_judges_a_node_by_its_pods_and_not_by_what_it_was_bought_for() {
    let mut sim = two_clusters(2);
    sim.run(&Workload::deployment("first", 1, "5"), 1);
    sim.run(&Workload::deployment("guest", 1, "3").priority(500), 2);
    sim.run(&Workload::deployment("middle", 1, "7").priority(100), 3);
    sim.apply_in(1, &Workload::deployment("urgent", 1, "7").priority(1000));
    sim.until(300, |world| world.running(1) == 1);
    assert_eq!((evicted(&sim, "middle"), evicted(&sim, "guest")), (1, 0));
}

#[test]
fn preemption_prefers_the_lower_penalty_among_equal_priorities() {
    let mut sim = two_clusters(3);
    let costly =
        |name| Workload::deployment(name, 1, "7").annotation("bigfleet.lucy.sh/interruption-penalty", "500");
    sim.run(&costly("costly-a"), 1);
    sim.run(&Workload::deployment("cheap", 1, "7"), 2);
    sim.run(&costly("costly-b"), 3);
    sim.apply_in(1, &Workload::deployment("urgent", 1, "7").priority(1000));
    sim.until(300, |world| world.running(1) == 1);
    assert_eq!((evicted(&sim, "cheap"), evicted(&sim, "costly")), (1, 0));
}

#[test]
fn preemption_takes_an_empty_node_before_a_busy_one() {
    let mut sim = two_clusters(2);
    sim.run(&Workload::deployment("stays", 1, "7"), 1);
    sim.run(&Workload::deployment("ends", 1, "7").priority(500), 2);
    sim.kubectl("delete deployment ends");
    sim.wait(45);
    sim.apply_in(1, &Workload::deployment("urgent", 1, "7").priority(1000));
    sim.wait(60);
    sim.expect_in(1, "running==1");
    sim.expect_in(0, "running==1 evictions==0");
}

#[test]
fn equal_priority_preempts_nothing_and_gets_a_warning() {
    let mut sim = two_clusters(1);
    sim.run(&Workload::deployment("first", 1, "7"), 1);
    sim.apply_in(1, &Workload::deployment("second", 1, "7"));
    sim.wait(900);
    sim.expect_in(0, "running==1 evictions==0");
    sim.expect_in(1, "pending==1 untold==0");
}

#[test]
fn a_pod_is_told_that_a_silent_cluster_is_not_preempted() {
    let mut sim = two_clusters(1);
    sim.run(&Workload::deployment("low", 1, "7"), 1);
    sim.world.kill(Process::Operator(0));
    sim.apply_in(1, &Workload::deployment("urgent", 1, "7").priority(1000));
    sim.wait(300);
    sim.expect_in(0, "running==1 killed==0");
    assert!(sim.warnings("urgent").contains("is not reporting"), "{}", sim.warnings("urgent"));
    sim.world.start(Process::Operator(0));
    sim.until(900, |world| world.running(1) == 1);
}

#[test]
fn no_budget_or_annotation_blocks_a_preemption_that_ignores_them() {
    let mut sim = two_clusters(1);
    sim.set_policy("clusters: {c0: {preemption: {ignore: [budgets, annotations]}}}");
    let protected =
        Workload::deployment("low", 1, "7").budget(0).annotation("karpenter.sh/do-not-disrupt", "true");
    sim.run(&protected, 1);
    sim.apply_in(1, &Workload::deployment("urgent", 1, "7").priority(1000));
    sim.wait(900);
    sim.expect_in(1, "running==1 machines==1");
    sim.expect_in(0, "machines==0");
}

#[test]
fn lost_metadata_does_not_expose_a_high_priority_to_preemption() {
    let mut sim = two_clusters(1);
    sim.run(&Workload::deployment("high", 1, "7").priority(1000), 1);
    sim.apply_in(1, &Workload::deployment("low", 1, "7").priority(100));
    sim.world.lose_provider_metadata();
    sim.world.kill(Process::Operator(0));
    sim.restart(Process::Shard);
    sim.wait(10);
    sim.world.start(Process::Operator(0));
    sim.wait(900);
    sim.expect_in(0, "running==1 evictions==0 killed==0");
}
