//! The rows of a roll-up with placement. Requests that pods own go into `by_units` rows, all others stay in plain rows.

use bigfleet_proto::v1alpha1::CapacityNeed;
use bigfleet_types::{Fingerprint, Group, Profile};
use hashbrown::HashMap;

use super::shape::{Shape, Total};
use super::{Aggregate, Raise, RowKey, Rows, message, order};

/// The group of the `by_units` row that corresponds to a plain row's group. A shard refuses two rows with one key.
pub(crate) fn pods_group(group: &str) -> Group {
    if group.is_empty() { Group::new("pods") } else { Group::new(&format!("pods/{group}")) }
}

struct Row<'a> {
    profile: &'a Profile,
    group: Group,
    by_units: bool,
    shapes: HashMap<&'a Shape, u64>,
    /// Whether it is sent even without requests, because it has units.
    listed: bool,
}

/// The aggregate, while requests are moved to the rows in which their pods are listed.
pub(crate) struct Split<'a> {
    aggregate: &'a Aggregate,
    raise: Raise,
    rows: Vec<Row<'a>>,
    by_units: HashMap<(Fingerprint, Group), usize>,
    /// The `by_units` row of each row of the aggregate.
    origins: HashMap<&'a RowKey, usize>,
}

impl<'a> Split<'a> {
    pub(super) fn new(aggregate: &'a Aggregate, raise: Raise) -> Self {
        let (rows, by_units, origins) = Default::default();
        let mut split = Self { aggregate, raise, rows, by_units, origins };
        for (key, shapes) in &aggregate.rows {
            let owned = aggregate.owned.get(key);
            let plain = shapes
                .iter()
                .map(|(shape, all)| (&**shape, all - owned.and_then(|owned| owned.get(shape)).unwrap_or(&0)));
            let shapes: HashMap<_, _> = plain.filter(|(_, count)| *count > 0).collect();
            if !shapes.is_empty() {
                split.rows.push(Row {
                    profile: &key.profile,
                    group: key.group.clone(),
                    by_units: false,
                    shapes,
                    listed: false,
                });
            }
            if let Some(owned) = owned {
                let at = split.by_units_row(&key.profile, &pods_group(key.group.as_str()));
                split.rows[at].shapes.extend(owned.iter().map(|(shape, count)| (&**shape, *count)));
                split.origins.insert(key, at);
            }
        }
        split
    }

    fn by_units_row(&mut self, profile: &'a Profile, group: &Group) -> usize {
        *self.by_units.entry((profile.fingerprint(), group.clone())).or_insert_with(|| {
            self.rows.push(Row {
                profile,
                group: group.clone(),
                by_units: true,
                shapes: HashMap::new(),
                listed: false,
            });
            self.rows.len() - 1
        })
    }

    /// Returns the index of a `by_units` row, creating it if needed, and marks it as having units.
    pub(crate) fn row(&mut self, profile: &'a Profile, group: &Group) -> usize {
        let at = self.by_units_row(profile, group);
        self.rows[at].listed = true;
        at
    }

    /// Moves a pod's request to row `to`, if given. Returns the request's row, or `None` if it has none.
    pub(crate) fn assign(&mut self, request: &str, to: Option<usize>) -> Option<usize> {
        let Some(contribution) = self.aggregate.requests.get(request).filter(|known| known.owned) else {
            return to;
        };
        let from = *self.origins.get(&*contribution.row)?;
        let Some(to) = to.filter(|to| *to != from) else { return Some(from) };
        *self.rows[from].shapes.get_mut(&*contribution.shape)? -= 1;
        *self.rows[to].shapes.entry(&contribution.shape).or_default() += 1;
        Some(to)
    }

    /// Builds the rows in wire order, calling `complete` with each row and its index.
    pub(crate) fn finish(self, mut complete: impl FnMut(usize, &mut CapacityNeed)) -> Rows {
        let mut rows: Vec<_> = self.rows.iter().enumerate().collect();
        rows.sort_unstable_by(|(_, a), (_, b)| order(a.profile, &a.group).cmp(&order(b.profile, &b.group)));
        let mut result = Rows { needs: Vec::with_capacity(rows.len()), saturated: 0 };
        for (at, row) in rows {
            let mut total = Total::default();
            let mut shapes = row.shapes.iter().filter(|(_, count)| **count > 0).peekable();
            let has_requests = shapes.peek().is_some();
            shapes.for_each(|(shape, count)| total.add(shape, *count));
            if !row.by_units {
                total.raise(self.raise);
            }
            result.saturated += total.saturate();
            if row.listed || !total.is_empty() || (row.by_units && has_requests) {
                let mut need =
                    CapacityNeed { by_units: row.by_units, ..message(row.profile, &row.group, &total) };
                complete(at, &mut need);
                result.needs.push(need);
            }
        }
        result
    }
}
