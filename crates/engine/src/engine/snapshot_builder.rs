//! Builds a [`Snapshot`] in slices while the engine keeps deciding.
//!
//! Machines and clusters are copied in order. Those that change meanwhile are logged and copied again, so the
//! copy equals the engine whenever nothing is left to copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_types::placement::UnitDemand;
use bigfleet_types::{ClusterId, Need, NeedKey};

use super::snapshot::Snapshot;
use crate::base::dictionary::Strings;
use crate::demand::Demand;
use crate::fleet::{Columns, Fleet};
use crate::model::decision::Packing;
use crate::model::policy::Policy;
use crate::model::symbols::Symbols;
use crate::pass::PolicyInput;

/// The parts of an engine that a snapshot copies.
#[derive(Clone, Copy)]
pub(super) struct Inputs<'e> {
    pub(super) policy: &'e Policy,
    pub(super) policy_input: Option<&'e PolicyInput>,
    pub(super) symbols: &'e Symbols,
    pub(super) fleet: &'e Fleet,
    pub(super) demand: &'e Demand,
    pub(super) reported: &'e BTreeSet<ClusterId>,
    pub(super) kept: &'e Arc<[Packing]>,
}

/// A snapshot in progress.
#[derive(Debug)]
pub(crate) struct SnapshotBuilder {
    /// The copy holds the engine's indices, so a rebuild invalidates it.
    pub(super) epoch: u32,
    pub(super) machines: Columns,
    pub(super) attributions: Strings,
    demand: BTreeMap<ClusterId, Vec<Arc<Need>>>,
    units: BTreeMap<NeedKey, Arc<UnitDemand>>,
    /// Clusters whose demand is yet to be copied, or has changed since.
    pub(crate) stale_clusters: BTreeSet<ClusterId>,
}

impl SnapshotBuilder {
    pub(super) fn new(inputs: Inputs<'_>) -> Self {
        Self {
            epoch: inputs.symbols.epoch,
            machines: Columns::with_capacity_for(inputs.fleet),
            attributions: Strings::with_capacity_for(inputs.symbols.attributions()),
            demand: BTreeMap::new(),
            units: BTreeMap::new(),
            stale_clusters: inputs.demand.cluster_ids().cloned().collect(),
        }
    }

    /// Copies up to `limit` each of the machines, attributions and rows that have not been copied yet.
    pub(super) fn advance(&mut self, inputs: Inputs<'_>, limit: usize) {
        self.machines.extend(inputs.fleet, limit);
        let attributions = inputs.symbols.attributions();
        (self.attributions.len()..attributions.len())
            .take(limit)
            .for_each(|at| self.attributions.push(attributions.get(at)));
        let mut rows = 0;
        while rows < limit
            && let Some(cluster) = self.stale_clusters.pop_first()
        {
            rows += self.copy_demand(inputs, cluster).max(1);
        }
    }

    /// Returns how many rows were copied.
    fn copy_demand(&mut self, inputs: Inputs<'_>, cluster: ClusterId) -> usize {
        for need in self.demand.remove(&cluster).into_iter().flatten() {
            self.units.remove(&need.key(&cluster));
        }
        let Some(rows) = inputs.demand.rows_of(&cluster) else { return 0 };
        self.units
            .extend(rows.iter().filter_map(|row| row.units.clone().map(|u| (row.need.key(&cluster), u))));
        self.demand.insert(cluster, rows.iter().map(|row| row.need.clone()).collect());
        rows.len()
    }

    pub(super) fn finish(mut self, inputs: Inputs<'_>) -> Snapshot {
        self.advance(inputs, usize::MAX);
        self.machines.copy_places(inputs.fleet);
        let reports = inputs.fleet.reports.iter();
        Snapshot {
            policy: inputs.policy.clone(),
            policy_input: inputs.policy_input.map(PolicyInput::detached),
            texts: inputs.symbols.texts_with(self.attributions),
            fleet: self.machines,
            demand: self.demand.into_iter().collect(),
            units: self.units,
            reports: reports.map(|(ix, report)| (inputs.symbols.name(*ix).clone(), report.clone())).collect(),
            reported: inputs.reported.iter().cloned().collect(),
            kept: inputs.kept.clone(),
        }
    }
}
