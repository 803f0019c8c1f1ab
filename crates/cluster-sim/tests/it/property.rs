//! The placement guarantees on random scenarios. `cargo xtask sim pods` runs many more seeds.

use bigfleet_cluster_sim::property;

const SEEDS: u64 = 36;

#[test]
fn the_guarantees_hold_on_random_scenarios() {
    for seed in 0..SEEDS {
        assert!(property::check(seed).is_ok(), "{}", property::explain(seed, false));
    }
}

#[test]
fn a_seed_always_gives_the_same_timeline() {
    for seed in 0..3 {
        assert_eq!(property::explain(seed, false), property::explain(seed, false));
    }
}
