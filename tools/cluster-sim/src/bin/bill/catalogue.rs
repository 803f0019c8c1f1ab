//! EC2's general types, and the lowest cost at which they hold some requests.

use std::collections::BTreeMap;

use bigfleet_cluster_sim::MachineClass;
use bigfleet_real_data::{Offering, offerings};
use bigfleet_types::keys;
use serde_json::{Value, json};

use crate::load::{DAEMONS, Size};

/// The current amd64 on-demand types of the categories c, m and r.
pub(crate) struct Catalogue {
    by_name: BTreeMap<String, Offering>,
    /// The room that a dollar an hour buys, on each type that no other beats in both resources.
    best: Vec<Size>,
}

/// What a type offers to pods beside the DaemonSets.
pub(crate) fn room(offering: &Offering) -> Size {
    let daemons = |at: usize| DAEMONS.iter().map(|size| f64::from(size[at])).sum::<f64>();
    [
        f64::from(offering.of.allocatable_millicores) - daemons(0),
        f64::from(offering.of.allocatable_mib) - daemons(1),
    ]
}

impl Catalogue {
    /// With the types that have up to this many CPUs.
    pub(crate) fn new(most_cpus: u32) -> Self {
        let is_wanted = |one: &Offering| {
            let name = &one.of.instance_type;
            (one.capacity_type, &*one.of.arch) == ("on-demand", "amd64")
                && matches!(name.as_bytes(), [b'c' | b'm' | b'r', b'5'..=b'9', ..])
                && !name.contains("metal")
                && one.of.allocatable_millicores <= 1000 * most_cpus
        };
        let all = Vec::from_iter(offerings().into_iter().filter(is_wanted));
        let for_a_dollar = Vec::from_iter(all.iter().map(|one| room(one).map(|amount| amount / one.price)));
        let is_beaten = |own: &Size| for_a_dollar.iter().any(|other| other[0] > own[0] && other[1] > own[1]);
        Self {
            best: for_a_dollar.iter().copied().filter(|own| !is_beaten(own)).collect(),
            by_name: all.into_iter().map(|one| (one.of.instance_type.clone(), one)).collect(),
        }
    }

    pub(crate) fn get(&self, instance_type: &str) -> Option<&Offering> {
        self.by_name.get(instance_type)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Offering> {
        self.by_name.values()
    }

    /// Each type with its price and what it offers to pods.
    pub(crate) fn describe(&self) -> Value {
        let one = |(name, one): (&String, &Offering)| json!({"name": name, "price": one.price, "allocatable": one.allocatable()});
        self.by_name.iter().map(one).collect()
    }

    /// Hosts that Karpenter launches are `single_use`.
    pub(crate) fn classes(&self, slots: u32, single_use: bool) -> Vec<MachineClass> {
        let class = |(name, one): (&String, &Offering)| MachineClass {
            resources: one.allocatable(),
            labels: single_use
                .then(|| (keys::SINGLE_USE.to_owned(), "true".to_owned()))
                .into_iter()
                .collect(),
            ..MachineClass::new(name, slots, "", "", one.price)
        };
        self.by_name.iter().map(class).collect()
    }

    /// The dollars an hour of the cheapest fractional fleet. With two resources it has at most two types.
    pub(crate) fn lower_bound(&self, [cpu, memory]: Size) -> f64 {
        let mut lowest = f64::INFINITY;
        for [c1, m1] in &self.best {
            lowest = lowest.min((cpu / c1).max(memory / m1));
            for [c2, m2] in &self.best {
                let determinant = c1 * m2 - c2 * m1;
                let (x, y) = ((cpu * m2 - memory * c2) / determinant, (memory * c1 - cpu * m1) / determinant);
                if determinant > 0.0 && x.min(y) >= 0.0 {
                    lowest = lowest.min(x + y);
                }
            }
        }
        lowest
    }
}
