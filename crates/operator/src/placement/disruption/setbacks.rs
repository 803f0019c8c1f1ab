//! Workloads that an eviction has harmed. None of their pods is evicted again, from any node, until they recover.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::UnixNanos;
use serde::{Deserialize, Serialize};

use crate::placement::model::cluster::{Cluster, PodState};
use crate::placement::model::workloads::serves;

/// How long a setback lasts if recovery cannot be observed.
const EXPIRY: Duration = Duration::from_secs(24 * 3600);
/// The limit keeps the saved state small.
const MAX_WORKLOADS: usize = 1000;

/// What became of the replacement of an evicted pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Harm {
    /// The workload has fewer pods than this, which it had before.
    NotCreated(u32),
    /// The workload has fewer Ready pods than this, which it had before.
    NotReady(u32),
    /// It was bound to the cordoned node.
    Returned,
    /// It could not be created, because the evicted pod did not terminate. The next one may hang too.
    Hung,
}

impl Harm {
    pub(super) fn describe(self) -> &'static str {
        match self {
            Self::NotCreated(_) => "was not created",
            Self::NotReady(_) => "did not become Ready",
            Self::Returned => "came back to the cordoned node",
            Self::Hung => "was not created, because the evicted pod did not terminate",
        }
    }

    /// Whether the workload still has it. `most` is the number of pods that it should have now.
    pub(super) fn persists(self, cluster: &Cluster, workload: &str, most: u32) -> bool {
        let replicas = cluster.workloads.replicas(workload);
        match self {
            Self::NotCreated(before) => replicas.live < before.min(most),
            Self::NotReady(before) => replicas.ready < before.min(most).min(replicas.live),
            Self::Returned | Self::Hung => most > 0,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Setback {
    harm: Harm,
    at_unix_nanos: i64,
}

/// By workload UID. Survives restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Setbacks(BTreeMap<String, Setback>);

impl Setbacks {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn record(&mut self, now: UnixNanos, workload: &str, harm: Harm) {
        if self.0.len() >= MAX_WORKLOADS {
            self.0.pop_first();
        }
        self.0.insert(workload.to_owned(), Setback { harm, at_unix_nanos: now.0 });
    }

    /// Drops the workloads that have recovered or are gone.
    pub(super) fn expire(&mut self, now: UnixNanos, cluster: &Cluster) {
        self.0.retain(|workload, Setback { harm, at_unix_nanos }| {
            // Without its scale, a workload that was scaled down looks like one that has not recovered.
            let most = cluster.workloads.scale(workload).map(|scale| scale.replicas);
            let is_observable = most.is_some() && matches!(harm, Harm::NotCreated(_) | Harm::NotReady(_));
            harm.persists(cluster, workload, most.unwrap_or(u32::MAX))
                && (is_observable || now.since(UnixNanos(*at_unix_nanos)) < EXPIRY)
        });
    }

    /// Why a pod must not be evicted.
    pub(super) fn of_pod(&self, pod: &PodState) -> Option<String> {
        let harm = self.0.get(&**pod.workload())?.harm;
        // An unready pod has no readiness to lose.
        (serves(&pod.pod) || !matches!(harm, Harm::NotReady(_))).then(|| {
            format!("the replacement of an evicted replica of pod {} {}", pod.display(), harm.describe())
        })
    }
}
