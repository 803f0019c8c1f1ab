//! Hosts whose provider does not wipe them between two clusters.

use bigfleet_cluster_sim::{MachineClass, Settings, Workload};

use crate::harness::Sim;

/// The first cluster runs a pod on each of two hosts.
fn two_clusters(count: u32, capacity_type: &str) -> Sim {
    let fleet =
        vec![MachineClass { count, capacity_type: capacity_type.to_owned(), ..MachineClass::default() }];
    let mut sim = Sim::with(Settings { clusters: 2, fleet, ..Settings::default() });
    sim.world.keep_disks();
    sim.run(&Workload::deployment("bank", 2, "7"), 2);
    sim
}

#[test]
fn a_freed_host_is_replaced_for_another_cluster_and_reused_by_its_own() {
    for (slots, cluster, calls) in
        [(2, 1, "creates==4 deletes==2"), (9, 1, "creates==4 deletes==2"), (9, 0, "creates==2 deletes==0")]
    {
        let mut sim = two_clusters(slots, "on-demand");
        sim.kubectl("delete deployment bank");
        sim.wait(200);
        sim.apply_in(cluster, &Workload::deployment("web", 2, "7"));
        sim.wait(60);
        sim.expect_in(cluster, &format!("running==2 {calls}"));
    }
}

#[test]
fn a_preempted_host_is_replaced_and_no_second_one_is_taken_meanwhile() {
    let mut sim = two_clusters(2, "on-demand");
    sim.apply_in(1, &Workload::deployment("urgent", 1, "7").priority(1000));
    sim.wait(600);
    sim.expect_in(1, "running==1 creates==3 deletes==1");
    sim.expect("running==1 evictions==1");
}

#[test]
fn a_rack_moves_only_once_the_policy_has_the_line_that_the_pod_names() {
    let mut sim = two_clusters(2, "bare-metal");
    sim.kubectl("scale deployment bank --replicas=1");
    sim.wait(200);
    sim.apply_in(1, &Workload::deployment("urgent", 2, "7").priority(1000));
    sim.wait(600);
    sim.expect_in(1, "running==0 machines==0");
    sim.expect("running==1 evictions==0");
    assert!(sim.warnings("urgent").contains("`trustGroup`"), "{}", sim.warnings("urgent"));
    assert!(sim.problems().iter().any(|problem| problem.contains("disks_used")), "{:?}", sim.problems());
    sim.set_policy("clusters: {c0: {trustGroup: bank}, c1: {trustGroup: sandbox}}");
    sim.wait(120);
    sim.expect_in(1, "machines==0");
    sim.set_policy("defaults: {trustGroup: fleet}");
    sim.until(300, |world| world.running(1) == 2);
}
