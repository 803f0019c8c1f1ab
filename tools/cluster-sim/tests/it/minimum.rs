//! A pool keeps its minimum while its nodes are replaced.

use std::time::Duration;

use bigfleet_cluster_sim::{MachineClass, Workload, World};
use serde_json::{Value, json};

use crate::disruption_kit::{
    are_replaced, install, install_on, large, machines, node_uids, publish, set_pool,
};
use crate::harness::Sim;

fn open_nodes(world: &World) -> usize {
    let open = world
        .node_objects(0)
        .filter(|node| node.spec.as_ref().is_some_and(|spec| spec.unschedulable != Some(true)));
    open.count()
}

/// Waits until the present nodes are replaced, of which `minimum` must be open at all times.
fn replace_all(sim: &mut Sim, minimum: usize) {
    let old = node_uids(&sim.world);
    sim.until(3600, |world| {
        assert!(open_nodes(world) >= minimum, "the pool is below its minimum");
        are_replaced(world, &old)
    });
    sim.wait(900);
}

fn drifting(mut spec: Value) -> Value {
    spec["disruption"] = json!({"drift": true});
    spec
}

#[test]
fn the_successor_of_a_drifted_node_joins_before_it_goes() {
    let specs =
        [json!({"minNodes": 3}), json!({"minNodes": 3, "limits": {"nodes": 3}}), json!({"replicas": 3})];
    let workloads =
        [Workload::deployment("web", 0, "1"), Workload::deployment("web", 3, "1"), large("web", 3)];
    for (spec, workload) in specs.iter().flat_map(|spec| workloads.iter().map(move |one| (spec, one))) {
        let mut sim = install(&drifting(spec.clone()));
        sim.reach(300, "joins==3");
        sim.wait(30);
        sim.apply(workload);
        sim.wait(60);
        publish(&mut sim, "good");
        replace_all(&mut sim, 3);
        sim.expect("machines==3 joins==6 pending==0");
    }
}

#[test]
fn a_requested_node_of_the_minimum_gets_its_successor_first() {
    let mut sim = install(&json!({"minNodes": 1}));
    sim.reach(300, "joins==1");
    sim.wait(30);
    let node = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
    replace_all(&mut sim, 1);
    sim.expect("machines==1 joins==2");
}

#[test]
fn an_image_that_never_joins_leaves_a_pool_its_minimum() {
    let mut sim = install(&drifting(json!({"minNodes": 3})));
    sim.reach(300, "joins==3");
    sim.wait(30);
    let old = node_uids(&sim.world);
    publish(&mut sim, "never-joins");
    sim.wait(3600);
    assert_eq!((node_uids(&sim.world), open_nodes(&sim.world)), (old, 3));
    sim.expect("machines<=4");
}

#[test]
fn a_due_node_without_a_successor_stays_and_names_the_setting() {
    let two = MachineClass { count: 2, ..machines() };
    let mut sim = install_on(two, Duration::from_secs(5), &drifting(json!({"minNodes": 2})));
    sim.reach(300, "joins==2");
    sim.wait(30);
    publish(&mut sim, "good");
    sim.wait(900);
    sim.expect("machines==2 joins==2 cordoned==0");
    let warnings = sim.warnings("Node/");
    assert!(warnings.contains("lower minNodes or replicas"), "{warnings}");

    set_pool(&mut sim, &drifting(json!({"minNodes": 1})));
    replace_all(&mut sim, 1);
}
