//! A token bucket that limits the rate of calls.

use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// Allows `rate` calls per second, with a burst of one second's worth (at least one call).
#[derive(Debug)]
pub(super) struct Throttle {
    rate: f64,
    level: Mutex<(f64, Instant)>,
}

impl Throttle {
    /// Returns `None` for a rate of 0, which means no limit.
    pub(super) fn new(rate: f64, now: Instant) -> Option<Self> {
        (rate > 0.0).then(|| Self { rate, level: Mutex::new((rate.max(1.0), now)) })
    }

    /// Takes a token at `now`, and returns whether one was available.
    pub(super) fn passes(&self, now: Instant) -> bool {
        let mut level = self.level.lock().unwrap_or_else(PoisonError::into_inner);
        let filled = level.0 + now.saturating_duration_since(level.1).as_secs_f64() * self.rate;
        let filled = filled.min(self.rate.max(1.0));
        let passes = filled >= 1.0;
        *level = (if passes { filled - 1.0 } else { filled }, now);
        passes
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_throttle_lets_its_rate_through() {
        let start = Instant::now();
        let throttle = Throttle::new(5.0, start).unwrap();
        let at = |ms| start + Duration::from_millis(ms);
        assert_eq!((0..10).filter(|_| throttle.passes(at(0))).count(), 5, "a second's worth at once");
        assert!(!throttle.passes(at(100)) && throttle.passes(at(200)));
        let passed = (201..1201).filter(|ms| throttle.passes(at(*ms))).count();
        assert_eq!(passed, 5);
        assert!(Throttle::new(0.0, start).is_none());
    }
}
