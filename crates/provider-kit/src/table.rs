//! A provider's machines and their state machine, without clock, disk or network access.
//!
//! Every change takes two steps. A *plan* method checks a request and returns a [`Change`] to be made durable; then
//! [`Table::apply`] applies it. In between, nothing else may be planned for the same machine. Changes are applied in
//! the order of planning, and one that could not be stored is dropped. So readers never see state that a crash could
//! undo.

mod broken;
mod change;
mod cursor;
mod describe;
mod encoded;
mod fence;
mod list;
mod plan;
mod record;
mod single_use;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};

use crate::defects::{Defect, Switch};
use crate::kind::Kind;

pub use change::{Change, Mark, StoredMachine, StoredOperation};
pub(crate) use describe::{HOST_GONE, slot};
pub use encoded::Encoded;
pub use fence::MAX_GHOSTS;
pub use list::Page;
pub use plan::{Ack, Binding, Call, Checks, Command, Failure, Outcome, Plan, Refusal, Token, Work};
pub use record::Record;
pub(crate) use record::placeholder;
pub(crate) use single_use::adopted_drain;

/// The number of removed machine ids kept for deltas. A cursor older than these gets a full list.
const MAX_TOMBSTONES: usize = 10_000;

/// The number from which a new store with this identity counts its operations.
pub(crate) fn operation_base(identity: u64) -> u64 {
    identity >> 2
}

/// A stored change is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("stored machine {machine:?}: {problem}")]
pub struct Unreadable {
    machine: String,
    problem: String,
}

/// The change that a revision refers to.
#[derive(Debug, Clone, PartialEq)]
enum Touched {
    /// The state is repeated here so that filtered lists look up only the records that match.
    Changed {
        id: MachineId,
        state: MachineState,
    },
    Removed(MachineId),
}

/// The position at which [`Table::snapshot_chunk`] continues.
#[derive(Debug)]
pub(crate) enum SnapshotPosition {
    /// Machines and removals from this revision are next.
    Machines(Bound<u64>),
    /// The marks after this one are next.
    Marks(Option<Mark>),
    End,
}

impl SnapshotPosition {
    pub(crate) const START: Self = Self::Machines(Bound::Unbounded);
}

/// All machines, fencing marks and counters of one provider.
#[derive(Debug)]
pub struct Table {
    records: BTreeMap<MachineId, Record>,
    revisions: BTreeMap<u64, Touched>,
    tombstones: BTreeMap<MachineId, u64>,
    /// The revisions in `tombstones`, to find the oldest one.
    removals: BTreeSet<u64>,
    /// Removals up to this revision are forgotten.
    horizon: u64,
    marks: fence::Marks,
    /// The highest revision that readers may see.
    head: u64,
    /// The highest revision given to a plan.
    planned: u64,
    /// The highest operation number given to a plan.
    operations: u64,
    prefix: String,
    strict_epoch: bool,
    /// Distinguishes this table's cursors from those of other tables; 0 until it is assigned.
    identity: u64,
    /// The deliberate contract violation that is enabled, if any.
    pub(crate) switch: Switch,
    /// Used only by [`Defect::MetadataShared`](crate::defects::Defect).
    latest_metadata: BTreeMap<String, String>,
}

impl Table {
    /// An empty table whose operation ids read `<prefix>-<number>`.
    #[must_use]
    pub fn new(prefix: impl Into<String>) -> Self {
        Self {
            records: BTreeMap::new(),
            revisions: BTreeMap::new(),
            tombstones: BTreeMap::new(),
            removals: BTreeSet::new(),
            horizon: 0,
            marks: fence::Marks::default(),
            head: 0,
            planned: 0,
            operations: 0,
            prefix: prefix.into(),
            strict_epoch: false,
            identity: 0,
            switch: Switch::default(),
            latest_metadata: BTreeMap::new(),
        }
    }

    /// Sets whether a shard's calls are also fenced against its newest epoch on any machine.
    #[must_use]
    pub fn strict_epoch(mut self, strict: bool) -> Self {
        self.strict_epoch = strict;
        self
    }

    /// Applies a change that was just stored, or that was loaded at start-up.
    ///
    /// # Errors
    /// The change is invalid. The table is unchanged.
    pub fn apply(&mut self, change: Change) -> Result<(), Unreadable> {
        let Change { machine, removed, mark, revision, operations, horizon, identity } = change;
        let record = machine.map(Record::restore).transpose()?;
        if let Some(mark) = mark {
            let known = self.records.contains_key(mark.machine_id.as_str());
            self.marks.set(mark, known);
        }
        if !removed.is_empty() {
            if let Some(old) = self.records.remove(removed.as_str()) {
                self.revisions.remove(&old.revision);
            }
            self.marks.orphan(&removed);
            self.bury(MachineId::trusted(removed), revision);
        }
        if let Some((id, record)) = record {
            let (at, state) = (record.revision, record.state);
            // Both maps share one allocation of the id.
            let id = self.records.get_key_value(&id).map_or(id, |(known, _)| known.clone());
            self.forget_removal(&id);
            if let Some(old) = self.records.insert(id.clone(), record) {
                self.revisions.remove(&old.revision);
            }
            self.marks.adopt(id.as_str());
            self.revisions.insert(at, Touched::Changed { id, state });
        }
        if identity != 0 {
            self.identity = identity;
        }
        self.horizon = self.horizon.max(horizon);
        self.head = self.head.max(revision);
        self.planned = self.planned.max(revision);
        self.operations = self.operations.max(operations);
        Ok(())
    }

    fn bury(&mut self, id: MachineId, revision: u64) {
        self.forget_removal(&id);
        self.tombstones.insert(id.clone(), revision);
        self.removals.insert(revision);
        self.revisions.insert(revision, Touched::Removed(id));
        if self.tombstones.len() > MAX_TOMBSTONES
            && let Some(&oldest) = self.removals.first()
            && let Some(Touched::Removed(id)) = self.revisions.get(&oldest).cloned()
        {
            self.forget_removal(&id);
            self.horizon = self.horizon.max(oldest);
        }
    }

    fn forget_removal(&mut self, id: &MachineId) {
        if let Some(revision) = self.tombstones.remove(id) {
            self.removals.remove(&revision);
            self.revisions.remove(&revision);
        }
    }

    /// Everything that must survive a restart, as changes that rebuild it in any empty table.
    pub fn snapshot(&self) -> impl Iterator<Item = Change> + '_ {
        let marks = self.marks.iter().map(|mark| Change { mark: Some(mark), ..Change::default() });
        self.snapshot_machines(Bound::Unbounded).chain(marks).chain([self.snapshot_counters()])
    }

    /// The next `limit` or more changes of [`Table::snapshot`]; none at its end. No change may be applied between the
    /// calls for one snapshot.
    pub(crate) fn snapshot_chunk(&self, position: &mut SnapshotPosition, limit: usize) -> Vec<Change> {
        let of_mark = |mark| Change { mark: Some(mark), ..Change::default() };
        if let SnapshotPosition::Machines(from) = *position {
            let chunk: Vec<Change> = self.snapshot_machines(from).take(limit).collect();
            if let Some(last) = chunk.last() {
                *position = SnapshotPosition::Machines(Bound::Excluded(last.revision));
                return chunk;
            }
            *position = SnapshotPosition::Marks(None);
        }
        let SnapshotPosition::Marks(after) = position else { return Vec::new() };
        let marks: Vec<Mark> = self.marks.known_after(after.as_ref()).take(limit).collect();
        if let Some(last) = marks.last() {
            *after = Some(last.clone());
            return marks.into_iter().map(of_mark).collect();
        }
        *position = SnapshotPosition::End;
        self.marks.ghosts().map(of_mark).chain([self.snapshot_counters()]).collect()
    }

    fn snapshot_machines(&self, from: Bound<u64>) -> impl Iterator<Item = Change> + '_ {
        self.revisions.range((from, Bound::Unbounded)).filter_map(|(revision, touched)| match touched {
            Touched::Changed { id, .. } => {
                let machine = self.records.get(id)?.store();
                Some(Change { machine: Some(machine), revision: *revision, ..Change::default() })
            }
            Touched::Removed(id) => {
                Some(Change { removed: id.to_string(), revision: *revision, ..Change::default() })
            }
        })
    }

    fn snapshot_counters(&self) -> Change {
        Change {
            revision: self.head,
            operations: self.operations,
            horizon: self.horizon,
            identity: self.identity,
            ..Change::default()
        }
    }

    /// One machine as callers see it.
    #[must_use]
    pub fn machine(&self, id: &str) -> Option<Arc<pb::Machine>> {
        self.records.get(id).map(Record::machine)
    }

    /// One machine with the kit's internal bookkeeping.
    #[must_use]
    pub fn record(&self, id: &str) -> Option<&Record> {
        self.records.get(id)
    }

    /// All machines in id order.
    pub fn records(&self) -> impl Iterator<Item = (&MachineId, &Record)> {
        self.records.iter()
    }

    /// The number of machines.
    #[must_use]
    pub fn count(&self) -> usize {
        self.records.len()
    }

    /// The highest revision that readers may see.
    #[must_use]
    pub fn head(&self) -> u64 {
        self.head
    }

    /// Plans to assign `identity`, a unique non-zero number. Returns `None` if the table already has one.
    pub fn plan_identity(&self, identity: u64) -> Option<Change> {
        (self.identity == 0 && identity != 0).then(|| Change { identity, ..Change::default() })
    }

    /// The id of the release of a Failed machine. Revisions are unique in a table, and its identity among tables.
    pub(crate) fn release_id(&self, failed: &Record) -> String {
        format!("{}-release-{:x}-{}", self.prefix, self.identity, failed.revision())
    }

    /// The operations that were in progress when the table was stored, in machine id order.
    #[must_use]
    pub fn interrupted(&self) -> Vec<Work> {
        self.records.iter().filter_map(|(id, record)| Work::under_way(id, record)).collect()
    }

    /// Checks every machine's invariants. Used in tests and after loading from disk.
    ///
    /// # Errors
    /// The first machine that violates an invariant, and the violation.
    pub fn audit(&self) -> Result<(), Unreadable> {
        self.records.iter().try_for_each(|(id, record)| {
            record.check().map_err(|problem| Unreadable { machine: id.to_string(), problem: problem.into() })
        })
    }

    fn next_operation(&mut self, kind: Kind, machine: &MachineId) -> String {
        if self.switch.is(Defect::OperationsPerKind) {
            return format!("{kind}-{machine}");
        }
        self.operations += 1;
        format!("{}-{}", self.prefix, self.operations)
    }

    /// Wraps a new version of a machine into a change.
    fn change(&mut self, mut record: Record, mark: Option<Mark>) -> Change {
        self.planned += 1;
        record.revision = self.planned;
        Change {
            machine: Some(record.store()),
            mark,
            revision: self.planned,
            operations: self.operations,
            ..Change::default()
        }
    }
}

impl Work {
    pub(crate) fn under_way(id: &MachineId, record: &Record) -> Option<Self> {
        let kind = Kind::under_way(record.state)?;
        Some(Self {
            kind,
            operation_id: record.operation(kind).unwrap_or_default().to_owned(),
            machine_id: id.clone(),
            machine: record.machine(),
            grace_seconds: record.grace_seconds,
        })
    }
}

fn wire_resources(amounts: &BTreeMap<String, String>) -> Option<pb::Resources> {
    (!amounts.is_empty()).then(|| pb::Resources { resources: amounts.clone() })
}

/// The state's number as wire messages carry it.
pub(crate) fn wire_state(state: MachineState) -> i32 {
    i32::from(state.number())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chunks_of_a_snapshot_add_up_to_it() {
        let mut table = Table::new("op");
        for id in ["a", "b", "c", "d", "e"] {
            let change = table.plan_instance(&crate::instance::example(id, true), None).unwrap();
            table.apply(change).unwrap();
            for (shard, machine) in [("s1", id), ("s2", id), ("s2", "ghost")] {
                let mark = Mark { shard_id: shard.into(), machine_id: machine.into(), epoch: 1, sequence: 1 };
                table.apply(Change { mark: Some(mark), ..Change::default() }).unwrap();
            }
        }
        let removal = table.plan_removal("b").unwrap();
        table.apply(removal).unwrap();
        let whole: Vec<Change> = table.snapshot().collect();
        assert_eq!(whole.len(), 5 + 11 + 1);
        for limit in [1, 2, 3, 100] {
            let mut position = SnapshotPosition::START;
            let chunks = std::iter::repeat_with(|| table.snapshot_chunk(&mut position, limit));
            assert_eq!(chunks.take_while(|chunk| !chunk.is_empty()).flatten().collect::<Vec<_>>(), whole);
        }
    }
}
