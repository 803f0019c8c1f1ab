//! Adds units and node reports to a workload's roll-ups, as an operator with placement does.
//!
//! Every row is marked `by_units`, some rows have units, and every roll-up carries a complete node report
//! that differs from the previous one.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_proto::v1alpha1::{self as wire, ClusterCapacityNeeds, node_usage::Use};
use bigfleet_types::placement::{NodeReport, NodeUse, Unit, UnitDemand};
use bigfleet_types::{ClusterId, Need};

/// One in this many rows has units.
const ROWS_PER_PENDING: usize = 25;
/// The maximum number of pending pods in a row with units. A smaller row, such as a gang, is pending as a
/// whole.
const PENDING_PODS: u64 = 20;

/// The units and node reports of a workload.
#[derive(Debug)]
pub struct Extensions {
    /// The node report of each cluster, with every bound machine busy.
    reports: BTreeMap<ClusterId, NodeReport>,
    no_units: Arc<UnitDemand>,
}

impl Extensions {
    pub(crate) fn new(reports: BTreeMap<ClusterId, NodeReport>) -> Self {
        Self { reports, no_units: Arc::default() }
    }

    pub(crate) fn demand(&self, at: usize, need: &Need) -> Arc<UnitDemand> {
        if !at.is_multiple_of(ROWS_PER_PENDING) {
            return self.no_units.clone();
        }
        let pods = u64::try_from(need.aggregate.get("cpu") / need.min_unit.get("cpu").max(1)).unwrap_or(0);
        let demand = UnitDemand {
            units: vec![Unit::new(need.min_unit.clone(), pods.clamp(1, PENDING_PODS), 0)],
            ..UnitDemand::default()
        };
        Arc::new(demand)
    }

    /// Returns a cluster's node report. A different node is movable in each round.
    pub(crate) fn report(&self, cluster: &ClusterId, round: u64) -> NodeReport {
        let mut report = self.reports.get(cluster).cloned().unwrap_or_default();
        let at = usize::try_from(round).unwrap_or(0) % report.nodes.len().max(1);
        if let Some(usage) = report.nodes.values_mut().nth(at) {
            usage.node_use = NodeUse::Movable;
        }
        report
    }

    /// Adds units and a node report to `message`, the roll-up of `rows`.
    pub(crate) fn extend(
        &self,
        message: &mut ClusterCapacityNeeds,
        cluster: &ClusterId,
        rows: &[Need],
        round: u64,
    ) {
        for (at, (row, need)) in message.needs.iter_mut().zip(rows).enumerate() {
            row.by_units = true;
            row.units = self.demand(at, need).units.iter().map(Into::into).collect();
            row.pending_pods = row.units.iter().map(|unit| unit.count).sum();
        }
        let report = self.report(cluster, round);
        let nodes = report.nodes.iter().map(|(id, usage)| wire::NodeUsage {
            machine_id: id.to_string(),
            r#use: if usage.node_use == NodeUse::Movable { Use::Movable } else { Use::Busy }.into(),
            reason: "its pods do not fit on other nodes".to_owned(),
            priority: usage.priority,
            interruption_penalty_bucket: wire::PenaltyBucket::from(usage.interruption).into(),
            reclamation_penalty_bucket: wire::PenaltyBucket::from(usage.reclamation).into(),
            ..wire::NodeUsage::default()
        });
        let types = report.types.iter().map(|(name, offer)| wire::TypeAllocatable {
            instance_type: name.to_string(),
            allocatable: offer.allocatable.to_strings(),
            ..wire::TypeAllocatable::default()
        });
        message.placement = true;
        message.node_report =
            Some(wire::NodeReport { nodes: nodes.collect(), types: types.collect(), ..Default::default() });
    }
}
