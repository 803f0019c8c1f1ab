//! Random drills, and scripted ones with a fleet policy, losses of state, takeovers and moves.

use bigfleet_fleet_sim::Action::{Partition, Scale};
use bigfleet_fleet_sim::Incident::{Freeze, LoseDisk, Move, Runaway, SetPolicy, Twin};
use bigfleet_fleet_sim::{Action, Defect, Drill, Incident, Outcome, Policy, Rule, run_drill};

use crate::simulation::script;
use crate::stored::read;

pub(crate) fn passes(drill: &Drill) -> Outcome {
    let outcome = run_drill(drill, true);
    if let Some(violation) = &outcome.violation {
        panic!("{drill:?}\n{}\n{violation}", outcome.timeline);
    }
    outcome
}

fn counts<const N: usize>(outcome: &Outcome, names: [&str; N]) -> [u64; N] {
    names.map(|name| outcome.counts.get(name).copied().unwrap_or(0))
}

fn drill(actions: &[(u32, Action)], incidents: &[(u32, Incident)]) -> Drill {
    let mut drill = Drill::new(script(actions));
    drill.incidents = incidents.to_vec();
    drill
}

/// Returns the outcome without the defect.
fn catches(defect: Defect, rule: Rule, drill: &Drill) -> Outcome {
    let mut faulty = drill.clone();
    faulty.defect = Some(defect);
    let violation = run_drill(&faulty, false).violation.expect("the run shows the defect");
    assert_eq!(violation.rule, rule, "{violation}");
    passes(drill)
}

#[test]
fn the_guarantees_hold_on_random_drills_with_every_kind_of_fault() {
    let outcomes = [21, 27, 28].map(|seed| passes(&Drill::truthful(seed)));
    let faults = ["lost disks", "takeovers", "twins", "empty coordinators", "moves", "repointed operators"];
    for name in faults.into_iter().chain(["policy changes", "runaways", "slots"]) {
        assert!(outcomes.iter().any(|outcome| counts(outcome, [name]) != [0]), "no seed has {name}");
    }
}

#[test]
fn the_guarantees_hold_on_random_drills_with_every_kind_of_wrong_answer() {
    let outcomes = [4, 55, 378].map(|seed| passes(&Drill::random(seed)));
    for name in ["lies", "lost stores", "duplicate clusters", "interruptions"] {
        assert!(outcomes.iter().any(|outcome| outcome.counts.contains_key(name)), "no seed has {name}");
    }
}

#[test]
fn a_loan_counts_against_the_quota_after_both_shards_have_lost_their_disks() {
    let losses = [0, 1].map(|shard| (60, LoseDisk { shard, seconds: 1 }));
    let mut drill = drill(&[(0, Scale { shard: 0, pods: 5 }), (70, Scale { shard: 1, pods: 2 })], &losses);
    (drill.scenario.elastic, drill.scenario.racks, drill.scenario.slices) = (true, vec![3, 4], vec![3, 3]);
    assert_eq!(counts(&passes(&drill), ["creates"]), [6]);
}

#[test]
fn a_seed_gives_the_same_history_twice() {
    assert_eq!(passes(&Drill::truthful(1)).timeline, passes(&Drill::truthful(1)).timeline);
}

#[test]
fn a_runaway_stops_at_its_limit_and_lowering_the_limit_or_a_takeover_evicts_nothing() {
    let incidents = [
        (5, Runaway { cluster: 1, pods: 20 }),
        (7, Freeze { shard: 1, seconds: 30 }),
        (60, SetPolicy(Policy::default().limit(1, 1))),
    ];
    let mut drill = drill(&[(0, Scale { shard: 0, pods: 2 })], &incidents);
    drill.policy = Some(Policy::default().limit(1, 2));
    assert_eq!(counts(&passes(&drill), ["takeovers", "creates", "drains", "evictions"]), [1, 4, 0, 0]);
}

#[test]
fn an_adoption_before_the_release_is_caught() {
    let actions = [(0, Scale { shard: 0, pods: 2 }), (30, Partition { shard: 0, seconds: 30 })];
    let moves = [(31, Move { cluster: 0, shard: 1 }), (90, Move { cluster: 0, shard: 0 })];
    let outcome = catches(Defect::AdoptBeforeRelease, Rule::SingleOwner, &drill(&actions, &moves));
    assert_eq!(counts(&outcome, ["creates", "drains"]), [2, 0]);
}

#[test]
fn a_recovery_that_forgets_loans_is_caught() {
    let actions = [(0, Scale { shard: 0, pods: 5 }), (70, Scale { shard: 1, pods: 2 })];
    let mut drill = drill(&actions, &[(60, LoseDisk { shard: 1, seconds: 1 })]);
    (drill.scenario.elastic, drill.scenario.racks, drill.scenario.slices) = (true, vec![3, 4], vec![3, 3]);
    assert_ne!(counts(&passes(&drill), ["restored loans"]), [0]);
    // A lender counts the bound machines of a forgotten loan by itself, so its quota does not show the defect.
    catches(
        Defect::ForgetLoans,
        Rule::DemandIsServed,
        &read("a_shard_that_lost_its_disk_gets_its_loans_back"),
    );
}

#[test]
fn a_twin_that_replaces_a_live_shard_is_caught() {
    let drill = drill(&[(0, Scale { shard: 0, pods: 1 })], &[(20, Twin { shard: 0, seconds: 40, ahead: 0 })]);
    catches(Defect::TwinReplacesIncumbent, Rule::SingleOwner, &drill);
}

#[test]
fn a_reload_that_refills_the_preemption_rate_is_caught() {
    let demand = [(0, 2, 3), (0, 1, 1), (75, 0, 3)].map(|(at, shard, pods)| (at, Scale { shard, pods }));
    let policy = Policy::default().rate(2, 1, 70).floor(2, 1).floor(1, 1);
    let mut drill = drill(&demand, &[(90, SetPolicy(policy))]);
    (drill.clusters, drill.scenario.racks) = (3, vec![3, 1]);
    drill.policy = Some(policy);
    let outcome = catches(Defect::ReloadRefillsRate, Rule::NoHarmfulEviction, &drill);
    assert_eq!(counts(&outcome, ["evictions"]), [2], "the floor keeps the third machine");
}
