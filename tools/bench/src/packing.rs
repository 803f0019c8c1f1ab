//! Compares the cost of the engine's pod packing with first-fit decreasing on the best single instance type.
//!
//! Every figure is a count or a ratio of prices, so it is the same on every machine and in every build
//! profile.

mod catalogue;
mod plan;
mod real;

use anyhow::Result;
use bigfleet_cluster_sim::{Scheduled, Workload, schedule_workloads};
use bigfleet_types::chance::{Rng, Seeded};

use self::catalogue::{Catalogue, Deployment, Reservations};
pub(crate) use self::catalogue::{Room, Shape};
use self::plan::Planner;
pub(crate) use self::plan::fit_as_planned;
use crate::figures::Figures;
use crate::numbers::to_f64;

/// Ordinary pod shapes: millicores and MiB.
const SHAPES: [Shape; 9] = [
    Shape::new(100, 128),
    Shape::new(250, 512),
    Shape::new(500, 1024),
    Shape::new(500, 4096),
    Shape::new(1000, 1024),
    Shape::new(1000, 4096),
    Shape::new(2000, 4096),
    Shape::new(2000, 16384),
    Shape::new(4000, 16384),
];

/// Measures single Deployments of 1 to `replicas` replicas, and `mixes` seeded mixes.
///
/// # Errors
/// The engine chose a machine that does not exist, or the simulated cluster found a defect.
pub fn run(replicas: u32, mixes: u64) -> Result<Figures> {
    let catalogue = Catalogue::new();
    let mut figures = Figures::default();
    single(&catalogue, replicas, &mut figures)?;
    mixed(&catalogue, mixes, &mut figures)?;
    Ok(figures)
}

/// Measures the bill for production pods on a real catalogue, for `seeds` parts of the trace.
///
/// # Errors
/// A pod does not run, or the simulated cluster found a defect.
#[doc(hidden)]
pub fn run_on_real_data(seeds: u64) -> Result<Figures> {
    let mut figures = Figures::default();
    real::measure(seeds, &mut figures)?;
    Ok(figures)
}

fn single(catalogue: &Catalogue, most: u32, figures: &mut Figures) -> Result<()> {
    let (mut planner, mut plain) = (Planner::new(catalogue), Planner::new(catalogue));
    let [mut cost, mut unfit, mut plain_fit, mut plain_cost, mut rounds, mut pending]: [Series; 6] =
        Default::default();
    for shape in SHAPES {
        for replicas in 1..=most {
            let (pods, case) = ([Deployment { shape, replicas }], format!("{replicas} of {shape}"));
            let best = to_f64(catalogue.best_single_type(&pods)?);
            let plan = planner.by_units(&pods)?;
            cost.add(to_f64(plan.price) / best, &case);
            unfit.add(f64::from(replicas) - to_f64(plan.fit), &case);
            let plan = plain.by_aggregate(pods[0])?;
            let share = to_f64(plan.fit) / f64::from(replicas);
            plain_fit.add(share, &case);
            plain_cost.add(to_f64(plan.price) / share / best, &case);
            if [1, most / 5, most].contains(&replicas) {
                let scheduled = schedule(catalogue, Reservations::Declared, &pods, replicas.into())?;
                rounds.add(scheduled.rounds.into(), &case);
                pending.add(to_f64(scheduled.pending as u64), &case);
            }
        }
    }
    let types = catalogue.len();
    figures.heading(format!("One Deployment: {} shapes, 1 to {most} replicas, {types} types", SHAPES.len()));
    unfit.limit_worst(figures, "pods that do not fit on the plan's machines", 0.0);
    figures.show("cost / best single type, mean", format!("{:.3}", cost.mean()));
    cost.limit_worst(figures, "cost / best single type, worst", 1.0);
    figures.heading(format!("One Deployment, after scheduling: {} of those cases", rounds.count));
    pending.limit_worst(figures, "pods that do not run", 0.0);
    rounds.limit_worst(figures, "rounds of purchases, worst", 1.0);
    figures.heading("One Deployment, with plain aggregate roll-ups");
    figures.show("pods that fit, mean", format!("{:.1} %", 100.0 * plain_fit.mean()));
    figures.show("cost per running pod / best single type, mean", format!("{:.3}", plain_cost.mean()));
    Ok(())
}

fn mixed(catalogue: &Catalogue, mixes: u64, figures: &mut Figures) -> Result<()> {
    let mut planner = Planner::new(catalogue);
    let [mut cost, mut unfit]: [Series; 2] = Default::default();
    let [mut declared, mut undeclared]: [ClosedLoop; 2] = Default::default();
    for seed in 0..mixes {
        let (pods, case) = (mix(seed), format!("seed {seed}"));
        let best = to_f64(catalogue.best_single_type(&pods)?);
        let plan = planner.by_units(&pods)?;
        cost.add(to_f64(plan.price) / best, &case);
        unfit.add(f64::from(pods.iter().map(|one| one.replicas).sum::<u32>()) - to_f64(plan.fit), &case);
        declared.add(&schedule(catalogue, Reservations::Declared, &pods, seed)?, best, &case);
        undeclared.add(&schedule(catalogue, Reservations::Undeclared, &pods, seed)?, best, &case);
    }
    figures.heading(format!("{mixes} mixes, as planned"));
    unfit.limit_worst(figures, "pods that do not fit on the plan's machines", 0.0);
    figures.at_most("cost / best single type, mean", cost.mean(), 0.95, &cost.describe_worst());
    for (title, result) in [("", declared), (", reservations unknown to the provider", undeclared)] {
        figures.heading(format!("{mixes} mixes, after scheduling{title}"));
        result.pending.limit_worst(figures, "pods that do not run", 0.0);
        figures.show("rounds of purchases, mean", format!("{:.2}", result.rounds.mean()));
        result.rounds.limit_worst(figures, "rounds of purchases, worst", 4.0);
        let (name, worst) = ("cost / best single type, mean", result.cost.describe_worst());
        if title.is_empty() {
            figures.at_most(name, result.cost.mean(), 1.15, &worst);
        } else {
            // The reference knows the reservations and the first purchase cannot, so this has no limit.
            figures.show(name, format!("{:.3} {worst}", result.cost.mean()));
        }
    }
    Ok(())
}

/// 3 to 10 Deployments of 1 to 40 replicas, with 0.1 to 4 CPUs and 1 to 8 GiB per CPU.
fn mix(seed: u64) -> Vec<Deployment> {
    fn pick<T: Copy>(random: &mut Seeded, choices: &[T]) -> T {
        choices[usize::try_from(random.below(choices.len() as u64)).unwrap_or(0)]
    }
    let mut random = Seeded::new(seed);
    let count = 3 + random.below(8);
    let deployment = |_| {
        let millicores = pick(&mut random, &[100, 250, 500, 1000, 1500, 2000, 3000, 4000]);
        let shape = Shape::new(millicores, millicores * pick(&mut random, &[1, 2, 4, 8]) * 1024 / 1000);
        Deployment { shape, replicas: 1 + u32::try_from(random.below(40)).unwrap_or(0) }
    };
    (0..count).map(deployment).collect()
}

fn schedule(
    catalogue: &Catalogue,
    reservations: Reservations,
    pods: &[Deployment],
    seed: u64,
) -> Result<Scheduled> {
    let workload = |(number, Deployment { shape, replicas }): (usize, &Deployment)| {
        Workload::deployment(&format!("app-{number}"), *replicas, &format!("{}m", shape.millicores))
            .request("memory", &format!("{}Mi", shape.mebibytes))
    };
    let workloads: Vec<_> = pods.iter().enumerate().map(workload).collect();
    // Offer one machine of each type per pod, so that no type runs out.
    let machines = pods.iter().map(|one| one.replicas).sum();
    schedule_workloads(&catalogue.classes(machines, reservations), &workloads, seed)
}

/// The figures of runs in the simulated cluster.
#[derive(Default)]
struct ClosedLoop {
    pending: Series,
    rounds: Series,
    cost: Series,
}

impl ClosedLoop {
    /// `best`: the reference, in millionths of a dollar an hour.
    fn add(&mut self, scheduled: &Scheduled, best: f64, case: &str) {
        self.pending.add(to_f64(scheduled.pending as u64), case);
        self.rounds.add(scheduled.rounds.into(), case);
        self.cost.add(scheduled.cost_per_hour * 1e6 / best, case);
    }
}

/// One figure over many cases; larger is worse.
#[derive(Default)]
struct Series {
    count: u32,
    sum: f64,
    worst: f64,
    worst_case: String,
}

impl Series {
    fn add(&mut self, value: f64, case: &str) {
        self.count += 1;
        self.sum += value;
        if value > self.worst {
            (self.worst, self.worst_case) = (value, case.to_owned());
        }
    }

    fn mean(&self) -> f64 {
        self.sum / f64::from(self.count)
    }

    fn describe_worst(&self) -> String {
        format!("worst {:.3}, {}", self.worst, self.worst_case)
    }

    fn limit_worst(&self, figures: &mut Figures, name: &str, limit: f64) {
        figures.at_most(name, self.worst, limit, if self.worst > limit { &self.worst_case } else { "" });
    }
}

#[cfg(test)]
mod regressions {
    use super::*;

    /// In this mix a scale-down may begin just as the machine for the last pending pod joins, depending on the seed's
    /// delays. Losing that node costs a fourth round.
    #[test]
    fn evicted_pods_do_not_take_the_node_that_was_added_for_a_pending_pod() {
        for seed in 72..75 {
            let scheduled = schedule(&Catalogue::new(), Reservations::Declared, &mix(73), seed).unwrap();
            let (pending, rounds) = (scheduled.pending, scheduled.rounds);
            assert!(pending == 0 && rounds <= 3, "seed {seed}: {pending} pending after {rounds} rounds");
        }
    }
}
