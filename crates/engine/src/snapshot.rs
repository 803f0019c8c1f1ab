//! A [`Content`] that is copied in slices while the engine goes on deciding.
//!
//! Machines and clusters are copied in order. Those that change meanwhile are noted and copied again, so the copy equals the
//! engine whenever nothing is left to copy. The engine holds the copy only until it is taken.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_types::placement::UnitDemand;
use bigfleet_types::{ClusterId, Need, NeedKey};

use crate::content::{Content, Marks};
use crate::dictionary::Strings;
use crate::engine::Engine;
use crate::fleet::Columns;

/// A copy in progress.
#[derive(Debug)]
pub(crate) struct Snapshot {
    /// The copy holds the engine's numbers, so it is void once they are reassigned.
    numbering: u32,
    machines: Columns,
    stamps: Strings,
    demand: BTreeMap<ClusterId, Vec<Arc<Need>>>,
    units: BTreeMap<NeedKey, Arc<UnitDemand>>,
    /// Clusters whose demand is yet to be copied, or has changed since.
    pub(crate) stale_clusters: BTreeSet<ClusterId>,
}

impl Snapshot {
    fn new(engine: &Engine) -> Self {
        Self {
            numbering: engine.symbols.numbering,
            machines: Columns::with_room_for(&engine.fleet),
            stamps: Strings::with_room_for(engine.symbols.stamps()),
            demand: BTreeMap::new(),
            units: BTreeMap::new(),
            stale_clusters: engine.demand.cluster_ids().cloned().collect(),
        }
    }

    /// Copies up to `limit` each of machines, stamps and rows that have not been copied yet.
    fn advance(&mut self, engine: &Engine, limit: usize) {
        self.machines.extend(&engine.fleet, limit);
        let stamps = engine.symbols.stamps();
        (self.stamps.len()..stamps.len()).take(limit).for_each(|at| self.stamps.push(stamps.get(at)));
        let mut rows = 0;
        while rows < limit
            && let Some(cluster) = self.stale_clusters.pop_first()
        {
            rows += self.copy_demand(engine, cluster).max(1);
        }
    }

    /// Returns how many rows were copied.
    fn copy_demand(&mut self, engine: &Engine, cluster: ClusterId) -> usize {
        for need in self.demand.remove(&cluster).into_iter().flatten() {
            self.units.remove(&need.key(&cluster));
        }
        let Some(rows) = engine.demand.rows_of(&cluster) else { return 0 };
        self.units
            .extend(rows.iter().filter_map(|row| row.units.clone().map(|u| (row.need.key(&cluster), u))));
        self.demand.insert(cluster, rows.iter().map(|row| row.need.clone()).collect());
        rows.len()
    }

    fn finish(mut self, engine: &Engine) -> Content {
        self.advance(engine, usize::MAX);
        self.machines.copy_places(&engine.fleet);
        let reports = engine.fleet.reports.iter();
        Content {
            policy: engine.policy.clone(),
            texts: engine.symbols.texts_with(self.stamps),
            fleet: self.machines,
            demand: self.demand.into_iter().collect(),
            units: self.units,
            reports: reports.map(|(ix, report)| (engine.symbols.name(*ix).clone(), report.clone())).collect(),
            heard: engine.heard.iter().cloned().collect(),
        }
    }
}

impl Engine {
    /// A copy of all that was applied so far, and of since when machines are excess. It takes time in proportion to the
    /// fleet; [`Self::advance_snapshot`] spreads that time out.
    #[must_use]
    pub fn content(&self) -> Content {
        Snapshot::new(self).finish(self)
    }

    /// Begins or continues a snapshot: copies up to `limit` each of new machines, changed machines, stamps and rows of
    /// demand, but a cluster's rows always together. Any other call may come between two of these. The engine notes every
    /// change until [`Self::take_snapshot`], so keep calling this while [`Self::is_snapshot_behind`].
    pub fn advance_snapshot(&mut self, limit: usize) {
        self.snapshot = Some(self.advanced_snapshot(limit));
    }

    /// Whether a snapshot has begun and has something left to copy.
    #[must_use]
    pub fn is_snapshot_behind(&self) -> bool {
        self.snapshot.as_ref().is_some_and(|snapshot| {
            snapshot.numbering != self.symbols.numbering
                || snapshot.machines.is_behind(&self.fleet)
                || snapshot.stamps.len() < self.symbols.stamps().len()
                || !snapshot.stale_clusters.is_empty()
        })
    }

    /// Copies what is left and ends the snapshot. The result equals [`Self::content`] and [`Self::marks`]. Unless the
    /// snapshot is behind, this reads only one claim for each machine and a few pointers for each cluster.
    pub fn take_snapshot(&mut self) -> (Content, Marks) {
        let snapshot = self.advanced_snapshot(usize::MAX);
        self.fleet.written = None;
        (snapshot.finish(self), Marks { claimed: self.ledger.claims.by_slot(), since: None })
    }

    fn advanced_snapshot(&mut self, limit: usize) -> Box<Snapshot> {
        let valid = self.snapshot.take().filter(|snapshot| snapshot.numbering == self.symbols.numbering);
        let mut snapshot = valid.unwrap_or_else(|| {
            self.fleet.written = Some(Vec::new());
            Box::new(Snapshot::new(self))
        });
        snapshot.advance(self, limit);
        snapshot.machines.refresh(&mut self.fleet, limit);
        snapshot
    }
}
