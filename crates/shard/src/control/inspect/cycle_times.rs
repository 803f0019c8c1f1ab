//! How long recent cycles took.

use std::time::Duration;

use crate::control::laps::Laps;

/// Durations that wait for the next history sample. Later ones are dropped, so a core without a sampler stays small.
const PENDING: usize = 1024;

#[derive(Debug, Default)]
pub(in crate::control) struct CycleTimes {
    /// `None` before the first measured cycle.
    pub(super) last: Option<Laps>,
    /// The own time of the cycle before the last.
    previous: Duration,
    pub(super) unsampled: Vec<Duration>,
}

impl CycleTimes {
    pub(in crate::control) fn record(&mut self, laps: Laps) {
        if self.unsampled.len() < PENDING {
            self.unsampled.push(laps.phases().map(|(_, took)| took).sum());
        }
        self.previous = self.last.replace(laps).map_or(Duration::ZERO, |laps| laps.own_time());
    }

    /// The shorter of the last two cycles, so that a single slow one delays nothing. Zero without a clock.
    pub(in crate::control) fn sustained(&self) -> Duration {
        self.last.as_ref().map_or(Duration::ZERO, Laps::own_time).min(self.previous)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::Stopwatch;
    use crate::control::laps::Lap;

    #[test]
    fn a_single_slow_cycle_is_not_sustained() {
        let mut times = CycleTimes::default();
        let sustained = [300, 200, 900, 900].map(|took| {
            let [begin, end] = [0, took].map(|ms| Box::new(move || Duration::from_millis(ms)) as Stopwatch);
            let mut laps = Laps::begin(Some(&begin), Duration::from_secs(5));
            laps.end(Lap::Phase1, Some(&end));
            times.record(laps);
            times.sustained().as_millis()
        });
        assert_eq!(sustained, [0, 200, 200, 900]);
    }
}
