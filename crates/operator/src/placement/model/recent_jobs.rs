//! What the past Jobs of a node show about the next one. CronJobs are not watched.

use std::time::Duration;

use bigfleet_types::{Resources, UnixNanos};

/// A node on which a Job ran this recently is likely to get the next one.
pub(crate) const RECENT: Duration = Duration::from_secs(600);
/// A removable node gets the candidate taint after one run. After this many, the taint has not sent the Jobs elsewhere.
const RECURRING_RUNS: u8 = 3;

/// The pods of one node that run to completion.
#[derive(Debug, Default, Clone)]
pub(crate) struct RecentJobs {
    /// When one was last added, removed or changed.
    pub(crate) changed: Option<UnixNanos>,
    /// How often one has started while no other ran, since the node's other pods last changed.
    runs: u8,
    /// The requests of the pod that started the last run.
    size: Resources,
}

impl RecentJobs {
    pub(super) fn restart_count(&mut self) {
        self.runs = 0;
    }

    pub(super) fn start_run(&mut self, now: UnixNanos, size: &Resources) {
        self.runs = if self.is_any(now) { self.runs.saturating_add(1) } else { 1 };
        self.size = size.clone();
    }

    /// Whether a Job has started or ended recently.
    pub(crate) fn is_any(&self, now: UnixNanos) -> bool {
        self.changed.is_some_and(|at| now.since(at) < RECENT)
    }

    /// The requests of a Job that keeps returning to the node.
    pub(crate) fn recurring(&self, now: UnixNanos) -> Option<&Resources> {
        (self.runs >= RECURRING_RUNS && self.is_any(now)).then_some(&self.size)
    }
}
