//! Instance types like those of a public cloud, and the reference packing. It shares no code with the engine.

use std::cmp::Reverse;
use std::fmt;

use anyhow::{Context, Result};
use bigfleet_cluster_sim::MachineClass;
use bigfleet_types::Resources;

use crate::numbers::to_f64;

/// Name, GiB per CPU, and millionths of a dollar per CPU and hour.
const FAMILIES: [(&str, i64, u64); 3] = [("c", 2, 42_500), ("m", 4, 48_000), ("r", 8, 63_000)];
const CPUS: [u32; 5] = [2, 4, 8, 16, 32];
/// The kubelet's default limit.
const MAX_PODS: u64 = 110;

/// Kubelet reservations in tiers: the tier's size in millicores or MiB, and the reserved share in basis
/// points.
const RESERVED_CPU: [(i64, i64); 4] = [(1000, 600), (1000, 100), (2000, 50), (i64::MAX, 25)];
const RESERVED_MEMORY: [(i64, i64); 5] =
    [(4096, 2500), (4096, 2000), (8192, 1000), (114_688, 600), (i64::MAX, 200)];

/// An amount of CPU and memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Shape {
    pub(crate) millicores: i64,
    pub(crate) mebibytes: i64,
}

impl Shape {
    pub(crate) const fn new(millicores: i64, mebibytes: i64) -> Self {
        Self { millicores, mebibytes }
    }

    pub(crate) fn of(resources: &Resources) -> Self {
        Self::new(resources.get("cpu"), resources.get("memory") >> 20)
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}m/{}Mi", self.millicores, self.mebibytes)
    }
}

/// The free capacity of one machine.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Room {
    free: Shape,
    pods: u64,
}

impl Room {
    pub(crate) fn new(free: Shape) -> Self {
        Self { free, pods: MAX_PODS }
    }

    /// Places up to `most` pods and returns how many fit.
    pub(crate) fn take(&mut self, pod: Shape, most: u64) -> u64 {
        let fit = (self.free.millicores / pod.millicores).min(self.free.mebibytes / pod.mebibytes);
        let taken = u64::try_from(fit).unwrap_or(0).min(self.pods).min(most);
        self.free.millicores -= pod.millicores * taken.cast_signed();
        self.free.mebibytes -= pod.mebibytes * taken.cast_signed();
        self.pods -= taken;
        taken
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Deployment {
    pub(super) shape: Shape,
    pub(super) replicas: u32,
}

#[derive(Debug)]
pub(super) struct InstanceType {
    pub(super) name: String,
    pub(super) hardware: Shape,
    pub(super) allocatable: Shape,
    /// Millionths of a dollar an hour.
    pub(super) price: u64,
}

/// Whether the provider subtracts the kubelet's reservations from what it declares.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reservations {
    Declared,
    Undeclared,
}

#[derive(Debug)]
pub(super) struct Catalogue(pub(super) Vec<InstanceType>);

impl Catalogue {
    pub(super) fn new() -> Self {
        let sizes = FAMILIES.into_iter().flat_map(|family| CPUS.map(|cpus| (family, cpus)));
        let types = sizes.map(|((family, gibibytes, price), cpus)| {
            let hardware = Shape::new(i64::from(cpus) * 1000, i64::from(cpus) * gibibytes * 1024);
            let allocatable = Shape::new(
                after_reservation(hardware.millicores, &RESERVED_CPU),
                after_reservation(hardware.mebibytes, &RESERVED_MEMORY),
            );
            InstanceType {
                name: format!("{family}{cpus}"),
                hardware,
                allocatable,
                price: price * u64::from(cpus),
            }
        });
        Self(types.collect())
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// The lowest price at which first-fit decreasing holds all pods on machines of one type.
    pub(super) fn best_single_type(&self, pods: &[Deployment]) -> Result<u64> {
        let prices = self.0.iter().filter_map(|one| Some(one.price * first_fit(one.allocatable, pods)?));
        prices.min().context("no instance type holds every pod of the benchmark")
    }

    /// Returns machine classes for the simulated provider, with `count` machines of each type.
    pub(super) fn classes(&self, count: u32, reservations: Reservations) -> Vec<MachineClass> {
        let class = |one: &InstanceType| {
            let declared =
                if reservations == Reservations::Declared { one.allocatable } else { one.hardware };
            let (cpu, memory) = (format!("{}m", declared.millicores), format!("{}Mi", declared.mebibytes));
            let mut class = MachineClass::new(&one.name, count, &cpu, &memory, to_f64(one.price) / 1e6);
            class.reserved.extend([
                ("cpu".to_owned(), format!("{}m", declared.millicores - one.allocatable.millicores)),
                ("memory".to_owned(), format!("{}Mi", declared.mebibytes - one.allocatable.mebibytes)),
            ]);
            class
        };
        self.0.iter().map(class).collect()
    }
}

fn after_reservation(amount: i64, steps: &[(i64, i64)]) -> i64 {
    let (mut left, mut reserved) = (amount, 0);
    for (step, rate) in steps {
        let part = left.min(*step);
        reserved += part * rate / 10_000;
        left -= part;
    }
    amount - reserved
}

/// How many machines first-fit takes, with pods in decreasing order of their larger share of a machine. `None` when a pod
/// is too large.
fn first_fit(machine: Shape, pods: &[Deployment]) -> Option<u64> {
    let mut pods = pods.to_vec();
    pods.sort_by_key(|Deployment { shape, .. }| {
        Reverse((shape.millicores * machine.mebibytes).max(shape.mebibytes * machine.millicores))
    });
    let mut rooms: Vec<Room> = Vec::new();
    for Deployment { shape, replicas } in pods {
        let mut left = u64::from(replicas);
        rooms.iter_mut().for_each(|room| left -= room.take(shape, left));
        while left > 0 {
            let mut room = Room::new(machine);
            left -= Some(room.take(shape, left)).filter(|taken| *taken > 0)?;
            rooms.push(room);
        }
    }
    Some(rooms.len() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pods(millicores: i64, replicas: u32) -> Deployment {
        Deployment { shape: Shape::new(millicores, 1), replicas }
    }

    #[test]
    fn first_fit_places_large_pods_first_and_respects_the_pod_limit() {
        let machine = Shape::new(8000, 1000);
        assert_eq!(first_fit(machine, &[pods(3000, 4), pods(5000, 4)]), Some(4));
        assert_eq!(first_fit(machine, &[pods(1, 111)]), Some(2));
        assert_eq!(first_fit(machine, &[pods(8001, 1)]), None);
    }

    #[test]
    fn the_best_single_type_accounts_for_reservations() {
        let catalogue = Catalogue::new();
        assert_eq!(catalogue.0[0].allocatable, Shape::new(1930, 3072));
        // Two CPUs do not fit on a two-CPU machine.
        assert_eq!(catalogue.best_single_type(&[pods(2000, 1)]).unwrap(), 4 * 42_500);
    }
}
