//! The JSON schema of a policy, for the charts.
//!
//! It is derived from the policy's reader, the only definition of the format: each value is given a sample of every JSON
//! type, and the reader's refusals tell its type, its range and its members.

use bigfleet_decide::policy::PolicyFile;
use serde_json::{Map, Value, json};

const FORMAT: &str = "bigfleet.policy/v1";
/// A valid key of every map, as a resource, a cluster or a shard, and a member of no object.
const KEY: &str = "cpu";
/// The lines around the generated part of a chart's schema.
const BEGIN: &str = "\n        \"policy\": {\n";
const END: &str = "\n        }";
const INDENT: usize = 8;

/// A chart's `values.schema.json` with the current schema for `shard.policy`.
pub(super) fn put_into(chart: &str) -> String {
    let begin = chart.find(BEGIN).expect("the schema has no shard.policy");
    let end = begin + chart[begin..].find(END).unwrap() + END.len();
    let mut schema = Place::default().schema();
    schema["$comment"] = format!("Generated; do not edit. Run: {}", super::REGENERATE).into();
    format!("{}\n{:INDENT$}\"policy\": {}{}", &chart[..begin], "", print(&schema, INDENT), &chart[end..])
}

/// The way to a value of the policy. `None` is the first element of an array.
#[derive(Default)]
struct Place(Vec<Option<String>>);

impl Place {
    fn child(&self, key: Option<&str>) -> Self {
        Self([&self.0[..], &[key.map(str::to_owned)]].concat())
    }

    /// Why the reader refuses this value here. Other errors, such as a missing sibling, do not count.
    fn refusal(&self, value: Value) -> Option<String> {
        let wrap = |value, key: &Option<String>| match key {
            Some(key) => json!({key: value}),
            None => json!([value]),
        };
        let mut policy = self.0.iter().rev().fold(value, wrap);
        if let Some(root) = policy.as_object_mut() {
            root.insert("format".to_owned(), FORMAT.into());
        }
        let error = PolicyFile::parse("", policy.to_string().as_bytes()).err()?.to_string();
        let path = self.0.iter().map(|key| key.as_ref().map_or("[0]".to_owned(), |key| format!(".{key}")));
        let (_, reason) = error.split_once(&format!("${}: ", String::from_iter(path)))?;
        reason.split(" (line ").next().map(str::to_owned)
    }

    fn accepts(&self, value: Value) -> bool {
        self.refusal(value).is_none()
    }

    /// Whether the value has the right type, even if the reader refuses its content.
    fn has_type_of(&self, value: Value) -> bool {
        let is_wrong_type =
            |reason: String| reason.contains(", not a") || reason.ends_with("is not a number");
        !self.refusal(value).is_some_and(is_wrong_type)
    }

    fn schema(&self) -> Value {
        let (mut schema, mut types) = (json!({}), Vec::new());
        if self.has_type_of(json!({})) {
            types.push("object");
            self.describe_members(&mut schema);
        }
        if self.has_type_of(json!([])) {
            types.push("array");
            schema["items"] = self.child(None).schema();
        }
        if self.accepts(json!(1)) {
            types.push(self.describe_number(&mut schema));
        }
        // One of them may need a sibling.
        if self.accepts(json!(true)) || self.accepts(json!(false)) {
            types.push("boolean");
        }
        if self.has_type_of(json!("text")) {
            types.push("string");
            let refusal = self.refusal(json!("text")).unwrap_or_default();
            if let Some(words) = refusal.strip_prefix("\"text\" is unknown; use one of: ") {
                schema["enum"] = words.split(", ").collect();
            }
        } else if self.accepts(json!("0.5")) {
            // Helm's `--set` makes a string of a fraction.
            types.push("string");
            schema["pattern"] = r"^[0-9]+(\.[0-9]+)?$".into();
        }
        // A section whose keys are all commented out.
        if matches!(types[..], ["object" | "array"]) && !self.0.is_empty() && self.accepts(Value::Null) {
            types.push("null");
        }
        assert!(!types.is_empty(), "the reader takes no sample at {:?}", self.0);
        schema["type"] = if let [only] = types[..] { json!(only) } else { json!(types) };
        schema
    }

    fn describe_members(&self, schema: &mut Value) {
        let unknown = self.child(Some(KEY));
        let refusal = unknown.refusal(json!(1)).unwrap_or_default();
        let Some(names) = refusal.strip_prefix("is not a known member; use one of: ") else {
            schema["additionalProperties"] = unknown.schema();
            return;
        };
        let member = |name: &str| match name {
            "format" if self.0.is_empty() => json!({"const": FORMAT}),
            _ => self.child(Some(name)).schema(),
        };
        schema["properties"] =
            Map::from_iter(names.split(", ").map(|name| (name.to_owned(), member(name)))).into();
        schema["additionalProperties"] = false.into();
    }

    /// Adds the range, and returns the type.
    fn describe_number(&self, schema: &mut Value) -> &'static str {
        let refusal = self.refusal(json!(0.5)).unwrap_or_default();
        let range = refusal
            .strip_prefix("0.5 is not a whole number from ")
            .and_then(|range| range.split_once(" to "));
        match range.and_then(|(least, most)| Some((least.parse::<i64>().ok()?, most.parse::<i64>().ok()?))) {
            Some((least, most)) => {
                (schema["minimum"], schema["maximum"]) = (least.into(), most.into());
                "integer"
            }
            None => {
                if !self.accepts(json!(-1)) {
                    schema["minimum"] = 0.into();
                }
                "number"
            }
        }
    }
}

/// JSON in the layout of the charts' schemas: a value without nested objects is on one line.
fn print(value: &Value, indent: usize) -> String {
    let member = |(key, value): (&String, &Value)| format!("{key:?}: {}", print(value, indent + 2));
    match value {
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(Value::to_string)).join(", ")),
        Value::Object(members) if members.values().any(Value::is_object) => {
            let lines = members.iter().map(|one| format!("{}{}", " ".repeat(indent + 2), member(one)));
            format!("{{\n{}\n{}}}", Vec::from_iter(lines).join(",\n"), " ".repeat(indent))
        }
        Value::Object(members) => format!("{{{}}}", Vec::from_iter(members.iter().map(member)).join(", ")),
        scalar => scalar.to_string(),
    }
}
