//! A workload's roll-ups as operators with placement send them: every row is by units, some rows have units, and every
//! roll-up carries a complete node report that differs from the one before.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::{Engine, Event};
use bigfleet_proto::v1alpha1::{self as wire, ClusterCapacityNeeds, node_usage::Use};
use bigfleet_types::placement::{NodeReport, NodeUsage, NodeUse, TypeAllocatable, Unit, UnitDemand};
use bigfleet_types::{ClusterId, Need, UnixNanos};

use crate::catalogue::penalty;
use crate::compare::Recorded;
use crate::sizing::{CardinalityError, Tally};
use crate::workload::{Changed, Emit, Workload};

/// Before a workload's name, selects its variant with extensions.
pub(crate) const PREFIX: &str = "placement-";

/// One row in so many has units.
const ROWS_PER_PENDING: usize = 25;
/// The pending pods of such a row, unless it is a gang, which is pending whole.
const PENDING_PODS: u64 = 20;

/// The units and node reports of a workload.
#[derive(Debug)]
pub struct Extensions {
    /// By cluster, with every bound machine busy.
    reports: BTreeMap<ClusterId, NodeReport>,
    no_units: Arc<UnitDemand>,
}

impl Extensions {
    fn demand(&self, at: usize, need: &Need) -> Arc<UnitDemand> {
        if !at.is_multiple_of(ROWS_PER_PENDING) {
            return self.no_units.clone();
        }
        let pods = u64::try_from(need.aggregate.get("cpu") / need.min_unit.get("cpu").max(1)).unwrap_or(0);
        let mut demand = UnitDemand::default();
        demand.units = vec![Unit::new(need.min_unit.clone(), pods.clamp(1, PENDING_PODS), 0)];
        Arc::new(demand)
    }

    /// In each round another node is movable.
    fn report(&self, cluster: &ClusterId, round: u64) -> NodeReport {
        let mut report = self.reports.get(cluster).cloned().unwrap_or_default();
        let at = usize::try_from(round).unwrap_or(0) % report.nodes.len().max(1);
        if let Some(usage) = report.nodes.values_mut().nth(at) {
            usage.node_use = NodeUse::Movable;
        }
        report
    }

    /// Adds them to the message of `rows`.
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
        });
        let types = report.types.iter().map(|(name, offer)| wire::TypeAllocatable {
            instance_type: name.to_string(),
            allocatable: offer.allocatable.to_strings(),
            ..wire::TypeAllocatable::default()
        });
        message.placement = true;
        message.node_report =
            Some(wire::NodeReport { nodes: nodes.collect(), types: types.collect(), label_keys: Vec::new() });
    }
}

/// A workload with extensions.
pub(crate) struct Extended {
    name: String,
    plain: Box<dyn Workload>,
    extensions: Extensions,
}

impl Extended {
    pub(crate) fn new(plain: Box<dyn Workload>) -> Self {
        let mut busy = NodeUsage::new(NodeUse::Busy);
        (busy.priority, busy.interruption, busy.reclamation) = (1000, penalty(1024), penalty(8192));
        let mut reports: BTreeMap<ClusterId, NodeReport> = BTreeMap::new();
        // A generator's error shows when the workload is filled for the measurement.
        let _ = plain.fill(&mut |event| {
            let Event::Machine { machine, .. } = event else { return };
            let Some(cluster) = &machine.cluster else { return };
            let report = reports.entry(cluster.clone()).or_default();
            report.nodes.insert(machine.id.clone(), busy);
            let offer: &mut TypeAllocatable = report.types.entry(machine.instance_type.clone()).or_default();
            offer.allocatable = offer.allocatable.max(machine.capacity());
        });
        let extensions = Extensions { reports, no_units: Arc::default() };
        Self { name: format!("{PREFIX}{}", plain.name()), plain, extensions }
    }
}

impl Workload for Extended {
    fn name(&self) -> &str {
        &self.name
    }

    fn fill(&self, emit: Emit<'_>) -> Result<Tally, CardinalityError> {
        self.plain.fill(emit)
    }

    fn churn(&self, round: u64, emit: Emit<'_>) -> Changed {
        self.plain.churn(round, emit)
    }

    fn most_actions(&self, records: u64) -> Option<u64> {
        self.plain.most_actions(records)
    }

    fn recorded(&self) -> Option<Recorded> {
        self.plain.recorded().map(|recorded| Recorded::none(recorded.timed, "none"))
    }

    fn remembers(&self) -> bool {
        self.plain.remembers()
    }

    fn extensions(&self) -> Option<&Extensions> {
        Some(&self.extensions)
    }
}

/// One input of the engine, prepared so that only applying it is timed.
pub(crate) enum Change {
    Plain(Event),
    /// All rows of a cluster, changed or not, and its report.
    Extended {
        cluster: ClusterId,
        rows: Vec<(Arc<Need>, Option<Arc<UnitDemand>>)>,
        report: Arc<NodeReport>,
        at: UnixNanos,
    },
}

impl Change {
    pub(crate) fn of(event: Event, workload: &dyn Workload, round: u64) -> Self {
        match (event, workload.extensions()) {
            (Event::Demand { cluster, rows, at }, Some(extensions)) => {
                let row = |(at, need): (usize, Need)| {
                    let demand = extensions.demand(at, &need);
                    (Arc::new(need), Some(demand))
                };
                let report = Arc::new(extensions.report(&cluster, round));
                Self::Extended { cluster, rows: rows.into_iter().enumerate().map(row).collect(), report, at }
            }
            (event, _) => Self::Plain(event),
        }
    }

    pub(crate) fn apply(self, engine: &mut Engine) {
        match self {
            Self::Plain(event) => engine.apply(event),
            Self::Extended { cluster, rows, report, at } => {
                engine.apply_rows(cluster.clone(), rows, &[], at);
                engine.apply_report(cluster, Some(report));
            }
        }
    }
}
