//! The placement guarantees on random scenarios. `cargo xtask sim pods` runs many more seeds.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_cluster_sim::Mode;
use bigfleet_cluster_sim::coverage::{self, Coverage};
use bigfleet_cluster_sim::property::{self, Rule};

const SEEDS: u64 = 24;
/// Additional seeds, each of which once exposed a bug in BigFleet or in a check.
const REGRESSION_SEEDS: [u64; 21] = [
    96, 181, 276, 475, 489, 733, 929, 1152, 1180, 1422, 1749, 1910, 2570, 3564, 3577, 3733, 4073, 4939, 5459,
    6388, 6536,
];

#[test]
fn the_guarantees_hold_on_random_scenarios() {
    let mut sums = BTreeMap::new();
    for seed in 0..SEEDS {
        match property::check(seed, Mode::Placement) {
            Ok(counts) => {
                counts.into_iter().for_each(|(name, count)| *sums.entry(name).or_default() += count)
            }
            Err(violation) => panic!("{violation}\n{}", property::explain(seed, false).unwrap_err()),
        }
    }
    for kind in [
        "joins",
        "reclaims",
        "evictions",
        "warnings",
        "buffers_filled",
        "requests_provisioned",
        "claims_served",
    ] {
        assert!(sums.contains_key(kind), "the scenarios have no {kind}");
    }
    property::check_excused_cost(&sums).unwrap();
    let coverage = Coverage::take();
    println!("{coverage}");
    for rule in [
        Rule::PodsRun,
        Rule::UserIsTold,
        Rule::ScaleDownIsHarmless,
        Rule::PurchasesAreBounded,
        Rule::SteadyDemandIsQuiet,
        Rule::WasteIsReleased,
        Rule::NoDefect,
    ] {
        let (judged, excused) = coverage.of_rule(rule);
        assert!(judged > excused, "{rule:?} is judged {judged} times, and excused {excused} times");
    }
}

#[test]
fn the_guarantees_hold_while_pools_change() {
    for seed in (0..SEEDS).chain([167, 234, 562]) {
        if let Err(violation) = property::check_with_pools(seed) {
            panic!("{violation}\n{}", property::explain_with_pools(seed, false).unwrap_err());
        }
    }
    let coverage = Coverage::take().to_string();
    assert!(
        coverage.contains("a pool allows the machine") && coverage.contains("its pool was deleted"),
        "{coverage}"
    );
}

#[test]
fn an_excuse_counts_only_where_the_check_needs_it() {
    let passes =
        |holds, applies| coverage::passes(Rule::PodsRun, "a check", holds, &[(applies, "an excuse")]);
    assert_eq!([passes(true, true), passes(false, true), passes(false, false)], [true, true, false]);
    let mut coverage = Coverage::take();
    coverage.add(coverage.clone());
    assert_eq!(coverage.of_rule(Rule::PodsRun), (4, 2));
    assert!(coverage.to_string().contains("2   33.3 %      an excuse"), "{coverage}");
    assert_eq!(Coverage::take().of_rule(Rule::PodsRun), (0, 0));
}

/// In this scenario the scheduler prefers the machine that was bought for one node when it places the pod of another.
#[test]
fn an_evicted_pod_is_kept_off_the_replacement_of_another_node() {
    let counts = property::check(34, Mode::Placement).unwrap();
    assert!(counts["evictions"] < 15, "{counts:?}");
}

#[test]
fn the_guarantees_hold_on_scenarios_that_once_failed() {
    for seed in REGRESSION_SEEDS {
        property::check_well_behaved(seed).unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
    }
}

/// In this scenario two workloads have pods of one size, and one of them must stay in its zone.
/// Shows that the checks can fail.
#[test]
fn aggregate_roll_ups_break_the_guarantees() {
    let mut unseen = BTreeSet::from([Rule::PodsRun, Rule::ScaleDownIsHarmless, Rule::WasteIsReleased]);
    for violation in (0..60).filter_map(|seed| property::check(seed, Mode::Aggregate).err()) {
        unseen.remove(&violation.rule);
        if unseen.is_empty() {
            return;
        }
    }
    panic!("never broken: {unseen:?}");
}

#[test]
fn a_seed_always_gives_the_same_timeline() {
    for seed in 0..2 {
        assert_eq!(property::explain(seed, false), property::explain(seed, false));
    }
}

#[test]
fn a_node_that_a_spread_over_hosts_keeps_is_not_counted_as_excused_waste() {
    assert_eq!(property::check(1_798_861_135, Mode::Placement).unwrap()["excused_cents"], 0);
}
