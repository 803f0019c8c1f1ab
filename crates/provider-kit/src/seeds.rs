//! Initial machines for simulated back ends.

use std::collections::BTreeMap;

use bigfleet_types::CapacityType;

use crate::instance::Instance;

/// The most machines that a simulated back end starts with: ten times those of the largest measured shard.
pub const MAX_MACHINES: u64 = 5_000_000;

/// Instance type, capacity type, price in dollars per hour, and hourly interruption probability.
const KINDS: [(&str, CapacityType, f64, f64); 2] =
    [("m6i.large", CapacityType::OnDemand, 0.096, 0.01), ("c7g.xlarge", CapacityType::Spot, 0.058, 0.12)];
const ZONES: [&str; 2] = ["zone-a", "zone-b"];

/// Returns `count` slots named `<prefix>-0`, `<prefix>-1` and so on, split evenly over an on-demand and a spot type
/// in two zones.
///
/// `resources` (1 CPU, 2 GiB) is deliberately smaller than `allocatable`, to expose callers that pack pods by the
/// wrong field.
#[must_use]
pub fn quarters(prefix: &str, count: u64) -> Vec<Instance> {
    iter_quarters(prefix, count).collect()
}

/// Like [`quarters`], as an iterator.
pub(crate) fn iter_quarters(prefix: &str, count: u64) -> impl Iterator<Item = Instance> + '_ {
    let kinds = KINDS.into_iter().flat_map(|kind| ZONES.map(|zone| (kind, zone))).cycle();
    (0..count).zip(kinds).map(move |(n, (kind, zone))| slot(format!("{prefix}-{n}"), kind, zone))
}

/// Like [`quarters`], but the machines are bare metal and cost nothing.
#[must_use]
pub fn bare_metal(prefix: &str, count: u64) -> Vec<Instance> {
    let owned = |mut instance: Instance| {
        instance.capacity_type = CapacityType::BareMetal;
        instance.price_per_hour = 0.0;
        instance.interruption_probability = 0.0;
        instance
    };
    quarters(prefix, count).into_iter().map(owned).collect()
}

fn slot(id: String, kind: (&str, CapacityType, f64, f64), zone: &str) -> Instance {
    let (instance_type, capacity_type, price_per_hour, interruption_probability) = kind;
    let amounts = |cpu: &str, memory: &str| {
        BTreeMap::from([("cpu".to_owned(), cpu.to_owned()), ("memory".to_owned(), memory.to_owned())])
    };
    Instance {
        id,
        host: None,
        instance_type: instance_type.to_owned(),
        zone: zone.to_owned(),
        capacity_type,
        price_per_hour,
        interruption_probability,
        resources: amounts("1", "2Gi"),
        allocatable: amounts("4", "8Gi"),
        labels: BTreeMap::new(),
    }
}
