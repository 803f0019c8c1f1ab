//! `cargo xtask bench coordinator`: three real `bigfleet coordinator` processes.
//!
//! * [`failover`]: leaders are killed under continuous writes.
//! * [`scale`]: simulated shards report while their domains are assigned.
//! * [`figures`]: the results beside their targets.

pub mod failover;
pub mod figures;
mod group;
pub mod scale;
mod shard;

use std::path::PathBuf;
use std::time::Duration;

/// The executable under test and its timeouts.
#[derive(Debug, Clone)]
pub struct Setup {
    /// The `bigfleet` executable.
    pub exe: PathBuf,
    /// The replicas' `--election-timeout`: the upper bound of the randomized timeout.
    pub election_timeout: Duration,
    /// How long a start, a call or a recovery may take before it counts as stuck.
    pub limit: Duration,
}
