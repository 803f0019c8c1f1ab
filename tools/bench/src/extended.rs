//! A workload whose roll-ups carry units and node reports.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::{Engine, Event};
use bigfleet_types::placement::{NodeReport, NodeUsage, NodeUse, TypeAllocatable, UnitDemand};
use bigfleet_types::{ClusterId, Need, UnixNanos};

use crate::catalogue::penalty;
use crate::compare::Recorded;
use crate::extensions::Extensions;
use crate::generator::{Changed, Emit, Workload};
use crate::sizing::{CardinalityError, Tally};

/// The name prefix that selects a workload's variant with units and node reports.
pub(crate) const PREFIX: &str = "placement-";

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
        // A generator error is reported later, when the workload is filled for the measurement.
        let _ = plain.fill(&mut |event| {
            let Event::Machine { machine, .. } = event else { return };
            let Some(cluster) = &machine.cluster else { return };
            let report = reports.entry(cluster.clone()).or_default();
            report.nodes.insert(machine.id.clone(), busy);
            let offer: &mut TypeAllocatable = report.types.entry(machine.instance_type.clone()).or_default();
            offer.allocatable = offer.allocatable.max(machine.capacity());
        });
        let extensions = Extensions::new(reports);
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
                engine.apply(Event::DemandChanged {
                    cluster: cluster.clone(),
                    changed: rows,
                    removed: Vec::new(),
                    at,
                });
                engine.apply(Event::NodeReport { cluster, report: Some(report) });
            }
        }
    }
}
