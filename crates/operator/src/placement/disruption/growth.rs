//! Estimates how much more CPU a steadily growing cluster will soon request. Emptying a node that is bought again
//! minutes later evicts pods and saves nothing.

use std::collections::VecDeque;
use std::time::Duration;

use bigfleet_types::UnixNanos;

const SAMPLE_EVERY: Duration = Duration::from_secs(60);
/// Requests must have risen in each of the last two periods, so that a single scale-up is no trend.
const PERIOD: Duration = Duration::from_mins(15);

/// The millicores that bound pods requested, oldest first.
#[derive(Debug, Default)]
pub(super) struct Growth(VecDeque<(UnixNanos, i64)>);

impl Growth {
    pub(super) fn record(&mut self, now: UnixNanos, requested: impl FnOnce() -> i64) {
        // The clock may have been set back.
        self.0.retain(|(at, _)| *at <= now);
        if self.0.back().is_none_or(|(at, _)| now.since(*at) >= SAMPLE_EVERY) {
            self.0.push_back((now, requested()));
        }
        while self.0.get(1).is_some_and(|(at, _)| now.since(*at) >= 2 * PERIOD) {
            self.0.pop_front();
        }
    }

    /// The millicores that are expected to be added in the next period.
    pub(super) fn expected(&self, now: UnixNanos) -> i64 {
        let before = |periods: u32| self.0.iter().rfind(|(at, _)| now.since(*at) >= periods * PERIOD);
        let [Some((_, last)), Some((_, middle)), Some((_, first))] = [0, 1, 2].map(before) else { return 0 };
        (last - middle).min(middle - first).max(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The growth that is expected after an hour in which the requests were this function of the minute.
    fn after(requested: fn(i64) -> i64) -> i64 {
        let (mut growth, time) = (Growth::default(), |minute| UnixNanos(minute * 60_000_000_000));
        (0..=60).for_each(|minute| growth.record(time(minute), || requested(minute)));
        assert_eq!(growth.0.len(), 31);
        growth.expected(time(60))
    }

    #[test]
    fn only_a_rise_that_continues_is_a_trend() {
        assert_eq!(after(|minute| 100 * minute), 1500);
        assert_eq!(after(|minute| if minute < 50 { 0 } else { 9000 }), 0);
        assert_eq!(after(|minute| 100 * minute.min(45)), 0);
        assert_eq!(after(|minute| 100 * (minute % 60)), 0);
    }
}
