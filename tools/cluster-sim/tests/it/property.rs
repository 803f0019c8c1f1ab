//! The placement guarantees on random scenarios. `cargo xtask sim pods` runs many more seeds.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_cluster_sim::Mode;
use bigfleet_cluster_sim::coverage::{self, Coverage};
use bigfleet_cluster_sim::property::{self, Rule};

const SEEDS: u64 = 24;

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
    property::check_batch(&sums).unwrap();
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
    for seed in SEEDS..SEEDS + 12 {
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
fn a_seed_and_its_stored_scenario_give_the_same_timeline() {
    let report = property::explain(0, false).unwrap();
    let (scenario, rest) = report.split_once("\n\n").unwrap();
    let (timeline, _) = rest.split_once("\n\n").unwrap();
    let replayed =
        property::replay(&scenario.replace("reaches: []", "reaches: [is bound to]"), true).unwrap();
    assert!(replayed.starts_with(timeline));
}

#[test]
fn a_stored_scenario_fails_unless_it_shows_its_situation() {
    let replay = |expect: &str| {
        let text = format!(
            "{{expect: {expect}, seed: 0, clusters: 1, boot_seconds: 2, pod_demand: true, steering: false, fleet: [{{}}], \
             steps: [{{apply: [0, {{kind: Deployment, name: web, replicas: 1}}]}}]}}"
        );
        property::replay(&text, false).err().unwrap_or_default()
    };
    assert_eq!(replay("{reaches: [is bound to], at_most: {joins: 1}}"), "");
    assert!(replay("{}").contains("expect.reaches is empty"));
    assert!(replay("{reaches: [evicts]}").contains("no longer reaches its situation"));
    assert!(replay("{reaches: [is bound to], at_most: {joins: 0}}").contains("may have at most 0"));
}
