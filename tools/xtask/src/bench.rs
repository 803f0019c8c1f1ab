//! `cargo xtask bench`: measures BigFleet with the shipped profile. The measuring itself is in `bigfleet-bench`, so that
//! this crate stays light.

mod publish;

use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use clap::{Args, Subcommand};

use crate::releases;
use crate::workspace::{self, cargo};

const PROFILE: &str = "dist";

/// What to measure.
#[derive(Debug, Subcommand)]
pub(crate) enum Bench {
    /// Runs the main benchmarks on the current commit, and collects the figures for `docs/benchmarks.md`.
    Publish,
    /// CPU time and memory of a real shard and provider under load over loopback gRPC. Fails when a target is missed.
    #[command(disable_help_flag = true)]
    Fleet {
        /// Passed to the load client; `--help` lists them.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        flags: Vec<String>,
    },
    /// Fail-over, CPU time and memory of three real coordinator replicas. Fails when a target is missed.
    #[command(disable_help_flag = true)]
    Coordinator {
        /// Passed to the load client; `--help` lists them.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        flags: Vec<String>,
    },
    /// The CPU time of a dashboard page and of 50 viewers. Fails when a target is missed.
    #[command(disable_help_flag = true)]
    Dashboard {
        /// Passed to the load client; `--help` lists them.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        flags: Vec<String>,
    },
    /// The bill of simulated days on real data, by cause and beside that of the last release. Fails if it is higher, or
    /// more pods are evicted.
    #[command(disable_help_flag = true)]
    Bill {
        /// Passed to the simulator; `--help` lists them.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        flags: Vec<String>,
    },
    /// The cost and the evictions of whole simulated days, beside those of the last release. Fails if either is higher.
    #[command(disable_help_flag = true)]
    Day {
        /// Passed to the simulator; `--help` lists them.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        flags: Vec<String>,
    },
    /// The engine's decision time on realistic fleets and on the published workloads, and the time from a pod's request
    /// to its decision.
    Engine(Engine),
    /// A provider process with a durable store, over real gRPC: mutations, Create and Get under 64 callers, List of up
    /// to 500 K machines, start with 500 K machines.
    Provider(Provider),
    /// The cost of the machines bought for whole pods, planned and after scheduling, compared with the best single
    /// type. Fails when a limit is missed.
    Packing,
    /// Ingest and decisions, with and without units and node reports, compared with another build. Fails when a limit
    /// is missed.
    Compare {
        /// The `bigfleet-bench` executable of the other build, with the `dist` profile [default: only this build's plain
        /// roll-ups]
        #[arg(long)]
        baseline: Option<PathBuf>,
    },
    /// The operator's memory and CPU time at 25,000 and 250,000 pods. Fails when a limit is missed.
    Operator {
        /// Instead, compare the idle CPU time at 250,000 pods with that of another build's `bigfleet-bench`.
        #[arg(long)]
        baseline: Option<PathBuf>,
    },
    /// Every workload of `engine`, as a detailed report; with --write in `target/bench/report.md`.
    All(All),
    /// Writes `target/bench/report.md` again from the numbers of the last `all --write`.
    Page,
    /// Counts the instructions of four small benches and fails when one takes over 3 % more than in the last release
    /// (needs valgrind).
    Instructions {
        /// Compare with this `bigfleet-bench` instead; build it with the `dist` profile.
        #[arg(long)]
        baseline: Option<PathBuf>,
    },
}

/// Which workloads.
#[derive(Debug, Args)]
pub(crate) struct Engine {
    /// Only the realistic fleet of this size: 5k, 50k, 500k or 5m.
    #[arg(long, conflicts_with = "workload")]
    profile: Option<String>,
    /// Only this workload.
    #[arg(long)]
    workload: Option<String>,
    /// Measure incremental decisions under churn.
    #[arg(long, conflicts_with = "workload")]
    incremental: bool,
    /// Also print one JSON object for every second of churn.
    #[arg(long, requires = "incremental")]
    seconds: bool,
    /// Print one JSON object per workload and line.
    #[arg(long)]
    json: bool,
}

/// Which of the provider's workloads, and whether to keep the numbers.
#[derive(Debug, Args)]
pub(crate) struct Provider {
    /// Only this workload.
    #[arg(long)]
    workload: Option<String>,
    /// Print one JSON object per workload and line.
    #[arg(long)]
    json: bool,
    /// Write the results and the report.
    #[arg(long)]
    write: bool,
}

/// Which rows, and whether to keep them.
#[derive(Debug, Args)]
pub(crate) struct All {
    /// Write the results and the report; otherwise the report is only printed.
    #[arg(long)]
    write: bool,
    /// Also measure the fleet of 24 million machines; it takes minutes and 8 GB of memory.
    #[arg(long)]
    with_5m: bool,
    /// Measure only this row and keep the rest of the report; may be repeated.
    #[arg(long)]
    workload: Vec<String>,
}

/// Builds the benchmark and runs it.
pub(crate) fn run(bench: &Bench) -> Result<()> {
    match bench {
        Bench::Publish => return publish::run(PROFILE),
        Bench::Fleet { flags } => return load("bigfleet-load", flags),
        Bench::Coordinator { flags } => return load("bigfleet-load-coordinator", flags),
        Bench::Dashboard { flags } => return load("bigfleet-load-dashboard", flags),
        Bench::Bill { flags } => return beside_last_release("bill", flags),
        Bench::Day { flags } => return beside_last_release("day", flags),
        Bench::Provider(_) => build_executable()?,
        _ => {}
    }
    let mut command = program("bigfleet-bench", "bigfleet-bench");
    if !matches!(bench, Bench::Instructions { .. } | Bench::Operator { .. }) {
        // As `docs/settings.md` describes for large shards.
        command.env("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1");
    }
    match bench {
        Bench::Publish
        | Bench::Fleet { .. }
        | Bench::Coordinator { .. }
        | Bench::Dashboard { .. }
        | Bench::Bill { .. }
        | Bench::Day { .. } => {}
        Bench::Engine(engine) => {
            command.arg("engine");
            for (flag, value) in [("--profile", &engine.profile), ("--workload", &engine.workload)] {
                if let Some(value) = value {
                    command.args([flag, value]);
                }
            }
            command.args(engine.incremental.then_some("--incremental"));
            command.args(engine.seconds.then_some("--seconds"));
            command.args(engine.json.then_some("--json"));
        }
        Bench::Provider(provider) => {
            command.arg("provider");
            if let Some(name) = &provider.workload {
                command.args(["--workload", name]);
            }
            command.args(provider.json.then_some("--json")).args(provider.write.then_some("--write"));
        }
        Bench::Packing => {
            command.arg("packing");
        }
        Bench::Compare { baseline } | Bench::Operator { baseline } => {
            command.arg(if matches!(bench, Bench::Compare { .. }) { "compare" } else { "operator" });
            if let Some(baseline) = baseline {
                command.arg("--baseline").arg(std::path::absolute(baseline)?);
            }
        }
        Bench::All(all) => {
            command.arg("all").args(all.write.then_some("--write")).args(all.with_5m.then_some("--with-5m"));
            for name in &all.workload {
                command.args(["--workload", name]);
            }
        }
        Bench::Page => {
            command.arg("page");
        }
        Bench::Instructions { baseline } => {
            let baseline = match baseline {
                Some(path) => std::path::absolute(path)?,
                None => releases::build_last("bigfleet-bench", "bigfleet-bench", PROFILE)?,
            };
            return compare_instructions(&mut Command::new(baseline), &mut command);
        }
    }
    workspace::run(&mut command)
}

/// The command that builds and runs a program. Further arguments go to the program.
fn program(package: &str, bin: &str) -> Command {
    cargo(["run", "--quiet", "--profile", PROFILE, "--locked", "-p", package, "--bin", bin, "--"])
}

/// Counts depend on the compiler, the C library and the processor, so those of the baseline are taken in the same run.
fn compare_instructions(baseline: &mut Command, current: &mut Command) -> Result<()> {
    let counts = tempfile::NamedTempFile::new()?;
    workspace::output(baseline.args(["instructions", "--file"]).arg(counts.path()).arg("--update"))?;
    workspace::run(current.args(["instructions", "--file"]).arg(counts.path()))
}

/// Runs a program of the simulator, and as its baseline the same source and data compiled in the last release.
fn beside_last_release(bin: &str, flags: &[String]) -> Result<()> {
    const FOLDERS: [&str; 3] =
        ["tools/cluster-sim/src/bin/bill", "tools/real-data/src", "tools/real-data/data"];
    const DAY: &str = "tools/cluster-sim/src/bin/day.rs";
    const WITHOUT_BASELINE: [&str; 5] = ["--baseline", "--commitment", "--json", "--help", "-h"];
    let mut command = program("bigfleet-cluster-sim", bin);
    command.args(flags).current_dir(std::env::current_dir()?);
    if !flags.iter().filter_map(|flag| flag.split('=').next()).any(|name| WITHOUT_BASELINE.contains(&name)) {
        let root = releases::check_out_last()?;
        std::fs::copy(workspace::root().join(DAY), root.join(DAY))?;
        for folder in FOLDERS {
            std::fs::create_dir_all(root.join(folder))?;
            for file in std::fs::read_dir(workspace::root().join(folder))? {
                let file = file?;
                std::fs::copy(file.path(), root.join(folder).join(file.file_name()))?;
            }
        }
        command.arg("--baseline").arg(releases::build_last("bigfleet-cluster-sim", bin, PROFILE)?);
    }
    workspace::run(&mut command)
}

/// Builds the executable under test, into the same directory as the benchmark.
fn build_executable() -> Result<()> {
    workspace::run(&mut cargo([
        "build",
        "--quiet",
        "--profile",
        PROFILE,
        "--locked",
        "-p",
        "bigfleet",
        "--bin",
        "bigfleet",
    ]))
}

/// Runs the program `bin` of `bigfleet-load`.
fn load(bin: &str, flags: &[String]) -> Result<()> {
    let needs_no_build =
        |flag: &String| matches!(flag.split('=').next(), Some("--exe" | "--no-run" | "--help" | "-h"));
    if !flags.iter().any(needs_no_build) {
        build_executable()?;
    }
    let mut command = program("bigfleet-load", bin);
    // Paths in the flags are relative to the user's working directory.
    workspace::run(command.args(flags).current_dir(std::env::current_dir()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instructions_are_compared_with_counts_of_the_same_run() {
        let compare = |baseline: &str| {
            let (mut old, mut new) = (Command::new("sh"), Command::new("sh"));
            compare_instructions(
                old.args(["-c", baseline]),
                new.args(["-c", r#"test $# = 2 && grep -q 7 "$2""#]),
            )
        };
        compare(r#"test $3 = --update && echo 7 > "$2""#).unwrap();
        assert!(compare("true").is_err(), "the counts of the earlier run were used");
        assert!(compare(r#"echo 7 > "$2"; false"#).is_err());
    }
}
