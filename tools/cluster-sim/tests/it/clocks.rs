//! Hosts whose clocks are wrong.

use bigfleet_cluster_sim::{Event, Process, Workload};

use crate::harness::Sim;

/// A protected pod on a host whose clock is an hour behind, and whose kubelet has begun to report NotReady. Returns the node.
fn unready_behind(sim: &mut Sim) -> String {
    sim.run(&Workload::deployment("db", 1, "5").annotation("karpenter.sh/do-not-disrupt", "true"), 1);
    sim.wait(7200);
    let node = sim.world.node_objects(0).next().unwrap().metadata.name.clone().unwrap();
    sim.kubectl(&format!(
        "annotate node {node} kubelet.example/clock-behind=1h kubelet.example/not-ready=yes"
    ));
    node
}

#[test]
fn a_host_whose_clock_is_behind_survives_a_short_unreadiness_also_across_a_restart() {
    for restarts in [false, true] {
        let mut sim = Sim::new();
        let node = unready_behind(&mut sim);
        if restarts {
            sim.restart(Process::Operator(0));
        }
        sim.wait(120);
        sim.kubectl(&format!("annotate node {node} kubelet.example/not-ready-"));
        sim.wait(900);
        assert_eq!(sim.count(|event| matches!(event, Event::Killed { .. })), 0);
        sim.expect("running==1 joins==1 evictions==0");
    }
}

#[test]
fn such_a_host_is_released_once_it_has_been_seen_unready_for_the_whole_timeout() {
    let mut sim = Sim::new();
    let node = unready_behind(&mut sim);
    let is_bound = |sim: &Sim| sim.world.node_objects(0).any(|one| one.metadata.name.as_ref() == Some(&node));
    sim.wait(590);
    assert!(is_bound(&sim));
    sim.wait(300);
    assert!(!is_bound(&sim));
}
