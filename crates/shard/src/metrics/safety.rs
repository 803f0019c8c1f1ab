//! Metrics of repeated failures and of demand that is decided and not delivered.

use bigfleet_net::metrics::{counters, gauge, gauges};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::{Counters, Gauges};
use crate::cause::Cause;

/// The handles; clones share them. Names in the registry are `bigfleet_shard_` and the field's name.
#[derive(Debug, Clone)]
pub struct SafetyMetrics {
    /// Open breakers for repeated failures, by `operation`.
    pub failure_breakers_open: Gauges<1>,
    /// Failed machines that hold a host, which may be billed.
    pub failed_hosts: Gauge,
    /// Needs whose machines are held up, by `cause`.
    pub obstructed_needs: Gauges<1>,
    /// Lists that were applied, by `kind`.
    pub lists: Counters<1>,
    pub(crate) avoided_offerings: Gauge,
    pub(crate) policy_file_invalid: Gauge,
    pub(crate) problem: Family<[(&'static str, String); 2], Gauge>,
    pub(crate) policy_unknown_clusters: Gauge,
}

impl SafetyMetrics {
    /// Registers every metric, with every label value at zero.
    #[must_use]
    pub fn register(registry: &mut Registry) -> Self {
        let r = registry.sub_registry_with_prefix("bigfleet_shard");
        let metrics = Self {
            failure_breakers_open: gauges(
                r,
                "failure_breakers_open",
                "Open breakers for repeated failures, by operation",
            ),
            failed_hosts: gauge(r, "failed_hosts", "Failed machines that hold a host, which may be billed"),
            obstructed_needs: gauges(r, "obstructed_needs", "Needs whose machines are delayed, by cause"),
            lists: counters(r, "lists", "Provider Lists applied, by kind (full or delta)"),
            avoided_offerings: gauge(
                r,
                "avoided_offerings",
                "Offerings that are used last, because of an interruption, or because their Creates or those of similar ones have failed",
            ),
            policy_file_invalid: gauge(
                r,
                "policy_file_invalid",
                "1 while the policy file cannot be used and its last valid content is in force",
            ),
            problem: gauges(
                r,
                "problem",
                "1 for each problem that the health rules find, by kind and cluster",
            ),
            policy_unknown_clusters: gauge(
                r,
                "policy_unknown_clusters",
                "Clusters that the policy file names and this shard has not seen",
            ),
        };
        for operation in ["create", "join", "drain"] {
            drop(metrics.failure_breakers_open.get_or_create(&[("operation", operation)]));
        }
        for cause in Cause::ALL {
            drop(metrics.obstructed_needs.get_or_create(&[("cause", cause.label())]));
        }
        for kind in ["full", "delta"] {
            drop(metrics.lists.get_or_create(&[("kind", kind)]));
        }
        metrics
    }
}
