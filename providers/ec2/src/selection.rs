//! Ranks instance types, so that a limited number of them still fits pods of every shape.

use std::collections::BTreeMap;

use crate::instance_type::{GPU_MEMORY, InstanceType, LOCAL_NVME};
use crate::prices::Prices;

/// For each type, the number of cheaper ones with its exact shape, and then the number of cheaper ones with that same
/// rank and a similar shape. In this order every similar shape gets a type, then every exact one, and then a second.
///
/// On-demand prices decide, because spot prices would change the selection, and so the slots, every few minutes.
pub(crate) fn ranks<'a>(types: &[&'a InstanceType], prices: &Prices) -> BTreeMap<&'a str, (usize, usize)> {
    let price = |it: &InstanceType| prices.on_demand(&it.name).unwrap_or(f64::INFINITY);
    let mut by_price = types.to_vec();
    by_price.sort_by(|a, b| price(a).total_cmp(&price(b)));
    let (mut exact, mut similar, mut ranks) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    for it in by_price {
        // Pools often exclude burstable types, so these must not displace others.
        let is_burstable = it.name.starts_with('t') && it.devices.is_empty();
        // Rounded, because older families have a little less than 2, 4 or 8 GiB for each vCPU.
        let memory = (it.memory_mib * 3 / 2 / it.vcpus).checked_ilog2();
        let kind = (it.arch, is_burstable, memory, it.devices.keys().next());
        let details = (&it.devices, it.labels.get(GPU_MEMORY), it.labels.contains_key(LOCAL_NVME));
        let rank = take(exact.entry((kind, it.vcpus, details)).or_default());
        let among_similar = take(similar.entry((kind, it.vcpus.next_power_of_two(), rank)).or_default());
        ranks.insert(it.name.as_str(), (rank, among_similar));
    }
    ranks
}

fn take(counter: &mut usize) -> usize {
    std::mem::replace(counter, *counter + 1)
}
