//! A DaemonSet without a high priority is added to full nodes.

use bigfleet_cluster_sim::Workload;
use serde_json::{Value, json};

use crate::disruption_kit::install;
use crate::harness::{DO_NOT_DISRUPT, Sim};

/// Three full nodes have had the DaemonSet for an hour.
fn add_daemon(pool: &Value, web: &Workload, cpu: &str) -> Sim {
    let mut sim = install(pool);
    sim.wait(60);
    sim.run(web, 12);
    sim.apply(&Workload::daemon_set("agent", cpu).priority(0));
    sim.wait(3600);
    sim
}

fn web() -> Workload {
    Workload::deployment("web", 12, "2")
}

#[test]
fn one_pod_of_each_node_moves_and_the_nodes_stay() {
    for pool in
        [json!({"disruption": {"drift": true}}), json!({"disruption": {"drift": true}, "minNodes": 3})]
    {
        let sim = add_daemon(&pool, &web(), "200m");
        sim.expect("running==12 daemons==4 machines==4 joins==4 evictions==3 cordoned==0");
        assert!(sim.warnings("Node/").contains("only enough pods move to make room, and the node stays"));
    }
}

#[test]
fn without_drift_nothing_moves_and_the_node_says_what_to_do() {
    let sim = add_daemon(&json!({"disruption": {"drift": false}}), &web(), "200m");
    sim.expect("daemons==0 joins==3 evictions==0");
    assert!(sim.warnings("Node/").contains("give the DaemonSet a higher priority, or turn on drift"));
}

#[test]
fn a_daemon_set_that_would_take_most_of_each_node_moves_nothing() {
    add_daemon(&json!({"disruption": {"drift": true}}), &web(), "5").expect("joins==3 evictions==0");
}

#[test]
fn no_limit_is_passed_for_it() {
    let pool = json!({"disruption": {"drift": true}, "limits": {"nodes": 3}});
    add_daemon(&pool, &web(), "200m").expect("running==12 joins==3 evictions==0");
}

#[test]
fn it_begins_no_termination_grace_period() {
    let pool = json!({"disruption": {"drift": true}, "template": {"spec": {"terminationGracePeriod": "1m"}}});
    add_daemon(&pool, &web().annotation(DO_NOT_DISRUPT, "true"), "200m").expect("evictions==0 killed==0");
}
