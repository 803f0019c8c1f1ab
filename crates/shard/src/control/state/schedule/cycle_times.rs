//! How long recent cycles took.

use std::time::Duration;

use crate::control::state::schedule::phase_timer::PhaseTimer;

/// Durations that wait for the next history sample. Later ones are dropped, so a core without a sampler stays
/// small.
const PENDING: usize = 1024;

#[derive(Debug, Default)]
pub(crate) struct CycleTimes {
    /// `None` before the first measured cycle.
    pub(crate) last: Option<PhaseTimer>,
    /// The duration of the cycle before the last, without its reconcile phase.
    previous: Duration,
    pub(crate) unsampled: Vec<Duration>,
}

impl CycleTimes {
    pub(crate) fn record(&mut self, timer: PhaseTimer) {
        if self.unsampled.len() < PENDING {
            self.unsampled.push(timer.phases().map(|(_, took)| took).sum());
        }
        self.previous = self.last.replace(timer).map_or(Duration::ZERO, |timer| timer.own_time());
    }

    /// The shorter of the last two cycles, so that a single slow one delays nothing. Zero without a clock.
    pub(crate) fn sustained(&self) -> Duration {
        self.last.as_ref().map_or(Duration::ZERO, PhaseTimer::own_time).min(self.previous)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::state::schedule::phase_timer::{CyclePhase, Stopwatch};

    #[test]
    fn a_single_slow_cycle_is_not_sustained() {
        let mut times = CycleTimes::default();
        let sustained = [300, 200, 900, 900].map(|took| {
            let [begin, end] = [0, took].map(|ms| Box::new(move || Duration::from_millis(ms)) as Stopwatch);
            let mut timer = PhaseTimer::begin(Some(&begin), Duration::from_secs(5));
            timer.end(CyclePhase::Phase1, Some(&end));
            times.record(timer);
            times.sustained().as_millis()
        });
        assert_eq!(sustained, [0, 200, 200, 900]);
    }
}
