//! A roll-up as a difference from the one before it, with its extensions.

use std::sync::Arc;

use bigfleet_types::{Fingerprint, Group, Need};

use super::{Report, Row};

/// The key that identifies a row within its cluster.
pub type RowKey = (Fingerprint, Group);

/// The key of a row within its cluster.
#[must_use]
pub fn row_key(need: &Need) -> RowKey {
    (need.profile.fingerprint(), need.group.clone())
}

/// A roll-up as a difference from the previous one of its session.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Update {
    /// The sequence number among the session's accepted roll-ups, starting at one.
    pub number: u64,
    /// Whether this is the first roll-up, so that `changed` holds every row.
    pub whole: bool,
    /// New and changed rows, one per key, in the order of first appearance.
    pub changed: Vec<Row>,
    /// The keys of rows that are gone, sorted.
    pub removed: Vec<RowKey>,
    /// The report that belongs to these rows: the same [`Arc`] as long as it is unchanged. `None` when the roll-up does
    /// not set `placement`.
    pub report: Option<Arc<Report>>,
}

impl From<Vec<Need>> for Update {
    /// Treats `rows`, one per key, as a complete first roll-up.
    fn from(rows: Vec<Need>) -> Self {
        Self {
            whole: true,
            changed: rows.into_iter().map(Arc::new).map(Row::from).collect(),
            ..Self::default()
        }
    }
}
