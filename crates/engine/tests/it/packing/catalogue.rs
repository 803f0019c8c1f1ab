//! A cloud-like catalogue and ordinary workloads.

use bigfleet_types::chance::{Rng, Seeded};
use bigfleet_types::placement::Unit;

use super::scene::pods;
use crate::dsl::{M, machine};

/// Three families in five sizes, with `each` machines per type, alternating between the zones `x` and `y`.
pub(super) fn catalogue(each: usize) -> Vec<M> {
    let mut fleet = Vec::new();
    for (family, memory, price) in [("c", 2, 0.0425), ("m", 4, 0.048), ("r", 8, 0.063)] {
        for cores in [2, 4, 8, 16, 32] {
            let (name, millis, mebibytes) =
                (format!("{family}{cores}"), cores * 990 - 80, cores * memory * 980 - 600);
            let one = |at: usize| {
                let has = format!("cpu={millis}m memory={mebibytes}Mi");
                machine(&format!("{name}-{at:03}")).kind(&name).has(&has).zone(["x", "y"][at % 2])
            };
            fleet.extend((0..each).map(|at| one(at).price(price * f64::from(cores)).speculative()));
        }
    }
    fleet
}

/// Millicores and mebibytes.
pub(super) const SHAPES: [(u32, u32); 9] = [
    (100, 128),
    (250, 512),
    (500, 1024),
    (500, 4096),
    (1000, 1024),
    (1000, 4096),
    (2000, 2048),
    (2000, 16384),
    (4000, 8192),
];

pub(super) fn deployment(replicas: u64, (cpu, memory): (u32, u32)) -> Unit {
    pods(replicas, &format!("cpu={cpu}m memory={memory}Mi"))
}

/// Random Deployments with up to `most` replicas each.
pub(super) fn mix(chance: &mut Seeded, deployments: u64, most: u64) -> Vec<Unit> {
    let shape = |chance: &mut Seeded| SHAPES[usize::try_from(chance.below(9)).unwrap()];
    (0..deployments).map(|_| deployment(1 + chance.below(most), shape(chance))).collect()
}
