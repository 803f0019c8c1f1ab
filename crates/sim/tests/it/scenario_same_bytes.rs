//! A scenario gives the same trace when it is rerun, written as JSON, or has its members reordered or in
//! snake case, or its fleet reordered.

use proptest::prelude::*;
use serde_json::Value;

use crate::{run, scenario_example::INVERSION};

/// Scenarios with all kinds of steps, dwell ranges and faults, in addition to the format's example.
const BUSY: &str = include_str!("../fixtures/busy.yaml");
const GANGS: &str = include_str!("../../../../examples/scenarios/gang-in-a-rack.yaml");
const RESTART: &str = include_str!("../../../../examples/scenarios/restart-during-creation.yaml");
const LOST: &str = include_str!("../../../../examples/scenarios/lost-machines.yaml");

/// Member names and their `snake_case` spellings.
const RESPELT: [(&str, &str); 5] = [
    ("aggregateResources", "aggregate_resources"),
    ("clusterId", "cluster_id"),
    ("minUnit", "min_unit"),
    ("capacityType", "capacity_type"),
    ("pricePerHour", "price_per_hour"),
];

fn shuffle<T>(items: &mut [T], random: &mut impl FnMut() -> usize) {
    for last in (1..items.len()).rev() {
        items.swap(last, random() % (last + 1));
    }
}

/// Writes a value as JSON with the members of every object in a random order.
fn write(value: &Value, random: &mut impl FnMut() -> usize) -> String {
    match value {
        Value::Array(elements) => {
            let elements: Vec<String> = elements.iter().map(|element| write(element, random)).collect();
            format!("[{}]", elements.join(" , "))
        }
        Value::Object(members) => {
            let mut members: Vec<String> = members
                .iter()
                .map(|(name, value)| {
                    let other = RESPELT
                        .iter()
                        .find(|(camel, _)| camel == name)
                        .filter(|_| random().is_multiple_of(2));
                    let name = other.map_or(name.as_str(), |(_, snake)| snake);
                    format!("{}: {}", Value::from(name), write(value, random))
                })
                .collect();
            shuffle(&mut members, random);
            format!("{{{}}}", members.join(", "))
        }
        scalar => scalar.to_string(),
    }
}

/// Writes a value as YAML in block style, texts in single quotes.
fn block(value: &Value, depth: usize) -> String {
    let indentation = "  ".repeat(depth);
    match value {
        Value::Array(elements) if !elements.is_empty() => {
            let each = |element| format!("\n{indentation}-{}", block(element, depth + 1));
            elements.iter().map(each).collect()
        }
        Value::Object(members) if !members.is_empty() => {
            let each = |(name, value): (&String, &Value)| {
                format!("\n{indentation}'{}':{}", name.replace('\'', "''"), block(value, depth + 1))
            };
            members.iter().map(each).collect()
        }
        Value::String(text) => format!(" '{}'", text.replace('\'', "''")),
        other => format!(" {other}"),
    }
}

/// Parses the scenarios with a YAML deserializer other than the one under test.
fn scenarios() -> Vec<Value> {
    let value = |text: &&str| -> Value { serde_saphyr::from_str(text).unwrap() };
    [INVERSION, BUSY, GANGS, RESTART, LOST].iter().map(value).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn equal_content_gives_equal_bytes(which in 0usize..5, seed in any::<u64>(), dwell in 0i64..1000) {
        let mut state = seed;
        let mut random = || {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            usize::try_from(state >> 33).unwrap()
        };
        let mut scenario = scenarios().swap_remove(which);
        // Vary the seed. Whether the expectations hold does not matter here.
        scenario["seed"] = dwell.into();
        let original = scenario.to_string();
        let first = run(&original);
        prop_assert_eq!(&run(&original), &first);
        prop_assert_eq!(&run(&block(&scenario, 0)), &first);
        shuffle(scenario["fleet"].as_array_mut().unwrap(), &mut random);
        prop_assert_eq!(&run(&write(&scenario, &mut random)), &first);
    }
}

#[test]
fn the_seed_changes_when_transitions_complete() {
    let mut busy = scenarios().swap_remove(1);
    let mut traces = std::collections::BTreeSet::new();
    for seed in 0..8 {
        busy["seed"] = seed.into();
        traces.insert(run(&busy.to_string()).0);
    }
    assert!(traces.len() > 1, "the dwell of no machine depends on the seed");
}
