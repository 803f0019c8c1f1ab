//! The workloads. Each starts new processes, measures, and then checks the result.
//!
//! CPU time is that of the whole shard process: transport, decoding, ingest, decisions, dispatch, capacity hints, provider
//! Lists and decision audits. The provider and the operators run in other processes and are not counted.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, sleep_until};

use crate::cluster::{Counts, Need, SEEDED_TYPE, TYPES};
use crate::fleet::{Fleet, Setup, Size};
use crate::process::peak_rss;

/// The shard's default `--cycle-interval`.
const CYCLE_INTERVAL: Duration = Duration::from_secs(10);
/// The share of bound machines in the steady state and the soak.
const STEADY_BOUND_PERCENT: u32 = 80;
/// In a soak, every cluster replaces one machine in this time. It is longer than the shard's default `--reclaim-after`.
pub const CHURN_PERIOD: Duration = Duration::from_secs(100);
/// Below the priorities of the clusters' initial Needs.
const PRIORITY: i32 = 1_000;

/// All clusters ask for more machines at the same moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ramp {
    /// The fleet.
    pub size: Size,
    /// The share of its machines that are bound beforehand.
    pub bound_percent: u32,
    /// Machines asked for, a multiple of the number of sessions.
    pub binds: u32,
}

/// The measurements of a ramp.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct RampResult {
    /// Whether it ended within the time limit.
    pub complete: bool,
    /// Machines that joined.
    pub binds: u32,
    /// Elapsed seconds.
    pub seconds: f64,
    /// The shard's CPU seconds.
    pub shard_cpu_seconds: f64,
    /// The provider's CPU seconds.
    pub provider_cpu_seconds: f64,
    /// Decision cycles.
    pub cycles: f64,
}

impl Ramp {
    /// The fleet on which backlogs are compared, with a backlog of `binds`.
    #[must_use]
    pub const fn backlog(binds: u32) -> Self {
        Self { size: Size { machines: 100_000, sessions: 500 }, bound_percent: 0, binds }
    }

    /// A tenth of a half-bound fleet; at least 2,000 binds, because CPU time is counted in steps of 10 ms.
    #[must_use]
    pub fn of(size: Size) -> Self {
        Self { size, bound_percent: 50, binds: (size.machines / 10).max(2_000) }
    }

    /// Measures from the first changed roll-up until the last machine has joined, or until the time limit.
    ///
    /// # Errors
    /// When the fleet fails or ends with the wrong machines.
    pub async fn run(self, setup: &Setup) -> Result<RampResult> {
        let fleet = Fleet::start(setup, self.size, self.bound_percent).await?;
        let result = self.measure(&fleet).await?;
        fleet.stop().await;
        Ok(result)
    }

    pub(crate) fn raise_demand(self, fleet: &Fleet) {
        let mut types = (0..TYPES.len()).cycle();
        for operator in &fleet.operators {
            let mut counts = Counts::default();
            (0..self.binds / self.size.sessions).zip(&mut types).for_each(|(_, index)| counts[index] += 1);
            let added = counts.into_iter().enumerate().filter(|(_, machines)| *machines > 0);
            let mut needs = operator.needs();
            needs.extend(added.map(|(instance_type, machines)| Need {
                instance_type,
                priority: PRIORITY,
                machines,
            }));
            operator.set_needs(needs);
        }
    }

    pub(crate) async fn measure(self, fleet: &Fleet) -> Result<RampResult> {
        let cycles_before = cycles(fleet).await?;
        let (start, shard, provider) = (Instant::now(), fleet.shard.cpu()?, fleet.provider.cpu()?);
        self.raise_demand(fleet);
        let result = RampResult {
            complete: fleet.settle().await?,
            seconds: start.elapsed().as_secs_f64(),
            shard_cpu_seconds: (fleet.shard.cpu()? - shard).as_secs_f64(),
            provider_cpu_seconds: (fleet.provider.cpu()? - provider).as_secs_f64(),
            binds: fleet.status()?.binds,
            cycles: cycles(fleet).await? - cycles_before,
        };
        if result.complete {
            fleet.check(0).await?;
        }
        Ok(result)
    }
}

/// The resource usage of a fleet whose demand does not change.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct SteadyResult {
    /// The length of the window, in seconds.
    pub seconds: f64,
    /// The shard's CPU time, in percent of one core.
    pub cpu_percent: f64,
    /// Roll-ups that the shard acknowledged.
    pub rollups: u32,
    /// Decision cycles.
    pub cycles: f64,
    /// Decision audits that ended.
    pub audits: f64,
    /// The shard's median resident bytes.
    pub shard_rss: f64,
    /// The provider's median resident bytes.
    pub provider_rss: f64,
    /// Peak resident bytes of `ctl machines --state Failed`.
    pub ctl_peak_rss: f64,
}

impl SteadyResult {
    /// Returns the number of cycles beyond those that the shard's timer would start.
    #[must_use]
    pub(crate) fn extra_cycles(&self) -> f64 {
        (self.cycles - (self.seconds / CYCLE_INTERVAL.as_secs_f64()).ceil()).max(0.0)
    }
}

/// Measures for `window` a fleet that is 80 % bound and whose clusters repeat their roll-ups unchanged.
///
/// # Errors
/// When the fleet fails, or a machine moves.
pub async fn steady(setup: &Setup, size: Size, window: Duration) -> Result<SteadyResult> {
    const AUDITS: &str = "bigfleet_shard_decision_audits_total";
    let fleet = Fleet::start(setup, size, STEADY_BOUND_PERCENT).await?;
    let start = Instant::now();
    let (before, rollups, cpu) = (fleet.shard.metrics().await?, fleet.status()?.rollups, fleet.shard.cpu()?);
    let (mut shard_rss, mut provider_rss) = (Vec::new(), Vec::new());
    for sample in 1..=100 {
        sleep_until(start + window * sample / 100).await;
        shard_rss.push(fleet.shard.rss()?);
        provider_rss.push(fleet.provider.rss()?);
    }
    let cpu_percent = 100.0 * (fleet.shard.cpu()? - cpu).div_duration_f64(start.elapsed());
    let after = fleet.shard.metrics().await?;
    let result = SteadyResult {
        seconds: start.elapsed().as_secs_f64(),
        cpu_percent,
        rollups: fleet.status()?.rollups - rollups,
        cycles: after.sum(CYCLES)? - before.sum(CYCLES)?,
        audits: after.sum(AUDITS)? - before.sum(AUDITS)?,
        shard_rss: median(&mut shard_rss),
        provider_rss: median(&mut provider_rss),
        ctl_peak_rss: ctl_peak_rss(setup, &fleet).await?,
    };
    ensure!(fleet.status()?.binds == 0, "machines joined although no demand changed");
    fleet.check(0).await?;
    fleet.stop().await;
    Ok(result)
}

async fn ctl_peak_rss(setup: &Setup, fleet: &Fleet) -> Result<f64> {
    let (shard, provider) = (&fleet.shard.addr, &fleet.provider.addr);
    let args = format!(
        "ctl --shard {shard} --provider {provider} --timeout 600 machines --state Failed {}",
        fleet.ctl_flags()?.join(" ")
    );
    let args: Vec<String> = args.split_whitespace().map(str::to_owned).collect();
    let (exe, limit) = (setup.exe.clone(), setup.limit);
    tokio::task::spawn_blocking(move || peak_rss(&exe, &args, limit)).await?
}

/// The shard's memory under churn.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct SoakResult {
    /// The length of the soak, in seconds.
    pub seconds: f64,
    /// Machines that joined.
    pub binds: u32,
    /// Machines that were reclaimed.
    pub reclaims: u32,
    /// The shard's CPU time, in percent of one core.
    pub cpu_percent: f64,
    /// Median resident bytes in the first tenth.
    pub first_rss: f64,
    /// Median resident bytes in the last tenth.
    pub last_rss: f64,
}

/// Runs a fleet that is 80 % bound for `length`. Once per `period`, each cluster replaces its previously
/// requested machine with one of another type. The changes are spread evenly in time.
///
/// # Errors
/// When the fleet fails, or does not end with the right machines within the time limit.
pub async fn soak(setup: &Setup, size: Size, length: Duration, period: Duration) -> Result<SoakResult> {
    let fleet = Fleet::start(setup, size, STEADY_BOUND_PERCENT).await?;
    let (start, cpu) = (Instant::now(), fleet.shard.cpu()?);
    let types: Vec<usize> = (0..TYPES.len()).filter(|index| *index != SEEDED_TYPE).collect();
    let (mut samples, mut steps, mut withdrawn) = (Vec::new(), 0_u32, 0);
    let mut turns = (0..).flat_map(|round| fleet.operators.iter().zip(round..));
    while samples.len() < 10 || start.elapsed() < length {
        while period * steps / size.sessions <= start.elapsed()
            && let Some((operator, turn)) = turns.next()
        {
            let mut needs = operator.needs();
            withdrawn += needs.pop_if(|need| need.priority == PRIORITY).map_or(0, |need| need.machines);
            needs.push(Need { instance_type: types[turn % types.len()], priority: PRIORITY, machines: 1 });
            operator.set_needs(needs);
            steps += 1;
        }
        sleep((length / 100).min(Duration::from_millis(100))).await;
        samples.push(fleet.shard.rss()?);
    }
    let (seconds, tenth) = (start.elapsed().as_secs_f64(), samples.len() / 10);
    let cpu_percent = 100.0 * (fleet.shard.cpu()? - cpu).as_secs_f64() / seconds;
    ensure!(
        fleet.settle().await?,
        "clusters lack machines or keep too many {:?} after the churn",
        setup.limit
    );
    // An operator sees a machine leave when its drain begins, before the provider has finished it.
    let deadline = Instant::now() + setup.limit;
    while let Err(error) = fleet.check(withdrawn).await {
        ensure!(Instant::now() < deadline, error);
        sleep(Duration::from_millis(200)).await;
    }
    let (status, last) = (fleet.status()?, samples.len() - tenth);
    drop(turns);
    fleet.stop().await;
    Ok(SoakResult {
        seconds,
        binds: status.binds,
        reclaims: status.reclaims,
        cpu_percent,
        first_rss: median(&mut samples[..tenth]),
        last_rss: median(&mut samples[last..]),
    })
}

const CYCLES: &str = "bigfleet_shard_cycle_duration_seconds_count";

async fn cycles(fleet: &Fleet) -> Result<f64> {
    fleet.shard.metrics().await?.sum(CYCLES)
}

pub(crate) fn median(samples: &mut [f64]) -> f64 {
    samples.sort_by(f64::total_cmp);
    samples[samples.len() / 2]
}
