//! A real machine catalogue and production pods. `data/README.md` has their sources and licence.
//!
//! Only BigFleet's own tests and benchmarks use this crate, so its items are hidden and may change in any release.

#![doc(hidden)]

use std::collections::BTreeMap;

use bigfleet_types::chance::{Rng as _, Seeded};
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// The extended resource of the pods' GPUs.
pub const GPU: &str = "nvidia.com/gpu";
const TRACE: &str = include_str!("../data/alibaba-2023-pods.csv");

/// An EC2 instance type.
#[derive(Debug, Clone, Deserialize)]
pub struct InstanceType {
    /// Such as `m5.large`.
    pub instance_type: String,
    /// `amd64` or `arm64`.
    pub arch: String,
    /// Such as `m`.
    pub category: String,
    /// The CPU that pods can request.
    pub allocatable_millicores: u32,
    /// The memory that pods can request.
    pub allocatable_mib: u32,
    /// The most pods on a node.
    pub pods: u32,
    device: Option<String>,
    devices: Option<u32>,
    price: Option<f64>,
    spot_price: Option<f64>,
}

/// An instance type with one capacity type.
#[derive(Debug, Clone)]
pub struct Offering {
    /// The type.
    pub of: InstanceType,
    /// The number of [`GPU`]s.
    pub gpus: u32,
    /// `on-demand` or `spot`.
    pub capacity_type: &'static str,
    /// In dollars an hour.
    pub price: f64,
}

impl Offering {
    /// A name that no other offering has.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}-{}", self.of.instance_type, self.capacity_type)
    }

    /// What a node offers to pods, as Kubernetes quantities.
    #[must_use]
    pub fn allocatable(&self) -> BTreeMap<String, String> {
        let room =
            Pod { millicores: self.of.allocatable_millicores, mib: self.of.allocatable_mib, gpus: self.gpus };
        room.requests().into_iter().chain([("pods".to_owned(), self.of.pods.to_string())]).collect()
    }
}

/// The requests of a pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Pod {
    /// CPU.
    pub millicores: u32,
    /// Memory.
    pub mib: u32,
    /// The number of [`GPU`]s.
    #[serde(default)]
    pub gpus: u32,
}

impl Pod {
    /// As Kubernetes quantities, without zeros.
    #[must_use]
    pub fn requests(self) -> BTreeMap<String, String> {
        let all = [("cpu", self.millicores, "m"), ("memory", self.mib, "Mi"), (GPU, self.gpus, "")];
        let requested = all.into_iter().filter(|(_, amount, _)| *amount > 0);
        requested.map(|(name, amount, unit)| (name.to_owned(), format!("{amount}{unit}"))).collect()
    }
}

/// A pod of the production trace.
#[derive(Debug, Clone, Copy)]
pub struct Lifetime {
    /// Its requests.
    pub pod: Pod,
    /// Whether the trace gives it the class of batch work.
    pub is_best_effort: bool,
    /// In seconds since the trace began.
    pub created: u64,
    /// In the same seconds.
    pub deleted: u64,
}

/// Where pods come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// Small web services.
    Web,
    /// Consecutive pods of the production trace, without those that have GPUs.
    Cpu,
    /// Consecutive pods of the production trace. Most have GPUs.
    Gpu,
    /// Three fifths of the first, and one fifth of each other.
    Mixed,
}

/// The tests of this crate check that every row can be read.
fn rows<T: DeserializeOwned>(text: &str) -> Vec<T> {
    csv::Reader::from_reader(text.as_bytes()).deserialize().flatten().collect()
}

/// Every offering that has a price.
#[must_use]
pub fn offerings() -> Vec<Offering> {
    let of_type = |of: InstanceType| {
        let gpus = of.devices.filter(|_| of.device.as_deref() == Some(GPU)).unwrap_or(0);
        let prices = [("on-demand", of.price), ("spot", of.spot_price)];
        prices.map(|(capacity_type, price)| {
            Some(Offering { of: of.clone(), gpus, capacity_type, price: price? })
        })
    };
    rows(include_str!("../data/ec2-types.csv")).into_iter().flat_map(of_type).flatten().collect()
}

/// One pod of each web service.
#[must_use]
pub fn web_services() -> Vec<Pod> {
    rows(include_str!("../data/boutique-services.csv"))
}

/// `count` pods, in the order of their arrival. The seed chooses the part of the trace.
#[must_use]
pub fn pods(source: Source, count: usize, seed: u64) -> Vec<Pod> {
    let mut rng = Seeded::new(seed);
    let mut index = |all: &[Pod]| usize::try_from(rng.below(all.len() as u64)).unwrap_or(0);
    match source {
        Source::Web => {
            let all = web_services();
            (0..count).map(|_| all[index(&all)]).collect()
        }
        Source::Cpu | Source::Gpu => {
            let mut all: Vec<Pod> = rows(TRACE);
            all.retain(|pod| source == Source::Gpu || pod.gpus == 0);
            all.iter().copied().cycle().skip(index(&all)).take(count).collect()
        }
        Source::Mixed => {
            let parts =
                [(Source::Web, count - count / 5 * 2), (Source::Cpu, count / 5), (Source::Gpu, count / 5)];
            parts.into_iter().flat_map(|(source, count)| pods(source, count, seed)).collect()
        }
    }
}

/// Every pod of the production trace, in the order of their arrival.
#[must_use]
pub fn lifetimes() -> Vec<Lifetime> {
    let lifetime = |(millicores, mib, gpus, class, created, deleted): (_, _, _, String, _, _)| Lifetime {
        pod: Pod { millicores, mib, gpus },
        is_best_effort: class == "BE",
        created,
        deleted,
    };
    rows(TRACE).into_iter().map(lifetime).collect()
}

/// The number of pods of each shape in [`pods`].
#[must_use]
pub fn shapes(source: Source, count: usize, seed: u64) -> BTreeMap<Pod, u32> {
    let mut shapes = BTreeMap::new();
    pods(source, count, seed).into_iter().for_each(|pod| *shapes.entry(pod).or_default() += 1);
    shapes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_is_read() {
        let spot = offerings().into_iter().filter(|one| one.capacity_type == "spot").count();
        assert_eq!((offerings().len(), spot), (2228, 883));
        assert_eq!(pods(Source::Gpu, 8152, 1).iter().filter(|pod| pod.gpus > 0).count(), 7064);
        assert_eq!(lifetimes().len(), 8152);
        assert_eq!(web_services().len(), 12);
    }
}
