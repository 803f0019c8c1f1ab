//! The pod controller's metrics.

use bigfleet_net::metrics::{Labels, counters, gauge, gauges};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::core::Outcome;
use super::table::Kind;

/// The prefix of all metric names.
pub(super) const PREFIX: &str = "bigfleet_unschedulable_pod_controller";

const OUTCOMES: [Outcome; 7] = [
    Outcome::Created,
    Outcome::Exists,
    Outcome::Updated,
    Outcome::PodGone,
    Outcome::PodTerminal,
    Outcome::PodExcluded,
    Outcome::Error,
];

#[derive(Debug, Clone)]
pub(super) struct Metrics {
    pub(super) reconciles: Family<Labels<1>, Counter>,
    pub(super) approximated: Family<Labels<1>, Counter>,
    pub(super) notices: Family<Labels<1>, Counter>,
    pub(super) invalid_objects: Family<Labels<1>, Counter>,
    pub(super) orphans_deleted: Family<Labels<1>, Counter>,
    pub(super) cache_synced: Family<Labels<1>, Gauge>,
    pub(super) pods: Gauge,
    pub(super) requests: Gauge,
    pub(super) waiting: Gauge,
    pub(super) leader: Gauge,
}

impl Metrics {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let name = |suffix: &str| format!("{PREFIX}_{suffix}");
        let metrics = Self {
            reconciles: counters(registry, &name("reconciles"), "Pod reconciliations, by outcome"),
            approximated: counters(
                registry,
                &name("approximated"),
                "CapacityRequests that express only part of their pod's constraints, by the constraint \
                 omitted",
            ),
            notices: counters(
                registry,
                &name("notices"),
                "Events reported about pods and CapacityRequests, by reason",
            ),
            invalid_objects: counters(
                registry,
                &name("invalid_objects"),
                "Kubernetes objects that could not be parsed, by kind",
            ),
            orphans_deleted: counters(
                registry,
                &name("orphans_deleted"),
                "Deletions of CapacityRequests whose pod is gone or has another request, by outcome",
            ),
            cache_synced: gauges(
                registry,
                &name("cache_synced"),
                "1 if the cache of this kind is complete and its watch is permitted, otherwise 0",
            ),
            pods: gauge(registry, &name("pods"), "Pods in the controller's cache"),
            requests: gauge(
                registry,
                &name("capacity_requests"),
                "CapacityRequests in the controller's cache",
            ),
            waiting: gauge(registry, &name("queue_depth"), "Pods waiting to be reconciled"),
            leader: gauge(registry, &name("leader"), "1 if this replica is the leader, otherwise 0"),
        };
        // Create the series up front, so that alerts can rely on them.
        for outcome in OUTCOMES {
            drop(metrics.reconciles.get_or_create(&[("outcome", outcome.label())]));
        }
        metrics
    }

    pub(super) fn synced(&self, kind: Kind, synced: bool) {
        self.cache_synced.get_or_create(&[("kind", kind_label(kind))]).set(i64::from(synced));
    }
}

pub(super) fn kind_label(kind: Kind) -> &'static str {
    match kind {
        Kind::Pod => "Pod",
        Kind::CapacityRequest => "CapacityRequest",
        Kind::Node => "Node",
    }
}
