//! Scenarios as YAML files, with one line for each machine class and each step. They do not depend on the generator.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::{Value, json};

use super::scenario::Scenario;
use super::waste::Waste;
use crate::class::MachineClass;
use crate::settings::Settings;
use crate::time::seconds;

/// The words that YAML does not read as text.
const KEYWORDS: [&str; 11] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null", "nan", "inf"];

/// What a run of a stored scenario must show, besides keeping the guarantees.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Expectations {
    /// Texts in its timeline or its coverage, which show that the scenario still reaches its situation.
    reaches: Vec<String>,
    /// Upper limits for its counts, such as `evictions`. Those of the waste are 0 unless they are given.
    at_most: BTreeMap<String, usize>,
}

impl Expectations {
    pub(super) fn check(&self, record: &str, counts: &BTreeMap<&'static str, usize>) -> Result<()> {
        ensure!(
            !self.reaches.is_empty(),
            "expect.reaches is empty; list texts of the timeline that show the situation"
        );
        for text in &self.reaches {
            ensure!(
                record.contains(text),
                "the scenario no longer reaches its situation: the run has no {text:?}; change its steps, or delete it"
            );
        }
        let mut limits = BTreeMap::from(Waste::default().figures());
        limits.extend(self.at_most.iter().map(|(name, most)| (name.as_str(), *most)));
        for (name, most) in &limits {
            let count = counts.get(name).with_context(|| format!("the run has no count named {name}"))?;
            ensure!(count <= most, "the run has {count} {name}, and may have at most {most}");
        }
        Ok(())
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    expect: Expectations,
    seed: u64,
    clusters: usize,
    boot_seconds: u64,
    pod_demand: bool,
    steering: bool,
    #[serde(default)]
    plan_millis: u32,
    fleet: Vec<MachineClass>,
    steps: Vec<Value>,
}

pub(super) fn parse(text: &str) -> Result<(Scenario, Expectations)> {
    let File { expect, seed, clusters, boot_seconds, pod_demand, steering, plan_millis, fleet, steps } =
        serde_saphyr::from_str(text).context("cannot read the scenario")?;
    let steps = (1..).zip(steps).map(|(number, step)| {
        serde_json::from_value(step).with_context(|| format!("cannot read step {number} of the scenario"))
    });
    let settings = Settings {
        seed,
        fleet,
        clusters,
        boot_time: seconds(boot_seconds),
        trace: false,
        ..Settings::default()
    };
    Ok((
        Scenario { settings, pod_demand, steering, plan_millis, steps: steps.collect::<Result<_>>()? },
        expect,
    ))
}

pub(super) fn write(scenario: &Scenario) -> String {
    let Scenario { settings, pod_demand, steering, plan_millis, steps } = scenario;
    let mut text = format!(
        "expect:\n  reaches: []\nseed: {}\nclusters: {}\nboot_seconds: {}\npod_demand: {pod_demand}\nsteering: {steering}\nplan_millis: {plan_millis}\n",
        settings.seed,
        settings.clusters,
        settings.boot_time.as_secs()
    );
    for (name, items) in [("fleet", json!(settings.fleet)), ("steps", json!(steps))] {
        let _ = writeln!(text, "{name}:");
        for item in items.as_array().into_iter().flatten() {
            let line = match item.as_object() {
                Some(step) if step.len() == 1 => step.iter().map(field).collect(),
                _ => one_line(item),
            };
            let _ = writeln!(text, "  - {line}");
        }
    }
    text
}

/// YAML's flow style.
fn one_line(value: &Value) -> String {
    match value {
        Value::String(text) => scalar(text),
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(one_line)).join(", ")),
        Value::Object(fields) => {
            let mut fields = Vec::from_iter(fields);
            fields.sort_by_key(|(key, _)| !["kind", "name", "replicas"].contains(&key.as_str()));
            format!("{{{}}}", Vec::from_iter(fields.into_iter().map(field)).join(", "))
        }
        other => other.to_string(),
    }
}

fn field(entry: (&String, &Value)) -> String {
    format!("{}: {}", scalar(entry.0), one_line(entry.1))
}

fn scalar(text: &str) -> String {
    let is_plain = text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.chars().all(|one| one.is_ascii_alphanumeric() || "-_./".contains(one))
        && !KEYWORDS.contains(&text.to_lowercase().as_str());
    if is_plain { text.to_owned() } else { json!(text).to_string() }
}
