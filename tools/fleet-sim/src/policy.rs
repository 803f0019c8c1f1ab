//! A fleet policy in units of machines, and the file that expresses it.

use anyhow::Result;
use bigfleet_cluster_sim::Rng;
use bigfleet_decide::policy::PolicyFile;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::scenario::{cluster_id, shard_id};

pub(crate) const MAX_CLUSTERS: usize = 4;
/// Of every machine.
pub(crate) const CPUS: u32 = 8;
pub(crate) const CENTS_AN_HOUR: u32 = 40;

/// What the limits in the file count. All machines are alike, so each can express any number of them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
enum Measure {
    #[default]
    Machines,
    Dollars,
    Cpus,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Rules {
    pub(crate) limit: Option<u32>,
    pub(crate) floor: u32,
    pub(crate) ceiling: Option<i32>,
    /// Machines, and the seconds in which they are refilled.
    pub(crate) rate: Option<(u32, u32)>,
}

/// A fleet policy for at most four clusters, which are given by index. The default restricts nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[must_use]
pub struct Policy {
    pub(crate) share: Option<u32>,
    clusters: [Rules; MAX_CLUSTERS],
    measure: Measure,
}

impl Policy {
    /// Limits the fleet to this many on-demand hosts for each shard.
    pub fn share(mut self, hosts: u32) -> Self {
        self.share = Some(hosts);
        self
    }

    /// Limits a cluster's machines.
    pub fn limit(mut self, cluster: usize, machines: u32) -> Self {
        self.clusters[cluster].limit = Some(machines);
        self
    }

    /// Guarantees a cluster this many machines.
    pub fn floor(mut self, cluster: usize, machines: u32) -> Self {
        self.clusters[cluster].floor = machines;
        self
    }

    /// Sets a cluster's `maxPriority`.
    pub fn ceiling(mut self, cluster: usize, priority: i32) -> Self {
        self.clusters[cluster].ceiling = Some(priority);
        self
    }

    /// Sets a cluster's preemption rate.
    pub fn rate(mut self, cluster: usize, machines: u32, seconds: u32) -> Self {
        self.clusters[cluster].rate = Some((machines, seconds));
        self
    }

    pub(crate) fn rules(&self, cluster: usize) -> Rules {
        self.clusters.get(cluster).copied().unwrap_or_default()
    }

    pub(crate) fn random(rng: &mut Rng, clusters: usize) -> Self {
        let measure = [Measure::Machines, Measure::Dollars, Measure::Cpus][rng.index(3)];
        let mut this = Self { share: rng.percent(30).then(|| rng.range(1..=3)), measure, ..Self::default() };
        for rules in this.clusters.iter_mut().take(clusters) {
            let limit = rng.percent(50).then(|| rng.range(0..=4));
            *rules = Rules {
                limit,
                floor: if rng.percent(35) { rng.range(0..=limit.unwrap_or(2).min(2)) } else { 0 },
                ceiling: rng.percent(40).then(|| rng.range(1..=8).cast_signed() * 500),
                // The time for one machine is below the time that counts as rest.
                rate: rng.percent(40).then(|| (rng.range(1..=2), rng.range(30..=70))),
            };
        }
        this
    }

    fn limits(&self, machines: u32) -> Value {
        match self.measure {
            Measure::Machines => json!({"machines": machines}),
            Measure::Dollars => json!({"dollarsPerHour": f64::from(machines * CENTS_AN_HOUR) / 100.0}),
            Measure::Cpus => json!({"resources": {"cpu": machines * CPUS}}),
        }
    }

    pub(crate) fn file(&self, shards: usize) -> Result<PolicyFile> {
        let object = |fields: &[(&str, Option<Value>)]| {
            let set = fields.iter().filter_map(|(key, value)| Some(((*key).to_owned(), value.clone()?)));
            Value::Object(set.collect())
        };
        let cluster = |rules: &Rules| {
            let rate = |(machines, seconds)| json!({"machines": machines, "per": format!("{seconds}s")});
            object(&[
                ("limits", rules.limit.map(|limit| self.limits(limit))),
                ("floor", (rules.floor > 0).then(|| json!({"machines": rules.floor}))),
                ("maxPriority", rules.ceiling.map(Value::from)),
                ("preemption", rules.rate.map(rate)),
            ])
        };
        let count = u32::try_from(shards)?;
        let shares: Map<_, _> = (0..shards).map(|shard| (shard_id(shard), 1.into())).collect();
        let restricted = self.clusters.iter().enumerate().filter(|(_, rules)| **rules != Rules::default());
        let file = object(&[
            ("format", Some("bigfleet.policy/v1".into())),
            (
                "fleet",
                self.share.map(|share| json!({"limits": self.limits(share * count), "shares": shares})),
            ),
            ("clusters", Some(restricted.map(|(at, rules)| (cluster_id(at), cluster(rules))).collect())),
        ]);
        Ok(PolicyFile::parse("policy.yaml", file.to_string().as_bytes())?)
    }
}
