//! Wide runs of the whole-fleet simulation.

use std::process::ExitCode;

use bigfleet_cluster_sim::run_seeds;
use bigfleet_fleet_sim::{Bug, Defect, Drill, run_drill};
use clap::builder::PossibleValuesParser;
use clap::{Parser, ValueEnum};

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
    #[arg(long, value_parser = bug_names())]
    bug: Option<String>,
}

fn bug_names() -> PossibleValuesParser {
    let bugs = Bug::value_variants().iter().filter_map(Bug::to_possible_value);
    PossibleValuesParser::new(
        bugs.chain(Defect::value_variants().iter().filter_map(Defect::to_possible_value)),
    )
}

fn main() -> anyhow::Result<ExitCode> {
    let Options { seeds, first, seed, bug } = Options::parse();
    let drill = |seed| {
        let (mut drill, name) = (Drill::random(seed), bug.as_deref().unwrap_or_default());
        (drill.scenario.bug, drill.defect) =
            (Bug::from_str(name, false).ok(), Defect::from_str(name, false).ok());
        drill
    };
    let passed = if let Some(seed) = seed {
        let outcome = run_drill(&drill(seed), true);
        println!("{:?}\n{}", drill(seed), outcome.timeline);
        outcome.violation.inspect(|violation| println!("{violation}")).is_none()
    } else {
        run_seeds("fleet", first, seeds, |seed| {
            let outcome = run_drill(&drill(seed), false);
            outcome.violation.map_or(Ok(outcome.counts), Err)
        })?
    };
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
