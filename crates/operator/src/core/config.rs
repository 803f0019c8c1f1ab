//! The settings of the operator's core.

use std::time::Duration;

use bigfleet_types::ClusterId;

use super::bootstrap;
use crate::placement;

/// The core's configuration. [`Config::new`] gives the defaults.
#[derive(Debug, Clone)]
pub struct Config {
    /// The cluster that this operator serves.
    pub cluster: ClusterId,
    /// The interval between periodic roll-ups.
    pub rollup_interval: Duration,
    /// Whether an increase in demand triggers an early roll-up.
    pub rollup_on_increase: bool,
    /// The largest roll-up that is sent, in encoded bytes.
    pub max_rollup_bytes: usize,
    /// The maximum number of concurrent writes that acknowledge requests.
    pub ack_concurrency: usize,
    /// Whether pods that remain at a drain's deadline are force-deleted.
    pub force_delete_at_deadline: bool,
    /// Whether a released machine's Node object is deleted. One that holds stuck pods is deleted in any case, once
    /// its host has stopped.
    pub delete_node_on_release: bool,
    /// Whether CPU and memory sums are raised by the `DaemonSet` overhead on managed nodes. If so, no roll-up
    /// is sent until the `DaemonSet`s have been read.
    pub daemonset_overhead: bool,
    /// The rate limit for bootstrap requests.
    pub bootstrap_limit: bootstrap::Limit,
    /// Seeds the jitter of retries.
    pub seed: u64,
    /// With it, roll-ups carry units and node reports for shards that understand them, and none is sent before
    /// [`placement::Observation::Synced`]. `None` is aggregate mode.
    pub placement: Option<placement::Config>,
}

impl Config {
    /// The defaults for one cluster, in aggregate mode.
    #[must_use]
    pub fn new(cluster: ClusterId) -> Self {
        Self {
            cluster,
            rollup_interval: Duration::from_secs(10),
            rollup_on_increase: true,
            max_rollup_bytes: 64 << 20,
            ack_concurrency: 16,
            force_delete_at_deadline: false,
            delete_node_on_release: true,
            daemonset_overhead: false,
            bootstrap_limit: bootstrap::Limit::default(),
            seed: 0,
            placement: None,
        }
    }
}
