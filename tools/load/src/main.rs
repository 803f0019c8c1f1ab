//! `cargo xtask bench fleet`.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bigfleet_load::fleet::{Setup, Size};
use bigfleet_load::mixed::Deployment;
use bigfleet_load::mixed::real::RealFleet;
use bigfleet_load::operator;
use bigfleet_load::policy::Comparison;
use bigfleet_load::process::{built_executable, raise_open_file_limit, run_benchmark};
use bigfleet_load::providers::Split;
use bigfleet_load::results::{self, Measurement, Outcome, Variant};
use bigfleet_load::stages::{self, CHURN_PERIOD, Ramp};
use bigfleet_load::table::{BACKLOGS, Table};
use clap::{Parser, ValueEnum};

/// Measures a real shard and provider under load over loopback gRPC. Fails when a target is missed.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask bench fleet", bin_name = "cargo xtask bench fleet")]
struct Args {
    /// The `bigfleet` executable to measure [default: a `dist` build of this tree]
    #[arg(long, value_name = "PATH")]
    exe: Option<PathBuf>,
    /// An older `bigfleet` executable, measured in the same run without node reports
    #[arg(long, value_name = "PATH")]
    baseline: Option<PathBuf>,
    /// Only these stages [default: backlog, ramp and steady, or none with --soak]
    #[arg(long, value_delimiter = ',')]
    stage: Vec<Stage>,
    /// Only these sizes: 5k, 50k or 500k machines, with a session for every 100. The backlog stage has its own size
    #[arg(long, value_delimiter = ',', value_parser = size, default_value = "5k,50k,500k")]
    size: Vec<Size>,
    /// Only these variants [default: all]
    #[arg(long, value_delimiter = ',')]
    variant: Vec<Variant>,
    /// Run the largest selected size under steady churn for this long
    #[arg(long, value_name = "MINUTES", value_parser = clap::value_parser!(u64).range(1..=1440))]
    soak: Option<u64>,
    /// How long the steady stage measures. The shard's periodic work counts only if its interval fits in
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    window: u64,
    /// The clusters of the real stage
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=7_000))]
    clusters: u32,
    /// How long a machine of the real stage takes to become a node
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u64).range(0..=600))]
    boot: u64,
    /// How often the policy and providers stages run each of their ramps
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=99))]
    pairs: u32,
    /// How long a start, a ramp or a check may take
    #[arg(long, value_name = "SECONDS", default_value_t = 240, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    limit: u64,
    /// A further flag for the shard, as --shard-flag=--NAME=VALUE; not given to the baseline
    #[arg(long, value_name = "FLAG")]
    shard_flag: Vec<String>,
    /// Append the measurements to this file, and print the table for all that it holds
    #[arg(long, value_name = "PATH")]
    results: Option<PathBuf>,
    /// Measure nothing; only print the table for --results
    #[arg(long, requires = "results")]
    no_run: bool,
    /// Print a Markdown table
    #[arg(long)]
    markdown: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Stage {
    /// CPU per bind with a backlog of 2,000 and of 90,000, at 100K/500
    Backlog,
    /// CPU per bind while a tenth of the fleet joins
    Ramp,
    /// CPU, cycles and memory with unchanged roll-ups, and the memory of `ctl`
    Steady,
    /// The ramp at the largest selected size, without and with a policy for every cluster. Not kept in --results
    Policy,
    /// The same ramp on one provider, on eight, and with one of those frozen. Not kept in --results
    Providers,
    /// The clusters of the smallest selected size deploy 200 workloads each, on 300 instance types. Not kept in --results
    Mixed,
    /// A burst, a normal day and a reconnection of --clusters, with production pods on EC2's instance types. Not kept in --results
    Real,
}

fn size(text: &str) -> Result<Size, String> {
    match text.to_lowercase().as_str() {
        "5k" => Ok(Size::SMALL),
        "50k" => Ok(Size::MEDIUM),
        "500k" => Ok(Size::LARGE),
        _ => Err("write 5k, 50k or 500k".to_owned()),
    }
}

#[derive(Debug, Clone, Copy)]
enum Workload {
    Ramp(Ramp),
    Steady(Size, Duration),
    Soak(Size, Duration),
}

impl Workload {
    fn name(self) -> String {
        match self {
            Self::Ramp(ramp) => format!("{} binds at {}", ramp.binds, ramp.size),
            Self::Steady(size, _) => format!("unchanged roll-ups at {size}"),
            Self::Soak(size, _) => format!("soak at {size}"),
        }
    }

    async fn run(self, setup: &Setup) -> Result<Outcome> {
        Ok(match self {
            Self::Ramp(ramp) => Outcome::Ramp(ramp, ramp.run(setup).await?),
            Self::Steady(size, window) => Outcome::Steady(size, stages::steady(setup, size, window).await?),
            Self::Soak(size, length) => {
                Outcome::Soak(size, stages::soak(setup, size, length, CHURN_PERIOD).await?)
            }
        })
    }
}

impl Args {
    fn workloads(&self) -> Vec<Workload> {
        let selected = |stage| self.stage.contains(&stage) || (self.stage.is_empty() && self.soak.is_none());
        let mut workloads = Vec::new();
        if selected(Stage::Backlog) {
            workloads.extend(BACKLOGS.map(Ramp::backlog).map(Workload::Ramp));
        }
        if selected(Stage::Ramp) {
            workloads.extend(self.size.iter().map(|size| Workload::Ramp(Ramp::of(*size))));
        }
        if selected(Stage::Steady) {
            workloads.extend(
                self.size.iter().map(|size| Workload::Steady(*size, Duration::from_secs(self.window))),
            );
        }
        let soak = self.size.iter().max_by_key(|size| size.machines).zip(self.soak);
        workloads
            .extend(soak.map(|(size, minutes)| Workload::Soak(*size, Duration::from_secs(60 * minutes))));
        workloads
    }

    fn setups(&self) -> Result<Vec<(Variant, Setup)>> {
        let mut variants = self.variant.clone();
        if variants.is_empty() {
            variants = vec![Variant::Plain, Variant::Reports, Variant::Tls];
            variants.extend(self.baseline.is_some().then_some(Variant::Baseline));
        }
        let setup = |variant| {
            let (exe, shard_flags) = match variant {
                Variant::Baseline => (self.baseline.clone().context("give --baseline PATH")?, Vec::new()),
                _ => (self.exe.clone().map_or_else(built_executable, Ok)?, self.shard_flag.clone()),
            };
            ensure!(exe.is_file(), "{} is not a file; name a bigfleet executable", exe.display());
            let operator = operator::Options {
                reports: matches!(variant, Variant::Reports | Variant::Tls),
                ..Default::default()
            };
            let (warm_up, limit) = (Duration::from_secs(6), Duration::from_secs(self.limit));
            Ok((variant, Setup { exe, shard_flags, tls: variant == Variant::Tls, operator, warm_up, limit }))
        };
        variants.into_iter().map(setup).collect()
    }
}

async fn run(args: &Args) -> Result<()> {
    raise_open_file_limit()?;
    let mut measurements = args.results.as_deref().map(results::read).transpose()?.unwrap_or_default();
    let setups = if args.no_run { Vec::new() } else { args.setups()? };
    let mut failures = Vec::new();
    for workload in args.workloads() {
        for (variant, setup) in &setups {
            let name = format!("{} ({variant:?})", workload.name());
            eprintln!("measuring {name}");
            match Box::pin(workload.run(setup)).await {
                Ok(outcome) => {
                    let measurement = Measurement { variant: *variant, outcome };
                    eprintln!("{}", serde_json::to_string(&measurement)?);
                    args.results.as_deref().map(|path| measurement.append_to(path)).transpose()?;
                    measurements.push(measurement);
                }
                Err(error) => {
                    eprintln!("{name} failed: {error:#}");
                    failures.push(name);
                }
            }
        }
    }
    let table = Table::new(&measurements);
    if !args.workloads().is_empty() || !measurements.is_empty() {
        print!("{}", if args.markdown { table.markdown() } else { table.text() });
    }
    let mut misses = Vec::from_iter(table.misses().into_iter().map(str::to_owned));
    let largest = args.size.iter().max_by_key(|size| size.machines);
    if let Some(size) = largest.filter(|_| args.stage.contains(&Stage::Policy)) {
        for (variant, setup) in setups.iter().filter(|(variant, _)| *variant != Variant::Baseline) {
            let name = format!("the policy at {size} ({variant:?})");
            eprintln!("measuring {name}");
            let comparison =
                Comparison::run(setup, Ramp::of(*size), args.pairs).await.context(name.clone())?;
            print!("{variant:?}: {comparison}");
            misses.extend((!comparison.is_met()).then_some(name));
        }
    }
    if let Some(size) = largest.filter(|_| args.stage.contains(&Stage::Providers)) {
        for (variant, setup) in setups.iter().filter(|(variant, _)| *variant != Variant::Baseline) {
            let name = format!("eight providers at {size} ({variant:?})");
            eprintln!("measuring {name}");
            let split = Split::run(setup, Ramp::of(*size), args.pairs).await.context(name.clone())?;
            print!("{variant:?}: {split}");
            misses.extend((!split.is_met()).then_some(name));
        }
    }
    let clusters = args.size.iter().map(|size| size.sessions).min();
    let mixed = clusters.zip(setups.first()).filter(|_| args.stage.contains(&Stage::Mixed));
    if let Some((clusters, (_, setup))) = mixed {
        let deployment = Deployment::run(setup, clusters, Duration::from_secs(args.window));
        print!("{}", deployment.await.context("the mixed stage")?);
    }
    let is_real = args.stage.contains(&Stage::Real) && !setups.is_empty();
    let own_and_baseline =
        setups.iter().take(1).chain(setups.iter().skip(1).filter(|(of, _)| *of == Variant::Baseline));
    for (variant, setup) in own_and_baseline.filter(|_| is_real) {
        let (window, boot) = (Duration::from_secs(args.window), Duration::from_secs(args.boot));
        let fleet = Box::pin(RealFleet::run(setup, args.clusters, window, boot)).await;
        print!("{variant:?}: {}", fleet.context("the real stage")?);
    }
    ensure!(failures.is_empty(), "failed: {}", failures.join("; "));
    ensure!(misses.is_empty(), "missed: {}", misses.join("; "));
    let has_compared = args.stage.iter().any(|stage| matches!(stage, Stage::Policy | Stage::Providers))
        && setups.iter().any(|(variant, _)| *variant != Variant::Baseline);
    ensure!(
        has_compared || is_real || mixed.is_some() || !measurements.is_empty(),
        "nothing was measured; check --stage, --variant and --results"
    );
    Ok(())
}

// One thread, so that the client leaves the other cores to the processes that it measures.
#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    run_benchmark("fleet", Box::pin(run(&Args::parse()))).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_selection_that_measures_nothing_fails() {
        let args = Args::parse_from(["fleet", "--stage=policy", "--variant=baseline", "--baseline=/bin/sh"]);
        let error = Box::pin(run(&args)).await.unwrap_err().to_string();
        assert!(error.contains("nothing was measured"), "{error}");
    }
}
