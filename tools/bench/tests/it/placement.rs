//! Runs the placement benchmarks at small sizes. No test depends on how long anything takes.

use bigfleet_bench::{operator, packing};

use crate::reports::{bench, report};

#[test]
fn packing_meets_its_limits_on_a_small_sample() {
    let figures = packing::run(10, 6).unwrap();
    figures.check().unwrap_or_else(|error| panic!("{error}\n{figures}"));
    assert_eq!(figures.to_string().matches(": met)").count(), 11, "{figures}");
}

#[test]
fn pending_pods_report_how_many_fit() {
    let plain = report(&["engine", "--workload", "pending-pods-1000", "--json", "--least"]);
    assert!((1..1000).contains(&plain["pods_fit"].as_u64().unwrap()), "{plain}");
    assert!(plain["ratio"].is_null() && plain["pods_fit_as_planned"].is_null(), "{plain}");
    let units = report(&["engine", "--workload", "placement-pending-pods-1000", "--json", "--least"]);
    assert_eq!(units["pods_fit_as_planned"], 1000, "{units}");
    assert!((500..=1000).contains(&units["pods_fit"].as_u64().unwrap()), "{units}");
}

#[test]
fn a_fleet_with_extensions_acquires_machines_for_its_units() {
    let report = report(&["engine", "--workload", "placement-5k", "--json", "--least"]);
    // 200 rows have units, and the pods of one row need at most 20 machines.
    assert!((20..=200 * 20).contains(&report["actions"].as_u64().unwrap()), "{report}");
    assert_eq!((&report["needs"], &report["ratio"]), (&4_707.into(), &serde_json::Value::Null));
}

#[test]
fn the_operator_benchmark_takes_a_small_cluster_through_every_stage() {
    // Each stage fails unless the operator assigned or listed its pods and reached a steady state.
    operator::measure(1500).unwrap();
    let error = operator::measure(100).unwrap_err().to_string();
    assert_eq!(error, "a cluster of 100 pods is too small; give at least 1500");
}

#[test]
fn a_baseline_that_cannot_be_started_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let missing = folder.path().join("old-bench").display().to_string();
    let (good, stdout, stderr) = bench(&["compare", "--baseline", &missing]);
    assert!(!good && stdout.is_empty());
    assert!(stderr.contains(&format!("cannot start `{missing} engine")), "{stderr}");
}
