//! Runs the workspace's test executables, two at a time.
//!
//! `cargo test` runs them one after another. Several of them mostly wait for timers of real processes, so the cores
//! would be idle for much of the run.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use serde_json::Value;

use crate::concurrent;
use crate::workspace::{self, cargo};

const SEED: &str = "PROPTEST_RNG_SEED";
/// Each executable already runs one test for each core.
const CONCURRENT: usize = 2;
/// The packages whose integration tests take most of the time. The first computes and the second waits, so they start together.
const SLOW: [&str; 5] =
    ["tools/cluster-sim", "crates/conformance", "tools/fleet-sim", "tools/closed-loop", "tools/bench"];
/// The slow tests of the executable, by part of their name.
const SLOW_CLI: [&str; 8] = [
    "_bench::",
    "kill9::",
    "conformance::",
    "drills::",
    "standby::",
    "fleet_processes::",
    "a_new_provider_compiles",
    "released_scaffold_builds",
];

/// The tests of `--short`: a package, and a part of their names.
const SHORT: [(&str, &str); 5] = [
    ("tools/cluster-sim", "cases::"),
    ("tools/fleet-sim", "random_drills"),
    ("tools/closed-loop", "loop_base::"),
    ("crates/cli", "drills::"),
    ("crates/cli", "the_fleet_survives_kills"),
];

/// A part of the slow suites.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Part {
    /// They use virtual time, so they can run at the lowest priority beside other suites.
    Simulators,
    /// Provider conformance and the failure drills, which use real timers.
    Servers,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Executable {
    /// The package's folder, in which cargo would run the executable.
    folder: PathBuf,
    /// The target's root source file.
    name: String,
    path: PathBuf,
    filters: Vec<String>,
}

/// Builds and runs everything that `cargo test --workspace` does, except the slow suites. The tools among those are not
/// even built.
///
/// # Errors
/// The build or a test fails.
pub(crate) fn run() -> Result<()> {
    let tools = SLOW.iter().filter_map(|folder| folder.strip_prefix("tools/"));
    let excluded = Vec::from_iter(tools.map(|name| format!("--exclude=bigfleet-{name}")));
    run_all(&split(build(&excluded)?).0)?;
    workspace::run(cargo(["test", "--workspace", "--locked", "--doc"]).args(excluded))
}

/// Runs what [`run`] leaves out, or only one part of it.
///
/// # Errors
/// The build or a test fails.
pub(crate) fn run_slow(only: Option<Part>, short: bool) -> Result<()> {
    let mut slow = split(build(&[])?).1;
    slow.retain(|one| only.is_none_or(|part| one.part() == part));
    if short {
        slow = slow.iter().flat_map(Executable::shortened).collect();
    }
    run_all(&slow)
}

/// The quick executables, and the slow ones in the order of [`SLOW`].
fn split(all: Vec<Executable>) -> (Vec<Executable>, Vec<Executable>) {
    let is_slow = |one: &Executable, folder: &str| {
        one.folder.ends_with(folder) && (one.is_suite() || folder.starts_with("tools/"))
    };
    let rank = |one: &Executable| SLOW.iter().position(|folder| is_slow(one, folder));
    let (mut quick, mut slow): (Vec<_>, Vec<_>) = all.into_iter().partition(|one| rank(one).is_none());
    slow.sort_by_key(rank);
    if let Some(cli) = quick.iter_mut().find(|one| one.is_suite() && one.folder.ends_with("crates/cli")) {
        slow.push(Executable { filters: SLOW_CLI.map(str::to_owned).into(), ..cli.clone() });
        cli.filters = SLOW_CLI.map(|name| format!("--skip={name}")).into();
    }
    (quick, slow)
}

fn build(args: &[String]) -> Result<Vec<Executable>> {
    let mut build = cargo(["test", "--workspace", "--locked", "--no-run"]);
    build.args(args).arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit());
    let built = build.output().context("cannot start cargo")?;
    if !built.status.success() {
        bail!("the tests do not compile");
    }
    Ok(executables(&String::from_utf8_lossy(&built.stdout)))
}

/// The test executables in cargo's JSON messages, ordered by package.
fn executables(messages: &str) -> Vec<Executable> {
    let parse = |line: &str| {
        let message: Value = serde_json::from_str(line).ok()?;
        let path = message["executable"].as_str().filter(|_| message["profile"]["test"] == true)?;
        Some(Executable {
            folder: PathBuf::from(message["manifest_path"].as_str()?).parent()?.to_owned(),
            name: message["target"]["src_path"].as_str()?.to_owned(),
            path: path.into(),
            filters: Vec::new(),
        })
    };
    let mut found: Vec<_> = messages.lines().filter_map(parse).collect();
    found.sort();
    found
}

/// Runs all executables, also after a failure, and names those that failed.
fn run_all(executables: &[Executable]) -> Result<()> {
    if executables.is_empty() {
        bail!("cargo reported no test executable");
    }
    let failures =
        Vec::from_iter(concurrent::map(executables, CONCURRENT, |one| one.run().err()).into_iter().flatten());
    if !failures.is_empty() {
        bail!("{}", failures.join("; "));
    }
    Ok(())
}

impl Executable {
    fn is_suite(&self) -> bool {
        Path::new(&self.name).starts_with(self.folder.join("tests"))
    }

    /// One executable for each filter, so that a filter which matches nothing fails. Unit tests are short already.
    fn shortened(&self) -> Vec<Self> {
        if !self.is_suite() {
            return vec![self.clone()];
        }
        let filters = SHORT.iter().filter(|(folder, _)| self.folder.ends_with(folder));
        filters.map(|(_, filter)| Self { filters: vec![(*filter).to_owned()], ..self.clone() }).collect()
    }

    fn part(&self) -> Part {
        let has_servers = ["crates/conformance", "crates/cli"].iter().any(|name| self.folder.ends_with(name));
        if has_servers { Part::Servers } else { Part::Simulators }
    }

    /// Prints the output in one piece at the end, so that two executables do not interleave.
    fn run(&self) -> Result<(), String> {
        let name = &self.name;
        println!("-- started {name}");
        let mut command = Command::new(&self.path);
        command.args(&self.filters).current_dir(&self.folder).env("CARGO_MANIFEST_DIR", &self.folder);
        // A commit must pass or fail in the same way on every run. Plain `cargo test` draws new cases.
        command.env(SEED, std::env::var_os(SEED).unwrap_or_else(|| "1".into()));
        let output =
            command.output().map_err(|error| format!("cannot start the tests of {name}: {error}"))?;
        let [out, err] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        println!("-- finished {name}{out}{err}");
        if !output.status.success() {
            return Err(format!("the tests of {name} failed ({})", output.status));
        }
        // A library or a program need not have unit tests.
        let summary = out.lines().rev().find_map(|line| line.strip_prefix("test result: ok. "));
        if self.is_suite() && summary.is_none_or(|summary| summary.starts_with("0 passed")) {
            return Err(format!("{name} ran no test"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn executable(name: &str, path: &str) -> Executable {
        Executable { folder: "/".into(), name: name.to_owned(), path: path.into(), filters: Vec::new() }
    }

    #[test]
    fn a_slow_tool_is_left_out_whole_and_a_slow_crate_keeps_its_unit_tests() {
        let of = |folder: &str, file| Executable {
            folder: folder.into(),
            ..executable(&format!("{folder}/{file}"), "")
        };
        let quick = || vec![of("/crates/conformance", "src/lib.rs"), of("/crates/shard", "tests/it.rs")];
        let slow = || vec![of("/crates/conformance", "tests/it.rs"), of("/tools/bench", "src/lib.rs")];
        assert_eq!(split(slow().into_iter().chain(quick()).collect()), (quick(), slow()));
    }

    #[test]
    fn the_slow_run_has_exactly_the_tests_that_the_quick_run_skips() {
        let cli = Executable { folder: "/crates/cli".into(), ..executable("/crates/cli/tests/it.rs", "") };
        let (quick, slow) = split(vec![cli]);
        let skipped =
            Vec::from_iter(quick[0].filters.iter().map(|flag| flag.strip_prefix("--skip=").unwrap()));
        assert!(!skipped.is_empty());
        assert_eq!(slow[0].filters, skipped);
    }

    #[test]
    fn programs_and_libraries_are_not_run_as_tests() {
        let message = |is_test: bool, path: Option<&str>| {
            json!({"executable": path, "profile": {"test": is_test}, "manifest_path": "/Cargo.toml",
                "target": {"src_path": "main.rs"}})
        };
        let all = [message(false, Some("program")), message(false, None), message(true, Some("tests"))];
        let lines = all.map(|message| message.to_string()).join("\n");
        assert_eq!(executables(&lines), [executable("main.rs", "tests")]);
    }

    #[test]
    fn every_failure_is_named_and_no_tests_at_all_is_a_failure() {
        let all = [("a", "false"), ("b", "true"), ("c", "/no/such/file"), ("d", "false")];
        let all = all.map(|(name, path)| executable(name, path));
        let error = run_all(&all).unwrap_err().to_string();
        let named = ["a", "b", "c", "d"].map(|name| error.contains(&format!("tests of {name}")));
        assert_eq!(named, [true, false, true, true], "{error}");
        run_all(&all[1..2]).unwrap();
        assert!(run_all(&[]).is_err());
    }

    #[test]
    fn an_integration_suite_that_runs_no_test_fails() {
        executable("/src/lib.rs", "true").run().unwrap();
        assert!(executable("/tests/it/main.rs", "true").run().unwrap_err().contains("ran no test"));
    }
}
