//! The bill for production pods on EC2's instance types, after a model of the scheduler has placed them.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use bigfleet_cluster_sim::{Call, Event, MachineClass, Settings, Workload, World};
use bigfleet_real_data::{Offering, Pod, Source, offerings, shapes};

use super::Series;
use crate::figures::Figures;

const WORKLOADS: [(Source, usize); 4] =
    [(Source::Web, 300), (Source::Cpu, 300), (Source::Mixed, 300), (Source::Gpu, 1000)];
/// Of each type. Few enough that the best types run out.
const SLOTS: u32 = 60;
/// The steps into which the weights of CPU, memory and GPUs are divided for the lower bound.
const STEPS: u32 = 100;

pub(super) fn measure(seeds: u64, figures: &mut Figures) -> Result<()> {
    let mut catalogue = offerings();
    catalogue
        .retain(|one| one.of.arch == "amd64" && one.capacity_type == "on-demand" && one.of.category != "t");
    figures.heading(format!("{} EC2 types, after scheduling, seeds 1 to {seeds}", catalogue.len()));
    for (source, count) in WORKLOADS {
        for (steering, title) in [(false, "default"), (true, "steered")] {
            let [mut cost, mut wait]: [Series; 2] = Default::default();
            for seed in 1..=seeds {
                let (pods, case) = (shapes(source, count, seed), format!("seed {seed}"));
                let (dollars, seconds) = deploy(&catalogue, &pods, steering, seed)?;
                cost.add(dollars / lower_bound(&catalogue, &pods), &case);
                wait.add(seconds, &case);
            }
            let value = format!("{:.3}; all pods run after {:.0} s", cost.mean(), wait.mean());
            figures.show(&format!("{count} {source:?} pods, {title}: cost / fractional bound"), value);
        }
    }
    Ok(())
}

/// The hourly price of all machines that were bought until the last pod ran, and the seconds until then.
fn deploy(
    catalogue: &[Offering],
    pods: &BTreeMap<Pod, u32>,
    steering: bool,
    seed: u64,
) -> Result<(f64, f64)> {
    let class = |one: &Offering| MachineClass {
        name: one.of.instance_type.clone(),
        count: SLOTS,
        price_per_hour: one.price,
        resources: one.allocatable(),
        ..MachineClass::default()
    };
    let (fleet, boot_time) = (catalogue.iter().map(class).collect(), Duration::from_secs(60));
    let mut world = World::new(Settings { seed, fleet, boot_time, trace: false, ..Settings::default() })?;
    world.set_pod_demand(true);
    world.set_flags("operator", &format!("--steering={steering}"))?;
    // A merge may begin before the last pod runs.
    world.set_disruption_file("evictionCost: 1000000")?;
    world.start_all();
    for (number, (pod, replicas)) in pods.iter().enumerate() {
        let workload = Workload::deployment(&format!("app-{number}"), *replicas, "0");
        let workload = pod.requests().iter().fold(workload, |one, (name, amount)| one.request(name, amount));
        world.apply(0, &workload.manifests())?;
    }
    let all = pods.values().sum::<u32>() as usize;
    while world.running(0) < all {
        anyhow::ensure!(world.elapsed() < Duration::from_mins(30), "pods still wait after half an hour");
        world.run_for(Duration::from_secs(1))?;
    }
    world.expect(0, "")?;
    let price =
        |machine: &str| catalogue.iter().find(|one| machine.split('/').next() == Some(&one.of.instance_type));
    let bought = world.history().iter().filter_map(|entry| match &entry.event {
        Event::Called { call: Call::Create, machine } => Some(price(machine)?.price),
        _ => None,
    });
    Ok((bought.sum(), world.elapsed().as_secs_f64()))
}

/// No fleet costs less, even of fractions of machines. Under any weights for CPU, memory and GPUs, the pods' total
/// costs at least the lowest price that a machine asks for a unit of weight.
fn lower_bound(catalogue: &[Offering], pods: &BTreeMap<Pod, u32>) -> f64 {
    let sum = |of: fn(&Pod) -> u32| {
        pods.iter().map(|(pod, count)| f64::from(of(pod)) * f64::from(*count)).sum::<f64>()
    };
    let total = [sum(|pod| pod.millicores), sum(|pod| pod.mib), sum(|pod| pod.gpus)];
    let with = |shares: [u32; 3]| {
        let weigh = |amounts: [f64; 3]| {
            (0..3).map(|at| f64::from(shares[at]) * amounts[at] / total[at].max(1.0)).sum::<f64>()
        };
        let room =
            |one: &Offering| [one.of.allocatable_millicores, one.of.allocatable_mib, one.gpus].map(f64::from);
        catalogue.iter().map(|one| weigh(total) * one.price / weigh(room(one))).fold(f64::INFINITY, f64::min)
    };
    let shares =
        (0..=STEPS).flat_map(|cpu| (0..=STEPS - cpu).map(move |memory| [cpu, memory, STEPS - cpu - memory]));
    shares.map(with).filter(|bound| bound.is_finite()).fold(0.0, f64::max)
}
