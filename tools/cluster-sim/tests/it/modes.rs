//! Roll-ups are aggregates if either side runs without placement, and never for a missing permission.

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
fn an_operator_that_lacks_a_permission_waits_instead_of_following_the_sum_of_requests() {
    let mut sim = Sim::with(Settings { mode: Mode::Forbidden, ..Settings::default() });
    sim.apply(&Workload::deployment("big", 10, "5"));
    sim.wait(300);
    sim.expect("pending==10 machines==0");
}

#[test]
fn a_shard_that_ignores_extensions_follows_the_sum_of_requests() {
    follows_the_sum_of_requests(Mode::ShardWithoutExtensions);
}
