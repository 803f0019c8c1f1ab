//! Schedules roll-ups: right after the hello, at a fixed interval, and shortly after demand grows.

use std::time::Duration;

use bigfleet_types::{TokenBucket, UnixNanos};

/// The delay between the first increase in demand and the roll-up that reports it.
const DEBOUNCE: Duration = Duration::from_millis(250);
/// The burst size for early roll-ups, which are otherwise limited to one per second.
const BURST: u32 = 5;
const REFILL: Duration = Duration::from_secs(1);
/// How long to wait for the hello's acknowledgement before sending the first roll-up anyway.
const HELLO_TIMEOUT: Duration = Duration::from_secs(1);
/// The hello timeout with placement, where a slow shard must not be mistaken for one that needs plain
/// roll-ups.
const PLACEMENT_HELLO_TIMEOUT: Duration = Duration::from_secs(60);

/// Why a roll-up is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Due {
    /// The session is new.
    First,
    /// The period has passed.
    Tick,
    /// Demand grew.
    Growth,
}

/// The roll-up schedule of one session.
#[derive(Debug)]
pub(super) struct Cadence {
    interval: Duration,
    /// When the first roll-up is due, or `None` once it has been sent.
    first: Option<UnixNanos>,
    tick: UnixNanos,
    growth: Option<UnixNanos>,
    early_rollups: TokenBucket,
}

impl Cadence {
    pub(super) fn new(connected: UnixNanos, interval: Duration, placement: bool) -> Self {
        let first = connected.after(if placement { PLACEMENT_HELLO_TIMEOUT } else { HELLO_TIMEOUT });
        Self {
            interval,
            first: Some(first),
            tick: connected,
            growth: None,
            early_rollups: TokenBucket::new(REFILL, BURST),
        }
    }

    /// Makes the first roll-up due, because the shard acknowledged the hello.
    pub(super) fn hello(&mut self, now: UnixNanos) {
        if self.first.is_some() {
            self.first = Some(now);
        }
    }

    /// Schedules an early roll-up, because demand grew.
    pub(super) fn grew(&mut self, now: UnixNanos) {
        let at = now.after(self.early_rollups.wait(now, 0).max(DEBOUNCE));
        self.growth.get_or_insert(at);
    }

    /// Returns why a roll-up is due, if one is. The caller must then send it and call `record_sent`.
    pub(super) fn due(&self, now: UnixNanos) -> Option<Due> {
        match self.first {
            Some(at) => (at <= now).then_some(Due::First),
            None if self.tick <= now => Some(Due::Tick),
            None => self.growth.filter(|at| *at <= now).map(|_| Due::Growth),
        }
    }

    /// Records that a roll-up was sent. It covers all growth so far, and missed ticks are skipped.
    pub(super) fn record_sent(&mut self, now: UnixNanos, due: Due) {
        self.growth = None;
        match due {
            Due::First => {
                self.first = None;
                self.tick = now.after(self.interval);
            }
            Due::Tick => {
                let late = nanos(now.since(self.tick));
                let interval = nanos(self.interval).max(1);
                self.tick = UnixNanos(self.tick.0.saturating_add(interval * (late / interval + 1)));
            }
            Due::Growth => self.early_rollups.take(now),
        }
    }

    /// When the next roll-up is due.
    pub(super) fn next_wake(&self) -> UnixNanos {
        self.first.unwrap_or_else(|| self.growth.map_or(self.tick, |at| at.min(self.tick)))
    }
}

fn nanos(duration: Duration) -> i64 {
    i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX)
}
