//! Measures the bill of simulated clusters on EC2's catalogue, and divides its excess over the lower bound by cause.
//!
//! `cargo xtask bench bill` also compiles this folder in the last release, so it may use only what that release exports.

mod catalogue;
mod commitment;
mod day;
mod figures;
mod hour;
mod load;
mod record;
mod takeover;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bigfleet_cluster_sim::{Rng, Settings, World};
use clap::{Parser, ValueEnum};
use serde_json::json;

use self::catalogue::Catalogue;
use self::commitment::{Commitment, Sharing};
use self::figures::Figures;
use self::hour::Jobs;
use self::load::Load;
use self::record::Record;
use self::takeover::WARM_UP;

/// The hourly loads begin with this many seconds in which the cluster's first nodes are consolidated. They count apart.
const FIRST_PART: u64 = 15 * 60;

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Kind {
    /// A day of web services beside a production trace.
    Day,
    /// An hour of services that are scaled and rolled out, beside large protected Jobs.
    Jobs,
    /// The same hour without Jobs.
    NoJobs,
    /// The same hour with a stream of small Jobs.
    Ci,
}

/// What differs between the day and the hours. Times are in seconds.
struct Conditions {
    most_cpus: u32,
    boot: u64,
    sample: u64,
    /// When the measured time begins, and when it ends.
    start: u64,
    end: u64,
}

/// Measures the bill, the evictions and the waits of simulated clusters.
#[derive(Debug, Parser)]
struct Options {
    /// The loads, each of which gets a row.
    #[arg(long, value_delimiter = ',', default_value = "day,jobs,no-jobs,ci")]
    load: Vec<Kind>,
    /// The number of clusters. In a day, their peaks are spread evenly.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=24))]
    clusters: u32,
    /// The web pods of each cluster at the peak of a day.
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u32).range(12..=100_000))]
    pods: u32,
    /// How long each run lasts [default: 24 for the day, otherwise 1].
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=240))]
    hours: Option<u32>,
    /// How many runs there are for each load.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..))]
    seeds: u32,
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    first: u32,
    /// Whether the operators steer pods, as the charts do.
    #[arg(long, default_value_t = true, action = clap::ArgAction::Set)]
    steering: bool,
    /// The dollars that an eviction counts as [default: the operator's].
    #[arg(long, conflicts_with = "baseline")]
    eviction_cost: Option<f64>,
    /// Prepay 70 % of the mean demand of a day. The bound stays at list prices.
    #[arg(long, conflicts_with_all = ["baseline", "load"])]
    commitment: Option<Sharing>,
    /// This program of another build. Fails if this build costs more or evicts more pods.
    #[arg(long)]
    baseline: Option<PathBuf>,
    /// Print one JSON object for each load.
    #[arg(long, conflicts_with = "baseline")]
    json: bool,
    /// Write the history of each run to standard error.
    #[arg(long)]
    timeline: bool,
    /// Print the first load and seed as JSON, with its nodes after the warm-up, so that a real cluster can play it.
    #[arg(long, conflicts_with_all = ["baseline", "commitment", "clusters"])]
    describe: bool,
    /// Print the row of this record of such a real run.
    #[arg(long, conflicts_with_all = ["baseline", "commitment", "clusters", "describe"])]
    record: Option<PathBuf>,
}

impl Kind {
    fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// `None` for the day.
    fn jobs(self) -> Option<Jobs> {
        match self {
            Self::Day => None,
            Self::Jobs => Some(Jobs::Traced),
            Self::NoJobs => Some(Jobs::None),
            Self::Ci => Some(Jobs::Small),
        }
    }
}

impl Options {
    fn conditions(&self, kind: Kind) -> Conditions {
        let seconds = |hours| 3600 * u64::from(self.hours.unwrap_or(hours));
        match kind.jobs() {
            None => Conditions { most_cpus: 1000, boot: 60, sample: 30, start: 0, end: seconds(24) },
            Some(_) => Conditions {
                most_cpus: 64,
                boot: 45,
                sample: 5,
                start: WARM_UP + FIRST_PART,
                end: WARM_UP + seconds(1),
            },
        }
    }

    fn loads(&self, kind: Kind, seed: u32) -> Vec<Load> {
        let (end, mut rng) = (self.conditions(kind).end, Rng::new(seed.into()));
        Vec::from_iter((0..self.clusters).map(|at| match kind.jobs() {
            None => day::load(&mut rng, self.pods, f64::from(at) / f64::from(self.clusters), end),
            Some(jobs) => hour::load(&mut rng, jobs, end - WARM_UP),
        }))
    }

    fn start(&self, kind: Kind, seed: u32, catalogue: &Catalogue, loads: &mut [Load]) -> Result<World> {
        let clusters = usize::try_from(self.clusters)?;
        let mut world = World::new(Settings {
            seed: seed.into(),
            fleet: catalogue.classes(self.clusters * (8 + self.pods / 100), kind.jobs().is_some()),
            clusters,
            boot_time: Duration::from_secs(self.conditions(kind).boot),
            trace: false,
            ..Settings::default()
        })?;
        world.set_flags("operator", &format!("--steering={}", self.steering))?;
        if let Some(cost) = self.eviction_cost {
            world.set_disruption_file(&format!("evictionCost: {cost}"))?;
        }
        world.set_pod_demand(kind.jobs().is_some());
        world.start_all();
        (0..clusters).try_for_each(|cluster| load::create_daemon_sets(&mut world, cluster))?;
        if kind.jobs().is_some() {
            takeover::warm_up(&mut world, loads, catalogue)?;
        }
        Ok(world)
    }

    /// Plays one run, and adds it to `figures`.
    fn play(&self, kind: Kind, seed: u32, figures: &mut Figures) -> Result<()> {
        let Conditions { most_cpus, sample, start, end, .. } = self.conditions(kind);
        let (catalogue, mut loads, end) =
            (Catalogue::new(most_cpus), self.loads(kind, seed), Duration::from_secs(end));
        let (mut world, mut record) = (self.start(kind, seed, &catalogue, &mut loads)?, Record::default());
        let commitment = self.commitment.map(|sharing| Commitment::declare(&mut world, sharing, &loads, end));
        let commitment = commitment.transpose()?;
        while world.elapsed() < end {
            for (cluster, load) in loads.iter_mut().enumerate() {
                load.advance(&mut world, cluster)?;
            }
            world.run_for(Duration::from_secs(sample))?;
            record.sample(&world, loads.len());
        }
        if self.timeline {
            eprint!("{}", world.timeline());
        }
        record.finish(&world);
        figures.add(&record, start as f64, &catalogue, &loads, commitment.as_ref())?;
        (0..loads.len()).try_for_each(|cluster| world.expect(cluster, "killed==0"))
    }

    fn describe(&self, kind: Kind) -> Result<()> {
        ensure!(kind.jobs().is_some(), "a real cluster cannot play the day; give another --load");
        let Conditions { most_cpus, boot, end, .. } = self.conditions(kind);
        let (catalogue, mut loads) = (Catalogue::new(most_cpus), self.loads(kind, self.first));
        let world = self.start(kind, self.first, &catalogue, &mut loads)?;
        let nodes =
            Vec::from_iter(record::nodes(&world, 1).into_iter().map(|node| (node.instance_type, node.pods)));
        let (types, load) = (catalogue.describe(), loads[0].describe());
        println!(
            "{}",
            json!({"types": types, "load": load, "nodes": nodes, "boot": boot, "start": WARM_UP, "end": end})
        );
        Ok(())
    }

    fn read(&self, kind: Kind, path: &Path) -> Result<Figures> {
        let (Conditions { most_cpus, start, .. }, mut figures) = (self.conditions(kind), Figures::default());
        let record = serde_json::from_slice(&std::fs::read(path)?)?;
        figures.add(
            &record,
            start as f64,
            &Catalogue::new(most_cpus),
            &self.loads(kind, self.first),
            None,
        )?;
        Ok(figures)
    }

    fn measure(&self, kind: Kind) -> Result<Figures> {
        let mut figures = Figures::default();
        for seed in (self.first..).take(usize::try_from(self.seeds)?) {
            self.play(kind, seed, &mut figures).with_context(|| format!("{}, seed {seed}", kind.name()))?;
        }
        Ok(figures)
    }

    /// The same, by another build.
    fn measure_with(&self, program: &Path, kind: Kind) -> Result<Figures> {
        let Self { clusters, pods, seeds, first, steering, .. } = self;
        let flags = format!(
            "--json --clusters={clusters} --pods={pods} --seeds={seeds} --first={first} --steering={steering}"
        );
        let mut command = Command::new(program);
        command.args(flags.split(' ')).args(["--load", &kind.name()]).stderr(Stdio::inherit());
        command.args(self.hours.map(|hours| format!("--hours={hours}")));
        let output = command.output().with_context(|| format!("cannot run {}", program.display()))?;
        serde_json::from_slice(&output.stdout).with_context(|| format!("{} has failed", program.display()))
    }
}

fn main() -> Result<()> {
    let (options, mut missed) = (Options::parse(), Vec::new());
    if options.describe {
        return options.describe(options.load[0]);
    }
    if !options.json {
        println!("{}", Figures::HEADER);
    }
    if let (Some(path), kind) = (&options.record, options.load[0]) {
        let figures =
            options.read(kind, path).with_context(|| format!("cannot use the record {}", path.display()))?;
        println!("| {} | real | {figures} |", kind.name());
        return Ok(());
    }
    for &kind in if options.commitment.is_some() { &[Kind::Day][..] } else { &options.load } {
        let (name, own) = (kind.name(), options.measure(kind)?);
        if options.json {
            println!("{}", serde_json::to_string(&own)?);
            continue;
        }
        println!("| {name} | this | {own} |");
        if let Some(line) = own.of_commitment() {
            println!("\n{line}");
        }
        if let Some(program) = &options.baseline {
            let other = options.measure_with(program, kind)?;
            println!("| {name} | baseline | {other} |");
            if own.is_worse_than(&other) {
                missed.push(name);
            }
        }
    }
    ensure!(
        missed.is_empty(),
        "the baseline is cheaper or evicts fewer pods with these loads: {}",
        missed.join(", ")
    );
    Ok(())
}
