//! Limits how often a workload is moved. The scheduler may put a pod elsewhere than planned, and each such move can
//! make another node look removable.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use crate::io::Uid;
use crate::placement::model::cluster::{Cluster, PodState};

/// A workload's evictions are forgotten when it has had none for this long.
const QUIET: Duration = Duration::from_secs(3600);
const MOVES_PER_REPLICA: u32 = 3;

/// By workload: its recent evictions, and the time of the last.
#[derive(Debug, Default)]
pub(super) struct Moves(BTreeMap<Uid, (u32, UnixNanos)>);

impl Moves {
    pub(super) fn record(&mut self, now: UnixNanos, pod: &PodState) {
        let (count, last) = self.0.entry(pod.workload().clone()).or_default();
        (*count, *last) = (count.saturating_add(1), now);
    }

    pub(super) fn expire(&mut self, now: UnixNanos) {
        self.0.retain(|_, (_, last)| now.since(*last) < QUIET);
    }

    /// Why no further node with this pod may be offered.
    pub(super) fn of_pod(&self, cluster: &Cluster, pod: &PodState) -> Option<String> {
        let (count, _) = self.0.get(pod.workload())?;
        (*count / MOVES_PER_REPLICA >= cluster.workloads.size(pod.workload())).then(|| {
            format!(
                "the workload of pod {} has had {count} evictions, so it is left alone for an hour",
                pod.display()
            )
        })
    }
}
