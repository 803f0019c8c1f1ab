//! Metrics of units, node reports and reclaim proposals.

use bigfleet_net::metrics::{counters, gauge, gauges};
use bigfleet_types::placement::NodeUse;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::{Counters, Gauges};

/// The values of the `use` label.
pub(crate) const NODE_USES: [NodeUse; 5] =
    [NodeUse::Empty, NodeUse::Movable, NodeUse::Drained, NodeUse::Failed, NodeUse::Busy];
/// The values of the `reason` label of unserved pods.
pub(crate) const UNSERVED_REASONS: [&str; 4] =
    ["no_matching_machine", "too_large", "out_of_capacity", "no_domain"];

/// The handles; clones share them. Names in the registry are `bigfleet_shard_` and the field's name.
#[derive(Debug, Clone)]
pub struct PlacementMetrics {
    /// Pods for which no machine is coming, by `reason`.
    pub unserved_pods: Gauges<1>,
    /// Pods that are not bound to a node, as operators report them.
    pub pending_pods: Gauge,
    /// Pending pods that no machine can help, as operators report them.
    pub blocked_pods: Gauge,
    /// Machines in the node reports in force, by `use`.
    pub reported_nodes: Gauges<1>,
    /// Entries of node reports that were ignored, by `reason`.
    pub report_entries_ignored: Counters<1>,
    /// Reclaim proposals that ended, by `result`.
    pub reclaim_proposals: Counters<1>,
    /// Reclaim proposals that wait for their operator.
    pub reclaim_proposals_open: Gauge,
    /// Idle machines whose node failed and that are not used again until they are deleted or repaired.
    pub machines_awaiting_repair: Gauge,
}

impl PlacementMetrics {
    /// Registers every metric, with every label value at zero.
    #[must_use]
    pub fn register(registry: &mut Registry) -> Self {
        let r = registry.sub_registry_with_prefix("bigfleet_shard");
        let metrics = Self {
            unserved_pods: gauges(r, "unserved_pods", "Pods for which no machine is coming, by reason"),
            pending_pods: gauge(
                r,
                "pending_pods",
                "Pods that are not bound to a node, as operators report them",
            ),
            blocked_pods: gauge(
                r,
                "blocked_pods",
                "Pending pods that no machine can help, as operators report them",
            ),
            reported_nodes: gauges(r, "reported_nodes", "Machines in the node reports in force, by use"),
            report_entries_ignored: counters(
                r,
                "report_entries_ignored",
                "Entries of node reports that were ignored, by reason",
            ),
            reclaim_proposals: counters(r, "reclaim_proposals", "Reclaim proposals that ended, by result"),
            reclaim_proposals_open: gauge(
                r,
                "reclaim_proposals_open",
                "Reclaim proposals that wait for their operator",
            ),
            machines_awaiting_repair: gauge(
                r,
                "machines_awaiting_repair",
                "Idle machines whose node failed; not used again until they are deleted or repaired",
            ),
        };
        for reason in UNSERVED_REASONS {
            drop(metrics.unserved_pods.get_or_create(&[("reason", reason)]));
        }
        for node_use in NODE_USES {
            drop(metrics.reported_nodes.get_or_create(&[("use", node_use.name())]));
        }
        for reason in ["other_cluster", "not_bound", "earlier_binding"] {
            drop(metrics.report_entries_ignored.get_or_create(&[("reason", reason)]));
        }
        for result in ["drained", "refused", "unanswered", "called_off", "preempted"] {
            drop(metrics.reclaim_proposals.get_or_create(&[("result", result)]));
        }
        metrics
    }
}
