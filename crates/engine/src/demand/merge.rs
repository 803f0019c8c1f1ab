//! Merges rows with equal keys.

use bigfleet_types::{Fingerprint, Group, Need, UnixNanos};

use crate::base::hash::KeyedMap;

/// Returns one Need per key, with the sum of the aggregates, the larger minimum unit and the earliest known
/// arrival.
pub(super) fn merge(rows: Vec<Need>) -> Vec<Need> {
    let mut places: KeyedMap<(Fingerprint, Group), usize> = KeyedMap::default();
    let mut merged: Vec<Need> = Vec::with_capacity(rows.len());
    for row in rows {
        let key = (row.profile.fingerprint(), row.group.clone());
        if let Some(place) = places.get(&key) {
            let first = &mut merged[*place];
            first.aggregate = first.aggregate.add(&row.aggregate);
            first.min_unit = first.min_unit.max(&row.min_unit);
            first.arrival = earliest(first.arrival, row.arrival);
        } else {
            places.insert(key, merged.len());
            merged.push(row);
        }
    }
    merged
}

/// The earlier of two arrival times. Zero and `None` mean unknown.
pub(crate) fn earliest(a: Option<UnixNanos>, b: Option<UnixNanos>) -> Option<UnixNanos> {
    let known = |arrival: Option<UnixNanos>| arrival.filter(|arrival| arrival.0 != 0);
    match (known(a), known(b)) {
        (Some(a), Some(b)) => Some(a.min(b)),
        (a_known, b_known) => a_known.or(b_known).or(a).or(b),
    }
}
