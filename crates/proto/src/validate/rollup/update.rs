//! A roll-up as a difference from the one before it, with its extensions.

use std::sync::Arc;

use bigfleet_types::{Fingerprint, Group, Need};

use super::{Report, Row};

/// The key that identifies a row within its cluster.
pub type RowKey = (Fingerprint, Group);

/// A roll-up as a difference from the previous one of its session.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Change {
    /// Which roll-up of the stream this is, of those that passed, from 1.
    pub number: u64,
    /// Nothing came before: these are all rows.
    pub whole: bool,
    /// New rows and changed rows, one per key, in the order of first appearance. Arrivals are unknown.
    pub changed: Vec<Arc<Need>>,
    /// The keys of removed rows, sorted.
    pub removed: Vec<RowKey>,
}

impl From<Vec<Need>> for Change {
    /// All rows, one per key.
    fn from(rows: Vec<Need>) -> Self {
        Self { whole: true, changed: rows.into_iter().map(Arc::new).collect(), ..Self::default() }
    }
}

/// The key of a row within its cluster.
#[must_use]
pub fn row_key(need: &Need) -> RowKey {
    (need.profile.fingerprint(), need.group.clone())
}

/// A [`Change`] with units and the node report.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Update {
    /// Which roll-up of the stream this is, of those that passed, from 1.
    pub number: u64,
    /// Nothing came before: these are all rows.
    pub whole: bool,
    /// New and changed rows, one per key, in the order of first appearance.
    pub changed: Vec<Row>,
    /// The keys of rows that are gone, sorted.
    pub removed: Vec<RowKey>,
    /// The report that belongs to these rows: the same [`Arc`] as long as it is unchanged. `None` when the roll-up does
    /// not set `placement`.
    pub report: Option<Arc<Report>>,
}

impl From<Change> for Update {
    fn from(Change { number, whole, changed, removed }: Change) -> Self {
        Self { number, whole, changed: changed.into_iter().map(Row::from).collect(), removed, report: None }
    }
}

impl From<Update> for Change {
    /// Drops the extensions.
    fn from(Update { number, whole, changed, removed, report: _ }: Update) -> Self {
        Self { number, whole, changed: changed.into_iter().map(|row| row.need).collect(), removed }
    }
}
