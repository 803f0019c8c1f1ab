//! The fleet policy excludes machines, or freezes disruption, until a given time.

use bigfleet_cluster_sim::{MachineClass, Process, Settings, Workload};
use bigfleet_types::keys;

use crate::disruption_kit::is_eviction;
use crate::harness::Sim;

fn two_clusters(machines: u32) -> Sim {
    let zones = vec!["a".to_owned(), "b".to_owned()];
    let class = |name, price| MachineClass {
        zones: zones.clone(),
        ..MachineClass::new(name, machines, "8", "32Gi", price)
    };
    Sim::with(Settings {
        fleet: vec![class("cheap", 0.2), class("expensive", 0.4)],
        clusters: 2,
        ..Settings::default()
    })
}

/// The key `until` of a rule that ends after this many seconds.
fn until(sim: &Sim, seconds: i64) -> String {
    format!(
        "until: '{}'",
        k8s_openapi::jiff::Timestamp::from_second(sim.world.now().0 / 1_000_000_000 + seconds).unwrap()
    )
}

fn web(replicas: u32) -> Workload {
    Workload::deployment("web", replicas, "7")
}

#[test]
fn an_excluded_zone_keeps_its_nodes_and_gets_no_more_until_the_end() {
    let mut sim = two_clusters(12);
    sim.run(&Workload::deployment("old", 1, "7").select(keys::ZONE, "a"), 1);
    sim.set_policy(&format!("exclusions: [{{zones: [a], {}}}]", until(&sim, 900)));
    sim.apply(&web(3));
    sim.apply(&Workload::deployment("zonal", 1, "7").select(keys::ZONE, "a"));
    sim.wait(600);
    assert_eq!(sim.labels(keys::ZONE), ["a", "b", "b", "b"]);
    assert!(sim.warnings("zonal").contains("excludes machines in a"), "{}", sim.warnings("zonal"));
    assert!(sim.problems().contains(&"machines_excluded".to_owned()));
    sim.reach(600, "running==5");
    assert_eq!((sim.count(is_eviction), sim.problems()), (0, vec![]));
}

#[test]
fn an_exclusion_holds_only_for_its_clusters() {
    for (cluster, bought) in [(0, "expensive"), (1, "cheap")] {
        let mut sim = two_clusters(12);
        sim.set_policy(&format!(
            "exclusions: [{{instanceTypes: [cheap], clusters: [c{cluster}], {}}}]",
            until(&sim, 900)
        ));
        sim.run(&web(1), 1);
        assert_eq!(sim.labels(keys::INSTANCE_TYPE), [bought]);
    }
}

#[test]
fn a_freeze_removes_nothing_but_buys_and_ends_by_itself_also_across_restarts() {
    let mut sim = two_clusters(12);
    sim.run(&web(3), 3);
    let policy = format!("freezes: [{{{}}}]", until(&sim, 3600));
    sim.set_policy(&policy);
    sim.wait(15);
    sim.kubectl("annotate node node-001 bigfleet.lucy.sh/replace=true");
    sim.kubectl("scale deployment web --replicas=4");
    sim.reach(300, "running==4");
    sim.kubectl("scale deployment web --replicas=2");
    for process in [Process::Shard, Process::Operator(0)] {
        sim.restart(process);
        sim.set_policy(&policy);
        sim.wait(1200);
    }
    sim.expect("machines==4");
    assert_eq!((sim.count(is_eviction), sim.problems()), (0, vec!["disruption_frozen".to_owned()]));
    sim.reach(2400, "machines==2 running==2");
}

#[test]
fn a_frozen_cluster_loses_no_node_to_a_higher_priority() {
    let mut sim = two_clusters(1);
    sim.run(&web(2), 2);
    sim.set_policy(&format!("freezes: [{{clusters: [c0], {}}}]", until(&sim, 900)));
    sim.apply_in(1, &web(1).priority(1_000_000_000));
    sim.wait(800);
    assert_eq!(sim.count(is_eviction), 0);
    sim.wait(400);
    sim.expect_in(1, "running==1");
}
