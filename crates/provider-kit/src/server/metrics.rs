//! The provider's metrics. Most names begin with `bigfleet_<name>_`.

use std::time::Duration;

use bigfleet_net::metrics::{Buckets, Labels, code_label, counter, counters, histograms};
use bigfleet_net::tls::Access;
use bigfleet_net::tls::access::Rejections;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use tonic::Code;

use crate::faults::Method;
use crate::kind::Kind;

/// Every status code that the kit itself returns.
const CODES: [Code; 10] = [
    Code::Ok,
    Code::InvalidArgument,
    Code::NotFound,
    Code::PermissionDenied,
    Code::ResourceExhausted,
    Code::FailedPrecondition,
    Code::Aborted,
    Code::Unimplemented,
    Code::Internal,
    Code::Unavailable,
];

/// Security counters that have the same names in all BigFleet components.
#[derive(Debug)]
pub(super) struct Security {
    pub(super) rejected: Rejections,
    pub(super) connections: Counter,
    fenced: Counter,
}

impl Security {
    /// Registers the counters.
    pub(super) fn register(registry: &mut Registry) -> Self {
        let help = "Calls rejected because of the caller's identity, by call and reason; treat any increase as a security event";
        let rejected = counters(registry, "bigfleet_identity_rejected", help);
        let help = "Calls rejected for a stale or repeated fencing token, by direction; an increase can mean that two processes run with one shard id";
        let fenced: Family<Labels<1>, Counter> = counters(registry, "bigfleet_fenced", help);
        let fenced = fenced.get_or_create(&[("direction", "shard_to_provider")]).clone();
        let limits: Family<Labels<1>, Counter> = counters(
            registry,
            "bigfleet_limit_hit",
            "Connections or requests rejected because a limit was reached, by limit",
        );
        let connections = limits.get_or_create(&[("limit", "connections")]).clone();
        for method in Method::ALL {
            Access::start_counting(&rejected, "provider", method.name());
        }
        Self { rejected, connections, fenced }
    }

    /// Counts a fenced call.
    pub(super) fn fenced(&self) {
        self.fenced.inc();
    }
}

/// The provider's metrics.
#[derive(Debug)]
pub(super) struct Metrics {
    requests: Family<Labels<2>, Counter>,
    seconds: Family<Labels<1>, Histogram, Buckets>,
    transitions: Family<Labels<2>, Counter>,
    reconciles: Family<Labels<1>, Counter>,
    pub(super) panics: Counter,
    pub(super) store_errors: Counter,
}

impl Metrics {
    /// Registers the metrics with the prefix `bigfleet_<name>_`.
    pub(super) fn register(registry: &mut Registry, name: &str) -> Self {
        let name = |rest: &str| format!("bigfleet_{name}_{rest}");
        let metrics = Self {
            requests: counters(registry, &name("grpc_requests"), "gRPC calls, by method and status code"),
            seconds: histograms(
                registry,
                &name("grpc_request_duration_seconds"),
                "Time from receiving a gRPC call to its response, by method",
                Buckets::A,
            ),
            transitions: counters(
                registry,
                &name("transitions"),
                "Create, Configure, Drain and Delete operations, by kind and outcome: started, succeeded, failed, or stale (the machine's state changed before the operation ended)",
            ),
            reconciles: counters(
                registry,
                &name("reconcile"),
                "Reconciliations with the back end's machine list, by outcome: ok, partial (invalid machines were skipped) or error",
            ),
            panics: counter(registry, &name("panics"), "Panics caught in the back end or in a gRPC handler"),
            store_errors: counter(
                registry,
                &name("store_errors"),
                "Changes that could not be written to the state store",
            ),
        };
        metrics.start_at_zero();
        metrics
    }

    /// `increase()` misses the first event of a series that does not exist before it.
    fn start_at_zero(&self) {
        for method in Method::ALL {
            drop(self.seconds.get_or_create(&[("method", method.name())]));
            for code in CODES {
                drop(self.requests.get_or_create(&[("method", method.name()), ("code", code_label(code))]));
            }
        }
        for kind in Kind::ALL {
            for outcome in ["started", "succeeded", "failed", "stale"] {
                drop(self.transitions.get_or_create(&[("kind", kind.name()), ("outcome", outcome)]));
            }
        }
        for outcome in ["ok", "partial", "error"] {
            drop(self.reconciles.get_or_create(&[("outcome", outcome)]));
        }
    }

    pub(super) fn answered(&self, method: Method, code: Code, took: Duration) {
        self.requests.get_or_create(&[("method", method.name()), ("code", code_label(code))]).inc();
        self.seconds.get_or_create(&[("method", method.name())]).observe(took.as_secs_f64());
    }

    pub(super) fn transition(&self, kind: Kind, outcome: &'static str) {
        self.transitions.get_or_create(&[("kind", kind.name()), ("outcome", outcome)]).inc();
    }

    pub(super) fn reconciled(&self, outcome: &'static str) {
        self.reconciles.get_or_create(&[("outcome", outcome)]).inc();
    }
}
