//! Replacements with several machines, and several replacements at once.

use bigfleet_cluster_sim::{Call, Event, MachineClass, Process, Workload};

use crate::harness::{DO_NOT_DISRUPT, Sim};

fn is_create(event: &Event) -> bool {
    matches!(event, Event::Called { call: Call::Create, .. })
}

/// The only machine of 48 CPUs, at $2.40, has `replicas` of 2 CPUs. There are `small` machines of 8 CPUs at $0.40.
fn large_node(replicas: u32, small: u32, file: &str) -> Sim {
    let mut sim = Sim::on(&[
        MachineClass::new("m", small, "8", "32Gi", 0.4),
        MachineClass::new("large", 1, "48", "192Gi", 2.4),
    ]);
    sim.world.set_disruption_file(file).unwrap();
    sim.run(&Workload::deployment("batch", 1, "9"), 1);
    sim.run(&Workload::deployment("web", replicas, "2"), replicas as usize + 1);
    sim.kubectl("delete deployment batch");
    sim
}

#[test]
fn a_split_survives_restarts_and_buys_each_machine_once() {
    for process in [Process::Shard, Process::Operator(0)] {
        for seconds in [0, 3, 8, 20, 75, 90] {
            let mut sim = large_node(11, 8, "{}");
            sim.next(300, is_create);
            sim.wait(seconds);
            sim.restart(process);
            sim.wait(900);
            sim.expect("running==11 cents==120 creates==4 evictions==11 cordoned==0");
        }
    }
}

#[test]
fn no_machine_is_bought_for_a_split_that_cannot_have_all_of_them() {
    let mut sim = large_node(11, 2, "{}");
    sim.wait(1800);
    sim.expect("running==11 creates==1 evictions==0");
}

#[test]
fn a_split_whose_machine_does_not_join_evicts_nothing() {
    let mut sim = large_node(11, 8, "{}");
    sim.world.fail_joins(1);
    sim.wait(1800);
    sim.expect("running==11 cents==240 creates==4 evictions==0");
}

/// Removes the node of `api` while one machine of a split never joins. The node that is split has this many `cpus`.
fn scale_down_during_a_split(cpus: &str) {
    let mut sim = Sim::on(&[MachineClass::default(), MachineClass::new("large", 1, cpus, "192Gi", 2.4)]);
    let protected = |name, cpu| Workload::deployment(name, 1, cpu).annotation(DO_NOT_DISRUPT, "true");
    sim.run(&protected("keeper", "500m"), 1);
    sim.run(&protected("db", "7"), 2);
    sim.run(&Workload::deployment("api", 1, "7"), 3);
    let underused = sim.world.node_of(0, "api").unwrap();
    sim.kubectl(&format!("annotate node {underused} {DO_NOT_DISRUPT}=true"));
    sim.run(&Workload::deployment("batch", 1, "9"), 4);
    sim.kubectl("delete deployment batch");
    sim.wait(35);
    sim.run(&Workload::deployment("web", 11, "2"), 14);
    sim.world.fail_joins(1);
    sim.next(300, is_create);
    sim.wait(60);
    sim.expect("creates==6 evictions==0");
    sim.kubectl("delete deployment db");
    sim.kubectl(&format!("annotate node {underused} {DO_NOT_DISRUPT}-"));
    sim.next(300, |event| matches!(event, Event::Evicted { .. }));
    sim.wait(10);
    assert_eq!(sim.world.node_of(0, "api"), sim.world.node_of(0, "keeper"));
}

#[test]
fn an_evicted_pod_avoids_a_machine_that_waits_for_the_rest_of_a_split() {
    scale_down_during_a_split("24");
}

#[test]
fn an_evicted_pod_avoids_a_node_that_waits_for_its_replacement() {
    scale_down_during_a_split("48");
}

#[test]
fn no_replacement_is_bought_in_a_failing_zone() {
    let in_zone = |zone: &str, price| MachineClass {
        zones: vec![zone.to_owned()],
        ..MachineClass::new(zone, 4, "8", "32Gi", price)
    };
    let mut sim = Sim::on(&[in_zone("zone-a", 0.4), in_zone("zone-b", 0.3)]);
    sim.run(&Workload::deployment("db", 2, "7"), 2);
    sim.world.fail_zone("zone-b");
    sim.wait(120);
    sim.kubectl("delete deployment db");
    sim.apply(&Workload::deployment("web", 1, "7"));
    sim.until(60, |world| world.node_of(0, "web").is_some());
    let old = sim.world.node_of(0, "web").unwrap();
    sim.kubectl(&format!("annotate node {old} bigfleet.lucy.sh/replace=true"));
    sim.until(300, |world| world.node_of(0, "web").is_some_and(|node| node != old));
    sim.expect("creates==4 evictions==1");
}

#[test]
fn a_due_node_that_no_single_machine_can_replace_gets_several() {
    let mut sim = large_node(19, 8, "budgets: [{nodes: 0, reasons: [cheaper]}]");
    let old = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("annotate node {old} bigfleet.lucy.sh/replace=true"));
    sim.until(900, |world| !world.nodes(0).contains(&old));
    sim.expect("running==19 creates<=9 evictions==19");
    assert_eq!(sim.count(|event| matches!(event, Event::Unschedulable { .. })), 1);
}

/// Each of four nodes at $0.40 is left with a pod that a machine at $0.10 holds, and that excludes the others.
fn oversized_nodes(sim: &mut Sim) {
    sim.run(&Workload::deployment("batch", 4, "6"), 4);
    sim.run(&Workload::deployment("web", 4, "1").host_port(80), 8);
    sim.kubectl("delete deployment batch");
}

#[test]
fn cheaper_machines_are_bought_side_by_side_within_the_budget() {
    for budget in [1, 3] {
        let mut sim = Sim::on(&[MachineClass::default(), MachineClass::new("small", 8, "2", "8Gi", 0.1)]);
        sim.world.set_disruption_file(&format!("budgets: [{{nodes: {budget}}}]")).unwrap();
        oversized_nodes(&mut sim);
        sim.next(400, |event| matches!(event, Event::Cordoned { .. }));
        sim.expect(&format!("creates=={}", 4 + budget));
        sim.reach(1200, "running==4 cents==40 creates==8");
    }
}

#[test]
fn a_refusal_ends_when_a_machine_is_in_stock_again() {
    let fleet = vec![MachineClass::new("m", 2, "8", "32Gi", 0.4)];
    let mut sim = Sim::with(bigfleet_cluster_sim::Settings { fleet, clusters: 2, ..Default::default() });
    sim.run(&Workload::deployment("web", 1, "6"), 1);
    sim.apply_in(1, &Workload::deployment("other", 1, "6"));
    sim.wait(60);
    let old = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("annotate node {old} bigfleet.lucy.sh/replace=true"));
    sim.wait(30);
    sim.world.kubectl(1, "delete deployment other").unwrap();
    sim.next(200, |event| matches!(event, Event::Called { call: Call::Drain, .. }));
    sim.reach(40, "machines==2");
}

#[test]
fn a_refusal_ends_when_the_fleet_policy_allows_the_machine() {
    let mut sim = Sim::on(&[MachineClass::default(), MachineClass::new("small", 8, "2", "8Gi", 0.1)]);
    sim.set_policy("defaults: {limits: {machines: 4}, surge: false}");
    oversized_nodes(&mut sim);
    sim.wait(200);
    sim.expect("creates==4");
    sim.set_policy("defaults: {limits: {machines: 8}}");
    sim.next(30, is_create);
}
