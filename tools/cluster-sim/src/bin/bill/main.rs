//! Measures the bill of simulated days on EC2's catalogue, and divides its excess over the lower bound by cause.
//!
//! `cargo xtask bench bill` also compiles this folder in the last release, so it may use only what that release exports.

mod catalogue;
mod commitment;
mod figures;
mod load;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bigfleet_cluster_sim::{Rng, Settings, World};
use clap::Parser;

use self::catalogue::Catalogue;
use self::commitment::{Commitment, Sharing};
use self::figures::Figures;
use self::load::Load;

/// The time between two samples of the bill.
const SAMPLE: Duration = Duration::from_secs(30);

/// Measures the bill, the evictions and the waits of simulated days.
#[derive(Debug, Parser)]
struct Options {
    /// The numbers of clusters. Their peaks are spread evenly over the day.
    #[arg(long, value_delimiter = ',', default_value = "1,3", value_parser = clap::value_parser!(u32).range(1..=24))]
    clusters: Vec<u32>,
    /// The web pods of each cluster at its peak.
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u32).range(12..=100_000))]
    pods: u32,
    /// How long each run lasts.
    #[arg(long, default_value_t = 24, value_parser = clap::value_parser!(u32).range(1..=240))]
    hours: u32,
    /// How many runs there are for each number of clusters.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..))]
    seeds: u32,
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    first: u32,
    /// Whether the operators steer pods, as the charts do.
    #[arg(long, default_value_t = true, action = clap::ArgAction::Set)]
    steering: bool,
    /// Prepay 70 % of the mean demand. The bound stays at list prices.
    #[arg(long, conflicts_with = "baseline")]
    commitment: Option<Sharing>,
    /// This program of another build, which runs without steering. Fails if this build costs more or evicts more pods.
    #[arg(long)]
    baseline: Option<PathBuf>,
    /// Print one JSON object for each number of clusters.
    #[arg(long, conflicts_with = "baseline")]
    json: bool,
    /// Write the history of each run to standard error.
    #[arg(long)]
    timeline: bool,
}

impl Options {
    /// Plays one run, and adds it to `figures`.
    fn play(&self, clusters: u32, seed: u64, figures: &mut Figures) -> Result<()> {
        let (catalogue, mut rng) = (Catalogue::new(), Rng::new(seed));
        let end = Duration::from_secs(3600) * self.hours;
        let mut loads = Vec::new();
        for at in 0..clusters {
            loads.push(Load::new(&mut rng, self.pods, f64::from(at) / f64::from(clusters), end));
        }
        let mut world = World::new(Settings {
            seed,
            fleet: catalogue.classes(clusters * (8 + self.pods / 100)),
            clusters: loads.len(),
            boot_time: Duration::from_secs(60),
            trace: false,
            ..Settings::default()
        })?;
        world.set_flags("operator", &format!("--steering={}", self.steering))?;
        world.start_all();
        let commitment = self.commitment.map(|sharing| Commitment::declare(&mut world, sharing, &loads));
        let commitment = commitment.transpose()?;
        while world.elapsed() < end {
            for (cluster, load) in loads.iter_mut().enumerate() {
                load.advance(&mut world, cluster)?;
            }
            world.run_for(SAMPLE)?;
            figures.sample(&world, &catalogue, &loads, commitment.as_ref())?;
        }
        if self.timeline {
            eprint!("{}", world.timeline());
        }
        figures.finish(&world, &loads, f64::from(self.hours) / 24.0);
        (0..loads.len()).try_for_each(|cluster| world.expect(cluster, "killed==0"))
    }

    fn measure(&self, clusters: u32) -> Result<Figures> {
        let mut figures = Figures::default();
        for seed in (self.first..).take(usize::try_from(self.seeds)?) {
            let played = self.play(clusters, seed.into(), &mut figures);
            played.with_context(|| format!("{clusters} clusters, seed {seed}"))?;
        }
        Ok(figures)
    }

    /// The same, by another build.
    fn measure_with(&self, program: &Path, clusters: u32) -> Result<Figures> {
        let Self { pods, hours, seeds, first, .. } = self;
        let flags =
            format!("--clusters={clusters} --pods={pods} --hours={hours} --seeds={seeds} --first={first}");
        let mut command = Command::new(program);
        command.args(["--json", "--steering=false"]).args(flags.split(' ')).stderr(Stdio::inherit());
        let output = command.output().with_context(|| format!("cannot run {}", program.display()))?;
        serde_json::from_slice(&output.stdout).with_context(|| format!("{} has failed", program.display()))
    }
}

fn main() -> Result<()> {
    let (options, mut missed) = (Options::parse(), Vec::new());
    if !options.json {
        println!("{}", Figures::HEADER);
    }
    for &clusters in &options.clusters {
        let own = options.measure(clusters)?;
        if options.json {
            println!("{}", serde_json::to_string(&own)?);
            continue;
        }
        println!("| {clusters} | this | {own} |");
        if let Some(line) = own.of_commitment() {
            println!("\n{line}");
        }
        if let Some(program) = &options.baseline {
            let other = options.measure_with(program, clusters)?;
            println!("| {clusters} | baseline | {other} |");
            if own.is_worse_than(&other) {
                missed.push(clusters);
            }
        }
    }
    ensure!(missed.is_empty(), "with {missed:?} clusters, the baseline is cheaper or evicts fewer pods");
    Ok(())
}
