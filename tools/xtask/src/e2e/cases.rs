//! `cargo xtask e2e-cases`: workloads on real control planes, with shortened timers.
//!
//! Each case file and each scenario gets fresh control planes, a provider and a shard in a folder of its own. The folder
//! is kept after a failure.

mod burst;
mod cluster;
mod fields;
mod file;
mod hosts;
mod play;
mod savings;
mod scenarios;
mod setup;
mod switch;
mod terminating;
mod testbed;
mod tracker;
pub(crate) mod trial;

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result, bail};
use clap::Args;

use super::kubebox::Kubebox;
use crate::{concurrent, workspace};
use file::Case;
use scenarios::Scenario;
use setup::Setup;

/// The default selection, which CI runs: replacement, preemption, scale-down and scale-up. Their outcome is the same on a
/// slow machine. The longest come first.
const SELECTION: [&str; 4] = ["drift", "two-clusters", "consolidation", "describe-pod"];

/// What to run.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Cases in e2e/cases, or scenarios. Without names, --all, --file or --upgrade-from: the selection that CI runs.
    names: Vec<String>,
    /// Every case and scenario.
    #[arg(long, conflicts_with = "names")]
    all: bool,
    /// A case file outside e2e/cases; may be repeated.
    #[arg(long = "file", value_name = "PATH")]
    files: Vec<PathBuf>,
    /// First run `e2e-upgrade --released PATH`.
    #[arg(long, value_name = "PATH")]
    upgrade_from: Option<PathBuf>,
    /// How many run at once. Each control plane takes about 1 GiB of memory.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u32).range(1..=32))]
    jobs: u32,
    /// Divides BigFleet's timers and the waits of the cases by this; 1 runs them in real time. Cases with an
    /// `until` step or a `kubelet.example/` annotation always run in real time.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=10))]
    speed: u32,
    /// Run case files with the pod controller instead of the operator's --pod-demand.
    #[arg(long)]
    pod_controller: bool,
    /// Keep the logs of runs that pass, too.
    #[arg(long)]
    keep_logs: bool,
    /// Use this `bigfleet` instead of building one.
    #[arg(long, value_name = "PATH")]
    bigfleet: Option<PathBuf>,
    /// Print what would run and stop.
    #[arg(long)]
    list: bool,
}

#[derive(Debug)]
enum Job {
    Case(Case),
    Scenario(Scenario),
}

impl Job {
    fn name(&self) -> &str {
        match self {
            Self::Case(case) => &case.name,
            Self::Scenario(scenario) => scenario.name,
        }
    }
}

/// Runs the selected cases and scenarios.
///
/// # Errors
/// A name or a file is wrong, a part cannot be built, or a run fails.
pub(crate) fn run(options: &Options) -> Result<()> {
    let jobs = select(options)?;
    if options.list {
        jobs.iter().for_each(|job| println!("{}", job.name()));
        return Ok(());
    }
    if let Some(released) = &options.upgrade_from {
        super::upgrade::run_from(released, options.bigfleet.clone(), options.keep_logs)?;
        if jobs.is_empty() {
            return Ok(());
        }
    }
    let kubebox = Kubebox::find_or_build()?;
    let executable = super::executable(options.bigfleet.as_deref())?;
    let programs = tempfile::Builder::new().prefix("bigfleet-e2e-").tempdir()?;
    let executable = super::take_along(&executable, programs.path(), "bigfleet")?;
    let start = Instant::now();
    let attempt = |job: &Job| {
        let folder = super::working_folder()?;
        let setup = Setup {
            kubebox: &kubebox,
            executable: &executable,
            folder: &folder,
            speed: options.speed,
            pod_demand: matches!(job, Job::Case(_)) && !options.pod_controller,
        };
        run_job(job, &setup, options.keep_logs)
    };
    let fails = |job: &Job| {
        let error = attempt(job).err()?;
        println!("e2e-cases: FAIL {}: {error:#}", job.name());
        Some(job.name().to_owned())
    };
    let failed = Vec::from_iter(concurrent::map(&jobs, options.jobs as usize, fails).into_iter().flatten());
    if !failed.is_empty() {
        bail!("{} of {} failed: {}", failed.len(), jobs.len(), failed.join(", "));
    }
    println!("e2e-cases: all {} passed in {:.0} s", jobs.len(), start.elapsed().as_secs_f64());
    Ok(())
}

fn run_job(job: &Job, setup: &Setup<'_>, keep_logs: bool) -> Result<()> {
    let start = Instant::now();
    let result = match job {
        Job::Case(case) => play::run(case, setup),
        Job::Scenario(scenario) => (scenario.run)(setup),
    };
    // Keeps the lines of one run together.
    let _stdout = std::io::stdout().lock();
    let outcome = match result {
        Ok(outcome) => outcome,
        Err(error) => {
            println!("e2e-cases: the logs of {}", job.name());
            super::print_logs(setup.folder)?;
            return Err(error.context(format!("logs in {}", setup.folder.display())));
        }
    };
    println!("e2e-cases: PASS {} in {:.0} s: {outcome}", job.name(), start.elapsed().as_secs_f64());
    if keep_logs {
        println!("e2e-cases: logs in {}", setup.folder.display());
        return Ok(());
    }
    Ok(std::fs::remove_dir_all(setup.folder)?)
}

fn select(options: &Options) -> Result<Vec<Job>> {
    let folder = workspace::root().join("e2e/cases");
    let mut jobs = Vec::new();
    if options.all {
        jobs.extend(scenarios::ALL.map(Job::Scenario));
        let mut cases =
            case_files(&folder)?.iter().map(|path| Case::read(path)).collect::<Result<Vec<_>>>()?;
        cases.sort_by_key(|case| std::cmp::Reverse(case.header.waits(options.speed)));
        jobs.extend(cases.into_iter().map(Job::Case));
    }
    let names: Vec<&str> = if options.all
        || options.upgrade_from.is_some()
        || !options.names.is_empty()
        || !options.files.is_empty()
    {
        options.names.iter().map(String::as_str).collect()
    } else {
        SELECTION.to_vec()
    };
    for name in names {
        let path = folder.join(format!("{name}.yaml"));
        jobs.push(match scenarios::ALL.into_iter().find(|scenario| scenario.name == name) {
            Some(scenario) => Job::Scenario(scenario),
            None if path.is_file() => Job::Case(Case::read(&path)?),
            None => bail!(
                "no case or scenario is named {name:?}; `cargo xtask e2e-cases --all --list` prints them"
            ),
        });
    }
    for path in &options.files {
        jobs.push(Job::Case(Case::read(path)?));
    }
    Ok(jobs)
}

fn case_files(folder: &Path) -> Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))?;
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "yaml"));
    paths.sort();
    Ok(paths)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: Options,
    }

    fn selected(args: &[&str]) -> Result<Vec<String>> {
        let line = Line::try_parse_from(["e2e-cases"].iter().chain(args))?;
        Ok(select(&line.options)?.iter().map(|job| job.name().to_owned()).collect())
    }

    #[test]
    fn every_case_is_readable_and_selected_by_all() {
        let all = selected(&["--all"]).unwrap();
        let files = case_files(&workspace::root().join("e2e/cases")).unwrap();
        assert!(files.len() >= 47);
        assert_eq!(all.len(), files.len() + scenarios::ALL.len());
    }

    #[test]
    fn names_replace_the_default_selection() {
        assert_eq!(selected(&[]).unwrap(), SELECTION);
        assert_eq!(selected(&["adoption", "two-clusters"]).unwrap(), ["adoption", "two-clusters"]);
        assert!(selected(&["nothing"]).unwrap_err().to_string().contains("--list"));
    }
}
