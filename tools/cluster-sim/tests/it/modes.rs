//! Without placement, either side falls back to aggregate roll-ups.

use bigfleet_cluster_sim::{Event, Mode, Settings, Workload};

use crate::harness::Sim;

/// The number of machines follows the sum of requests in both directions, and reclaims cannot be refused.
fn follows_the_sum_of_requests(mode: Mode) {
    let mut sim = Sim::with(Settings { mode, ..Settings::default() });
    sim.apply(&Workload::deployment("big", 10, "5"));
    sim.wait(300);
    // Requests of 50 CPUs buy seven machines, although each holds only one pod.
    sim.expect("running==7 pending==3 machines==7");
    assert!(!sim.world.placement_stats(0).unwrap().active);
    sim.kubectl("scale deployment big --replicas=1");
    sim.wait(600);
    sim.expect("running==1 machines==1 killed==0");
    assert_eq!(sim.count(|event| matches!(event, Event::Instructed { proposal: true, .. })), 0);
}

#[test]
fn aggregate_mode_follows_the_sum_of_requests() {
    follows_the_sum_of_requests(Mode::Aggregate);
}

#[test]
fn an_operator_without_its_new_rights_follows_the_sum_of_requests() {
    follows_the_sum_of_requests(Mode::Forbidden);
}

#[test]
fn a_shard_that_ignores_extensions_follows_the_sum_of_requests() {
    follows_the_sum_of_requests(Mode::ShardWithoutExtensions);
}
