//! Capped exponential back-off with jitter. The caller supplies the randomness, so simulations are reproducible.

use std::time::Duration;

/// The delay before retry number `attempt`, counted from 0 and without jitter: `first * 2^attempt`, at most `cap`.
#[must_use]
pub fn exponential(first: Duration, cap: Duration, attempt: u32) -> Duration {
    // 1 ns doubled 96 times exceeds any `Duration`.
    (0..attempt.min(96)).fold(first, |delay, _| delay.saturating_mul(2)).min(cap)
}

/// Retry delays whose step doubles up to a cap. Each delay is chosen randomly from the upper half of its
/// step.
#[derive(Debug, Clone)]
pub struct Backoff {
    first: Duration,
    cap: Duration,
    attempt: u32,
}

impl Backoff {
    /// Steps `first`, `2 * first`, ... up to `cap`. A `first` above `cap` counts as `cap`.
    #[must_use]
    pub fn new(first: Duration, cap: Duration) -> Self {
        Self { first, cap, attempt: 0 }
    }

    /// Returns the next delay and doubles the step. `chance` is 64 random bits, which select the delay
    /// uniformly from `[step/2, step]`.
    pub fn next_delay(&mut self, chance: u64) -> Duration {
        let step = exponential(self.first, self.cap, self.attempt);
        self.attempt = self.attempt.saturating_add(1);
        let half = step / 2;
        let span = u64::try_from((step - half).as_nanos()).unwrap_or(u64::MAX);
        // Multiply-and-shift maps 64 random bits onto 0..=span with negligible bias.
        let part = (u128::from(chance) * (u128::from(span) + 1)) >> 64;
        half + Duration::from_nanos(u64::try_from(part).unwrap_or(span))
    }

    /// As [`Self::next_delay`], with randomness from the operating system. Returns the full step if none is
    /// available.
    pub fn next_delay_os(&mut self) -> Duration {
        self.next_delay(crate::ids::random_u64().unwrap_or(u64::MAX))
    }

    /// Returns to the first step. Call it after a successful attempt.
    pub fn reset(&mut self) {
        self.attempt = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn steps_double_to_the_cap_and_reset() {
        let mut b = Backoff::new(100 * MS, 1000 * MS);
        let tops: Vec<_> = (0..6).map(|_| b.next_delay(u64::MAX)).collect();
        assert_eq!(tops, [100, 200, 400, 800, 1000, 1000].map(|n| n * MS));
        b.reset();
        assert_eq!(b.next_delay(u64::MAX), 100 * MS);
    }

    #[test]
    fn exponential_doubles_and_stays_at_the_cap_for_any_attempt() {
        let delays = [0, 1, 3, 4, u32::MAX].map(|attempt| exponential(100 * MS, 1000 * MS, attempt));
        assert_eq!(delays, [100, 200, 800, 1000, 1000].map(|n| n * MS));
        assert_eq!(exponential(Duration::from_nanos(1), Duration::MAX, u32::MAX), Duration::MAX);
    }

    #[test]
    fn jitter_covers_exactly_the_upper_half() {
        for (chance, want) in [(0, 50), (u64::MAX / 2, 75), (u64::MAX, 100)] {
            let got = Backoff::new(100 * MS, 1000 * MS).next_delay(chance);
            assert!(got.abs_diff(want * MS) <= Duration::from_nanos(1), "{chance}: {got:?}");
        }
    }

    #[test]
    fn extremes_do_not_overflow() {
        let mut b = Backoff::new(Duration::MAX, Duration::MAX);
        assert!(b.next_delay(u64::MAX) >= Duration::MAX / 2);
        assert_eq!(Backoff::new(Duration::ZERO, Duration::ZERO).next_delay(7), Duration::ZERO);
        assert_eq!(Backoff::new(10 * MS, 2 * MS).next_delay(u64::MAX), 2 * MS);
    }

    #[test]
    fn delays_with_os_randomness_stay_in_their_step() {
        let mut b = Backoff::new(8 * MS, 8 * MS);
        for _ in 0..50 {
            let d = b.next_delay_os();
            assert!((4 * MS..=8 * MS).contains(&d), "{d:?}");
        }
    }
}
