//! Finds metric registrations in the source code. A scrape is not enough, because it omits families without samples
//! and the operator's metrics until an API server has answered.

use std::collections::BTreeMap;

use super::repository;

pub(super) const POD_CONTROLLER: &str = "bigfleet_unschedulable_pod_controller_";
pub(super) const PROVIDER: &str = "bigfleet_fakecloud_";

/// Where metrics are registered, and the prefix that is added to names that lack `bigfleet_`.
const SOURCES: [(&str, &str); 11] = [
    ("crates/net/src", ""),
    ("crates/cli/src/command/shard", "bigfleet_shard_"),
    ("crates/shard/src", "bigfleet_shard_"),
    ("crates/coordinator-client/src", "bigfleet_shard_coordinator_"),
    ("crates/coordinator/src", "bigfleet_coordinator_"),
    ("crates/provider-kit/src", PROVIDER),
    ("crates/kubernetes/src/operator", "bigfleet_operator_"),
    ("crates/kubernetes/src/operator.rs", "bigfleet_operator_"),
    ("crates/kubernetes/src/shell", "bigfleet_operator_"),
    ("crates/kubernetes/src/pods", POD_CONTROLLER),
    (CLIENT, "bigfleet_operator_"),
];
/// The operator and the pod controller share this file.
const CLIENT: &str = "crates/kubernetes/src/client.rs";

/// The functions that register a metric, with its type and whether it has labels. With `None`, these come
/// from a scrape.
const FUNCTIONS: [(&str, Option<(&str, bool)>); 14] = [
    ("counter", Some(("counter", false))),
    ("counters", Some(("counter", true))),
    ("family", Some(("counter", true))),
    ("gauge", Some(("gauge", false))),
    ("gauges", Some(("gauge", true))),
    ("gauge_family", Some(("gauge", true))),
    ("float", Some(("gauge", false))),
    ("float_owned", Some(("gauge", true))),
    ("seconds", Some(("gauge", false))),
    ("histogram", Some(("histogram", false))),
    ("histograms", Some(("histogram", true))),
    ("timing", Some(("histogram", false))),
    ("metric", None),
    ("register", None),
];

/// What is known about a metric family.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Family {
    pub(super) help: String,
    pub(super) kind: Option<String>,
    pub(super) labels: Option<Vec<String>>,
}

/// The families by name, without the suffixes that the encoder adds.
pub(super) fn registered() -> BTreeMap<String, Family> {
    let mut families = BTreeMap::new();
    for (path, prefix) in SOURCES.into_iter().chain([(CLIENT, POD_CONTROLLER)]) {
        for (_, code) in repository::sources(path) {
            for (name, family) in calls(&code).into_iter().chain(table_rows(&code)) {
                let name = if name.starts_with("bigfleet_") { name } else { format!("{prefix}{name}") };
                families.insert(name, family);
            }
        }
    }
    families
}

/// Calls such as `gauge(registry, "name", "Help")`. The name and the help may be in variables of these names.
fn calls(code: &str) -> Vec<(String, Family)> {
    let mut found = Vec::new();
    for (open, _) in code.match_indices('(') {
        let before = &code[..open];
        let function = before.rsplit(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap();
        let Some((_, shape)) = FUNCTIONS.iter().find(|(name, _)| *name == function) else { continue };
        let (mut strings, rest) = arguments(&code[open..]);
        let variable = |name: &str| {
            let (_, value) = before.rsplit_once(&format!("let {name} = "))?;
            Some(literal(&mut value.split_once('"')?.1.chars()).trim_start_matches("{prefix}_").to_owned())
        };
        if rest.contains("&name,") {
            strings.splice(..0, variable("name"));
        }
        if rest.contains(" help") && !strings.is_empty() {
            strings.splice(1..1, variable("help"));
        }
        let [name, help, label @ ..] = &strings[..] else { continue };
        if !is_identifier(name) || is_identifier(help) {
            continue;
        }
        let labels = match shape {
            Some((_, false)) => Some(Vec::new()),
            _ => label.first().map(|label| vec![label.clone()]),
        };
        let kind = shape.map(|(kind, _)| kind.to_owned());
        found.push((name.clone(), Family { help: help.clone(), kind, labels }));
    }
    found
}

/// Splits the parenthesised text at the start of `code` into its string literals and the rest.
fn arguments(code: &str) -> (Vec<String>, String) {
    let (mut strings, mut rest, mut depth) = (Vec::new(), String::new(), 0);
    let mut chars = code.chars();
    while let Some(c) = chars.next() {
        if c == '"' {
            strings.push(literal(&mut chars));
            continue;
        }
        rest.push(c);
        depth += i32::from(c == '(') - i32::from(c == ')');
        if depth == 0 {
            break;
        }
    }
    (strings, rest)
}

/// Reads a string literal from after its opening quote.
fn literal(chars: &mut std::str::Chars) -> String {
    let mut text = String::new();
    while let Some(c) = chars.next().filter(|c| *c != '"') {
        if c != '\\' {
            text.push(c);
        } else if chars.as_str().starts_with('\n') {
            *chars = chars.as_str().trim_start().chars();
        } else {
            text.extend(chars.next());
        }
    }
    text
}

/// Rows of the shard's `metrics!` table: `name: Type = constructor, "Help";`.
fn table_rows(code: &str) -> Vec<(String, Family)> {
    let body = code.split("\nmetrics! {").nth(1).and_then(|rest| rest.split("\n}").next());
    let row = |row: &str| {
        let (declaration, help) = row.split_once('"')?;
        let (name, handle) = declaration.trim().split_once(": ")?;
        let kind =
            ["counter", "gauge", "histogram"].into_iter().find(|kind| handle.to_lowercase().contains(kind));
        let labels = (!handle.contains('<')).then(Vec::new);
        Some((
            name.to_owned(),
            Family { help: literal(&mut help.chars()), kind: kind.map(str::to_owned), labels },
        ))
    };
    body.into_iter().flat_map(|body| body.split("\";")).filter_map(row).collect()
}

fn is_identifier(text: &str) -> bool {
    text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
}

#[test]
fn registrations_are_found_in_each_form() {
    let code = "gauge(r, \"a\", \"A (x)\"); let help = \"B \\\n  b\"; out.family(\"b\", help, \"why\", &by);\n\
                metrics! {\n  c: Counters<1> = counters, \"C; more\";\n}";
    let found: Vec<_> = calls(code).into_iter().chain(table_rows(code)).collect();
    let family = |name: &str, help: &str, kind: &str, labels| {
        (name.to_owned(), Family { help: help.into(), kind: Some(kind.into()), labels })
    };
    let expected = [
        family("a", "A (x)", "gauge", Some(vec![])),
        family("b", "B b", "counter", Some(vec!["why".into()])),
        family("c", "C; more", "counter", None),
    ];
    assert_eq!(found, expected);
}
