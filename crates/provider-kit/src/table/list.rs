//! Full lists, and deltas since a cursor.
//!
//! Both are in revision order, so a page ends with a cursor from which the next page continues. Paging returns every
//! machine exactly once: a machine that changes meanwhile gets a revision above the one at which paging began, and
//! appears in the next delta.
//!
//! A page without a cursor starts at a different machine each time, so that callers who want any machine in some state
//! do not all pick the same one.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};

use super::Encoded;
use super::cursor::Cursor;
use super::{Record, Table, Touched};
use crate::defects::Defect;

/// The result of one List call.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Page {
    /// The machines in revision order. A full list with a limit may start in the middle and wrap around.
    pub machines: Vec<Encoded>,
    /// The cursor for the next call.
    pub cursor: Vec<u8>,
    /// The ids of machines removed since the request's cursor; empty in a full list.
    pub removed: Vec<String>,
    /// The revision of the last machine, or 0 if there is none. The next limited List without a cursor starts after
    /// it.
    pub last: u64,
}

impl Page {
    /// Builds a page without a cursor from an older snapshot, for a lagging List.
    pub(crate) fn of_past(past: &[Arc<pb::Machine>], states: &BTreeSet<MachineState>, limit: usize) -> Self {
        let wanted = |machine: &&Arc<pb::Machine>| {
            states.is_empty() || states.iter().any(|state| i32::from(state.number()) == machine.state)
        };
        let limit = if limit == 0 { usize::MAX } else { limit };
        let machines = past.iter().filter(wanted).take(limit).map(|machine| Encoded::of(machine));
        Self { machines: machines.collect(), ..Self::default() }
    }
}

impl Table {
    /// Lists at most `limit` machines (0: all) that are in one of `states` (empty: any) and changed since `cursor`.
    ///
    /// A cursor that this table did not issue, or that is older than the retained removals, yields a full list.
    /// With a limit, that list begins after revision `start`.
    #[must_use]
    pub fn list(&self, states: &BTreeSet<MachineState>, limit: usize, cursor: &[u8], start: u64) -> Page {
        match self.parse_cursor(cursor) {
            Some(Cursor::Since(since)) => {
                let mut page = self.delta(states, limit, since);
                if self.switch.is(Defect::DeltaLacksNewest) {
                    page.machines.pop();
                }
                page
            }
            Some(Cursor::Walk { head, start, at }) => self.walk(states, limit, head, start, at),
            None => {
                let start = if limit == 0 { 0 } else { start.min(self.head) };
                self.walk(states, limit, self.head, start, start)
            }
        }
    }

    /// Whether [`Table::list`] continues from `cursor` rather than ignoring it.
    pub(crate) fn accepts_cursor(&self, cursor: &[u8]) -> bool {
        self.parse_cursor(cursor).is_some()
    }

    /// Returns a cursor for all changes after the current revision.
    pub(crate) fn head_cursor(&self) -> Vec<u8> {
        Cursor::Since(self.head).write(self.identity)
    }

    /// Up to `limit` records whose ids follow `after`, in id order.
    pub(crate) fn records_after(
        &self,
        after: Option<&MachineId>,
        limit: usize,
    ) -> impl Iterator<Item = (&MachineId, &Record)> + use<'_> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.records.range::<MachineId, _>((from, Bound::Unbounded)).take(limit)
    }

    /// Whether `Defect::GarbageCursorIsAnError` rejects this cursor. Always false without that defect.
    pub(crate) fn refuses_cursor(&self, cursor: &[u8]) -> bool {
        self.switch.is(Defect::GarbageCursorIsAnError)
            && !cursor.is_empty()
            && self.parse_cursor(cursor).is_none()
    }

    fn parse_cursor(&self, bytes: &[u8]) -> Option<Cursor> {
        let cursor = Cursor::read(bytes, self.identity)?;
        let (Cursor::Since(seen) | Cursor::Walk { head: seen, .. }) = cursor;
        (self.horizon..=self.head).contains(&seen).then_some(cursor)
    }

    fn delta(&self, states: &BTreeSet<MachineState>, limit: usize, since: u64) -> Page {
        let mut page = Page::default();
        let mut seen = self.head;
        for (revision, touched) in self.revisions.range((Bound::Excluded(since), Bound::Included(self.head)))
        {
            match touched {
                Touched::Removed(id) => page.removed.push(id.to_string()),
                Touched::Changed { state, id } => {
                    if states.is_empty() || states.contains(state) {
                        if limit > 0 && page.machines.len() == limit {
                            seen = page.last;
                            break;
                        }
                        page.machines.extend(self.records.get(id).map(Record::encoded));
                        page.last = *revision;
                    }
                }
            }
        }
        page.cursor = Cursor::Since(seen).write(self.identity);
        page
    }

    /// Returns the next page of a full list, which covers `(start, head]` and then `(0, start]`, continuing after
    /// `at`.
    fn walk(&self, states: &BTreeSet<MachineState>, limit: usize, head: u64, start: u64, at: u64) -> Page {
        let range = |from, to| self.revisions.range((Bound::Excluded(from), Bound::Included(to)));
        let (first, second) =
            if at >= start { ((at, head), (0, start)) } else { ((at, start), (start, start)) };
        // Skip empty ranges, because `BTreeMap::range` panics if the start is after the end.
        let first = (first.0 < first.1).then(|| range(first.0, first.1)).into_iter().flatten();
        let second = (second.0 < second.1).then(|| range(second.0, second.1)).into_iter().flatten();
        let mut page = Page::default();
        let mut end = Cursor::Since(head);
        for (revision, touched) in first.chain(second) {
            let Touched::Changed { state, id } = touched else { continue };
            if states.is_empty() || states.contains(state) {
                if limit > 0 && page.machines.len() == limit {
                    end = Cursor::Walk { head, start, at: page.last };
                    break;
                }
                page.machines.extend(self.records.get(id).map(Record::encoded));
                page.last = *revision;
            }
        }
        page.cursor = end.write(self.identity);
        page
    }
}
