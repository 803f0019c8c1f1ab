//! The reader, not the spelling, decides the type of a YAML scalar.

use std::collections::BTreeMap;

use bigfleet_input::{Limits, Node, Refused, parse};
use serde::Deserialize;

/// Reads `spelling` as the value of a YAML key.
fn value<T>(spelling: &str, read: impl FnOnce(Node<'_>) -> Result<T, Refused>) -> Option<T> {
    parse(&format!("key: {spelling}"), Limits::SETTINGS, |root| read(root.entries()?[0].1)).ok()
}

#[test]
fn text_is_kept_as_typed() {
    for text in [
        "007",
        "off",
        "no",
        "True",
        "true",
        "1e3",
        "1E+3",
        "0x1F",
        "1.10",
        "-0",
        "+1",
        ".5",
        "1_000",
        ".inf",
        "12e4567",
        "1:30",
        "2024-01-02",
    ] {
        assert_eq!(value(text, |node| node.text()).as_deref(), Some(text));
    }
}

#[test]
fn numbers_have_all_yaml_spellings() {
    for (text, number) in [
        ("+2", 2),
        ("-03", -3),
        ("010", 10),
        ("0x1F", 31),
        ("0o17", 15),
        ("0b11", 3),
        ("1_000", 1000),
        ("1E+2", 100),
        ("-2.", -2),
        ("'7'", 7),
        ("1.700000000000000001e18", 1_700_000_000_000_000_001),
    ] {
        assert_eq!(value(text, |node| node.int64()), Some(number), "{text}");
    }
    assert_eq!(value(".5", |node| node.double()), Some(0.5));
    for text in ["0x", "0x+1", "e3", ".", "1.2.3", "1,5", "1 000", ".inf", "_1", "+-1", "1e"] {
        assert_eq!(value(text, |node| node.double()), None, "{text}");
    }
}

#[test]
fn booleans_have_all_yaml_spellings() {
    for (texts, boolean) in
        [(["true", "True", "yes", "ON", "y"], true), (["false", "FALSE", "no", "Off", "n"], false)]
    {
        for text in texts {
            assert_eq!(value(text, |node| node.boolean()), Some(boolean), "{text}");
        }
    }
    assert_eq!(value("maybe", |node| node.boolean()), None);
}

#[test]
fn json_keeps_its_own_types() {
    let node = |text| Node::parse(text).unwrap();
    assert_eq!(node("7").text().unwrap_err().reason, "must be a string, not a number; put it in quotes");
    assert!(node("\"yes\"").boolean().is_err());
    assert!(node("\"0x1F\"").int64().is_err());
}

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
struct Machine {
    id: String,
    count: Option<u8>,
    #[serde(default)]
    powered: bool,
    #[serde(default)]
    labels: BTreeMap<String, String>,
}

fn machines(text: &str) -> Result<Vec<Machine>, String> {
    parse(text, Limits::SETTINGS, |root| root.deserialize()).map_err(|error| error.to_string())
}

#[test]
fn derived_types_follow_the_same_rules() {
    let labels = BTreeMap::from([("1.10".to_owned(), "off".to_owned()), ("empty".to_owned(), String::new())]);
    assert_eq!(
        machines(
            "- {id: 007, count: 007, powered: on, labels: {1.10: off, empty: }}\n- {id: 1.50, count: , labels: , powered: }"
        ),
        Ok(vec![
            Machine { id: "007".into(), count: Some(7), powered: true, labels },
            Machine { id: "1.50".into(), ..Machine::default() }
        ])
    );
    for (text, expected) in [
        ("- id: a\n- count: 1", "$[1].id: is missing or empty; give it a value (line 2, column 3)"),
        (
            "- id: a\n  cuont: 1",
            "$[0].cuont: is an unknown key; use one of: id, count, powered, labels (line 2, column 3)",
        ),
        ("- {id: a, count: 256}", "$[0].count: 256 is not a whole number from 0 to 255 (line 1, column 11)"),
        (
            "- {id: a, labels: {a/b: []}}",
            "$[0].labels[\"a/b\"]: must be a string, not an array (line 1, column 20)",
        ),
        ("- {id: a, powered: []}", "$[0].powered: must be a boolean, not an array (line 1, column 11)"),
        ("id: a", "$: must be an array, not an object"),
    ] {
        assert_eq!(machines(text), Err(expected.to_owned()));
    }
}
