//! What users are told names the cause, and the remedy for that cause.

use bigfleet_cluster_sim::Workload;

use crate::harness::Sim;
use crate::pools::large;

#[track_caller]
fn assert_told(mut sim: Sim, workload: &Workload, parts: &[&str]) {
    sim.apply(workload);
    sim.wait(240);
    let warnings = sim.warnings("web");
    assert!(parts.iter().all(|part| warnings.contains(part)), "{warnings}");
}

#[test]
fn a_pool_at_its_limit_is_named_with_that_limit() {
    let parts = ["the pool main is limited to 1 machine", "Raise that limit in the CapacityPool"];
    assert_told(Sim::with_pool("{limits: {nodes: 1}}"), &large("web", 2), &parts);
}

#[test]
fn a_resource_that_no_machine_has_is_named() {
    let workload = Workload::deployment("web", 1, "1").request("example.com/fpga", "1");
    assert_told(Sim::new(), &workload, &["requests example.com/fpga, and no machine has that resource"]);
}

#[test]
fn a_start_up_taint_that_stays_is_named() {
    let sim =
        Sim::with_pool("template: {spec: {startupTaints: [{key: example.com/agent, effect: NoSchedule}]}}");
    assert_told(sim, &large("web", 1), &["still has the start-up taint example.com/agent"]);
}

#[test]
fn an_upcoming_node_is_ready_only_once_its_node_is() {
    let mut sim = Sim::stopped(bigfleet_cluster_sim::Settings::default());
    sim.world.set_pod_demand(true);
    sim.world.start_all();
    sim.apply(&Workload::deployment("web", 1, "1"));
    sim.until(300, |world| {
        let summary = world.summary();
        let is_ready = !world.nodes(0).is_empty() && !summary.contains("NotReady");
        assert!(is_ready || !summary.contains("=Ready"), "{summary}");
        summary.contains("=Ready")
    });
}
