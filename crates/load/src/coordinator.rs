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

/// What is measured.
#[derive(Debug, Clone)]
pub struct Setup {
    /// The `bigfleet` executable.
    pub exe: PathBuf,
    /// The replicas' `--election-timeout`, which is their longest.
    pub election_timeout: Duration,
    /// How long a start, a call or a recovery may take before it counts as stuck.
    pub limit: Duration,
}
