//! Wide runs of the whole-fleet simulation.

use std::process::ExitCode;

use bigfleet_cluster_sim::run_seeds;
use bigfleet_fleet_sim::{Bug, Scenario, run};
use clap::Parser;

/// Checks the guarantees of a fleet of several shards on random scenarios, on all cores.
#[derive(Debug, Parser)]
struct Options {
    /// How many seeds to run.
    #[arg(long, default_value_t = 10_000)]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Run this seed alone and print its timeline.
    #[arg(long, conflicts_with_all = ["seeds", "first"])]
    seed: Option<u64>,
    /// Inject a defect, to verify that the checks detect it.
    #[arg(long)]
    bug: Option<Bug>,
}

fn main() -> anyhow::Result<ExitCode> {
    let Options { seeds, first, seed, bug } = Options::parse();
    let scenario = |seed| Scenario { bug, ..Scenario::random(seed) };
    let passed = if let Some(seed) = seed {
        let outcome = run(&scenario(seed), true);
        println!("{:?}\n{}", scenario(seed), outcome.timeline);
        outcome.violation.inspect(|violation| println!("{violation}")).is_none()
    } else {
        run_seeds("fleet", first, seeds, |seed| {
            let outcome = run(&scenario(seed), false);
            outcome.violation.map_or(Ok(outcome.counts), Err)
        })?
    };
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
