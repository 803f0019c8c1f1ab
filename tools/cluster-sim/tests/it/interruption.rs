//! Spot machines whose provider announces that it will take them back.

use bigfleet_cluster_sim::{Call, Event, MachineClass, Process, Workload};

use crate::disruption_kit::is_eviction;
use crate::harness::Sim;

/// Each of the `nodes` has one pod, which every protection covers.
fn spot_nodes(nodes: u32, probability: f64) -> (Sim, Vec<String>) {
    let class = MachineClass::new("spot", 12, "8", "32Gi", 0.1);
    let class =
        MachineClass { capacity_type: "spot".to_owned(), interruption_probability: probability, ..class };
    let mut sim = Sim::on(&[class]);
    let workload = Workload::deployment("web", nodes, "6").annotation("karpenter.sh/do-not-disrupt", "true");
    sim.run(&workload, nodes as usize);
    sim.wait(20);
    let nodes = sim.world.nodes(0);
    (sim, nodes)
}

fn is_cordon(event: &Event) -> bool {
    matches!(event, Event::Cordoned { .. })
}

#[test]
fn an_announced_node_is_drained_in_spite_of_protections_and_budgets_and_its_host_is_deleted() {
    let (mut sim, nodes) = spot_nodes(2, 0.05);
    sim.world.set_disruption_file("budgets: [{nodes: 0}]").unwrap();
    sim.world.announce_interruption(&nodes[0]);
    // The shard learns of it with its next List, within ten seconds.
    sim.next(12, is_cordon);
    sim.next(60, |event| matches!(event, Event::Called { call: Call::Delete, .. }));
    sim.wait(300);
    sim.expect("running==2 machines==2 creates==3 evictions==1 killed==0 cordoned==0");
    assert_eq!(sim.world.placement_stats(0).unwrap().mass_interruptions, 0);
}

#[test]
fn a_drain_for_an_interruption_survives_a_restart() {
    for process in [Process::Shard, Process::Operator(0)] {
        let (mut sim, nodes) = spot_nodes(2, 0.05);
        sim.world.announce_interruption(&nodes[0]);
        sim.next(12, is_cordon);
        sim.restart(process);
        sim.until(120, |world| !world.nodes(0).contains(&nodes[0]) && world.running(0) == 2);
        assert_eq!(sim.count(|event| matches!(event, Event::Uncordoned { .. })), 0);
    }
}

#[test]
fn an_announcement_does_not_wait_for_a_slow_drain_of_the_same_node() {
    let (mut sim, _) = spot_nodes(0, 0.05);
    sim.run(&Workload::deployment("web", 4, "1").annotation("kubelet.example/starts-in", "100s"), 4);
    sim.wait(120);
    let node = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
    sim.next(300, is_eviction);
    sim.world.announce_interruption(&node);
    sim.reach(15, "evictions==4");
    sim.until(120, |world| !world.nodes(0).contains(&node));
    assert_eq!(sim.count(|event| matches!(event, Event::Uncordoned { .. })), 0);
}

#[test]
fn an_announcement_during_a_restart_is_not_missed() {
    for process in [Process::Shard, Process::Operator(0)] {
        let (mut sim, nodes) = spot_nodes(3, 0.05);
        sim.world.kill(process);
        sim.world.announce_interruption(&nodes[0]);
        sim.wait(15);
        sim.world.start(process);
        sim.reach(60, "evictions==1");
    }
}

#[test]
fn a_node_that_cannot_be_emptied_and_is_not_taken_back_is_used_again() {
    let (mut sim, nodes) = spot_nodes(1, 0.05);
    sim.run(&Workload::deployment("db", 1, "1").budget(0), 2);
    sim.world.announce_interruption(&nodes[0]);
    sim.wait(300);
    sim.expect("running==2 evictions==1 cordoned==0 killed==0");
}

#[test]
fn a_probability_that_was_always_high_or_a_setting_of_false_drains_nothing() {
    for (probability, file) in [(0.95, "{}"), (0.05, "interruption: false")] {
        let (mut sim, nodes) = spot_nodes(2, probability);
        sim.world.set_disruption_file(file).unwrap();
        sim.world.announce_interruption(&nodes[0]);
        sim.wait(300);
        assert_eq!(sim.count(is_cordon), 0);
    }
}

#[test]
fn an_announcement_for_every_machine_is_counted_once() {
    let (mut sim, nodes) = spot_nodes(4, 0.05);
    nodes.iter().for_each(|node| sim.world.announce_interruption(node));
    sim.wait(300);
    let stats = sim.world.placement_stats(0).unwrap();
    assert_eq!((stats.mass_interruptions, stats.disruptions["interrupted"]), (1, 4));
    sim.expect("running==4 machines==4");
}
