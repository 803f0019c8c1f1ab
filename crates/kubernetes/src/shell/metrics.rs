//! Metrics of the operator's watches and writes.

use std::time::Duration;

use bigfleet_net::metrics::{Buckets, Labels, counters, gauge, gauges, histogram, histograms};
use bigfleet_operator::objects::Phase;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use super::write::phase_label;

pub(super) struct Metrics {
    pub(super) cache_synced: Family<Labels<1>, Gauge>,
    pub(super) invalid_objects: Family<Labels<1>, Counter>,
    pub(super) upcoming_writes: Family<Labels<2>, Counter>,
    pub(super) upcoming_seconds: Family<OwnedPhase, Histogram, Buckets>,
    pub(super) acknowledge_seconds: Histogram,
    pub(super) plan_seconds: Histogram,
    rollup_seconds: Histogram,
    rollup_phase_seconds: Family<OwnedPhase, Histogram, Buckets>,
    pub(super) pod_events: Family<Labels<1>, Counter>,
    pub(super) inflight: Gauge,
}

/// The labels of a frame that needed no write.
const UNCHANGED: Labels<2> = [("op", "status_update"), ("outcome", "noop")];

/// The phase that was written.
pub(super) type OwnedPhase = [(&'static str, &'static str); 1];

impl Metrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            plan_seconds: histogram(
                registry,
                "bigfleet_operator_plan_duration_seconds",
                "Time of one plan, which finds room for pods and nodes to remove, in seconds",
                Buckets::C,
            ),
            rollup_seconds: histogram(
                registry,
                "bigfleet_operator_rollup_duration_seconds",
                "Time to build a roll-up and queue it for the shard, in seconds",
                Buckets::C,
            ),
            rollup_phase_seconds: histograms(
                registry,
                "bigfleet_operator_rollup_phase_duration_seconds",
                "Time of each roll-up phase, in seconds; the list phase is always 0 because roll-ups are \
                 built from the cache",
                Buckets::C,
            ),
            cache_synced: gauges(
                registry,
                "bigfleet_operator_cache_synced",
                "1 if the cache of this kind is complete and its watch is permitted, otherwise 0",
            ),
            invalid_objects: counters(
                registry,
                "bigfleet_operator_invalid_objects",
                "Kubernetes objects that could not be parsed and were ignored, each counted once",
            ),
            upcoming_writes: counters(
                registry,
                "bigfleet_operator_upcoming_node_writes",
                "Writes of UpcomingNodes, by operation and outcome",
            ),
            upcoming_seconds: histograms(
                registry,
                "bigfleet_operator_node_state_update_duration_seconds",
                "Time to write a machine's UpcomingNode, in seconds, by phase",
                Buckets::D,
            ),
            acknowledge_seconds: histogram(
                registry,
                "bigfleet_operator_acknowledge_duration_seconds",
                "Time to set a CapacityRequest's status to Acknowledged, in seconds",
                Buckets::B,
            ),
            pod_events: counters(
                registry,
                "bigfleet_operator_pod_events",
                "Events on pending pods, by outcome: recorded, dropped, or obsolete because the namespace \
                 is terminating",
            ),
            inflight: gauge(
                registry,
                "bigfleet_operator_dispatch_inflight",
                "Writes to the API server in progress",
            ),
        };
        // Create the series up front, so that dashboards can rely on them.
        for phase in ["list", "build", "enqueue"] {
            drop(metrics.rollup_phase_seconds.get_or_create(&[("phase", phase)]));
        }
        for phase in Phase::ALL.map(phase_label) {
            drop(metrics.upcoming_seconds.get_or_create(&[("phase", phase)]));
        }
        for op in ["create", "spec_update", "status_update", "delete"] {
            drop(metrics.upcoming_writes.get_or_create(&[("op", op), ("outcome", "success")]));
        }
        drop(metrics.upcoming_writes.get_or_create(&UNCHANGED));
        for outcome in ["recorded", "dropped", "obsolete"] {
            drop(metrics.pod_events.get_or_create(&[("outcome", outcome)]));
        }
        metrics
    }

    /// Records the time taken to build and queue a roll-up.
    pub(super) fn rollup(&self, build: Duration, enqueue: Duration) {
        self.rollup_seconds.observe((build + enqueue).as_secs_f64());
        for (phase, took) in [("list", Duration::ZERO), ("build", build), ("enqueue", enqueue)] {
            self.rollup_phase_seconds.get_or_create(&[("phase", phase)]).observe(took.as_secs_f64());
        }
    }

    /// Counts frames that needed no `UpcomingNode` write.
    pub(super) fn unchanged(&self, frames: u64) {
        self.upcoming_writes.get_or_create(&UNCHANGED).inc_by(frames);
    }

    /// Counts one write of an UpcomingNode.
    pub(super) fn upcoming<T>(&self, op: &'static str, result: &kube::Result<T>) {
        let outcome = match result {
            Ok(_) => "success",
            Err(kube::Error::Api(status)) if status.code == 409 => "conflict",
            Err(_) => "error",
        };
        self.upcoming_writes.get_or_create(&[("op", op), ("outcome", outcome)]).inc();
    }
}
