//! The command lines of the two programs that are killed.

use std::net::SocketAddr;

use bigfleet_harness::Invocation;

use super::demand::Workload;
use super::world::World;
use crate::process::Folder;

/// The number of contested machines. `Urgent` needs one more at every kill point, and a kill may fail some.
pub(super) fn contested(points: u64) -> u64 {
    8 + 2 * points
}

/// A catalogue with enough machines for `points` kills, each of which may fail the machines that are
/// Configuring.
fn catalogue(points: u64) -> String {
    let class = |workload: Workload, count, idle, capacity, price, chance| {
        format!(
            "- {{name: {}, count: {count}, idle: {idle}, instance_type: {}, zones: [a, b], capacity_type: {capacity}, \
             price_per_hour: {price}, interruption_probability: {chance}, resources: {{cpu: '4'}}}}\n",
            workload.name(),
            workload.instance_type(),
        )
    };
    class(Workload::Moving, 40 + 8 * points, true, "bare-metal", 0.0, 0.0)
        + &class(Workload::Growing, 60 + 12 * points, false, "on-demand", 1.0, 0.05)
        + &class(Workload::Bursting, 40 + 6 * points, false, "spot", 0.3, 0.2)
        + &class(Workload::Yielding, contested(points), true, "bare-metal", 0.0, 0.0)
}

pub(super) fn provider(folder: &Folder, address: SocketAddr, points: u64, world: &World) -> Invocation {
    let provider = folder.fakecloud(address, &catalogue(points));
    provider.flag("create-latency", "2s").flag("boot-command", &world.boot_command)
}

pub(super) fn shard(address: SocketAddr, provider: SocketAddr) -> Invocation {
    Invocation::shard("shard", address).unwrap().flag("provider-addr", provider).with([
        "--reclaim-after=1s",
        "--reclaim-cap-fraction=0",
        "--cycle-interval=1s",
    ])
}
