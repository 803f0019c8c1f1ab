//! How long recent cycles took.

use std::time::Duration;

use crate::control::laps::Laps;

/// Durations that wait for the next history sample. Later ones are dropped, so a core without a sampler stays small.
const PENDING: usize = 1024;

#[derive(Debug, Default)]
pub(in crate::control) struct CycleTimes {
    /// `None` before the first measured cycle.
    pub(super) last: Option<Laps>,
    pub(super) unsampled: Vec<Duration>,
}

impl CycleTimes {
    pub(in crate::control) fn record(&mut self, laps: Laps) {
        if self.unsampled.len() < PENDING {
            self.unsampled.push(laps.phases().map(|(_, took)| took).sum());
        }
        self.last = Some(laps);
    }
}
