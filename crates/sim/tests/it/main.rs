//! Tests of scenarios through the public API.
#![allow(clippy::unwrap_used, reason = "helpers of tests, too, may fail a test")]

mod scenario_example;
mod scenario_refused;
mod scenario_rules;
mod scenario_same_bytes;
mod scenario_traces;
mod scenario_units;

/// The trace of a scenario and the expectations that failed.
fn run(text: &str) -> (String, Vec<String>) {
    let scenario =
        bigfleet_sim::scenario::read(text.as_bytes()).unwrap_or_else(|refused| panic!("{refused}: {text}"));
    let mut trace = Vec::new();
    let failures = scenario.run(&mut trace).unwrap();
    (String::from_utf8(trace).unwrap(), failures.iter().map(ToString::to_string).collect())
}

/// Returns the trace of a scenario whose expectations must all hold.
fn played(text: &str) -> String {
    let (trace, failures) = run(text);
    assert_eq!(failures, Vec::<String>::new(), "{trace}");
    trace
}

fn lines(trace: &str) -> Vec<serde_json::Value> {
    trace.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}
