//! Renders every policy of the manual and the examples with the charts.

use std::path::Path;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::super::world::{ensure, name};
use super::charts::{SERVERS, STACK};
use super::rendering::render;
use super::{IMAGE, Installation};
use crate::workspace;

const FORMAT: &str = "bigfleet.policy/v1";
/// The keys by which a part of a policy is recognised.
const SECTIONS: [&str; 3] = ["commitments", "defaults", "clusters"];

/// Adds the YAML files below `path`, and the YAML blocks of its pages.
fn collect_texts(path: &Path, texts: &mut Vec<(String, String)>) -> Result<()> {
    if path.is_dir() {
        return std::fs::read_dir(path)?.try_for_each(|entry| collect_texts(&entry?.path(), texts));
    }
    let source = path.display().to_string();
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("yaml") => texts.push((source, std::fs::read_to_string(path)?)),
        Some("md") => {
            let page = std::fs::read_to_string(path)?;
            let blocks = page.split("```yaml\n").skip(1).filter_map(|rest| rest.split("```").next());
            texts.extend(blocks.map(|block| (source.clone(), block.to_owned())));
        }
        _ => {}
    }
    Ok(())
}

/// The policy that a text shows: as a file, as some of its sections, or in a chart's values.
fn policy_in(text: &str) -> Option<Value> {
    let mut document: Value = serde_saphyr::from_str(text).ok()?;
    let keys = document.as_object()?.keys();
    if document["format"] == FORMAT
        || (keys.len() > 0 && keys.into_iter().all(|key| SECTIONS.contains(&key.as_str())))
    {
        return Some(document);
    }
    document.pointer_mut("/shard/policy").map(Value::take)
}

/// Helm reads every number as a float.
fn with_floats(value: &Value) -> Value {
    match value {
        Value::Number(number) => json!(number.as_f64()),
        Value::Array(items) => items.iter().map(with_floats).collect(),
        Value::Object(members) => {
            members.iter().map(|(key, value)| (key.clone(), with_floats(value))).collect()
        }
        other => other.clone(),
    }
}

pub(super) fn check(it: &mut Installation) -> Result<()> {
    let mut texts = Vec::new();
    for folder in ["docs", "examples"] {
        collect_texts(&workspace::root().join(folder), &mut texts)?;
    }
    let policies = Vec::from_iter(texts.iter().filter_map(|(source, text)| Some((source, policy_in(text)?))));
    let has_commitment = policies.iter().any(|(_, policy)| policy["commitments"].is_array());
    ensure(has_commitment, || "no policy of the manual has a commitment; have the pages moved?".to_owned())?;
    let file = it.folder.join("policy-values.json");
    let values = format!("--values={}", file.display());
    for (source, mut policy) in policies {
        std::fs::write(&file, json!({"shard": {"policy": policy}}).to_string())?;
        policy["format"] = FORMAT.into();
        for chart in [SERVERS, STACK] {
            let one_shard = "--set=fakecloud.enabled=true,coordinator.enabled=false";
            let objects = render(it, &[chart, IMAGE, one_shard, &values]).context(source.clone())?;
            let found = objects.iter().find(|object| name(object) == "bigfleet-shard-policy");
            let text = found.and_then(|object| object["data"]["policy.yaml"].as_str()).unwrap_or_default();
            ensure(with_floats(&serde_saphyr::from_str(text)?) == with_floats(&policy), || {
                format!("{chart} changes a policy of {source} into:\n{text}")
            })?;
        }
    }
    Ok(())
}
