//! Retry delays for writes and evictions.

use std::time::Duration;

use bigfleet_net::backoff::exponential;
use bigfleet_types::chance::Rng;

/// Full jitter below 250 ms, doubling with every attempt (the first is 0) up to 10 s; never less than 10 ms.
pub(super) fn pause(attempts: u32, chance: &mut dyn Rng) -> Duration {
    let step = exponential(Duration::from_millis(250), Duration::from_secs(10), attempts);
    let millis = u64::try_from(step.as_millis()).unwrap_or(u64::MAX);
    Duration::from_millis(10 + chance.below(millis - 10))
}

/// After a conflict: 10 ms, doubling with every attempt, between half and the whole of it.
pub(super) fn after_conflict(attempts: u32, chance: &mut dyn Rng) -> Duration {
    let step = exponential(Duration::from_millis(10), Duration::from_millis(320), attempts);
    let half = u64::try_from(step.as_micros() / 2).unwrap_or(u64::MAX);
    Duration::from_micros(half + chance.below(half))
}

/// Two seconds, give or take a fifth.
pub(super) fn after_refusal(chance: &mut dyn Rng) -> Duration {
    Duration::from_millis(1_600 + chance.below(801))
}
