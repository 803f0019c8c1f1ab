//! Runs `engine --incremental` with minimal effort. No test depends on how long anything takes.

use std::process::Command;

#[test]
fn seconds_of_churn_report_ingest_beside_the_decision() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_bigfleet-bench"));
    let output =
        command.args(["engine", "--incremental", "--profile", "5k", "--json", "--least"]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["records"], 24_293);
    for time in ["apply_ms", "decide_p50_ms", "decide_p99_ms"] {
        assert!(report[time].as_f64().unwrap() > 0.0, "{time} in {report}");
    }
}
