//! Wide runs of the closed-loop property, and generated case files.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;

use anyhow::{Context, Result, anyhow};
use bigfleet_cluster_sim::property;
use bigfleet_cluster_sim::{Case, Mode, mix};
use clap::Parser;

const PROGRESS_EVERY: u64 = 100;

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
        /// Run this seed alone and print its timeline.
        #[arg(long, conflicts_with_all = ["seeds", "first"])]
        seed: Option<u64>,
        /// With --seed: first drop every step that the failure does not need.
        #[arg(long, requires = "seed")]
        shrink: bool,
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
        Command::Pods { seed: Some(seed), shrink, .. } => property::explain(seed, shrink)
            .inspect(|text| println!("{text}"))
            .inspect_err(|text| println!("{text}"))
            .is_ok(),
        Command::Pods { seeds, first, .. } => run_seeds(first, seeds)?,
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
    let (next, cores) = (&AtomicU64::new(0), std::thread::available_parallelism()?.get());
    let (sender, results) = mpsc::channel();
    let (mut events, mut failures) = (BTreeMap::new(), BTreeMap::new());
    std::thread::scope(|scope| {
        for sender in std::iter::repeat_n(sender, cores) {
            scope.spawn(move || {
                let offsets = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
                offsets.take_while(|offset| *offset < count).try_for_each(|offset| {
                    let seed = first.wrapping_add(offset);
                    let result = std::panic::catch_unwind(|| property::check(seed, Mode::Placement));
                    sender.send((seed, result.unwrap_or_else(|_| Err(anyhow!("the run panicked").into()))))
                })
            });
        }
        for (done, (seed, result)) in (1..).zip(results) {
            match result {
                Ok(counts) => counts.into_iter().for_each(|(kind, n)| *events.entry(kind).or_insert(0) += n),
                Err(violation) => {
                    println!("seed {seed}: {violation}");
                    failures.insert(seed, violation);
                }
            }
            if done % PROGRESS_EVERY == 0 {
                eprintln!("{done} of {count} seeds run");
            }
        }
    });
    println!("{} of {count} seeds passed, with {events:?}", count - failures.len() as u64);
    if let Some(seed) = failures.keys().next() {
        println!("for a timeline, run: cargo xtask sim pods --seed {seed}");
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
