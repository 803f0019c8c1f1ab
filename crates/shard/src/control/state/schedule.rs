//! When cycles ran and how long they took.

pub(crate) mod cycle_times;
pub(crate) mod phase_timer;

use std::time::Duration;

use bigfleet_types::UnixNanos;

use self::cycle_times::CycleTimes;
use self::phase_timer::Stopwatch;

/// The timing of cycles.
pub(crate) struct CycleSchedule {
    pub(crate) stopwatch: Option<Stopwatch>,
    pub(crate) last_cycle: Option<UnixNanos>,
    /// The last cycle that refreshed the hints and gauges of every cluster.
    pub(crate) last_sweep: UnixNanos,
    /// When the engine's decision changes by the passing of time alone.
    pub(crate) deadline: Option<UnixNanos>,
    /// Time spent applying Lists and Gets since the last cycle.
    pub(crate) reconcile_time: Duration,
    pub(crate) cycle_times: CycleTimes,
}

impl Default for CycleSchedule {
    fn default() -> Self {
        Self {
            stopwatch: None,
            last_cycle: None,
            last_sweep: UnixNanos(i64::MIN),
            deadline: None,
            reconcile_time: Duration::ZERO,
            cycle_times: CycleTimes::default(),
        }
    }
}
