//! Detects Unschedulable pods that nothing reports as demand, because the pod controller is missing or down.

use std::time::Duration;

use bigfleet_types::UnixNanos;

use crate::placement::model::cluster::{Cluster, PodState};
use crate::placement::model::io::Config;
use crate::placement::model::objects::PodSpec;

/// How long the pod controller gets to write a pod's request, and how long after any write it counts as running.
const PATIENCE: Duration = Duration::from_secs(30);

/// Why a pending pod does not count as demand.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Absence {
    /// Its request may still come.
    Expected,
    /// It is left out on purpose.
    Excluded,
    Unreported,
}

/// The signs of a running pod controller.
#[derive(Debug, Default)]
pub(crate) struct Unreported {
    last_request: Option<UnixNanos>,
    /// When the newest pod that has had a request was created.
    newest_requested: Option<UnixNanos>,
}

impl Unreported {
    /// Records that a pod's request appeared or changed.
    pub(crate) fn request_seen(&mut self, now: UnixNanos, pod: Option<&PodState>) {
        self.last_request = Some(now);
        self.newest_requested = self.newest_requested.max(pod.map(|pod| pod.pod.created));
    }

    /// Records a pod, which may arrive after its request.
    pub(crate) fn pod_seen(&mut self, cluster: &Cluster, uid: &str) {
        let pod = cluster.pods.get(uid).filter(|pod| cluster.requests.of(&pod.pod).is_some());
        self.newest_requested = self.newest_requested.max(pod.map(|pod| pod.pod.created));
    }

    /// Classifies a pending pod that has no request.
    pub(crate) fn classify(&self, now: UnixNanos, config: &Config, pod: &PodState) -> Absence {
        let spec = &pod.pod.spec;
        if config.pod_demand
            || spec.ignored
            || is_pinned(spec)
            || config.excluded_namespaces.contains(&spec.namespace)
        {
            return Absence::Excluded;
        }
        let waited = |since| now.since(since) >= PATIENCE;
        if !(pod.pod.unschedulable && waited(pod.since) && self.last_request.is_none_or(waited)) {
            return Absence::Expected;
        }
        // The pod controller's own exclusions are not known here. It has passed this pod over if it served one
        // that was created well after it.
        if self.newest_requested.is_some_and(|newest| newest.since(pod.pod.created) >= PATIENCE) {
            Absence::Excluded
        } else {
            Absence::Unreported
        }
    }
}

/// Whether every term of a pod's node affinity names nodes.
fn is_pinned(spec: &PodSpec) -> bool {
    let mut terms = spec.node_terms.iter().flatten();
    spec.node_terms.is_some() && terms.all(|term| term.fields.iter().any(|field| field.operator == "In"))
}
