//! A drill as a YAML file with one step on each line. Unlike a seed, it keeps its steps when the generator changes.

use std::fmt;
use std::str::FromStr;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::drill::{Drill, Incident};
use crate::policy::{MAX_CLUSTERS, Policy};
use crate::scenario::{Action, Scenario};

/// The fields are those of [`Scenario`] and [`Drill`].
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Fleet {
    shards: usize,
    clusters: usize,
    racks: Vec<u32>,
    nested: bool,
    elastic: bool,
    is_spot: bool,
    has_two_providers: bool,
    slices: Vec<i32>,
    loss: u32,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "a step must be an action or an incident, with exactly its fields")]
enum Step {
    Action(Action),
    Incident(Incident),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    /// Seeds only the delays, the losses and the cores.
    timing: u64,
    fleet: Fleet,
    policy: Option<Policy>,
    /// Each with its second.
    steps: Vec<(u32, Step)>,
}

/// A value on one line. Its strings are all names, which need no quotes.
fn inline(value: &Value) -> String {
    match value {
        Value::String(name) => name.clone(),
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(inline)).join(", ")),
        Value::Object(fields) => {
            let set = fields.iter().filter(|(_, value)| !value.is_null());
            format!(
                "{{{}}}",
                Vec::from_iter(set.map(|(key, value)| format!("{key}: {}", inline(value)))).join(", ")
            )
        }
        other => other.to_string(),
    }
}

fn line(value: impl Serialize) -> Result<String, fmt::Error> {
    serde_json::to_value(value).map(|value| inline(&value)).map_err(|_| fmt::Error)
}

/// The drill's file, without a planted defect.
impl fmt::Display for Drill {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Scenario { seed, shards, racks, nested, elastic, slices, loss, actions, .. } =
            self.scenario.clone();
        let Self { clusters, is_spot, has_two_providers, .. } = *self;
        let fleet =
            Fleet { shards, clusters, racks, nested, elastic, is_spot, has_two_providers, slices, loss };
        writeln!(f, "timing: {seed}\nfleet: {}", line(fleet)?)?;
        if let Some(policy) = &self.policy {
            writeln!(f, "policy: {}", line(policy)?)?;
        }
        let mut steps = Vec::from_iter(actions.into_iter().map(|(at, action)| (at, Step::Action(action))));
        steps.extend(self.incidents.iter().map(|(at, incident)| (*at, Step::Incident(*incident))));
        steps.sort_by_key(|(at, _)| *at);
        writeln!(f, "steps:{}", if steps.is_empty() { " []" } else { "" })?;
        steps.iter().try_for_each(|step| writeln!(f, "  - {}", line(step)?))
    }
}

/// Reads a drill's file. Within one second, actions happen before incidents.
impl FromStr for Drill {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let File { timing, fleet, policy, steps } = serde_json::from_value(serde_saphyr::from_str(text)?)?;
        let Fleet { shards, clusters, racks, nested, elastic, is_spot, has_two_providers, slices, loss } =
            fleet;
        ensure!(
            (1..=clusters).contains(&shards) && clusters <= MAX_CLUSTERS,
            "the fleet must have a shard, a cluster for each shard, and at most {MAX_CLUSTERS} clusters"
        );
        let (mut actions, mut incidents) = (Vec::new(), Vec::new());
        for (at, step) in steps {
            match step {
                Step::Action(action) => actions.push((at, action)),
                Step::Incident(incident) => incidents.push((at, incident)),
            }
        }
        let scenario =
            Scenario { seed: timing, shards, racks, nested, elastic, slices, loss, actions, bug: None };
        Ok(Self { scenario, clusters, policy, incidents, defect: None, is_spot, has_two_providers })
    }
}

/// A [`bigfleet_cluster_sim::Lie`] as its name, such as `EmptyList` or `Prices(100)`.
pub(crate) mod lie {
    use bigfleet_cluster_sim::Lie;
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(lie: &Lie, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&format_args!("{lie:?}"))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Lie, D::Error> {
        let name = String::deserialize(deserializer)?;
        let plain = [Lie::EmptyList, Lie::PartialList, Lie::StaleList, Lie::Outage];
        let mut all = plain.into_iter().chain((0..=u8::MAX).map(Lie::Prices));
        all.find(|lie| format!("{lie:?}") == name)
            .ok_or_else(|| D::Error::custom(format!("unknown lie {name}")))
    }
}
