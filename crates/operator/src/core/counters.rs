//! The core's counters and gauges, which the I/O layer exports as metrics.

use std::collections::BTreeMap;

/// Counters since start-up, and a few gauges. A labelled counter is a map from label value to count.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Counters {
    /// Roll-ups handed to the session.
    pub rollups: u64,
    /// Roll-ups that were too large to send.
    pub rollups_too_large: u64,
    /// Roll-ups that the shard refused.
    pub rollups_rejected: u64,
    /// Gauge: encoded bytes of the last roll-up that was built.
    pub rollup_bytes: u64,
    /// Gauge: needs in the last roll-up that was built.
    pub rollup_needs: u64,
    /// Gauge: when the shard last confirmed a roll-up, Unix nanoseconds; 0 before the first.
    pub rollup_confirmed_unix_nanos: i64,
    /// Gauge: requests that contribute to the demand.
    pub requests: u64,
    /// Gauge: contributing requests that are not yet acknowledged.
    pub requests_pending: u64,
    /// Gauge: acknowledgement writes that are queued or in flight.
    pub ack_queue: u64,
    /// Requests acknowledged.
    pub acknowledged: u64,
    /// Skipped requests, by reason. A request is counted again only when its reason changes.
    pub requests_skipped: BTreeMap<&'static str, u64>,
    /// Amounts that were capped at the protocol's maximum.
    pub amounts_saturated: u64,
    /// Gauge: `DaemonSet` overhead on managed nodes in percent, by resource. Empty if the feature is
    /// disabled.
    pub daemonset_overhead: BTreeMap<&'static str, u64>,
    /// Bootstrap requests, by result.
    pub bootstrap: BTreeMap<&'static str, u64>,
    /// Entries of reclaim instructions that were not acted on, by reason.
    pub reclaim_unresolved: BTreeMap<&'static str, u64>,
    /// Gauge: drains in progress.
    pub drains_active: u64,
    /// Drains that ended, by result.
    pub drain_results: BTreeMap<&'static str, u64>,
    /// Eviction requests, by result.
    pub evictions: BTreeMap<&'static str, u64>,
    /// Times that several nodes matched one machine.
    pub identity_conflicts: u64,
    /// Writes of UpcomingNodes and AvailableCapacities, by outcome.
    pub read_back_writes: BTreeMap<&'static str, u64>,
    /// Node state updates that left the `UpcomingNode` unchanged.
    pub upcoming_unchanged: u64,
    /// Frames from the shard that were ignored, by reason.
    pub frames_ignored: BTreeMap<&'static str, u64>,
    /// Invalid quantities that were dropped from frames.
    pub quantities_dropped: u64,
    /// Sessions that were ended because the shard stopped answering.
    pub sessions_dropped: u64,
}

/// Adds one to a labelled counter.
pub(crate) fn bump(counter: &mut BTreeMap<&'static str, u64>, label: &'static str) {
    *counter.entry(label).or_default() += 1;
}
