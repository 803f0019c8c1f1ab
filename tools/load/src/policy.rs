//! Compares the CPU time per bind without a fleet policy and with one that has an entry for every cluster.

use std::fmt;

use anyhow::{Context, Result, ensure};
use serde_json::{Map, Value, json};

use crate::fleet::{Fleet, Setup, Size, cluster_id, thousands};
use crate::stages::{Ramp, median};

/// The most CPU time per bind with the policy, relative to that without.
const TARGET: f64 = 1.2;
/// Among the priorities of the clusters' initial Needs, so that it lowers some of them.
const CEILING: i32 = 2_002;

/// The result of alternating ramps.
#[derive(Debug, Clone)]
pub struct Comparison {
    ramp: Ramp,
    /// The shard's CPU milliseconds per bind, without and with the policy.
    pairs: Vec<[f64; 2]>,
}

/// No limit is reached, so that both ramps bind the same machines.
fn policy(size: Size) -> Value {
    let limits = |machines: u32| {
        let machines = u64::from(machines);
        json!({ "machines": machines, "dollarsPerHour": 100 * machines, "resources": { "cpu": 1_000 * machines } })
    };
    let rules = json!({
        "limits": limits(2 * size.machines / size.sessions),
        "maxPriority": CEILING,
        "preemption": { "machines": 5, "per": "10m" },
    });
    let clusters = Map::from_iter((0..size.sessions).map(|number| (cluster_id(number), rules.clone())));
    json!({ "format": "bigfleet.policy/v1", "fleet": { "limits": limits(2 * size.machines) }, "clusters": clusters })
}

async fn ms_per_bind(setup: &Setup, ramp: Ramp, has_policy: bool) -> Result<f64> {
    let fleet = Fleet::start(setup, ramp.size, ramp.bound_percent).await?;
    let result = ramp.measure(&fleet).await?;
    ensure!(result.complete, "{} of {} machines joined within {:?}", result.binds, ramp.binds, setup.limit);
    if has_policy {
        let unknown = fleet.shard.metrics().await?.sum("bigfleet_shard_policy_unknown_clusters")?;
        ensure!(unknown == 0.0, "{unknown} entries of the policy apply to no cluster");
    }
    fleet.stop().await;
    Ok(1e3 * result.shard_cpu_seconds / f64::from(result.binds))
}

impl Comparison {
    /// Runs the ramp `pairs` times without the policy and as often with it, each time on new processes.
    ///
    /// # Errors
    /// When a ramp fails or does not end within the time limit.
    pub async fn run(setup: &Setup, ramp: Ramp, pairs: u32) -> Result<Self> {
        ensure!(pairs > 0, "a comparison needs at least one pair of ramps");
        let file = tempfile::NamedTempFile::with_suffix(".json").context("cannot create a temporary file")?;
        std::fs::write(&file, policy(ramp.size).to_string()).context("cannot write the policy")?;
        let mut limited = setup.clone();
        limited.shard_flags.push(format!("--policy-file={}", file.path().display()));
        let mut comparison = Self { ramp, pairs: Vec::new() };
        for number in 0..pairs {
            let mut pair = [0.0; 2];
            // The order alternates, so that a drift in the machine's speed favours neither.
            for has_policy in [number % 2 == 1, number % 2 == 0] {
                let setup = if has_policy { &limited } else { setup };
                pair[usize::from(has_policy)] = Box::pin(ms_per_bind(setup, ramp, has_policy)).await?;
            }
            comparison.pairs.push(pair);
        }
        Ok(comparison)
    }

    /// The median of the pairs' ratios.
    #[must_use]
    pub fn ratio(&self) -> f64 {
        median(&mut Vec::from_iter(self.pairs.iter().map(|[without, with]| with / without)))
    }

    /// Whether the ratio meets its target.
    #[must_use]
    pub fn is_met(&self) -> bool {
        self.ratio() <= TARGET
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Ramp { size, binds, .. } = self.ramp;
        writeln!(f, "CPU per bind, ramp of {} at {size} (ms)", thousands(binds))?;
        for [without, with] in &self.pairs {
            writeln!(f, "  {without:.2} without a policy, {with:.2} with one")?;
        }
        let verdict = if self.is_met() { "met" } else { "MISSED" };
        writeln!(f, "  Median ratio {:.2}, at most {TARGET}: {verdict}", self.ratio())
    }
}
