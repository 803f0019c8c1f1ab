//! One row of demand.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::sync::Arc;

use bigfleet_types::{Need, NeedKey, Precedence, UnixNanos};

use crate::intern::{ClusterIx, StampIx, Symbols};
use crate::lanes::Lanes;
use crate::matching::ProfileIx;
use crate::owner::Owner;

/// One Need with everything that the phases ask of it, in numbers.
#[derive(Debug)]
pub(crate) struct Row {
    /// With its arrival.
    pub(crate) need: Arc<Need>,
    pub(crate) precedence: Precedence,
    /// That of the Need, which is seldom at hand.
    pub(crate) arrival: UnixNanos,
    pub(crate) cluster: ClusterIx,
    pub(crate) profile: ProfileIx,
    /// What machines bound for this Need are stamped with.
    pub(crate) stamp: StampIx,
    pub(crate) aggregate: Lanes,
    pub(crate) min_unit: Lanes,
    /// The gangs that were folded into this row, by arrival, fingerprint and group; none for a row that is as it came.
    pub(crate) gangs: Option<Arc<[Arc<Need>]>>,
}

impl Row {
    /// That of the machines that are there for it.
    pub(crate) fn owner(&self) -> Owner {
        Owner { cluster: self.cluster, stamp: self.stamp }
    }

    pub(crate) fn key(&self, symbols: &Symbols) -> NeedKey {
        self.need.key(symbols.name(self.cluster))
    }

    /// What a machine of this capacity is worth to the Need: all that it has, or whole gangs if it serves a fold.
    pub(crate) fn worth<'c>(&self, capacity: &'c Lanes) -> Cow<'c, Lanes> {
        if self.gangs.is_none() {
            Cow::Borrowed(capacity)
        } else {
            Cow::Owned(self.min_unit.times(capacity.whole_units(&self.min_unit)))
        }
    }
}

/// The order in which the rows of one cluster have their turns. A fold comes after a row that has its key.
pub(crate) fn compare_neighbours(a: &Row, b: &Row) -> Ordering {
    let first = |row: &Row| (row.precedence, row.arrival);
    let key = |row: &Row| row.need.profile.fingerprint();
    first(a)
        .cmp(&first(b))
        .then_with(|| key(a).cmp(&key(b)))
        .then_with(|| a.need.group.cmp(&b.need.group))
        .then_with(|| a.gangs.is_some().cmp(&b.gangs.is_some()))
}
