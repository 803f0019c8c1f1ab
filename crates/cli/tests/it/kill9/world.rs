//! The three simulated clusters, with their workloads and hosts.

use std::path::Path;

use tokio_util::sync::{CancellationToken, DropGuard};

use super::demand::Workload;
use crate::clusters::{Cluster, start_hosts};

/// Everything outside the two programs.
pub(super) struct World {
    pub(super) clusters: Vec<Cluster>,
    /// The value of `--boot-command`.
    pub(super) boot_command: String,
    _stop: DropGuard,
}

impl World {
    /// The only cluster that runs `workload`.
    pub(super) fn home(&self, workload: Workload) -> &Cluster {
        let here = |cluster: &&Cluster| Some(cluster.memory.id().as_str()) == workload.home();
        self.clusters.iter().find(here).unwrap()
    }

    /// Starts three empty clusters, whose operators retry until they connect to `shard`.
    pub(super) async fn start(folder: &Path, shard: u16, seed: u64) -> Self {
        let stop = CancellationToken::new();
        let mut clusters = Vec::new();
        for (n, name) in (0..).zip(["east", "north", "west"]) {
            let cluster = Cluster::start(name, shard, seed + n, &stop);
            for workload in Workload::of(name) {
                cluster.memory.apply_deployment(workload.deployment(0)).unwrap();
            }
            clusters.push(cluster);
        }
        let boot_command = start_hosts(folder, &clusters, seed, &stop).await;
        Self { clusters, boot_command, _stop: stop.drop_guard() }
    }
}
