//! Metrics by provider. A shard without named providers does not export them.

use std::sync::atomic::AtomicU64;

use bigfleet_net::metrics::{OwnedLabels, gauges};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::float_owned;

/// The handles; clones share them. Names in the registry are `bigfleet_shard_` and the field's name.
#[derive(Debug, Clone)]
pub struct ProviderMetrics {
    pub(crate) provider_up: Family<OwnedLabels<1>, Gauge>,
    pub(crate) provider_calls: Family<OwnedLabels<1>, Gauge>,
    pub(crate) provider_machines: Family<OwnedLabels<2>, Gauge>,
    pub(crate) provider_dollars_per_hour: Family<OwnedLabels<1>, Gauge<f64, AtomicU64>>,
}

impl ProviderMetrics {
    /// Registers every metric.
    #[must_use]
    pub fn register(registry: &mut Registry) -> Self {
        let r = registry.sub_registry_with_prefix("bigfleet_shard");
        Self {
            provider_up: gauges(
                r,
                "provider_up",
                "With named providers: 1 while a provider is in normal use",
            ),
            provider_calls: gauges(r, "provider_calls", "With named providers: outstanding lifecycle calls"),
            provider_machines: gauges(
                r,
                "provider_machines",
                "With named providers: machines by provider and state",
            ),
            provider_dollars_per_hour: float_owned(
                r,
                "provider_dollars_per_hour",
                "With named providers: the price of a provider's billed machines",
            ),
        }
    }
}
