//! Decides when demand leaves a provider that does not answer, and when it returns.

use std::time::Duration;

use bigfleet_types::UnixNanos;

/// Reads and lifecycle calls are timed apart, because a provider may answer Lists from a cache while its cloud is down.
#[derive(Debug, Default)]
pub(crate) struct Failover {
    /// When the first read since the last answered one was sent.
    reading_since: Option<UnixNanos>,
    /// The same for lifecycle calls.
    changing_since: Option<UnixNanos>,
    /// A lifecycle call has failed since the last review.
    change_failed: bool,
    /// The first answer since the last call without one.
    answering_since: Option<UnixNanos>,
    /// Set while demand goes to other providers.
    pub(crate) avoided_since: Option<UnixNanos>,
}

impl Failover {
    fn waiting_since(&mut self, is_change: bool) -> &mut Option<UnixNanos> {
        if is_change { &mut self.changing_since } else { &mut self.reading_since }
    }

    pub(crate) fn sent(&mut self, now: UnixNanos, is_change: bool) {
        self.waiting_since(is_change).get_or_insert(now);
    }

    pub(crate) fn answered(&mut self, now: UnixNanos, is_change: bool) {
        *self.waiting_since(is_change) = None;
        self.answering_since.get_or_insert(now);
    }

    pub(crate) fn failed(&mut self, now: UnixNanos, is_change: bool) {
        self.sent(now, is_change);
        self.answering_since = None;
        self.change_failed |= is_change;
    }

    /// Updates `avoided_since`, and returns whether that changed it. `is_blocked`: the breaker allows no call now.
    pub(crate) fn review(&mut self, now: UnixNanos, limit: Duration, is_blocked: bool) -> bool {
        let is_long = |since: Option<UnixNanos>| since.is_some_and(|since| now.since(since) >= limit);
        // Lists repeat, but a lifecycle call that failed once may simply have been the last.
        let still_fails = std::mem::take(&mut self.change_failed) || is_blocked;
        let before = self.avoided_since;
        if is_long(self.reading_since) || (is_long(self.changing_since) && still_fails) {
            self.answering_since = None;
            self.avoided_since.get_or_insert(now);
        } else if is_long(self.answering_since) {
            self.avoided_since = None;
        }
        self.avoided_since != before
    }
}
