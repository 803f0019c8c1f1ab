//! Scripted runs. Each planted bug has a script that passes without it.

use bigfleet_fleet_sim::Action::{ChangeLeader, CrashShard, HandOver, Partition, Scale};
use bigfleet_fleet_sim::{Action, Bug, Outcome, Rule, Scenario, run};

fn passes(scenario: &Scenario) -> Outcome {
    let outcome = run(scenario, true);
    if let Some(violation) = &outcome.violation {
        panic!("{scenario:?}\n{}\n{violation}", outcome.timeline);
    }
    outcome
}

/// Two shards with three reserved machines each, on a network that loses nothing.
pub(crate) fn script(actions: &[(u32, Action)]) -> Scenario {
    let (racks, slices, actions) = (vec![3, 3], Vec::new(), actions.to_vec());
    Scenario { seed: 0, shards: 2, racks, nested: false, elastic: false, slices, loss: 0, actions, bug: None }
}

/// Timing decides whether a bug does harm, so several seeds are tried.
fn catches(bug: Bug, rule: Rule, scenario: &Scenario) {
    let seeded = |seed| Scenario { seed, ..scenario.clone() };
    let violation = |seed| Some((seed, run(&Scenario { bug: Some(bug), ..seeded(seed) }, false).violation?));
    let (seed, violation) = (0..10).find_map(violation).expect("no run shows the bug");
    assert_eq!(violation.rule, rule, "{violation}");
    passes(&seeded(seed));
}

#[test]
fn the_higher_priority_gets_the_free_machine_and_then_drains_no_more_than_it_needs() {
    let outcome = passes(&script(&[(0, Scale { shard: 1, pods: 2 }), (20, Scale { shard: 0, pods: 5 })]));
    assert_eq!([outcome.counts["slots"], outcome.counts["drain"], outcome.counts["evictions"]], [1; 3]);
}

#[test]
fn acknowledging_before_persisting_is_caught() {
    let crash = [(50, Partition { shard: 0, seconds: 30 }), (50, CrashShard { shard: 0, seconds: 1 })];
    let scenario = script(&[(35, HandOver { rack: 0, shard: 1 }), crash[0], crash[1]]);
    catches(Bug::AckBeforePersist, Rule::SingleOwner, &scenario);
}

#[test]
fn a_missing_epoch_fence_is_caught() {
    let scenario =
        script(&[(10, ChangeLeader { deposed_seconds: 90 }), (11, HandOver { rack: 0, shard: 1 })]);
    catches(Bug::NoEpochFence, Rule::SingleOwner, &scenario);
}

#[test]
fn a_hand_over_that_skips_the_release_is_caught() {
    let scenario = script(&[(10, Partition { shard: 0, seconds: 30 }), (11, HandOver { rack: 0, shard: 1 })]);
    catches(Bug::SkipRelease, Rule::SingleOwner, &scenario);
}

#[test]
fn a_donor_that_takes_its_machines_back_is_caught() {
    let scenario = Scenario { elastic: true, ..script(&[(0, Scale { shard: 0, pods: 5 })]) };
    catches(Bug::DonorTakesBack, Rule::SingleOwner, &scenario);
}

#[test]
fn quota_that_is_credited_twice_is_caught() {
    let scenario =
        Scenario { elastic: true, slices: vec![1, 3], ..script(&[(0, Scale { shard: 0, pods: 3 })]) };
    catches(Bug::QuotaCreditedTwice, Rule::QuotaIsConserved, &scenario);
}
