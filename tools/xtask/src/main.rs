//! `cargo xtask`: the repository's development commands, one module per command.

mod bench;
mod book;
mod certify;
mod checks;
mod concurrent;
mod console_blocks;
mod dashboard;
mod dist;
mod e2e;
mod e2e_fleet;
mod fuzz;
mod guards;
mod kill9;
mod licenses;
mod mutants;
mod properties;
mod releases;
mod schema;
mod sim;
mod test;
mod test_executables;
mod test_selection;
mod traces;
mod workspace;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

/// Development commands of BigFleet.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", disable_help_subcommand = true)]
struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Runs rustfmt, the tests and the guards; stops at the first step that fails.
    Test,
    /// Runs Clippy on all code, with warnings as errors.
    Lint,
    /// Runs the suites that `test` leaves out: the simulators, the benchmarks, provider conformance and the failure drills.
    TestSlow {
        /// Runs only this part.
        #[arg(long, value_enum)]
        only: Option<test_executables::Part>,
        /// Runs only a few tests of each suite.
        #[arg(long)]
        short: bool,
    },
    /// Runs a short story of each real part, side by side, and names those that this machine cannot run.
    CheckStories,
    /// Runs all checks of a release. A second run continues with those that the same sources have not passed.
    CheckRelease(checks::Options),
    /// Checks crate dependencies, module cycles, I/O in cores, file lengths and the docs.
    Guards,
    /// Builds the manual and checks its links (needs mdBook).
    Book,
    /// Packs the dependencies of each Helm chart into its `charts` folder; run it after a change in deploy/helm.
    Charts,
    /// Compares the wire schema with the committed one.
    Schema {
        /// Write additions to the committed schema. A change that breaks peers is never accepted.
        #[arg(long)]
        accept: bool,
    },
    /// Checks licences, banned crates and sources of all dependencies (needs cargo-deny).
    Licenses,
    /// Regenerates the golden traces of the simulator and the shard; review them with `git diff`.
    Traces,
    /// Kills the shard and the provider at random points while demand changes, then compares the fleet with the demand.
    Kill9 {
        /// The number of kills.
        #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..))]
        points: u32,
        /// Repeats the choices of the run that printed this seed.
        #[arg(long)]
        seed: Option<u64>,
        /// Kill only a provider, under load.
        #[arg(long)]
        provider: bool,
    },
    /// Runs the whole conformance suite on every built-in provider.
    Certify(certify::Options),
    /// Applies mutations to the lines that this branch changes, and reports those that no test detects (needs cargo-mutants).
    Mutants {
        /// The branch or commit to compare with.
        #[arg(long, default_value = "main")]
        base: String,
    },
    /// Checks the invariants of decisions on many random fleets; `cargo xtask test` uses 256 for each.
    Properties {
        /// The number of cases for each property.
        #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..))]
        cases: u32,
        /// The crates to check; all by default.
        #[arg(long = "package")]
        packages: Vec<String>,
    },
    /// Runs a fuzz target with libFuzzer (needs a C++ compiler).
    Fuzz(fuzz::Options),
    /// Runs the simulator on many generated fleets, and a long soak.
    Sim(sim::Options),
    /// Measures BigFleet on this machine, with the shipped profile.
    #[command(subcommand)]
    Bench(bench::Bench),
    /// Starts a local Kubernetes control plane, BigFleet and a simulated cloud, on which your own Deployments get
    /// simulated nodes (needs Go).
    Trial(e2e::cases::trial::Options),
    /// Runs the end-to-end steps on a real Kubernetes control plane on loopback, which is built once (needs Go).
    E2e(e2e::Options),
    /// Runs the workloads of e2e/cases and the fleet scenarios on real control planes, with shortened timers (needs
    /// Go).
    E2eCases(e2e::cases::Options),
    /// Takes three coordinators, two shards and a provider through rebalancing, failures and a restore.
    E2eFleet {
        /// How long all coordinators are down before the shards have to bind and reclaim without them.
        #[arg(long, default_value_t = 0)]
        outage_minutes: u32,
    },
    /// Installs, upgrades and uninstalls the Helm charts on a real API server, and runs their pods (needs Go, bubblewrap and
    /// Prometheus).
    E2eInstall(e2e::install::Options),
    /// Takes hosts with a real kubelet and containerd, in namespaces, through the life of a machine (needs root, Go, Debian
    /// and cgroup v1).
    E2eNodes(e2e::nodes::Options),
    /// Upgrades a fleet of the last release one program at a time and rolls it back, on two real control planes (needs Go).
    E2eUpgrade(e2e::upgrade::Options),
    /// Lints the dashboard's pages, checks that their committed build is current, and tests them in a browser (needs Node.js
    /// and Chromium).
    Dashboard(dashboard::Options),
    /// Builds a static executable, an OCI image, an SBOM and checksums for this machine's architecture.
    Dist(dist::Options),
    /// Simulates a host in the end-to-end tests; `fakecloud` runs it.
    #[command(hide = true)]
    E2eBoot {
        /// The run's folder.
        folder: std::path::PathBuf,
    },
    /// Performs one operation on a host of `e2e-nodes`; the exec provider runs it.
    #[command(hide = true)]
    E2eNodesBackend {
        /// The scene's folder.
        folder: std::path::PathBuf,
    },
}

fn main() -> ExitCode {
    let result = match Args::parse().command {
        Command::Test => test::run(),
        Command::Lint => test::lint(),
        Command::TestSlow { only, short } => test_executables::run_slow(only, short),
        Command::CheckStories => checks::stories(),
        Command::CheckRelease(options) => checks::release(&options),
        Command::Guards => guards::run(),
        Command::Book => book::run(),
        Command::Charts => dist::charts::run(),
        Command::Schema { accept } => schema::run(accept),
        Command::Licenses => licenses::run(),
        Command::Traces => traces::run(),
        Command::Kill9 { points, seed, provider } => kill9::run(points, seed, provider),
        Command::Certify(options) => certify::run(&options),
        Command::Mutants { base } => mutants::run(&base),
        Command::Properties { cases, packages } => properties::run(cases, &packages),
        Command::Fuzz(options) => fuzz::run(&options),
        Command::Sim(options) => sim::run(&options),
        Command::Bench(what) => bench::run(&what),
        Command::Trial(options) => e2e::cases::trial::run(&options),
        Command::E2e(options) => e2e::run(&options),
        Command::E2eCases(options) => e2e::cases::run(&options),
        Command::E2eFleet { outage_minutes } => e2e_fleet::run(outage_minutes),
        Command::E2eInstall(options) => e2e::install::run(&options),
        Command::E2eNodes(options) => e2e::nodes::run(&options),
        Command::E2eNodesBackend { folder } => e2e::nodes::backend::run(&folder),
        Command::E2eUpgrade(options) => e2e::upgrade::run(&options),
        Command::Dashboard(options) => dashboard::run(&options),
        Command::Dist(options) => dist::run(&options),
        Command::E2eBoot { folder } => e2e::boot::run(&folder),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("xtask: {error:#}");
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_of_zero_is_refused_because_it_would_test_nothing() {
        for line in [
            "kill9 --points",
            "properties --cases",
            "sim --seeds",
            "sim --soak",
            "sim --cycles",
            "sim pods --seeds",
            "sim fleet --seeds",
            "e2e-cases --jobs",
            "e2e-nodes --jobs",
        ] {
            let parses = |count| Args::try_parse_from(format!("xtask {line} {count}").split(' ')).is_ok();
            assert!(parses(1) && !parses(0), "{line}");
        }
    }

    #[test]
    fn the_commands_of_all_checks_exist() {
        for line in checks::commands().filter(|line| line.starts_with("xtask ")) {
            Args::try_parse_from(line.replace("SEED", "1").split(' ')).unwrap();
        }
    }
}
