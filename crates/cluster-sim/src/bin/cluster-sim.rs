//! Wide runs of the closed-loop property, and generated case files.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, Result, anyhow};
use bigfleet_cluster_sim::property::{self, Violation};
use bigfleet_cluster_sim::{Case, mix};
use clap::Parser;

/// BigFleet in a closed loop with in-memory Kubernetes clusters.
#[derive(Debug, Parser)]
enum Command {
    /// Check the placement guarantees on random scenarios, on all cores.
    Pods {
        /// How many seeds to run.
        #[arg(long, default_value_t = 10_000)]
        seeds: u64,
        /// The first of them.
        #[arg(long, default_value_t = 0)]
        first: u64,
        /// Run this seed alone and print its timeline, reduced to the steps that a failure needs.
        #[arg(long, conflicts_with_all = ["seeds", "first"])]
        seed: Option<u64>,
    },
    /// Write generated case files, named mix-SEED.yaml.
    Mixes {
        /// The directory to write to.
        directory: PathBuf,
        /// How many files to write.
        #[arg(long, default_value_t = 20)]
        count: u64,
    },
    /// Play a case file; a failure prints its timeline.
    Play {
        /// The case file.
        file: PathBuf,
        /// Seeds the delays and the scheduler's ties.
        #[arg(long, default_value_t = 0)]
        seed: u64,
    },
}

fn main() -> Result<ExitCode> {
    let passed = match Command::parse() {
        Command::Pods { seed: Some(seed), .. } => {
            println!("{}", property::explain(seed, true));
            property::check(seed).is_ok()
        }
        Command::Pods { seeds, first, seed: None } => run_seeds(first, seeds)?,
        Command::Mixes { directory, count } => write_mixes(&directory, count).map(|()| true)?,
        Command::Play { file, seed } => {
            let text =
                std::fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))?;
            Case::parse(&text)?.play(seed).inspect_err(|error| println!("{error:#}")).is_ok()
        }
    };
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn run_seeds(first: u64, count: u64) -> Result<bool> {
    let next = AtomicU64::new(first);
    let work = || -> Vec<(u64, Violation)> {
        let seeds = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        let failures = seeds.take_while(|seed| seed - first < count).filter_map(|seed| {
            let result = std::panic::catch_unwind(|| property::check(seed));
            Some((seed, result.unwrap_or_else(|_| Err(anyhow!("the run panicked").into())).err()?))
        });
        failures.inspect(|(seed, violation)| println!("seed {seed}: {violation}")).collect()
    };
    let cores = std::thread::available_parallelism()?.get();
    let failures: BTreeMap<u64, Violation> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
        workers
            .into_iter()
            .map(|worker| worker.join().map_err(|_| anyhow!("a worker panicked")))
            .collect::<Result<Vec<_>>>()
    })?
    .into_iter()
    .flatten()
    .collect();
    let mut by_rule = BTreeMap::new();
    failures.values().for_each(|violation| *by_rule.entry(violation.rule).or_insert(0) += 1);
    match failures.keys().next() {
        None => println!("all {count} seeds passed"),
        Some(seed) => {
            println!("{} of {count} seeds failed: {by_rule:?}", failures.len());
            println!("for a timeline, run: cargo xtask sim pods --seed {seed}");
        }
    }
    Ok(failures.is_empty())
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
