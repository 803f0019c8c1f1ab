//! Runs the closed-loop property on many seeds, and generates and plays case files.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result};
use bigfleet_cluster_sim::property;
use bigfleet_cluster_sim::{Case, Mode, mix, run_seeds};
use clap::Parser;

/// BigFleet in a closed loop with in-memory Kubernetes clusters.
#[derive(Debug, Parser)]
enum Command {
    /// Check the placement guarantees on random scenarios, on all cores.
    Pods {
        /// How many seeds to run.
        #[arg(long, default_value_t = 10_000)]
        seeds: u64,
        /// The first seed.
        #[arg(long, default_value_t = 0)]
        first: u64,
        /// Run this seed alone and print its scenario and timeline.
        #[arg(long, conflicts_with_all = ["seeds", "first"])]
        seed: Option<u64>,
        /// With --seed: first drop every step that the failure does not need.
        #[arg(long, requires = "seed")]
        shrink: bool,
        /// Give every scenario CapacityPools that are created, changed and deleted.
        #[arg(long)]
        pools: bool,
    },
    /// Write generated case files, named mix-SEED.yaml.
    Mixes {
        /// The directory to write to.
        directory: PathBuf,
        /// How many files to write.
        #[arg(long, default_value_t = 20)]
        count: u64,
    },
    /// Run a case file; a failure prints its timeline.
    Play {
        /// The case file.
        file: PathBuf,
        /// Seeds the delays and the scheduler's ties.
        #[arg(long, default_value_t = 0)]
        seed: u64,
    },
    /// Run a stored scenario, as `pods --seed` prints it, and print its timeline.
    Replay {
        /// The scenario's file.
        file: PathBuf,
    },
}

fn main() -> Result<ExitCode> {
    let passed = match Command::parse() {
        Command::Pods { seed: Some(seed), shrink, pools, .. } => {
            let explain = if pools { property::explain_with_pools } else { property::explain };
            print_report(explain(seed, shrink))
        }
        Command::Pods { seeds, first, pools, .. } => check_seeds(first, seeds, pools)?,
        Command::Mixes { directory, count } => write_mixes(&directory, count).map(|()| true)?,
        Command::Play { file, seed } => {
            Case::parse(&read(&file)?)?.play(seed).inspect_err(|error| println!("{error:#}")).is_ok()
        }
        Command::Replay { file } => print_report(property::replay(&read(&file)?, true)),
    };
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn read(file: &Path) -> Result<String> {
    bigfleet_input::read_text(file, bigfleet_input::Limits::SETTINGS)
        .with_context(|| format!("cannot read {}", file.display()))
}

/// Returns whether the run passed.
fn print_report(report: Result<String, String>) -> bool {
    report.inspect(|text| println!("{text}")).inspect_err(|text| println!("{text}")).is_ok()
}

fn check_seeds(first: u64, count: u64, pools: bool) -> Result<bool> {
    let sums = Mutex::new(BTreeMap::new());
    let add = |counts: &BTreeMap<&'static str, usize>| {
        let mut sums = sums.lock().unwrap_or_else(PoisonError::into_inner);
        counts.iter().for_each(|(name, count)| *sums.entry(*name).or_default() += count);
    };
    let check =
        |seed| if pools { property::check_with_pools(seed) } else { property::check(seed, Mode::Placement) };
    let passed = run_seeds(if pools { "pods --pools" } else { "pods" }, first, count, |seed| {
        check(seed).inspect(add)
    })?;
    let cost = property::check_batch(&sums.into_inner().unwrap_or_else(PoisonError::into_inner));
    Ok(cost.inspect_err(|violation| println!("{violation}")).is_ok() && passed)
}

fn write_mixes(directory: &Path, count: u64) -> Result<()> {
    std::fs::create_dir_all(directory).with_context(|| format!("cannot create {}", directory.display()))?;
    for seed in 0..count {
        let file = directory.join(format!("mix-{seed:02}.yaml"));
        std::fs::write(&file, mix::case_file(seed)?)
            .with_context(|| format!("cannot write {}", file.display()))?;
    }
    Ok(())
}
