//! References that are generated from JSON Schemas: the custom resources, the exec provider and what-if.

use serde_json::Value;

use super::markdown::{code, escape, paragraph, table};
use super::repository;
use crate::process::{run, stderr, stdout};

/// Schema keywords that constrain a value, and their wording.
const CONSTRAINTS: [(&str, &str); 9] = [
    ("default", "default"),
    ("minimum", "minimum"),
    ("maximum", "maximum"),
    ("minLength", "minimum length"),
    ("maxLength", "maximum length"),
    ("minItems", "minimum items"),
    ("maxItems", "maximum items"),
    ("maxProperties", "maximum entries"),
    ("pattern", "pattern"),
];

pub(super) fn custom_resources() -> String {
    let output = run(&["crds", "print"]);
    assert!(output.status.success(), "{}", stderr(&output));
    let definitions: Vec<Value> = serde_saphyr::from_multiple(&stdout(&output)).unwrap();
    let mut page =
        "# Custom resources\n\n`bigfleet crds print` prints these definitions, and `kubectl get fleet -A` \
                    lists their objects.\n\n"
            .to_owned();
    for spec in definitions.iter().map(|definition| &definition["spec"]) {
        let short_names: Vec<String> =
            items(&spec["names"]["shortNames"]).map(|name| code(text(name))).collect();
        for version in items(&spec["versions"]) {
            let schema = &version["schema"]["openAPIV3Schema"];
            page += &format!(
                "## {}\n\n{}",
                text(&spec["names"]["kind"]),
                paragraph(text(&schema["description"]))
            );
            let api_version = code(&format!("{}/{}", text(&spec["group"]), text(&version["name"])));
            let names = [api_version, text(&spec["scope"]).to_owned(), short_names.join(", ")];
            page += &table(["API version", "Scope", "Short names"], &[names]);
            page += &field_table(schema, schema);
        }
    }
    page
}

pub(super) fn exec_provider() -> String {
    let document: Value = serde_json::from_str(&repository::read("docs/exec-provider.schema.json")).unwrap();
    let mut page = "# Exec provider messages\n\nThe JSON that [`bigfleet provider exec`](../providers.md#a-script) \
                    exchanges with its program. There is also a [JSON Schema](../exec-provider.schema.json).\n\n"
        .to_owned();
    for (title, name) in
        [("Request", "request"), ("Response to describe", "described"), ("Response", "answer")]
    {
        let schema = &document["properties"][name];
        page += &format!("## {title}\n\n{}", paragraph(text(&schema["description"])));
        page += &field_table(&document, resolve(&document, schema));
    }
    page
}

pub(super) fn what_if() -> String {
    let document: Value = serde_json::from_str(&repository::read("crates/dashboard/openapi.json")).unwrap();
    let schemas = &document["components"]["schemas"];
    let mut page = "# What-if changes and predictions\n\nThe JSON of a [what-if](../what-if.md). The fleet that it \
                    reads is a [decide file](decide-file.md).\n\n## Prediction\n\nThe output of `bigfleet what-if \
                    --output json`.\n\n"
        .to_owned();
    page += &field_table(&document, &schemas["Prediction"]);
    page += "## Request\n\nThe body of `POST /api/v1/what-if` on the dashboard.\n\n";
    page += &field_table(&document, &schemas["WhatIfRequest"]);
    for change in items(&schemas["Change"]["oneOf"]) {
        let kind = text(&change["properties"]["kind"]["const"]);
        page += &format!("### {kind}\n\n{}", paragraph(text(&change["description"])));
        page += &field_table(&document, change);
    }
    page
}

fn field_table(document: &Value, object: &Value) -> String {
    let mut rows = Vec::new();
    add_fields(document, object, "", &mut rows);
    assert!(!rows.is_empty(), "the schema has no properties: {object}");
    table(["Field", "Type", "Constraints", "Meaning"], &rows)
}

/// Adds a row for each property of `object`, and for the properties of nested objects and array items.
fn add_fields(document: &Value, object: &Value, prefix: &str, rows: &mut Vec<[String; 4]>) {
    // The order of a JSON map depends on the features of serde_json.
    let mut properties: Vec<_> = object["properties"].as_object().into_iter().flatten().collect();
    properties.sort_by_key(|(name, _)| *name);
    for (name, declared) in properties {
        let schema = resolve(document, declared);
        let required = items(&object["required"]).any(|required| required == name);
        let mut constraints = Vec::from_iter(required.then(|| "required".to_owned()));
        for (keyword, wording) in CONSTRAINTS {
            match &schema[keyword] {
                Value::Null => {}
                Value::String(value) if !value.is_empty() => constraints.push(format!("{wording} `{value}`")),
                Value::Number(value) => constraints.push(format!("{wording} {}", value.as_f64().unwrap())),
                value => constraints.push(format!("{wording} `{value}`")),
            }
        }
        let mut meaning = escape(text(declared.get("description").unwrap_or(&schema["description"])));
        for variant in items(&schema["oneOf"]).filter(|variant| variant["const"].is_string()) {
            meaning += &format!(" `{}`: {}", text(&variant["const"]), escape(text(&variant["description"])));
        }
        let path = format!("{prefix}{name}");
        rows.push([code(&path), type_name(document, schema), constraints.join(", "), meaning]);
        add_fields(document, schema, &format!("{path}."), rows);
        add_fields(document, resolve(document, &schema["items"]), &format!("{path}[]."), rows);
    }
}

/// Follows `$ref`, and the `anyOf` that makes a type optional.
fn resolve<'a>(document: &'a Value, schema: &'a Value) -> &'a Value {
    if let Some(reference) = schema["$ref"].as_str() {
        return resolve(document, document.pointer(reference.trim_start_matches('#')).unwrap());
    }
    match items(&schema["anyOf"]).filter(|variant| variant["type"] != "null").collect::<Vec<_>>()[..] {
        [only] => resolve(document, only),
        _ => schema,
    }
}

fn type_name(document: &Value, schema: &Value) -> String {
    let schema = resolve(document, schema);
    let values = items(&schema["enum"]).chain([&schema["const"]]).filter_map(Value::as_str);
    let values: Vec<String> = values.map(code).collect();
    let mut types = items(&schema["type"]).chain([&schema["type"]]).filter_map(Value::as_str);
    match types.find(|name| *name != "null") {
        _ if !values.is_empty() => values.join(", "),
        _ if schema["x-kubernetes-int-or-string"] == true => "integer or string".to_owned(),
        Some("array") => format!("list of {}", type_name(document, &schema["items"])),
        Some("object") if schema["additionalProperties"].is_object() => {
            format!("map of {}", type_name(document, &schema["additionalProperties"]))
        }
        Some(name) => name.to_owned(),
        None => items(&schema["oneOf"]).next().map_or("any", |variant| text(&variant["type"])).to_owned(),
    }
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
