//! Retry delays for writes and evictions.

use std::time::Duration;

use bigfleet_net::backoff::exponential;
use bigfleet_types::chance::Rng;

/// The delay after a cordon or an eviction has failed, unless it was refused.
pub(crate) const FAILURE_PAUSE: Duration = Duration::from_secs(5);

/// Exponential back-off with full jitter. The limit starts at 250 ms for attempt 0 and doubles up to 10 s.
/// The delay is at least 10 ms.
pub(crate) fn pause(attempts: u32, chance: &mut dyn Rng) -> Duration {
    let step = exponential(Duration::from_millis(250), Duration::from_secs(10), attempts);
    let millis = u64::try_from(step.as_millis()).unwrap_or(u64::MAX);
    Duration::from_millis(10 + chance.below(millis - 10))
}

/// The delay after a conflict: 50 to 100% of a limit that starts at 10 ms and doubles up to 320 ms.
pub(crate) fn after_conflict(attempts: u32, chance: &mut dyn Rng) -> Duration {
    let step = exponential(Duration::from_millis(10), Duration::from_millis(320), attempts);
    let half = u64::try_from(step.as_micros() / 2).unwrap_or(u64::MAX);
    Duration::from_micros(half + chance.below(half))
}

/// The delay after a refused eviction: 2 s with 20% jitter.
pub(crate) fn after_refusal(chance: &mut dyn Rng) -> Duration {
    Duration::from_millis(1_600 + chance.below(801))
}
