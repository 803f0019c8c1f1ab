//! The replacement of one node while other nodes are due too.

use bigfleet_cluster_sim::{Event, Process, Workload};
use serde_json::json;

use crate::disruption_kit::{are_replaced, install, large, node_uids, set_pool};
use crate::harness::Sim;

/// With the default `--reclaim-after`, which is longer than the pause between two runs of a Job.
fn cluster() -> Sim {
    let mut sim = install(&json!({}));
    sim.world.set_flags("shard", "--reclaim-after=60s").unwrap();
    sim.restart(Process::Shard);
    sim
}

fn run_job_every_minute(sim: &mut Sim, minutes: std::ops::Range<u32>) {
    for minute in minutes {
        sim.apply(&Workload::job(&format!("job{minute}"), 1, "100m", 25).select("jobs", "true"));
        sim.wait(60);
    }
}

#[test]
fn a_recurring_job_that_fits_only_on_due_nodes_does_not_stop_a_replacement() {
    let mut sim = cluster();
    sim.run(&large("db", 1).annotation("karpenter.sh/do-not-disrupt", "true"), 1);
    sim.run(&Workload::deployment("web", 1, "3"), 2);
    let [protected, old] = ["db", "web"].map(|app| sim.world.node_of(0, app).unwrap());
    // The first runs taint the protected node. The scheduler then prefers the other, which is emptier.
    for (node, minutes) in [(&protected, 0..2), (&old, 2..12)] {
        sim.kubectl(&format!("patch node {node} '{}'", json!({"metadata": {"labels": {"jobs": "true"}}})));
        sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
        run_job_every_minute(&mut sim, minutes);
    }
    assert_ne!(sim.world.node_of(0, "web").unwrap(), old);
    sim.expect("machines==2 creates==3 evictions==1 killed==0");
}

#[test]
fn no_pod_moves_to_a_new_node_whose_own_replacement_is_requested() {
    let mut sim = cluster();
    sim.run(&large("web", 1), 1);
    let old = sim.world.node_of(0, "web").unwrap();
    sim.kubectl(&format!("annotate node {old} bigfleet.lucy.sh/replace=true"));
    sim.next(60, |event| matches!(event, Event::Ready { .. }));
    sim.world.pause_shards(true);
    sim.wait(10);
    let new = sim.world.nodes(0).into_iter().find(|node| *node != old).unwrap();
    sim.kubectl(&format!("annotate node {new} bigfleet.lucy.sh/replace=true"));
    sim.wait(10);
    sim.world.pause_shards(false);
    sim.wait(1200);
    sim.expect("running==1 machines==1 creates==3 evictions==1");
}

#[test]
fn pods_that_move_to_a_due_node_do_not_take_the_new_machine_of_another() {
    let mut sim = cluster();
    set_pool(&mut sim, &json!({"disruption": {"drift": true}}));
    sim.run(&Workload::deployment("db", 1, "5").annotation("karpenter.sh/do-not-disrupt", "true"), 1);
    sim.run(&Workload::deployment("filler", 1, "2500m"), 2);
    sim.run(&large("web", 1), 3);
    sim.run(&Workload::deployment("small", 1, "2500m"), 4);
    let [protected, old] = ["db", "web"].map(|app| sim.world.node_of(0, app).unwrap());
    // The node of `small` is offered first, so it is emptied while the new node of `web` is still unused.
    sim.kubectl("scale deployment filler --replicas=0");
    sim.wait(20);
    for node in [&protected, &old] {
        sim.world.set_flags("provider", &format!("--outdated={node}")).unwrap();
    }
    sim.wait(1200);
    assert_ne!(sim.world.node_of(0, "web").unwrap(), old);
    assert_eq!(sim.world.node_of(0, "small").unwrap(), protected);
    sim.expect("running==3 machines==2 creates==4 evictions==2");
}

#[test]
fn due_nodes_get_successors_although_jobs_keep_arriving() {
    let (mut sim, mut old) = (cluster(), Vec::new());
    for number in 0..120 {
        sim.apply(&Workload::job(&format!("job{number}"), 1, "2", 60));
        sim.wait(10);
        if number == 20 {
            old = node_uids(&sim.world);
            for node in sim.world.nodes(0) {
                sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
            }
        }
    }
    assert!(old.len() > 1 && are_replaced(&sim.world, &old));
    sim.expect(&format!("creates<={} evictions==0 killed==0", 2 * old.len()));
}
