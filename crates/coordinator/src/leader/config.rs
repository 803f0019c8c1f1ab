//! The leader's timers.

use std::time::Duration;

/// The timers of the rebalancer and of shard liveness. The defaults suit a report every 10 s.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Config {
    /// Time between two passes of the rebalancer; zero turns it off.
    pub rebalance_interval: Duration,
    /// After a move, how long the same two shards move nothing of the same pool, in either direction.
    pub cooldown: Duration,
    /// How long a new leader waits for reports before its first move.
    pub grace: Duration,
    /// How long a shortfall must have been reported to cause a move.
    pub min_age: Duration,
    /// How long a shortfall must have been reported to cause a drain.
    pub drain_age: Duration,
    /// Silence after which a shard is neither donor nor recipient.
    pub suspect_after: Duration,
    /// Silence after which a shard counts as dead.
    pub dead_after: Duration,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            rebalance_interval: Duration::from_secs(30),
            cooldown: Duration::from_secs(300),
            grace: Duration::from_secs(60),
            min_age: Duration::from_secs(30),
            drain_age: Duration::from_secs(120),
            suspect_after: Duration::from_secs(30),
            dead_after: Duration::from_secs(600),
        }
    }
}
