//! Limits how often a workload is moved. The scheduler may put a pod elsewhere than planned, and each such move can
//! make another node look removable.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use crate::io::Uid;
use crate::placement::model::cluster::{Cluster, PodState};

/// A workload's evictions are forgotten when it has had none for this long.
const QUIET: Duration = Duration::from_secs(3600);
/// Moves are counted in millionths of the workload, because its size may change between them.
const WHOLE: u32 = 1_000_000;
const LIMIT: u32 = 3 * WHOLE;

/// By workload: its recent moves, and the time of the last.
#[derive(Debug, Default)]
pub(super) struct Moves(BTreeMap<Uid, (u32, UnixNanos)>);

impl Moves {
    pub(super) fn record(&mut self, now: UnixNanos, cluster: &Cluster, pod: &PodState) {
        let share = WHOLE.div_ceil(cluster.workloads.size(pod.workload()).max(1));
        let (moved, last) = self.0.entry(pod.workload().clone()).or_default();
        (*moved, *last) = (moved.saturating_add(share), now);
    }

    pub(super) fn expire(&mut self, now: UnixNanos) {
        self.0.retain(|_, (_, last)| now.since(*last) < QUIET);
    }

    /// Why no further node with this pod may be offered.
    pub(super) fn of_pod(&self, pod: &PodState) -> Option<String> {
        self.0.get(pod.workload()).filter(|(moved, _)| *moved >= LIMIT)?;
        Some(format!(
            "the workload of pod {} has been moved three times, so it is left alone for an hour",
            pod.display()
        ))
    }
}
