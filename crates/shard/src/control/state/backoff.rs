//! Exponential back-off.

use std::time::Duration;

use bigfleet_net::backoff::exponential;
use bigfleet_types::UnixNanos;

/// A wait that doubles with every failure.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Backoff {
    pub(crate) until: UnixNanos,
    pub(crate) wait: Duration,
}

impl Backoff {
    /// Waits for `first`, or twice as long as `before`, up to `last`.
    pub(crate) fn next(before: Option<Self>, now: UnixNanos, first: Duration, last: Duration) -> Self {
        let wait = before.map_or(first, |before| exponential(before.wait, last, 1));
        Self { until: now.after(wait), wait }
    }
}
