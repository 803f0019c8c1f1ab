//! Comparing instruction counts.

use bigfleet_bench::instructions::{NAMES, compare, parse, run};

fn counts(counts: &[(&str, u64)]) -> Vec<(String, u64)> {
    counts.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect()
}

#[test]
fn growth_of_more_than_three_percent_fails() {
    let recorded = counts(&[("a", 1000), ("b", 1000)]);
    let table = compare(&recorded, &counts(&[("a", 1030), ("b", 500)])).unwrap();
    assert!(table.contains("+3.0 %") && table.contains("-50.0 %"), "{table}");
    let error = compare(&recorded, &counts(&[("a", 1031), ("b", 1000)])).unwrap_err().to_string();
    assert!(error.contains("a grew from 1000 to 1031 instructions (+3.1 %)"), "{error}");
    let error = compare(&recorded, &counts(&[("c", 1)])).unwrap_err().to_string();
    assert!(error.contains("c has no recorded number"), "{error}");
}

#[test]
fn recorded_counts_are_parsed() {
    assert_eq!(parse("# comment\na 12\n").unwrap(), counts(&[("a", 12)]));
    assert!(parse("a").is_err() && parse("a b").is_err());
}

/// Each benchmark runs without valgrind.
#[test]
fn every_bench_runs() {
    for name in NAMES {
        run(name, true).unwrap();
        run(name, false).unwrap();
    }
    assert!(run("nothing", false).is_err());
}
