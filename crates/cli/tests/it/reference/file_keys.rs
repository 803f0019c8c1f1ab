//! Formats without a schema have hand-written reference pages. Each must name every key that the code knows.

use std::collections::BTreeSet;

use super::repository;

/// It is part of the reader of saved fleets, but has a page of its own.
const POLICY_READER: &str = "crates/decide/src/input/fleet_policy";

/// A page, and the source code that reads or writes its format.
const FORMATS: [(&str, &str); 6] = [
    ("reference/disruption-file.md", "crates/operator/src/placement/model/policy.rs"),
    ("reference/policy-file.md", POLICY_READER),
    ("reference/decide-file.md", "crates/decide/src/input"),
    ("reference/scenario-file.md", "crates/sim/src/scenario"),
    ("reference/inventory-file.md", "crates/provider-kit/src/baremetal"),
    ("reference/audit-records.md", "crates/shard/src/audit/line.rs"),
];

#[test]
fn every_key_of_a_file_format_is_documented() {
    for (page, source) in FORMATS {
        let mut sources = repository::sources(source);
        if !source.ends_with(".rs") {
            sources.extend(repository::sources(&format!("{source}.rs")));
        }
        sources.retain(|(path, _)| source == POLICY_READER || !path.contains(POLICY_READER));
        let keys = sources.iter().flat_map(|(_, code)| taken_keys(code).chain(deserialized_fields(code)));
        assert_documented(page, &keys.collect());
    }
}

#[test]
fn every_template_field_is_documented() {
    let sources = repository::sources("crates/operator/src/template/bootstrap.rs");
    let entries = sources[0].1.lines().filter_map(|line| line.trim().strip_prefix("(\"")?.split_once("\", "));
    let fields = entries.map(|(name, _)| name).filter(|name| name.starts_with(char::is_uppercase));
    assert_documented("reference/bootstrap-template.md", &fields.collect());
}

fn assert_documented(page: &str, keys: &BTreeSet<&str>) {
    assert!(keys.len() >= 10, "found only {keys:?} for {page}; has the code moved?");
    let text = repository::read(&format!("docs/{page}"));
    let code_spans = text.split('`').skip(1).step_by(2);
    let words = code_spans.flat_map(|span| span.split(|c: char| !c.is_alphanumeric() && c != '_')).collect();
    let missing: Vec<_> = keys.difference(&words).collect();
    assert!(missing.is_empty(), "docs/{page} does not describe {missing:?}");
}

/// The keys in calls such as `object.take("key", ...)`.
fn taken_keys(code: &str) -> impl Iterator<Item = &str> {
    code.split(".take(").skip(1).filter_map(|rest| rest.trim_start().strip_prefix('"')?.split('"').next())
}

/// The fields of the structs that derive `Deserialize`.
fn deserialized_fields(code: &str) -> impl Iterator<Item = &str> {
    let items = code.split("Deserialize)]").skip(1).filter_map(|rest| rest.split("\n}").next());
    let is_field = |line: &&str| line.starts_with("    ") && !line.trim_start().starts_with(['#', '/']);
    let lines = items.flat_map(str::lines).filter(is_field);
    lines.filter_map(|line| line.split_once(": ")?.0.split_whitespace().last())
}
