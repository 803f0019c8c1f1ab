//! `bigfleet-bench`: counts instructions and measures workloads. Each workload runs in its own process, so
//! that it does not inherit another's memory or caches.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use anyhow::{Context, Result, bail};
use clap::{Parser, Subcommand};

use bigfleet_bench::figures::Figures;
use bigfleet_bench::measure::Effortful;
use bigfleet_bench::page::{TEMPLATE, rewritten};
use bigfleet_bench::provider::{self, Setting, Size};
use bigfleet_bench::results::Results;
use bigfleet_bench::{
    CHURN, LARGEST, Measured, baseline, instructions, measured, operator, packing, timing, usual,
};

/// Measures BigFleet.
#[derive(Debug, Parser)]
#[command(name = "bigfleet-bench", disable_help_subcommand = true)]
struct Args {
    #[command(subcommand)]
    command: Run,
}

#[derive(Debug, Subcommand)]
enum Run {
    /// Decisions of the engine.
    Engine {
        /// Only the realistic fleet of this size: 5k, 50k, 500k or 5m.
        #[arg(long, conflicts_with = "workload")]
        profile: Option<String>,
        /// Only this workload.
        #[arg(long)]
        workload: Option<String>,
        /// Measure incremental decisions under churn, on the fleet of --profile or on 5k, 50k and 500k.
        #[arg(long, conflicts_with = "workload")]
        incremental: bool,
        /// One JSON object for every second of churn, before the report.
        #[arg(long, requires = "incremental")]
        seconds: bool,
        /// Print one JSON object per line.
        #[arg(long)]
        json: bool,
        /// Measure as little as possible; for tests of the benchmark.
        #[arg(long, hide = true)]
        least: bool,
    },
    /// A provider process with a durable store, over real gRPC.
    Provider(Provider),
    /// The cost of the machines bought for whole pods, compared with the best single type; fails when a limit is
    /// missed.
    Packing {
        /// Random mixes of Deployments.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
        mixes: u64,
        /// The most replicas of a single Deployment.
        #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=200))]
        replicas: u32,
        /// Parts of the production trace for each workload on EC2's instance types.
        #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..))]
        seeds: u64,
    },
    /// Ingest and decisions compared with another build; fails when a limit is missed.
    Compare {
        /// The `bigfleet-bench` executable of the other build [default: only this build's plain roll-ups]
        #[arg(long)]
        baseline: Option<PathBuf>,
        /// How often each executable runs each workload.
        #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u32).range(1..))]
        runs: u32,
    },
    /// The operator's memory and CPU time at two cluster sizes; fails when a limit is missed.
    Operator {
        /// Pods of the smaller cluster; the larger has ten times as many.
        #[arg(long, default_value_t = 25_000)]
        pods: u32,
        /// How often each size is measured.
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
        runs: u32,
        /// Instead, compare the idle CPU time of the larger cluster with that of this `bigfleet-bench`.
        #[arg(long)]
        baseline: Option<PathBuf>,
    },
    /// One size for `operator`, in a process of its own.
    #[command(hide = true)]
    OperatorOf {
        /// Pods of the cluster.
        pods: u32,
    },
    /// Measures all or the named workloads, and writes the results and the report.
    All(All),
    /// Regenerates the report from the last results.
    Page(Files),
    /// Counts the instructions of small benches and compares them with recorded ones (needs valgrind).
    Instructions {
        /// The counts that another build recorded on this machine.
        #[arg(long, default_value = "target/instructions.txt")]
        file: PathBuf,
        /// Record the current counts as the new reference.
        #[arg(long)]
        update: bool,
    },
    /// Runs one benchmark; valgrind calls this.
    #[command(hide = true)]
    InstructionsOf {
        /// The benchmark's name.
        name: String,
        /// Run only the set-up, whose instructions are subtracted.
        #[arg(long)]
        only_prepare: bool,
    },
}

/// Where numbers and tables go.
#[derive(Debug, clap::Args)]
struct Files {
    /// The results file, with one JSON object per line.
    #[arg(long, default_value = "target/bench/results.jsonl")]
    results: PathBuf,
    /// The report; a new one starts as a copy of `tools/bench/report.md`.
    #[arg(long, default_value = "target/bench/report.md")]
    page: PathBuf,
}

#[derive(Debug, clap::Args)]
struct Provider {
    /// Only this workload.
    #[arg(long)]
    workload: Option<String>,
    /// Print one JSON object per line.
    #[arg(long)]
    json: bool,
    /// Write the results and the report.
    #[arg(long)]
    write: bool,
    /// The `bigfleet` executable; by default the one in this program's directory.
    #[arg(long)]
    program: Option<PathBuf>,
    /// A folder on the disk that is to be measured.
    #[arg(long, default_value = "target")]
    folder: PathBuf,
    #[command(flatten)]
    files: Files,
}

#[derive(Debug, clap::Args)]
struct All {
    /// Write the files; without it only the tables are printed.
    #[arg(long)]
    write: bool,
    /// Also measure the fleet of 24 million machines; it takes minutes and 8 GB.
    #[arg(long)]
    with_5m: bool,
    /// Only these rows; the others stay as they were.
    #[arg(long)]
    workload: Vec<String>,
    /// Measure as little as possible; for tests of the benchmark.
    #[arg(long, hide = true)]
    least: bool,
    #[command(flatten)]
    files: Files,
}

fn main() -> ExitCode {
    let result = match Args::parse().command {
        Run::Engine { profile, incremental: true, seconds, json, least, .. } => {
            let known = ["5k", "50k", "500k"].map(str::to_owned);
            let names = profile.map_or_else(|| known.to_vec(), |name| vec![name]);
            names.iter().try_for_each(|name| incremental(name, seconds, json, least))
        }
        Run::Engine { profile, workload, json, least, .. } => match profile.or(workload) {
            Some(name) => one(&name, json, least),
            None => usual().try_for_each(|name| {
                print!("{}", alone(name, json, least)?);
                Ok(())
            }),
        },
        Run::Provider(options) => measure_provider(&options),
        Run::Packing { mixes, replicas, seeds } => packing::run_on_real_data(seeds)
            .and_then(print_figures)
            .and_then(|()| packing::run(replicas, mixes))
            .and_then(print_figures),
        Run::Compare { baseline, runs } => this()
            .and_then(|this| baseline::compare_with(baseline.as_deref(), &this, runs))
            .and_then(print_figures),
        Run::Operator { pods, runs, baseline: Some(baseline) } => this()
            .and_then(|this| operator::compare_idle(&this, &baseline, pods, runs))
            .and_then(print_figures),
        Run::Operator { pods, runs, baseline: None } => {
            this().and_then(|this| operator::compare(&this, pods, runs)).and_then(print_figures)
        }
        Run::OperatorOf { pods } => operator::measure(pods)
            .and_then(|usage| Ok(serde_json::to_string(&usage)?))
            .map(|line| println!("{line}")),
        Run::All(all) => measure_all(&all),
        Run::Page(files) => Results::read(&files.results).and_then(|results| write_page(&files, &results)),
        Run::Instructions { file, update } => {
            instructions::check(&file, update).map(|table| print!("{table}"))
        }
        Run::InstructionsOf { name, only_prepare } => instructions::run(&name, only_prepare),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bigfleet-bench: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn this() -> Result<PathBuf> {
    std::env::current_exe().context("cannot find this program")
}

fn print_figures(figures: Figures) -> Result<()> {
    print!("{figures}");
    figures.check()
}

/// Measures a fleet under simulated churn.
fn incremental(profile: &str, seconds: bool, json: bool, least: bool) -> Result<()> {
    let how = if least { Effortful::LEAST } else { Effortful::FULL };
    let mut lines = Vec::new();
    let measured = timing::incremental::run(profile, how, &mut |second| {
        lines.extend(seconds.then(|| serde_json::to_string(second)));
    })?;
    for line in lines {
        println!("{}", line.context("cannot print a second")?);
    }
    let text = if json { serde_json::to_string(&measured) } else { serde_json::to_string_pretty(&measured) };
    println!("{}", text.context("cannot print the report")?);
    Ok(())
}

/// Measures a workload in this process.
fn one(name: &str, json: bool, least: bool) -> Result<()> {
    let how = if least { Effortful::LEAST } else { Effortful::FULL };
    let measured = measured(name, how)?;
    let fit = timing::fit(name).transpose()?;
    if json {
        #[derive(serde::Serialize)]
        struct Row {
            #[serde(flatten)]
            measured: Measured,
            #[serde(flatten)]
            fit: Option<timing::Fit>,
        }
        println!("{}", serde_json::to_string(&Row { measured, fit }).context("cannot print the report")?);
        return Ok(());
    }
    let (lines, place) = match &measured {
        Measured::Fleet(report) => (report.lines(), &report.place),
        Measured::Other(timing) => (timing.lines(), &timing.place),
    };
    println!("{name} on {} at {}", place.cpu, place.commit);
    for (name, value) in lines.into_iter().chain(fit.iter().flat_map(timing::Fit::lines)) {
        println!("  {name:<22} {value}");
    }
    Ok(())
}

/// Measures a workload in a child process and returns its output.
fn alone(name: &str, json: bool, least: bool) -> Result<String> {
    let mut command = Command::new(this()?);
    command.arg("engine").stderr(Stdio::inherit());
    match name.strip_prefix(CHURN) {
        Some(profile) => command.args(["--profile", profile, "--incremental"]),
        None => command.args(["--workload", name]),
    };
    command.args(json.then_some("--json")).args(least.then_some("--least"));
    let output = command.output().context("cannot start this program again")?;
    if !output.status.success() {
        bail!("{name} failed ({})", output.status);
    }
    String::from_utf8(output.stdout).with_context(|| format!("{name} printed something that is no text"))
}

/// Runs the provider workloads in turn. Each starts its own server.
fn measure_provider(options: &Provider) -> Result<()> {
    let program = options.program.clone().map_or_else(provider::program_beside, Ok)?;
    fs::create_dir_all(&options.folder)
        .with_context(|| format!("cannot make {}", options.folder.display()))?;
    let setting = Setting { program, folder: options.folder.clone(), size: Size::Full };
    let names: Vec<&str> =
        options.workload.as_deref().map_or_else(|| provider::names().collect(), |name| vec![name]);
    let mut results = Results::read(&options.files.results)?;
    for name in names {
        let report = provider::measured(name, &setting)?;
        let row = serde_json::to_value(&report).context("cannot print the report")?;
        if options.json {
            println!("{row}");
        } else {
            println!("{name} on {} at {}", report.place.cpu, report.place.commit);
            for (name, value) in report.lines()? {
                println!("  {name:<22} {value}");
            }
        }
        results.put(row)?;
    }
    if options.write {
        write(&options.files.results, &results.text())?;
        write_page(&options.files, &results)?;
    }
    Ok(())
}

/// Measures the workloads in turn. One that fails keeps its previous result, and the others are still
/// measured.
fn measure_all(all: &All) -> Result<()> {
    let mut names: Vec<String> = all.workload.clone();
    if names.is_empty() {
        names = usual().map(str::to_owned).collect();
        names.extend(["5k", "50k", "500k"].map(|profile| format!("{CHURN}{profile}")));
    }
    if all.with_5m {
        names.extend([LARGEST.to_owned(), format!("{CHURN}{LARGEST}")]);
    }
    let mut results = Results::read(&all.files.results)?;
    let mut failed = Vec::new();
    for (number, name) in (1..).zip(&names) {
        eprintln!("{number} of {}: {name}", names.len());
        let row = alone(name, true, all.least).and_then(|line| {
            let mut row: serde_json::Value = serde_json::from_str(&line)?;
            // Store a fleet's churn result under its own name, so that it does not replace the fleet's
            // result.
            row["workload"] = name.as_str().into();
            Ok(row)
        });
        match row.and_then(|row| results.put(row)) {
            Ok(()) => {}
            Err(error) => failed.push(format!("{name}: {error:#}")),
        }
    }
    if all.write {
        write(&all.files.results, &results.text())?;
        write_page(&all.files, &results)?;
    } else {
        print!("{}", rewritten(&page_text(&all.files)?, &results)?);
    }
    if !failed.is_empty() {
        bail!("{} of {} rows keep their last numbers:\n{}", failed.len(), names.len(), failed.join("\n"));
    }
    Ok(())
}

fn page_text(files: &Files) -> Result<String> {
    match fs::read_to_string(&files.page) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(TEMPLATE.to_owned()),
        text => text.with_context(|| format!("cannot read {}", files.page.display())),
    }
}

fn write_page(files: &Files, results: &Results) -> Result<()> {
    write(&files.page, &rewritten(&page_text(files)?, results)?)
}

fn write(file: &Path, text: &str) -> Result<()> {
    let folder = file.parent().map_or(Ok(()), fs::create_dir_all);
    folder.and_then(|()| fs::write(file, text)).with_context(|| format!("cannot write {}", file.display()))
}
