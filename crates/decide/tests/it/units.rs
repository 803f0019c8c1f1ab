//! Files with units and node reports.

use bigfleet_decide::State;
use serde_json::{Value, json};

use crate::{file, with_need};

const EXAMPLE: &str = include_str!("../../../../examples/decide/whole-pods.json");

fn read(text: &str) -> State {
    State::read(text.as_bytes()).unwrap()
}

fn printed(state: &State) -> Value {
    serde_json::from_str(&state.decide().to_json().unwrap()).unwrap()
}

fn with_rollup(members: &str) -> String {
    file("[]", &format!(r#"[{{"rollup": {{"clusterId": "c", {members}}}}}]"#))
}

#[test]
fn the_example_prints_its_packing() {
    let printed = printed(&read(EXAMPLE));
    let actions = printed["actions"].as_array().unwrap().iter();
    let actions: Vec<_> =
        actions.map(|action| ["kind", "machineId"].map(|name| action[name].as_str().unwrap())).collect();
    assert_eq!(actions, [["Provision", "c16-0"], ["Provision", "c8-0"], ["Reclaim", "shop-1"]]);
    let units = &printed["packings"][0]["units"];
    let on = |id, pods| json!({"machineId": id, "pods": pods, "preempted": false});
    assert_eq!(units[0]["machines"], json!([on("c16-0", 3), on("c8-0", 1)]));
    let too_large = json!({
        "resources": {"cpu": "500"}, "count": 1, "unserved": 1, "reason": "TOO_LARGE", "largest": {"cpu": "15700m"}, "machines": []
    });
    assert_eq!(units[2], too_large);
}

#[test]
fn packings_are_printed_only_with_units() {
    for need in [r#""byUnits": true"#, r#""aggregateResources": {"cpu": "1"}"#] {
        assert_eq!(printed(&read(&with_need(need))).get("packings"), None);
    }
}

#[test]
fn the_explanation_names_machines_and_reasons_and_matches_the_document() {
    let page = read(EXAMPLE).explain("shop").unwrap();
    let document = include_str!("../../../../docs/decide.md").split("```text\n").nth(1).unwrap();
    assert!(page.contains(document.split("```").next().unwrap()), "{page}");
    assert!(page.contains("holds none of its pods") || page.contains("reported, or holds no pod"), "{page}");
    assert!(page.contains("Reclaim shop-1 (reported empty)") && !page.contains("else"), "{page}");
}

#[test]
fn a_replacement_is_explained_with_its_own_verdict() {
    let needs = r#""needs": [{"priority": 9, "maxEffectiveCost": 1, "units": [{"count": 1}]}, {"aggregateResources": {"cpu": "1"}}]"#;
    let page = read(&with_rollup(needs)).explain("c").unwrap();
    assert!(page.contains("precedence  1 of 2, priority 9\n  wants       1 pod without requests"), "{page}");
}

#[test]
fn aggregate_and_floor_default_to_the_sum_and_the_maximum_of_the_units() {
    let units = r#""units": [{"resources": {"cpu": "2"}, "count": 3}, {"resources": {"cpu": "1", "memory": "1Gi"}, "count": 2}]"#;
    let need = &read(&with_need(units)).input.demand[0].1[0];
    assert_eq!(
        [need.aggregate.to_string(), need.min_unit.to_string()],
        ["cpu 8, memory 2Gi", "cpu 2, memory 1Gi"]
    );
}

#[test]
fn needs_with_one_key_share_their_units_in_any_order() {
    let [a, b] =
        [1, 2].map(|cpu| format!(r#"{{"units": [{{"resources": {{"cpu": "{cpu}"}}, "count": 1}}]}}"#));
    let [one, other] =
        [(&a, &b), (&b, &a)].map(|(a, b)| read(&with_rollup(&format!(r#""needs": [{a}, {b}]"#))));
    assert_eq!(printed(&one), printed(&other));
    assert_eq!(printed(&one)["needs"][0]["residual"], json!({"cpu": "3"}));
}

#[test]
fn a_written_state_is_read_back_unchanged() {
    let twice = r#""needs": [{"units": [{"count": 1}], "maxEffectiveCost": 0.25}, {"units": [{"count": 2}], "maxEffectiveCost": 0.25}]"#;
    let no_floor = with_need(
        r#""neverPreempts": true, "atomic": true, "minUnit": {}, "units": [{"resources": {"cpu": "1"}, "count": 1}]"#,
    );
    for state in [EXAMPLE, &with_rollup(twice), &no_floor].map(read) {
        let mut bytes = Vec::new();
        assert!(state.write(&mut bytes).unwrap().is_empty());
        assert_eq!(State::read(&bytes).unwrap(), state);
    }
    let (mut silent, mut bytes) = (read(EXAMPLE), Vec::new());
    silent.input.demand.clear();
    silent.write(&mut bytes).unwrap();
    assert_eq!(State::read(&bytes).unwrap().placement.reports, silent.placement.reports);
}

#[test]
fn the_reader_of_plain_files_refuses_units_rather_than_drop_them() {
    assert!(bigfleet_decide::read(EXAMPLE.as_bytes()).unwrap_err().to_string().contains("State::read"));
}

#[test]
fn malformed_input_is_refused_by_its_path() {
    let many = |count| format!(r#""units": [{}]"#, vec![r#"{"count": 1}"#; count].join(","));
    let nodes = |nodes: &str| with_rollup(&format!(r#""nodeReport": {{"nodes": [{nodes}]}}"#));
    let busy = r#"{"machineId": "m", "use": "USE_BUSY"}"#;
    read(&with_need(&many(64)));
    for (text, path) in [
        (with_need(&many(65)), "needs[0].units: has 65 units"),
        (with_need(r#""units": [{}]"#), "needs[0].units[0].count: is missing"),
        (with_need(r#""units": [{"count": 0}]"#), "needs[0].units[0].count:"),
        (with_need(r#""units": [{"count": 1000000001}]"#), "needs[0].units[0].count:"),
        (with_need(r#""units": [{"count": 1, "maxPerMachine": -1}]"#), "needs[0].units[0].maxPerMachine:"),
        (
            with_need(r#""units": [{"count": 1, "resources": {"cpu": "-1"}}]"#),
            "needs[0].units[0].resources.cpu:",
        ),
        (with_need(r#""units": [{"count": 1, "cpu": "1"}]"#), "needs[0].units[0].cpu: is not a known member"),
        (with_need(r#""byUnits": true, "maxEffectiveCost": -1"#), "needs[0].maxEffectiveCost:"),
        (with_need(r#""neverPreempts": true"#), "needs[0].neverPreempts:"),
        (with_need(r#""overhead": {"cpu": "1"}"#), "needs[0].overhead: has no effect"),
        (with_rollup(r#""needs": [{}, {"byUnits": true}]"#), "needs[1]: has the profile and group"),
        (
            with_rollup(&format!(r#""needs": [{{{0}}}, {{{0}}}]"#, many(33))),
            "needs[1]: has the profile and group",
        ),
        (nodes(r#"{"machineId": "m"}"#), "nodeReport.nodes[0].use: must be specified"),
        (nodes(r#"{"machineId": "m", "use": 9}"#), "nodeReport.nodes[0].use:"),
        (nodes(&format!("{busy}, {busy}")), "nodeReport.nodes[1].machineId:"),
        (
            with_rollup(r#""nodeReport": {"types": [{}]}"#),
            "nodeReport.types[0].instanceType: must not be empty",
        ),
    ] {
        let refused = State::read(text.as_bytes()).unwrap_err().to_string();
        assert!(refused.starts_with(&format!("$.demand[0].rollup.{path}")), "{refused}");
    }
}
