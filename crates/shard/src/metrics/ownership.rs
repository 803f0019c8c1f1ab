//! Metrics of domains, quotas and transfers.

use bigfleet_net::metrics::{OwnedLabels, counter, gauge, gauges};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

/// The handles; clones share them. Names in the registry are `bigfleet_shard_` and the field's name.
#[derive(Debug, Clone)]
pub struct OwnershipMetrics {
    pub(crate) assignment_revision: Gauge,
    pub(crate) assignment_write_errors: Counter,
    pub(crate) domains: Gauge,
    pub(crate) lent_machines: Gauge,
    pub(crate) borrowed_machines: Gauge,
    pub(crate) quota_limit: Family<OwnedLabels<2>, Gauge>,
    pub(crate) quota_used: Family<OwnedLabels<2>, Gauge>,
    pub(crate) stale_coordinator_answers: Counter,
    pub(crate) recovering: Gauge,
    pub(crate) superseded: Gauge,
    pub(crate) refused_clusters: Gauge,
}

impl OwnershipMetrics {
    /// Registers every metric.
    #[must_use]
    pub fn register(registry: &mut Registry) -> Self {
        let r = registry.sub_registry_with_prefix("bigfleet_shard");
        Self {
            assignment_revision: gauge(r, "assignment_revision", "Revision of the assignment on disk"),
            assignment_write_errors: counter(
                r,
                "assignment_write_errors",
                "Failed writes of the assignments file",
            ),
            domains: gauge(r, "domains", "Topology domains that the shard owns"),
            lent_machines: gauge(r, "lent_machines", "Machines lent to other shards"),
            borrowed_machines: gauge(r, "borrowed_machines", "Machines borrowed from other shards"),
            quota_limit: gauges(
                r,
                "quota_limit",
                "Elastic machines that the shard may hold, by provider and region",
            ),
            quota_used: gauges(r, "quota_used", "Elastic machines that count against the quota"),
            stale_coordinator_answers: counter(
                r,
                "stale_coordinator_answers",
                "Answers ignored because they came from an outdated coordinator leader",
            ),
            recovering: gauge(
                r,
                "recovering",
                "1 while a shard that started without stored assignments waits for the coordinator",
            ),
            superseded: gauge(
                r,
                "superseded",
                "1 while the coordinator takes another process for this shard, which then executes no action",
            ),
            refused_clusters: gauge(
                r,
                "refused_clusters",
                "Clusters whose sessions were refused in the last two minutes because they are another shard's",
            ),
        }
    }
}
