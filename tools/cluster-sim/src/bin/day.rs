//! Plays whole days of rising and falling load, and compares their cost and disruption with those of another build.
//!
//! `cargo xtask bench day` also compiles this file in the last release, so it may use only what that release exports.

use std::collections::HashMap;
use std::f64::consts::PI;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use bigfleet_cluster_sim::{Call, Event, MachineClass, Rng, Settings, Workload, World};
use clap::Parser;
use serde::{Deserialize, Serialize};

/// Measures the cost and the evictions of whole simulated days.
#[derive(Debug, Parser)]
struct Options {
    /// The numbers of pods at noon.
    #[arg(long, value_delimiter = ',', default_value = "100,1000,5000",
          value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pods: Vec<u32>,
    /// The length of a day.
    #[arg(long, default_value_t = 24, value_parser = clap::value_parser!(u32).range(1..=24))]
    hours: u32,
    /// How many days to play for each number of pods.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    seeds: u32,
    /// This program of another build. Fails if this build costs more or evicts more pods.
    #[arg(long)]
    baseline: Option<PathBuf>,
    /// Print one JSON object for each number of pods.
    #[arg(long, conflicts_with = "baseline")]
    json: bool,
}

/// The name, GiB per core and dollars per core-hour of each family of instance types.
const FAMILIES: [(&str, u32, f64); 3] = [("c", 2, 0.0425), ("m", 4, 0.048), ("r", 8, 0.063)];
const CORES: [u32; 5] = [2, 4, 8, 16, 48];
/// The millicores and MiB of each Deployment's pods.
const SHAPES: [(u32, u32); 12] = [
    (100, 256),
    (250, 512),
    (250, 2048),
    (500, 1024),
    (500, 2048),
    (500, 4096),
    (1000, 1024),
    (1000, 4096),
    (1500, 3072),
    (2000, 4096),
    (3000, 12288),
    (4000, 8192),
];
const MINUTE: Duration = Duration::from_secs(60);
/// The minutes between two changes of a Deployment's replicas.
const SCALE_EVERY: u32 = 30;
const ROLLOUTS: usize = 4;

/// An instance type's allocatable millicores and MiB, and its dollars per hour.
struct Offer {
    name: String,
    cpu: u32,
    memory: u32,
    price: f64,
}

fn offers() -> Vec<Offer> {
    let sizes = |(family, gib, price): (&'static str, u32, f64)| {
        CORES.map(|cores| Offer {
            name: format!("{family}{cores}"),
            cpu: cores * 1000 - 100,
            memory: cores * gib * 1024 - 700,
            price: f64::from(cores) * price,
        })
    };
    FAMILIES.into_iter().flat_map(sizes).collect()
}

/// The hourly cost of the cheapest fractional fleet for these replicas. With two resources it has at most two types.
fn lower_bound(offers: &[Offer], replicas: &[u32]) -> f64 {
    let sum = |of: fn(&(u32, u32)) -> u32| -> f64 {
        SHAPES.iter().zip(replicas).map(|(shape, count)| f64::from(of(shape)) * f64::from(*count)).sum()
    };
    let (cpu, memory) = (sum(|shape| shape.0), sum(|shape| shape.1));
    let mut best = f64::INFINITY;
    for one in offers {
        let (c1, m1) = (f64::from(one.cpu), f64::from(one.memory));
        best = best.min((cpu / c1).max(memory / m1) * one.price);
        for other in offers {
            let (c2, m2) = (f64::from(other.cpu), f64::from(other.memory));
            let determinant = c1 * m2 - c2 * m1;
            let (x, y) = ((cpu * m2 - memory * c2) / determinant, (memory * c1 - cpu * m1) / determinant);
            if determinant > 0.0 && x.min(y) >= 0.0 {
                best = best.min(x * one.price + y * other.price);
            }
        }
    }
    best
}

/// A Deployment's replicas at midnight and at noon, and the minute of each half hour in which it is scaled.
struct Load {
    night: f64,
    noon: f64,
    offset: u32,
}

impl Load {
    /// Small pods are more numerous, and about a third of the pods stay for the night.
    fn random(rng: &mut Rng, pods: u32) -> Vec<Self> {
        let weights = SHAPES.map(|(cpu, _)| f64::from(rng.range(40..=160)) / f64::from(cpu).sqrt());
        let total: f64 = weights.iter().sum();
        let load = |weight: f64| {
            let noon = f64::from(pods) * weight / total;
            let night = noon * f64::from(rng.range(50..=150)) / 300.0;
            Self { night, noon, offset: rng.range(0..=SCALE_EVERY - 1) }
        };
        weights.map(load).into()
    }

    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "between 1 and the pod count"
    )]
    fn replicas(&self, minute: u32, minutes: u32) -> u32 {
        let height = (PI * f64::from(minute) / f64::from(minutes)).sin().powi(2);
        (self.night + (self.noon - self.night) * height).round().max(1.0) as u32
    }
}

/// The figures of one day, or their means.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Day {
    /// The bill, including hosts that boot or are Idle, over the lower bound.
    cost: f64,
    evictions: f64,
    /// The 99th percentile of the seconds that a pod was unschedulable.
    wait: f64,
}

impl Day {
    /// Reads the figures from a world's history. `bound` is the lowest possible bill, in dollars.
    fn of(world: &World, offers: &[Offer], bound: f64) -> Result<Self> {
        let (mut since, mut waits, mut evictions, mut bill) = (HashMap::new(), Vec::new(), 0.0, 0.0);
        for entry in world.history() {
            let until_end = |machine: &str| {
                let offer = offers.iter().find(|offer| machine.split('/').next() == Some(&offer.name));
                let hours = world.elapsed().saturating_sub(entry.at).as_secs_f64() / 3600.0;
                offer.map(|offer| offer.price * hours).with_context(|| format!("{machine} has no price"))
            };
            match &entry.event {
                Event::Called { call: Call::Create, machine } => bill += until_end(machine)?,
                Event::Called { call: Call::Delete, machine } => bill -= until_end(machine)?,
                Event::Unschedulable { pod } => drop(since.insert(pod, entry.at)),
                Event::Bound { pod, .. } => {
                    waits.push(entry.at.saturating_sub(since.remove(pod).unwrap_or(entry.at)))
                }
                Event::Evicted { .. } => evictions += 1.0,
                _ => {}
            }
        }
        waits.sort_unstable();
        let wait = waits.get(waits.len() * 99 / 100).context("no pod was bound")?.as_secs_f64();
        Ok(Self { cost: bill / bound, evictions, wait })
    }

    fn print(&self, pods: u32, build: &str) {
        println!("| {pods} | {build} | {:.3} | {:.0} | {:.0} s |", self.cost, self.evictions, self.wait);
    }
}

fn play(pods: u32, minutes: u32, seed: u64) -> Result<Day> {
    let (offers, mut rng) = (offers(), Rng::new(seed));
    let class = |offer: &Offer| {
        let (cpu, memory) = (format!("{}m", offer.cpu), format!("{}Mi", offer.memory));
        // More slots would stay unused, and slow down every List.
        let slots = (pods * 1000 / offer.cpu).clamp(16, pods / 50 + 100);
        MachineClass::new(&offer.name, slots, &cpu, &memory, offer.price)
    };
    let fleet = offers.iter().map(class).collect();
    let mut world =
        World::new(Settings { seed, fleet, boot_time: MINUTE, trace: false, ..Settings::default() })?;
    world.start_all();
    let loads = Load::random(&mut rng, pods);
    let rollouts =
        [(); ROLLOUTS].map(|()| (rng.range(minutes * 9 / 24..=minutes * 17 / 24), rng.index(SHAPES.len())));
    let mut replicas: Vec<u32> = loads.iter().map(|load| load.replicas(0, minutes)).collect();
    for (at, ((cpu, memory), count)) in SHAPES.iter().zip(&replicas).enumerate() {
        let workload = Workload::deployment(&format!("d{at}"), *count, &format!("{cpu}m"));
        world.apply(0, &workload.request("memory", &format!("{memory}Mi")).manifests())?;
    }
    let mut bound = 0.0;
    for minute in 0..minutes {
        for (at, load) in loads.iter().enumerate().filter(|(_, load)| minute % SCALE_EVERY == load.offset) {
            replicas[at] = load.replicas(minute, minutes);
            world.kubectl(0, &format!("scale deployment d{at} --replicas={}", replicas[at]))?;
        }
        for (_, at) in rollouts.iter().filter(|(start, _)| *start == minute) {
            world.kubectl(0, &format!("rollout restart deployment d{at}"))?;
        }
        world.run_for(MINUTE)?;
        bound += lower_bound(&offers, &replicas) / 60.0;
    }
    world.expect(0, "killed==0")?;
    Day::of(&world, &offers, bound)
}

impl Options {
    /// The means over all seeds.
    fn measure(&self, pods: u32) -> Result<Day> {
        let play = |seed: u32| {
            play(pods, self.hours * 60, seed.into()).with_context(|| format!("{pods} pods, seed {seed}"))
        };
        let days = (0..self.seeds).map(play).collect::<Result<Vec<_>>>()?;
        let mean = |of: fn(&Day) -> f64| days.iter().map(of).sum::<f64>() / f64::from(self.seeds);
        Ok(Day {
            cost: mean(|day| day.cost),
            evictions: mean(|day| day.evictions),
            wait: mean(|day| day.wait),
        })
    }

    /// The same, by another build.
    fn measure_with(&self, program: &Path, pods: u32) -> Result<Day> {
        let flags = [("pods", pods), ("hours", self.hours), ("seeds", self.seeds)];
        let mut command = Command::new(program);
        command.arg("--json").args(flags.map(|(name, value)| format!("--{name}={value}")));
        let output = command.stderr(Stdio::inherit()).output();
        let output = output.with_context(|| format!("cannot run {}", program.display()))?;
        serde_json::from_slice(&output.stdout).with_context(|| format!("{} has failed", program.display()))
    }
}

fn main() -> Result<()> {
    let (options, mut missed) = (&Options::parse(), Vec::new());
    if !options.json {
        println!("| Pods at noon | Build | Cost / lower bound | Evictions a day | Wait for a node, p99 |");
        println!("|--:|---|--:|--:|--:|");
    }
    for &pods in &options.pods {
        let (own, other) = std::thread::scope(|scope| {
            let other =
                scope.spawn(|| options.baseline.as_ref().map(|path| options.measure_with(path, pods)));
            (options.measure(pods), other.join())
        });
        let own = own?;
        if options.json {
            println!("{}", serde_json::to_string(&own)?);
            continue;
        }
        own.print(pods, "this");
        if let Some(other) = other.map_err(|_| anyhow!("the baseline's thread panicked"))?.transpose()? {
            other.print(pods, "baseline");
            missed.extend((own.cost > other.cost || own.evictions > other.evictions).then_some(pods));
        }
    }
    ensure!(missed.is_empty(), "with {missed:?} pods, the baseline is cheaper or evicts fewer pods");
    Ok(())
}
