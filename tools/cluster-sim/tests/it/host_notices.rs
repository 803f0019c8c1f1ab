//! Hosts that their platform hands to another manager, removes, or will soon end.

use bigfleet_cluster_sim::{Call, Event, MachineClass, Process, Workload};
use bigfleet_types::keys;

use crate::harness::Sim;
use crate::pools::{POOL, large};

/// A pool with two nodes, each with a pod that needs a machine of its own.
fn two_nodes() -> Sim {
    let labels = [(keys::SINGLE_USE.to_owned(), "true".to_owned())].into();
    let mut sim = Sim::on(&[MachineClass { labels, ..MachineClass::new("m5.2xlarge", 6, "8", "32Gi", 0.4) }]);
    sim.pool("main", "{}");
    sim.run(&large("web", 2), 2);
    sim.wait(60);
    sim
}

impl Sim {
    fn announce(&mut self, nodes: &[String], notice: &str) {
        for node in nodes {
            self.world.set_flags("provider", &format!("--host-notice={node}:{notice}")).unwrap();
        }
    }

    /// The cordons, and the keys of BigFleet's labels, annotations and taints on all Nodes.
    fn marks(&self) -> Vec<String> {
        let mut marks = Vec::new();
        for node in self.world.node_objects(0) {
            let (metadata, spec) = (&node.metadata, node.spec.clone().unwrap_or_default());
            let keys =
                metadata.labels.iter().chain(&metadata.annotations).flat_map(|all| all.keys().cloned());
            let taints = spec.taints.into_iter().flatten().map(|taint| taint.key);
            // The provider sets the last one.
            marks.extend(
                keys.chain(taints).filter(|key| key.starts_with("bigfleet.") && key != keys::SINGLE_USE),
            );
            marks.extend(spec.unschedulable.filter(|is| *is).map(|_| "cordon".to_owned()));
        }
        marks
    }

    fn drains(&self) -> usize {
        self.count(|event| matches!(event, Event::Called { call: Call::Drain, .. }))
    }
}

#[test]
fn disowned_nodes_lose_our_marks_and_are_never_removed_even_if_the_operator_was_down() {
    for is_down in [false, true] {
        let mut sim = two_nodes();
        let nodes = sim.world.nodes(0);
        if is_down {
            sim.world.kill(Process::Operator(0));
        }
        sim.announce(&nodes, "disowned");
        sim.wait(120);
        sim.restart(Process::Shard);
        sim.restart(Process::Operator(0));
        sim.wait(120);
        assert_eq!(sim.marks(), [""; 0]);
        sim.expect("running==2 joins==2 evictions==0");
        sim.kubectl("delete deployment web");
        sim.wait(3600);
        assert_eq!((sim.world.nodes(0), sim.drains()), (nodes, 0));
    }
}

#[test]
fn a_node_that_is_disowned_during_its_drain_is_uncordoned_and_stays() {
    let mut sim = two_nodes();
    let nodes = sim.world.nodes(0);
    let slow = Workload::deployment("slow", 2, "2").annotation("kubelet.example/stops-in", "5m");
    sim.run(&slow.spec("terminationGracePeriodSeconds", 600.into()), 4);
    sim.kubectl("delete deployment web");
    sim.next(3600, |event| matches!(event, Event::Cordoned { .. }));
    sim.announce(&nodes, "disowned");
    sim.wait(3600);
    assert_eq!((sim.marks(), sim.world.nodes(0), sim.drains()), (vec![], nodes, 0));
    sim.expect("running==2");
}

#[test]
fn nodes_that_were_handed_back_can_be_taken_over_again() {
    let mut sim = two_nodes();
    let nodes = sim.world.nodes(0);
    sim.announce(&nodes, "disowned");
    sim.wait(120);
    sim.announce(&nodes, "");
    sim.wait(120);
    assert_eq!(sim.labels(POOL), ["main", "main"]);
    sim.expect("running==2 joins==2 evictions==0");
    sim.kubectl("delete deployment web");
    sim.reach(3600, "machines==0");
}

#[test]
fn the_pods_of_a_leaving_host_get_room_but_only_its_platform_evicts_them() {
    let mut sim = two_nodes();
    let node = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("cordon {node}"));
    sim.announce(std::slice::from_ref(&node), "leaving");
    sim.wait(1800);
    sim.expect("running==2 joins==3 evictions==0");
    assert_eq!(sim.drains(), 0);
}

#[test]
fn an_expiring_host_is_replaced_before_its_pod_is_evicted() {
    let mut sim = two_nodes();
    let node = sim.world.nodes(0).remove(0);
    sim.announce(std::slice::from_ref(&node), "expiring");
    sim.next(600, |event| matches!(event, Event::Evicted { .. }));
    sim.expect("joins==3");
    sim.wait(600);
    assert!(!sim.world.nodes(0).contains(&node));
    sim.expect("running==2 machines==2 killed==0");
    assert_eq!(sim.world.placement_stats(0).unwrap().disruptions["expired"], 1);
}
