//! Takes snapshots, and decides on them with a new engine, so that incremental decisions can be audited.

use std::sync::Arc;

use bigfleet_types::UnixNanos;

use super::decide::Engine;
use super::snapshot::Snapshot;
use super::snapshot_builder::{Inputs, SnapshotBuilder};
use crate::fleet::{Mark, Marks};
use crate::model::decision::Decisions;
use crate::model::event::Event;

impl Snapshot {
    /// A new engine with these inputs.
    #[must_use]
    pub fn engine(&self) -> Engine {
        let mut engine = Engine::new(self.policy.clone());
        engine.policy_input.clone_from(&self.policy_input);
        engine.kept = self.kept.clone();
        for (cluster, rows) in &self.demand {
            let rows =
                rows.iter().map(|need| (need.clone(), self.units.get(&need.key(cluster)).cloned())).collect();
            // The time is unused, because every row has an arrival time.
            engine.apply(Event::DemandChanged {
                cluster: cluster.clone(),
                changed: rows,
                removed: Vec::new(),
                at: UnixNanos(0),
            });
        }
        for (cluster, report) in &self.reports {
            engine.apply(Event::NodeReport { cluster: cluster.clone(), report: Some(report.clone()) });
        }
        for (machine, facts) in self.machines() {
            engine.apply(Event::Machine { machine: Arc::new(machine), facts });
        }
        self.reported.iter().for_each(|cluster| engine.apply(Event::Heard(cluster.clone())));
        engine
    }

    /// Decides with a new engine that has only these inputs, and returns its decisions and marks.
    #[must_use]
    pub fn decide(&self, now: UnixNanos) -> (Decisions, Vec<Mark>) {
        let mut engine = self.engine();
        let decisions = engine.decide(now);
        let marked = engine.snapshot().marked(&engine.marks());
        (decisions, marked)
    }
}

impl Engine {
    /// A copy of all inputs and of the excess timers. It takes time in proportion to the fleet;
    /// [`Self::advance_snapshot`] spreads that time out.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot {
        SnapshotBuilder::new(self.inputs()).finish(self.inputs())
    }

    /// Begins or continues a snapshot: copies up to `limit` each of new machines, changed machines,
    /// attributions and demand rows, but always all rows of a cluster together.
    ///
    /// Any other call may come in between. The engine logs every change until [`Self::take_snapshot`], so
    /// keep calling this while [`Self::is_snapshot_behind`].
    pub fn advance_snapshot(&mut self, limit: usize) {
        self.snapshot_builder = Some(self.advanced_snapshot(limit));
    }

    /// Whether a snapshot has begun and has something left to copy.
    #[must_use]
    pub fn is_snapshot_behind(&self) -> bool {
        self.snapshot_builder.as_ref().is_some_and(|builder| {
            builder.epoch != self.symbols.epoch
                || builder.machines.is_behind(&self.fleet)
                || builder.attributions.len() < self.symbols.attributions().len()
                || !builder.stale_clusters.is_empty()
        })
    }

    /// Copies what is left and ends the snapshot. The result equals [`Self::snapshot`] and [`Self::marks`].
    /// Unless the snapshot is behind, this reads only one claim for each machine and a few pointers for each
    /// cluster.
    pub fn take_snapshot(&mut self) -> (Snapshot, Marks) {
        let builder = self.advanced_snapshot(usize::MAX);
        self.fleet.written = None;
        (builder.finish(self.inputs()), Marks { claimed: self.incremental.claims.by_slot(), since: None })
    }

    fn advanced_snapshot(&mut self, limit: usize) -> Box<SnapshotBuilder> {
        let valid = self.snapshot_builder.take().filter(|builder| builder.epoch == self.symbols.epoch);
        let mut builder = valid.unwrap_or_else(|| {
            self.fleet.written = Some(Vec::new());
            Box::new(SnapshotBuilder::new(self.inputs()))
        });
        builder.advance(self.inputs(), limit);
        builder.machines.refresh(&mut self.fleet, limit);
        builder
    }

    /// The claims and excess timers after the last decision. Call it before applying anything else.
    #[must_use]
    pub fn marks(&self) -> Marks {
        Marks { claimed: self.incremental.claims.by_slot(), since: Some(self.fleet.since()) }
    }

    /// Injects a change-tracking bug for tests of the decision audit: the next decision ignores everything
    /// applied since the last one and repeats its result.
    #[cfg(feature = "faults")]
    pub fn overlook(&mut self) {
        self.fleet.changes.all();
        self.fleet.changes.none = true;
    }

    fn inputs(&self) -> Inputs<'_> {
        let Self { policy, policy_input, symbols, fleet, demand, reported, kept, .. } = self;
        Inputs { policy, policy_input: policy_input.as_ref(), symbols, fleet, demand, reported, kept }
    }
}
