//! The token bucket behind every rate limit. It reads no clock, so cores and shells share it.

use std::time::Duration;

use crate::UnixNanos;

/// A token bucket, which starts full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TokenBucket {
    interval: Duration,
    burst: u32,
    full_at: UnixNanos,
}

impl TokenBucket {
    /// Holds `burst` tokens, or one if that is 0, and gains one in each `interval`.
    #[must_use]
    pub fn new(interval: Duration, burst: u32) -> Self {
        Self { interval, burst: burst.max(1), full_at: UnixNanos(i64::MIN) }
    }

    /// How long it takes until a token is available while `reserve` others stay. The last token cannot be reserved.
    #[must_use]
    pub fn wait(&self, now: UnixNanos, reserve: u32) -> Duration {
        let may_miss = (self.burst - 1).saturating_sub(reserve);
        self.full_at.since(now).saturating_sub(self.interval.saturating_mul(may_miss))
    }

    /// Takes a token. If there is none, later callers wait longer.
    pub fn take(&mut self, now: UnixNanos) {
        self.full_at = self.full_at.max(now).after(self.interval);
    }

    /// Takes a token if there is one, and returns whether there was.
    pub fn try_take(&mut self, now: UnixNanos) -> bool {
        let is_available = self.wait(now, 0).is_zero();
        if is_available {
            self.take(now);
        }
        is_available
    }

    /// Whether it is like a new one.
    #[must_use]
    pub fn is_full(&self, now: UnixNanos) -> bool {
        self.full_at <= now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_passes_at_once_and_then_the_rate() {
        let mut bucket = TokenBucket::new(Duration::from_millis(200), 5);
        let at = |ms| UnixNanos(0).after(Duration::from_millis(ms));
        assert_eq!(bucket.wait(at(0), 99), Duration::ZERO);
        assert_eq!((0..10).filter(|_| bucket.try_take(at(0))).count(), 5);
        assert_eq!([0, 2].map(|reserve| bucket.wait(at(50), reserve).as_millis()), [150, 550]);
        assert_eq!((0..=1000).filter(|ms| bucket.try_take(at(*ms))).count(), 5);
        assert!(!bucket.is_full(at(1999)) && bucket.is_full(at(2000)));
    }
}
