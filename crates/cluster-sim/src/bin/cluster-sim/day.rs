//! Plays whole days of rising and falling load, with and without merging, and compares their cost and disruption.

use std::collections::HashMap;
use std::f64::consts::PI;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use bigfleet_cluster_sim::{Event, MachineClass, Rng, Settings, Workload, World};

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
/// The name and disruption file of each set of rules.
const RULES: [(&str, &str); 2] = [("default", "{}"), ("no merging", "evictionCost: 1000000")];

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

/// The figures of one day, or their sums.
#[derive(Debug, Default, Clone, Copy)]
struct Day {
    /// The bill, including hosts that boot or are Idle, over the lower bound.
    cost: f64,
    evictions: u32,
    /// The 99th percentile of the seconds that a pod was unschedulable.
    wait: f64,
}

fn play(pods: u32, minutes: u32, seed: u64, file: &str) -> Result<Day> {
    let (offers, mut rng) = (offers(), Rng::new(seed));
    let class = |offer: &Offer| {
        let (cpu, memory) = (format!("{}m", offer.cpu), format!("{}Mi", offer.memory));
        MachineClass::new(&offer.name, (pods * 1000 / offer.cpu).max(16), &cpu, &memory, offer.price)
    };
    let fleet = offers.iter().map(class).collect();
    let mut world =
        World::new(Settings { seed, fleet, boot_time: MINUTE, trace: false, ..Settings::default() })?;
    world.set_pod_demand(true);
    world.set_disruption_file(file)?;
    world.start_all();
    let loads = Load::random(&mut rng, pods);
    let rollouts =
        [(); ROLLOUTS].map(|()| (rng.range(minutes * 9 / 24..=minutes * 17 / 24), rng.index(SHAPES.len())));
    let mut replicas: Vec<u32> = loads.iter().map(|load| load.replicas(0, minutes)).collect();
    for (at, ((cpu, memory), count)) in SHAPES.iter().zip(&replicas).enumerate() {
        let workload = Workload::deployment(&format!("d{at}"), *count, &format!("{cpu}m"));
        world.apply(0, &workload.request("memory", &format!("{memory}Mi")).manifests())?;
    }
    let (mut bill, mut bound) = (0.0, 0.0);
    for minute in 0..minutes {
        for (at, load) in loads.iter().enumerate().filter(|(_, load)| minute % SCALE_EVERY == load.offset) {
            replicas[at] = load.replicas(minute, minutes);
            world.kubectl(0, &format!("scale deployment d{at} --replicas={}", replicas[at]))?;
        }
        for (_, at) in rollouts.iter().filter(|(start, _)| *start == minute) {
            world.kubectl(0, &format!("rollout restart deployment d{at}"))?;
        }
        world.run_for(MINUTE)?;
        let hosts = world.provider_machines().filter(|machine| machine.host.is_some());
        bill += hosts.map(|machine| machine.price.dollars()).sum::<f64>();
        bound += lower_bound(&offers, &replicas);
    }
    world.expect(0, "killed==0")?;
    let (mut since, mut waits, mut evictions) = (HashMap::new(), Vec::new(), 0);
    for entry in world.history() {
        match &entry.event {
            Event::Unschedulable { pod } => drop(since.insert(pod, entry.at)),
            Event::Bound { pod, .. } => {
                waits.push(entry.at.saturating_sub(since.remove(pod).unwrap_or(entry.at)))
            }
            Event::Evicted { .. } => evictions += 1,
            _ => {}
        }
    }
    waits.sort_unstable();
    let wait = waits.get(waits.len() * 99 / 100).context("no pod was bound")?.as_secs_f64();
    Ok(Day { cost: bill / bound, evictions, wait })
}

/// The sums over the first `seeds` seeds.
fn play_seeds(pods: u32, minutes: u32, seeds: u32, file: &str) -> Result<Day> {
    (0..seeds).try_fold(Day::default(), |sum, seed| {
        let day =
            play(pods, minutes, seed.into(), file).with_context(|| format!("{pods} pods, seed {seed}"))?;
        Ok(Day {
            cost: sum.cost + day.cost,
            evictions: sum.evictions + day.evictions,
            wait: sum.wait + day.wait,
        })
    })
}

/// Prints a table of the means over `seeds` days for each number of pods at noon.
pub(crate) fn compare(sizes: &[u32], hours: u32, seeds: u32) -> Result<()> {
    ensure!(seeds > 0, "--seeds must be at least 1");
    println!("| Pods at noon | Rules | Cost / lower bound | Evictions a day | Wait for a node, p99 |");
    println!("|--:|---|--:|--:|--:|");
    for &pods in sizes {
        let sums = std::thread::scope(|scope| {
            let threads =
                RULES.map(|(_, file)| scope.spawn(move || play_seeds(pods, hours * 60, seeds, file)));
            threads.map(|thread| thread.join().unwrap_or_else(|_| Err(anyhow!("a day panicked"))))
        });
        for ((rules, _), sum) in RULES.iter().zip(sums) {
            let Day { cost, evictions, wait } = sum?;
            let [cost, evictions, wait] = [cost, evictions.into(), wait].map(|sum| sum / f64::from(seeds));
            println!("| {pods} | {rules} | {cost:.3} | {evictions:.0} | {wait:.0} s |");
        }
    }
    Ok(())
}
