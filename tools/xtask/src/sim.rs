//! `cargo xtask sim`: runs the closed-loop simulations with far more seeds and cycles than `cargo xtask test`
//! does.
//!
//! Without a subcommand it runs the generated fleets and the soak. `pods` uses simulated Kubernetes clusters,
//! `fleet` adds several shards and the coordinator, and `rebalance` runs the rebalancer alone on 200 shards.

use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use crate::test_selection::{self, LONG_RUNS, Match};
use crate::workspace::{self, cargo};

/// The tests that take their size from the environment.
const TESTS: [&str; 3] = ["loop_generated::random_fleets_", "loop_soak::", "loop_scale::"];

/// How much to run.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Options {
    #[command(subcommand)]
    other: Option<Other>,
    /// How many random fleets to generate.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// The first seed. A failure prints its seed.
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Cycles of the soak; above 10000 with 50 clusters instead of 30.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..))]
    soak: u32,
    /// Cycles of the 5,000-machine run.
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u32).range(1..))]
    cycles: u32,
}

#[derive(Debug, clap::Subcommand)]
enum Other {
    /// Check the placement guarantees on random scenarios in simulated Kubernetes clusters.
    Pods {
        /// How many seeds to run.
        #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..))]
        seeds: u64,
        /// The first seed.
        #[arg(long, default_value_t = 0)]
        first: u64,
        /// Run this seed alone and print its timeline.
        #[arg(long)]
        seed: Option<u64>,
        /// With --seed: first drop every step that the failure does not need.
        #[arg(long, requires = "seed")]
        shrink: bool,
        /// Use the scenarios in which CapacityPools are created, changed and deleted.
        #[arg(long)]
        pools: bool,
    },
    /// Check ownership, quotas and rebalancing on random scenarios with several shards and the coordinator.
    Fleet {
        /// How many seeds to run.
        #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..))]
        seeds: u64,
        /// The first seed.
        #[arg(long, default_value_t = 0)]
        first: u64,
        /// Run this seed alone and print its timeline.
        #[arg(long)]
        seed: Option<u64>,
        /// With --seed: write its steps to this file, as a regression test stores them.
        #[arg(long, requires = "seed")]
        save: Option<PathBuf>,
        /// Run the steps of this file and print their timeline.
        #[arg(long, conflicts_with = "seed")]
        file: Option<PathBuf>,
        /// Inject a defect, such as no-epoch-fence, to verify that the checks detect it.
        #[arg(long)]
        bug: Option<String>,
    },
    /// Run the rebalancer for 10,000 passes on 200 shards with random demand.
    Rebalance,
}

impl Other {
    fn command(&self) -> Result<Command> {
        let select = |seeds, first, seed| match seed {
            Some(seed) => vec![format!("--seed={seed}")],
            None => vec![format!("--seeds={seeds}"), format!("--first={first}")],
        };
        let mut command;
        match self {
            Self::Pods { seeds, first, seed, shrink, pools } => {
                command = build("cluster-sim")?;
                command.arg("pods").args(select(seeds, first, *seed)).args(shrink.then_some("--shrink"));
                command.args(pools.then_some("--pools"));
            }
            Self::Fleet { seeds, first, seed, save, file, bug } => {
                command = build("fleet-sim")?;
                match file {
                    Some(file) => command.arg("--file").arg(std::path::absolute(file)?),
                    None => command.args(select(seeds, first, *seed)),
                };
                if let Some(save) = save {
                    command.arg("--save").arg(std::path::absolute(save)?);
                }
                command.args(bug.iter().map(|bug| format!("--bug={bug}")));
            }
            Self::Rebalance => {
                command = test_selection::optimised(&LONG_RUNS, &["cores::market"], Match::EachIgnored)?;
                command.arg("--nocapture");
            }
        }
        Ok(command)
    }
}

/// Builds a simulator, and returns the command that runs it.
fn build(program: &str) -> Result<Command> {
    // With `bigfleet` selected, the dependencies have the features of `cargo install`, so they are compiled once.
    let packages = ["-p", "bigfleet", "-p", "bigfleet-cluster-sim", "-p", "bigfleet-fleet-sim"];
    workspace::run(cargo(["build", "--locked", "--release", "--bin", program]).args(packages))?;
    let mut command = Command::new(workspace::target()?.join("release").join(program));
    command.current_dir(workspace::root());
    Ok(command)
}

/// Runs the tests with these sizes.
pub(crate) fn run(options: &Options) -> Result<()> {
    if let Some(other) = &options.other {
        return workspace::run(&mut other.command()?);
    }
    let mut test = test_selection::optimised(&LONG_RUNS, &TESTS, Match::Each)?;
    test.arg("--nocapture");
    test.env("BIGFLEET_SIM_SEEDS", options.seeds.to_string());
    test.env("BIGFLEET_SIM_FIRST", options.first.to_string());
    test.env("BIGFLEET_SIM_SOAK", options.soak.to_string());
    test.env("BIGFLEET_SIM_CYCLES", options.cycles.to_string());
    test.env("BIGFLEET_SIM_CLUSTERS", "20");
    workspace::run(&mut test)
}
