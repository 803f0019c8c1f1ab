//! Compares a ramp on one provider with the same machines divided among eight, and with one of those frozen.

use std::fmt;

use anyhow::{Context, Result, ensure};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use crate::fleet::{Fleet, Setup, thousands};
use crate::stages::{Ramp, median};

const PROVIDERS: usize = 8;
/// The ids of the provider that is frozen. They sort first, so the engine chooses all its machines.
const FROZEN: &str = "p0.";
/// What is compared, and the highest ratio.
const TARGETS: [(&str, f64); 3] = [
    ("CPU per bind (ms), one provider and eight", 1.2),
    ("Resident memory (MB), one provider and eight", 1.2),
    ("p99 bind time of the other seven (s), none frozen and one", 1.5),
];

/// The result of alternating ramps.
#[derive(Debug, Clone)]
pub struct Split {
    ramp: Ramp,
    /// For each round and target, the two values.
    rounds: Vec<[[f64; 2]; 3]>,
}

#[derive(Default)]
struct Sample {
    ms_per_bind: f64,
    megabytes: f64,
    /// Seconds from the change of demand, for the machines that are not [`FROZEN`], in order.
    bind_times: Vec<f64>,
}

impl Sample {
    fn p99(&self) -> Result<f64> {
        self.bind_times
            .get(self.bind_times.len() * 99 / 100)
            .copied()
            .context("the ramp used only one provider")
    }
}

/// With `frozen_until`, the first provider is frozen, and the ramp ends after that many binds.
async fn sample(setup: &Setup, ramp: Ramp, names: &[String], frozen_until: Option<usize>) -> Result<Sample> {
    let (sender, mut joins) = mpsc::unbounded_channel();
    let fleet = Fleet::start_split(setup, ramp.size, ramp.bound_percent, names, Some(sender)).await?;
    let (start, mut sample) = (Instant::now(), Sample::default());
    if frozen_until.is_some() {
        fleet.provider.freeze()?;
        ramp.raise_demand(&fleet);
    } else {
        let result = ramp.measure(&fleet).await?;
        sample.ms_per_bind = 1e3 * result.shard_cpu_seconds / f64::from(result.binds);
        sample.megabytes = fleet.shard.rss()? / 1e6;
    }
    for joined in 0..frozen_until.unwrap_or(ramp.binds as usize) {
        let join = timeout_at(start + setup.limit, joins.recv()).await.ok().flatten();
        let (at, id) =
            join.with_context(|| format!("only {joined} machines joined within {:?}", setup.limit))?;
        sample.bind_times.extend((!id.starts_with(FROZEN)).then(|| (at - start).as_secs_f64()));
    }
    fleet.stop().await;
    Ok(sample)
}

impl Split {
    /// Runs the three ramps `rounds` times, each on new processes.
    ///
    /// # Errors
    /// When a ramp fails or does not end within the time limit.
    pub async fn run(setup: &Setup, ramp: Ramp, rounds: u32) -> Result<Self> {
        ensure!(rounds > 0, "a comparison needs at least one round of ramps");
        let names = Vec::from_iter((0..PROVIDERS).map(|number| format!("p{number}")));
        let mut split = Self { ramp, rounds: Vec::new() };
        for _ in 0..rounds {
            let one = Box::pin(sample(setup, ramp, &[], None)).await?;
            let eight = Box::pin(sample(setup, ramp, &names, None)).await?;
            let frozen = Box::pin(sample(setup, ramp, &names, Some(eight.bind_times.len()))).await?;
            split.rounds.push([
                [one.ms_per_bind, eight.ms_per_bind],
                [one.megabytes, eight.megabytes],
                [eight.p99()?, frozen.p99()?],
            ]);
        }
        Ok(split)
    }

    fn ratio(&self, target: usize) -> f64 {
        median(&mut Vec::from_iter(self.rounds.iter().map(|round| round[target][1] / round[target][0])))
    }

    /// Whether every median ratio meets its target.
    #[must_use]
    pub fn is_met(&self) -> bool {
        TARGETS.iter().enumerate().all(|(at, (_, most))| self.ratio(at) <= *most)
    }
}

impl fmt::Display for Split {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "ramp of {} at {}", thousands(self.ramp.binds), self.ramp.size)?;
        for (at, (title, most)) in TARGETS.into_iter().enumerate() {
            let pairs = Vec::from_iter(
                self.rounds.iter().map(|round| format!("{:.2} and {:.2}", round[at][0], round[at][1])),
            );
            let (ratio, pairs) = (self.ratio(at), pairs.join("; "));
            let verdict = if ratio <= most { "met" } else { "MISSED" };
            writeln!(f, "  {title}: {pairs}\n    Median ratio {ratio:.2}, at most {most}: {verdict}")?;
        }
        Ok(())
    }
}
