//! The settings of a run, including its delays and faults.

use std::time::Duration;

use bigfleet_shard::control::Config;

/// How a run behaves. Everything random follows from `seed`.
#[derive(Debug, Clone, PartialEq)]
pub struct Knobs {
    /// The seed for lost and duplicated roll-ups, extra transition times, arrival times and the shard's own
    /// randomness.
    pub seed: u64,
    /// The seed for the order of simultaneous events. No decision may depend on it.
    pub order: u64,
    /// Whether evicted pods are recreated.
    pub managed: bool,
    /// Which pods have a CapacityRequest.
    pub requests: Requests,
    /// How requests become rows.
    pub through: Through,
    /// The number of cycles that a machine is Creating. If 0, the acknowledgement already reports it Idle.
    pub creating: u32,
    /// The same for Configuring.
    pub configuring: u32,
    /// The same for Draining.
    pub draining: u32,
    /// The same for Deleting.
    pub deleting: u32,
    /// The maximum number of cycles that is randomly added to each non-zero transition time.
    pub drawn_out: u32,
    /// The number of cycles by which List results lag. Get results are always current.
    pub list_lag: usize,
    /// The percentage of roll-ups that are lost. A cluster never loses two in a row.
    pub lost_rollups: u64,
    /// The percentage of roll-ups that arrive twice.
    pub doubled_rollups: u64,
    /// Whether rows get random arrival times, derived from `seed`, so that ties are broken in another order.
    pub drawn_arrivals: bool,
    /// The interval in cycles at which the decision is compared with that of a freshly loaded engine; 0
    /// disables this.
    ///
    /// Requires `drawn_arrivals`, because arrival times are not reloaded, and a reclaim delay of zero.
    pub audit_every: u32,
    /// The shard's settings. The cycle interval and minimum gap are overridden with [`STEP`].
    pub shard: Config,
}

/// The time from one cycle to the next.
pub const STEP: Duration = Duration::from_secs(10);

/// Which pods have a CapacityRequest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Requests {
    /// Every pod, for its whole lifetime, as in BigFleet.
    PerPod,
    /// Only pending pods. This is an incorrect design, included for comparison.
    PendingOnly,
}

/// How requests become rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Through {
    /// One CapacityRequest per pod goes through the operator's aggregation and the shard's validation.
    Operator,
    /// The operator's row for one pod is multiplied. This gives the same rows with only one request per
    /// workload.
    Multiplied,
}

impl Default for Knobs {
    /// No delays or faults: transitions complete immediately, and every message arrives once.
    fn default() -> Self {
        Self {
            seed: 0x00C0_FFEE,
            order: 0,
            managed: true,
            requests: Requests::PerPod,
            through: Through::Operator,
            creating: 0,
            configuring: 0,
            draining: 0,
            deleting: 0,
            drawn_out: 0,
            list_lag: 0,
            lost_rollups: 0,
            doubled_rollups: 0,
            drawn_arrivals: false,
            audit_every: 0,
            shard: Config::bare(),
        }
    }
}

impl Knobs {
    /// Sets the duration of all four transitions, in cycles.
    #[must_use]
    pub fn dwelling(mut self, cycles: u32) -> Self {
        (self.creating, self.configuring) = (cycles, cycles);
        (self.draining, self.deleting) = (cycles, cycles);
        self
    }

    /// Returns the maximum number of cycles until the shard sees a change.
    #[must_use]
    pub fn slowest(&self) -> u32 {
        let dwell = self.creating.max(self.configuring).max(self.draining).max(self.deleting);
        let drawn_out = if dwell > 0 { self.drawn_out } else { 0 };
        let lag = u32::try_from(self.list_lag).unwrap_or(u32::MAX);
        let lost = u32::from(self.lost_rollups > 0);
        dwell.saturating_add(drawn_out).saturating_add(lag).saturating_add(lost)
    }

    pub(super) fn config(&self) -> Config {
        Config {
            cycle_interval: STEP,
            cycle_min_gap: STEP,
            // Start every action in the cycle that decides it.
            execute_concurrency: u32::MAX,
            ..self.shard.clone()
        }
    }
}
