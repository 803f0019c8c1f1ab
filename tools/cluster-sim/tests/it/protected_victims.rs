//! What another cluster's priority may not take.

use bigfleet_cluster_sim::{Event, MachineClass, Process, Settings, Workload};
use serde_json::json;

use crate::harness::Sim;

const DO_NOT_DISRUPT: &str = "karpenter.sh/do-not-disrupt";

fn sold_out(fleet: Vec<MachineClass>) -> Sim {
    Sim::with(Settings { clusters: 2, fleet, ..Settings::default() })
}

fn machines(count: u32) -> Vec<MachineClass> {
    vec![MachineClass { count, ..MachineClass::default() }]
}

/// Its victims have 10 s.
fn critical(replicas: u32) -> Workload {
    Workload::deployment("urgent", replicas, "7").priority(1_000_000_000)
}

fn evicted(sim: &Sim, prefix: &str) -> usize {
    sim.count(|event| matches!(event, Event::Evicted { pod, .. } if pod.starts_with(prefix)))
}

#[test]
fn only_the_nodes_without_a_protected_pod_are_taken() {
    let mut sim = sold_out(machines(6));
    sim.run(&Workload::deployment("kept", 3, "7").annotation(DO_NOT_DISRUPT, "true"), 3);
    sim.run(&Workload::deployment("free", 3, "7"), 6);
    sim.apply_in(1, &critical(5));
    sim.wait(600);
    sim.expect_in(1, "running==3 pending==2");
    sim.expect("running==3 killed==0");
    assert_eq!((evicted(&sim, "kept"), evicted(&sim, "free")), (0, 3));
}

#[test]
fn pods_are_not_evicted_if_the_scheduler_would_preempt_protected_ones_for_them() {
    for (policy, taken) in [("PreemptLowerPriority", 0), ("Never", 2)] {
        let mut sim = sold_out(machines(4));
        sim.run(
            &Workload::deployment("high", 2, "7").priority(10).spec("preemptionPolicy", json!(policy)),
            2,
        );
        sim.run(&Workload::deployment("kept", 2, "7").annotation(DO_NOT_DISRUPT, "true"), 4);
        sim.apply_in(1, &critical(4));
        sim.wait(300);
        sim.expect_in(1, &format!("running=={taken}"));
        assert_eq!(evicted(&sim, "high"), taken);
    }
}

#[test]
fn each_protection_holds_until_the_line_that_the_pod_names_is_in_the_policy() {
    let web = || Workload::deployment("web", 1, "7");
    for (workload, kind) in [
        (web().annotation(DO_NOT_DISRUPT, "true"), "annotations"),
        (web().annotation(DO_NOT_DISRUPT, "4h"), "annotations"),
        (web().annotation("cluster-autoscaler.kubernetes.io/safe-to-evict", "false"), "annotations"),
        (web().annotation("bigfleet.lucy.sh/interruption-penalty", "pinned"), "annotations"),
        (web().budget(0), "budgets"),
        (Workload::job("train", 1, "7", 100_000), "jobs"),
        (Workload::bare_pod("notebook", "7"), "jobs"),
    ] {
        let mut sim = sold_out(machines(1));
        sim.run(&workload, 1);
        sim.apply_in(1, &critical(1));
        sim.wait(300);
        sim.expect("running==1 evictions==0 killed==0 cordoned==0");
        let line = format!("preemption: {{ignore: [{kind}]}}");
        assert!(sim.warnings("urgent").contains(&line), "{}", sim.warnings("urgent"));
        assert!(
            sim.problems().iter().any(|problem| problem.contains("victims_protected")),
            "{:?}",
            sim.problems()
        );
        // The line counts for the victim's cluster only.
        sim.set_policy(&format!("clusters: {{c1: {{{line}}}}}"));
        sim.wait(120);
        sim.expect("running==1 evictions==0");
        sim.set_policy(&format!("clusters: {{c0: {{{line}}}}}"));
        sim.until(120, |world| world.running(1) == 1);
    }
}

#[test]
fn ignoring_jobs_leaves_an_annotated_job_protected() {
    let mut sim = sold_out(machines(2));
    sim.set_policy("defaults: {preemption: {ignore: [jobs]}}");
    sim.run(&Workload::job("kept", 1, "7", 100_000).annotation(DO_NOT_DISRUPT, "true"), 1);
    sim.run(&Workload::job("batch", 1, "7", 100_000), 2);
    sim.apply_in(1, &critical(2));
    sim.wait(300);
    assert_eq!((evicted(&sim, "kept"), evicted(&sim, "batch")), (0, 1));
}

#[test]
fn an_annotated_node_is_not_taken_even_when_it_is_empty() {
    let mut sim = sold_out(machines(1));
    sim.run(&Workload::deployment("web", 1, "7"), 1);
    let node = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("annotate node {node} {DO_NOT_DISRUPT}=true"));
    sim.kubectl("delete deployment web");
    sim.apply_in(1, &critical(1));
    sim.wait(600);
    sim.expect("machines==1 cordoned==0");
}

#[test]
fn no_more_nodes_are_taken_than_a_pod_disruption_budget_allows() {
    for (allowed, settles_for) in [(1, 0), (1, 60), (2, 60)] {
        let mut sim = sold_out(machines(6));
        sim.run(&Workload::deployment("web", 6, "7").budget(allowed), 6);
        sim.wait(settles_for);
        sim.apply_in(1, &critical(6));
        sim.wait(900);
        sim.expect(&format!("running=={} evictions=={allowed} killed==0 cordoned==0", 6 - allowed));
        sim.expect_in(1, &format!("running=={allowed}"));
    }
}

#[test]
fn a_budget_is_offered_on_the_type_that_the_preemptor_needs_and_is_spent_once() {
    let classes = ["a", "b"].map(|name| MachineClass::new(name, 1, "8", "32Gi", 0.4));
    for wanted in [&["a"][..], &["b"], &["a", "b"]] {
        let mut sim = sold_out(classes.to_vec());
        sim.run(&Workload::deployment("web", 2, "7").budget(1), 2);
        sim.wait(60);
        sim.apply_in(1, &critical(2).node_affinity(&[("node.kubernetes.io/instance-type", "In", wanted)]));
        sim.wait(600);
        sim.expect("running==1 evictions==1 killed==0 cordoned==0");
        sim.expect_in(1, "running==1");
    }
}

#[test]
fn a_node_budget_without_reasons_bounds_preemption() {
    for (budget, taken) in [("{nodes: 0}", 0), ("{nodes: 0, reasons: [Drifted]}", 2)] {
        let mut sim = sold_out(machines(2));
        sim.world.set_disruption_file(&format!("budgets: [{budget}]")).unwrap();
        sim.run(&Workload::deployment("web", 2, "7"), 2);
        sim.apply_in(1, &critical(2));
        sim.wait(300);
        sim.expect_in(1, &format!("running=={taken}"));
    }
}

#[test]
fn a_protection_that_the_shard_has_not_heard_of_holds() {
    let mut sim = sold_out(machines(1));
    sim.run(&Workload::deployment("web", 1, "7"), 1);
    sim.wait(60);
    let node = sim.world.nodes(0).remove(0);
    sim.apply_in(1, &critical(1));
    sim.kubectl(&format!("annotate node {node} {DO_NOT_DISRUPT}=true"));
    sim.wait(300);
    sim.expect("running==1 evictions==0 killed==0 cordoned==0");
}

#[test]
fn a_preemption_is_called_off_when_its_node_becomes_protected_during_the_drain() {
    let mut sim = sold_out(machines(1));
    sim.run(&Workload::deployment("slow", 1, "7").spec("terminationGracePeriodSeconds", json!(90)), 1);
    sim.apply_in(1, &Workload::deployment("urgent", 1, "7").priority(1000));
    sim.next(120, |event| matches!(event, Event::Evicted { .. }));
    let node = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("annotate node {node} {DO_NOT_DISRUPT}=true"));
    sim.wait(900);
    sim.expect("running==1 machines==1 killed==0 cordoned==0");
}

#[test]
fn a_host_stays_while_its_operator_cannot_confirm_the_drain() {
    let mut sim = sold_out(machines(1));
    sim.run(&Workload::deployment("slow", 1, "7").spec("terminationGracePeriodSeconds", json!(90)), 1);
    sim.apply_in(1, &critical(1));
    sim.next(120, |event| matches!(event, Event::Evicted { .. }));
    sim.world.kill(Process::Operator(0));
    sim.wait(300);
    sim.expect("machines==1 killed==0");
    sim.world.start(Process::Operator(0));
    sim.until(300, |world| world.running(1) == 1);
}
