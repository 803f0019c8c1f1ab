//! Counts the evictions and the waits of pods, by the pool of their node.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::{NanoDollars, Resources};

const LONG_WAIT: Duration = Duration::from_mins(1);
/// The relative prices of resources in the large clouds: a core costs as much as 7.5 GiB, and a GPU as 30 cores.
const BYTES_PER_CORE: f64 = 7.5 * (1_u64 << 30) as f64;
pub(crate) const CORES_PER_GPU: f64 = 30.0;

/// The hourly list price of each NodePool's hosts, where the provider knows it.
pub type NodePoolPrices = BTreeMap<String, NanoDollars>;

/// Resources as the number of cores that would cost the same.
#[must_use]
pub fn cost_weight(resources: &Resources) -> f64 {
    let one = |(name, amount): (&str, f64)| match name {
        "cpu" => amount / 1000.0,
        "memory" => amount / BYTES_PER_CORE,
        _ if name.ends_with("/gpu") => amount * CORES_PER_GPU,
        _ => 0.0,
    };
    resources.iter().map(|(name, amount)| one((name.as_str(), amount as f64))).sum()
}

/// The counters of one pool, without the pods of DaemonSets.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Activity {
    /// By anyone, including the scheduler.
    pub(crate) evictions: u64,
    pub(crate) bindings: u64,
    pub(crate) waited: Duration,
    pub(crate) long_waits: u64,
}

impl Activity {
    pub(crate) fn count_binding(&mut self, waited: Duration) {
        self.bindings += 1;
        self.waited += waited;
        self.long_waits += u64::from(waited > LONG_WAIT);
    }
}
