//! Wide runs of the whole-fleet simulation.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context as _;
use bigfleet_cluster_sim::coverage::Coverage;
use bigfleet_cluster_sim::run_seeds;
use bigfleet_fleet_sim::{Bug, Defect, Drill, run_drill};
use clap::builder::PossibleValuesParser;
use clap::{Parser, ValueEnum};

/// The share of its check, in percent, that an excuse may have, unless [`EXCUSED_PERCENT`] lists it.
const MAX_EXCUSED_PERCENT: u64 = 2;
/// These measure how often the scenarios contain a situation in which the check is not made.
const EXCUSED_PERCENT: [(&str, u64); 3] = [
    ("its shard was silent, or data was lost", 7),
    ("a move has left each victim outside its shard's domains", 10),
    ("the records of each victim's loan were lost", 8),
];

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
    /// With --seed: write its steps to this file.
    #[arg(long, requires = "seed")]
    save: Option<PathBuf>,
    /// Run the steps of this file and print their timeline.
    #[arg(long, conflicts_with_all = ["seeds", "first", "seed"])]
    file: Option<PathBuf>,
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

/// Prints the excuses that were more common than they may be. Returns whether there is none.
fn are_excuses_rare(coverage: &Coverage) -> bool {
    let mut are_rare = true;
    for (excuse, count, all) in coverage {
        let listed = EXCUSED_PERCENT.iter().find(|(name, _)| *name == excuse);
        let percent = listed.map_or(MAX_EXCUSED_PERCENT, |(_, most)| *most);
        // The margin allows for chance in a short run.
        if count > percent * all / 100 + 10 + 3 * count.isqrt() {
            println!("\"{excuse}\" excuses {count} of {all} checks; the limit is {percent} %");
            are_rare = false;
        }
    }
    are_rare
}

/// Prints the steps, the timeline, the coverage and the result of one drill. Returns whether it passed.
fn play(drill: &Drill) -> bool {
    let outcome = run_drill(drill, true);
    println!("{drill}\n{}\n{}{:?}", outcome.timeline, Coverage::take(), outcome.counts);
    outcome.violation.inspect(|violation| println!("{violation}")).is_none()
}

fn read(path: &Path) -> anyhow::Result<Drill> {
    std::fs::read_to_string(path)?.parse()
}

fn main() -> anyhow::Result<ExitCode> {
    let Options { seeds, first, seed, save, file, bug } = Options::parse();
    let with_bug = |mut drill: Drill| {
        let name = bug.as_deref().unwrap_or_default();
        (drill.scenario.bug, drill.defect) =
            (Bug::from_str(name, false).ok(), Defect::from_str(name, false).ok());
        drill
    };
    let passed = if let Some(path) = file {
        play(&with_bug(read(&path).with_context(|| format!("cannot read the drill {}", path.display()))?))
    } else if let Some(seed) = seed {
        let drill = with_bug(Drill::random(seed));
        if let Some(path) = save {
            std::fs::write(&path, drill.to_string())
                .with_context(|| format!("cannot write {}", path.display()))?;
        }
        play(&drill)
    } else {
        let have_passed = run_seeds("fleet", first, seeds, |seed| {
            let outcome = run_drill(&with_bug(Drill::random(seed)), false);
            outcome.violation.map_or(Ok(outcome.counts), Err)
        })?;
        are_excuses_rare(&Coverage::take()) && have_passed
    };
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
