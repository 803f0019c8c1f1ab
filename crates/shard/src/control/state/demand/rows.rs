//! The rows of one cluster: those in force, and how its last roll-up differs from them.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use bigfleet_proto::validate::rollup::{Report, Row, RowKey, Update, row_key};
use bigfleet_types::{Fingerprint, Profile};

use crate::control::state::demand::guard::RollupSize;
use crate::io::Position;

/// A profile that rows in force have.
#[derive(Debug)]
pub(crate) struct ProfileUse {
    pub(crate) profile: Arc<Profile>,
    rows: usize,
    replacements: usize,
}

impl ProfileUse {
    /// Whether every row of the profile is a replacement row.
    pub(crate) fn is_replacement_only(&self) -> bool {
        self.rows == self.replacements
    }
}

/// A row before and after a roll-up was put in force.
pub(crate) struct RowChange {
    pub(crate) key: RowKey,
    pub(crate) before: Option<Row>,
    pub(crate) after: Option<Row>,
}

/// One cluster's rows.
#[derive(Debug, Default)]
pub(crate) struct ClusterRows {
    pub(crate) in_force: BTreeMap<RowKey, Row>,
    pub(crate) profiles: BTreeMap<Fingerprint, ProfileUse>,
    /// The difference between the last roll-up and `in_force`; `None` removes a row. Empty unless the guard
    /// holds the roll-up.
    held: BTreeMap<RowKey, Option<Row>>,
    /// This and the following fields describe the last roll-up, whether or not it is held.
    pub(crate) position: Position,
    number: Option<u64>,
    pub(crate) size: RollupSize,
    pub(crate) report: Option<Arc<Report>>,
}

impl ClusterRows {
    /// Stages a roll-up. Returns `false` if it is a delta on a roll-up that was never received.
    pub(crate) fn offer(&mut self, position: Position, update: Update) -> bool {
        let Update { number, whole, changed, removed, report, .. } = update;
        if !whole && (self.position.session, self.number) != (position.session, Some(number.wrapping_sub(1)))
        {
            return false;
        }
        (self.position, self.number, self.report) = (position, Some(number), report);
        if whole {
            self.replace(changed);
        } else {
            changed.into_iter().for_each(|row| self.hold(row_key(&row.need), Some(row)));
            removed.into_iter().for_each(|key| self.hold(key, None));
        }
        self.size.placement = self.report.is_some();
        true
    }

    fn replace(&mut self, rows: Vec<Row>) {
        self.held.clear();
        self.size = RollupSize::default();
        let mut gone = self.in_force.clone();
        for row in rows {
            self.size.add(&row, 1);
            let key = row_key(&row.need);
            if gone.remove(&key).is_none_or(|known| known != row) {
                self.held.insert(key, Some(row));
            }
        }
        self.held.extend(gone.into_keys().map(|key| (key, None)));
    }

    fn hold(&mut self, key: RowKey, row: Option<Row>) {
        let in_force = self.in_force.get(&key);
        let before = self.held.get(&key).map_or(in_force, Option::as_ref);
        before.into_iter().for_each(|before| self.size.add(before, -1));
        row.iter().for_each(|row| self.size.add(row, 1));
        if row.as_ref() == in_force {
            self.held.remove(&key);
        } else {
            self.held.insert(key, row);
        }
    }

    /// Puts the staged roll-up in force and returns the changed rows.
    pub(crate) fn commit(&mut self) -> Vec<RowChange> {
        let mut changes = Vec::with_capacity(self.held.len());
        for (key, after) in std::mem::take(&mut self.held) {
            let before = match &after {
                Some(row) => {
                    let unused =
                        || ProfileUse { profile: row.need.profile.clone(), rows: 0, replacements: 0 };
                    let profile = self.profiles.entry(key.0).or_insert_with(unused);
                    profile.rows += 1;
                    profile.replacements += usize::from(row.is_replacement());
                    self.in_force.insert(key.clone(), row.clone())
                }
                None => self.in_force.remove(&key),
            };
            if let Some(before) = &before
                && let Entry::Occupied(mut profile) = self.profiles.entry(key.0)
            {
                profile.get_mut().rows -= 1;
                profile.get_mut().replacements -= usize::from(before.is_replacement());
                if profile.get().rows == 0 {
                    profile.remove();
                }
            }
            changes.push(RowChange { key, before, after });
        }
        changes
    }
}
