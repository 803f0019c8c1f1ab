//! A pool is renamed, deleted or made invalid.

use std::time::Duration;

use bigfleet_cluster_sim::{Call, Event, Process, Settings};

use crate::harness::Sim;
use crate::pools::{POOL, large, of_type};

const BAD_BUDGET: &str =
    "disruption: {budgets: [{nodes: '0', schedule: '0 9 * * *', duration: 8h, timeZone: Europe/Pari}]}";

impl Sim {
    /// Replaces the pool `main` by `next`, with a few seconds between the two steps.
    fn rename_pool(&mut self, spec: &str, deletes_first: bool) {
        if !deletes_first {
            self.pool("next", spec);
            self.wait(10);
        }
        self.kubectl("delete capacitypool main");
        if deletes_first {
            self.wait(10);
            self.pool("next", spec);
        }
    }

    fn purchases(&self) -> usize {
        self.count(|event| matches!(event, Event::Called { call: Call::Create, .. }))
    }
}

#[test]
fn a_renamed_pool_keeps_its_nodes_and_its_limit_in_either_order() {
    let spec = |nodes| format!("{{limits: {{nodes: {nodes}}}, disruption: {{drift: true}}}}");
    for deletes_first in [true, false] {
        let mut sim = Sim::with_pool(&spec(2));
        sim.run(&large("web", 4), 2);
        sim.rename_pool(&spec(2), deletes_first);
        sim.wait(300);
        sim.restart(Process::Operator(0));
        sim.restart(Process::Shard);
        sim.wait(900);
        sim.expect("running==2 joins==2 evictions==0");
        assert_eq!(
            (sim.labels(POOL), sim.labels("karpenter.sh/nodepool")),
            (vec!["next"; 2], vec!["next"; 2])
        );
        assert_eq!(sim.problems(), [""; 0]);
        sim.pool("next", &spec(4));
        sim.reach(120, "running==4");
    }
}

#[test]
fn machines_that_are_coming_during_a_rename_are_not_bought_again() {
    for (spec, pods) in [("limits: {nodes: 2}", 4), ("{}", 2), ("minNodes: 2", 0)] {
        for deletes_first in [true, false] {
            let mut sim = Sim::with(Settings { boot_time: Duration::from_secs(90), ..Settings::default() });
            sim.pool("main", spec);
            sim.apply(&large("web", pods));
            sim.wait(20);
            assert_eq!(sim.purchases(), 2);
            sim.rename_pool(spec, deletes_first);
            sim.wait(900);
            assert_eq!((sim.purchases(), sim.labels(POOL)), (2, vec!["next"; 2]), "{spec} {deletes_first}");
        }
    }
}

#[test]
fn a_renamed_pool_gets_its_nodes_back_although_one_of_higher_weight_matches_them() {
    let spec = "template: {metadata: {labels: {team: data}}}";
    let mut sim = Sim::with_pool(spec);
    sim.pool("any", "weight: 50");
    sim.run(&large("web", 1).select("team", "data"), 1);
    sim.rename_pool(spec, false);
    sim.wait(30);
    assert_eq!(sim.labels(POOL), ["next"]);
}

#[test]
fn a_node_is_not_replaced_for_its_adoption_and_stays_adopted_when_its_old_pool_returns() {
    let mut sim = Sim::with_pool("template: {metadata: {labels: {team: data}}}");
    sim.run(&large("web", 1), 1);
    sim.rename_pool("disruption: {drift: true}", false);
    sim.wait(60);
    sim.pool("main", "template: {spec: {taints: [{key: team, effect: NoSchedule}]}}");
    sim.restart(Process::Operator(0));
    sim.wait(900);
    assert_eq!(sim.labels(POOL), ["next"]);
    sim.expect("joins==1 evictions==0");
}

#[test]
fn a_second_pool_with_the_same_spec_buys_once_it_is_not_taken_for_a_rename() {
    let mut sim = Sim::with_pool("limits: {nodes: 1}");
    sim.run(&large("web", 2), 1);
    sim.pool("twin", "limits: {nodes: 1}");
    assert!(sim.condition("twin", "Ready").starts_with("False MayBeRenamed"));
    sim.reach(120, "running==2");
}

#[test]
fn the_nodes_of_a_deleted_pool_that_match_no_other_are_reported() {
    let mut sim = Sim::with_pool(&of_type("m5.2xlarge", ""));
    sim.run(&large("web", 1), 1);
    sim.rename_pool(&of_type("m7i.2xlarge", ""), true);
    sim.wait(600);
    assert_eq!(sim.problems(), ["pool_deleted"]);
    sim.expect("joins==1 evictions==0");
    sim.pool("next", "{}");
    sim.wait(30);
    assert_eq!(sim.problems(), [""; 0]);
}

#[test]
fn after_an_invalid_edit_the_last_valid_spec_stays_in_force_across_a_restart() {
    let mut sim = Sim::with_pool("{minNodes: 2, limits: {nodes: 3}}");
    sim.reach(300, "joins==2");
    sim.pool("main", &format!("{{limits: {{nodes: 9}}, {BAD_BUDGET}}}"));
    sim.wait(900);
    sim.restart(Process::Operator(0));
    sim.wait(900);
    sim.expect("machines==2 joins==2");
    let ready = sim.condition("main", "Ready");
    assert!(ready.starts_with("False InvalidSpec") && ready.ends_with("stays in force"), "{ready}");
    assert_eq!(sim.problems(), ["pool_not_ready"]);

    sim.apply(&large("web", 5));
    sim.wait(300);
    sim.expect("running==3 joins==3");
}

#[test]
fn an_invalid_pool_without_a_known_valid_spec_keeps_even_its_empty_nodes() {
    let mut sim = Sim::with_pool("minNodes: 2");
    sim.reach(300, "joins==2");
    // The deletion discards the valid spec.
    sim.kubectl("delete capacitypool main");
    sim.wait(2);
    sim.pool("main", &format!("{{minNodes: 2, {BAD_BUDGET}}}"));
    sim.pool("other", "{}");
    sim.restart(Process::Operator(0));
    sim.wait(1800);
    assert_eq!(sim.labels(POOL), ["main"; 2]);
    sim.pool("main", "minNodes: 1");
    sim.reach(900, "machines==1");
}
