//! Shares the cost history between a shard and its standby, which have a disk each.
//!
//! The active process stores a summary in the Lease. Its successor continues from that, so for each day the copy with
//! more recorded time contains the other.

use std::collections::BTreeMap;
use std::path::Path;

use super::comparison::Comparison;
use super::file;
use super::ledger::{DAY, Day, Ledger};
use super::sheet::{self, LIMIT, Sheet};
use crate::durable_file;
use crate::election::COST_SUMMARY;

/// Compressed, this takes about a quarter of the Lease.
const MAX_BYTES: usize = 160 << 10;
/// The NodePools whose record takes about two thirds of that.
pub(super) const MAX_POOLS: usize = 200;

/// The history with the cheapest workloads folded into their namespaces and clusters, until it is small enough.
pub(super) fn summary(days: BTreeMap<i64, Day>, comparison: Comparison) -> Option<Vec<u8>> {
    let (mut ledger, mut limit) = (Ledger::default(), LIMIT);
    (ledger.days, ledger.comparison) = (days, comparison);
    loop {
        let bytes = file::encode(&ledger).ok()?;
        if bytes.len() <= MAX_BYTES || limit == 0 {
            return Some(bytes);
        }
        limit = (limit * MAX_BYTES / bytes.len()).min(limit / 2);
        ledger.days.values_mut().for_each(|day| sheet::fold(&mut day.dollars, &Sheet::new(), limit));
    }
}

/// Adds the summary that the takeover left beside the history at `path`.
pub(super) fn merge(ledger: &mut Ledger, path: &Path) {
    let (summary, marker) = (path.with_file_name(COST_SUMMARY), path.with_extension("shared"));
    let theirs = file::read(&summary).unwrap_or_else(|problem| {
        tracing::warn!("cannot use the cost history of the previous active process: {problem}");
        Ledger::default()
    });
    // Release 0.2 shared nothing, so its two histories have no time in common.
    let is_disjoint = !marker.exists();
    add(ledger, theirs, is_disjoint);
    // The marker comes first: after a crash between the two, a part of a day is missing and nothing counts twice.
    let saved = durable_file::replace(&marker, &[])
        .and_then(|()| durable_file::replace(path, &file::encode(ledger)?));
    if let Err(error) = saved.and_then(|()| durable_file::set(&summary, None)) {
        tracing::warn!(path = %path.display(), %error, "cannot save the cost history after the takeover");
    }
}

fn add(ledger: &mut Ledger, theirs: Ledger, is_disjoint: bool) {
    ledger.comparison.merge(theirs.comparison);
    for (number, other) in theirs.days {
        let own = ledger.days.entry(number).or_default();
        if is_disjoint {
            own.recorded = (own.recorded + other.recorded).min(DAY);
            other
                .dollars
                .into_iter()
                .for_each(|(key, dollars)| *own.dollars.entry(key).or_default() += dollars);
        } else if other.recorded > own.recorded + std::time::Duration::from_millis(1) {
            *own = other;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use super::super::sheet::{Category, Key};
    use super::*;

    /// A history in which each of some workloads cost $1 a second.
    fn ledger(workloads: usize, days: &[(i64, u32)]) -> Ledger {
        let mut ledger = Ledger::default();
        for (number, seconds) in days {
            let key = |n| Arc::new(Key::new(Category::Pods, ["a", "shop", "Job", &format!("job-{n}")]));
            let dollars = (0..workloads).map(|n| (key(n), f64::from(*seconds))).collect();
            ledger.days.insert(*number, Day { recorded: Duration::from_secs((*seconds).into()), dollars });
        }
        ledger
    }

    fn totals(ledger: &Ledger) -> Vec<f64> {
        ledger.days.values().map(|day| day.dollars.values().sum()).collect()
    }

    fn take_over(folder: &Path, mut own: Ledger, theirs: Ledger) -> Ledger {
        std::fs::write(folder.join(COST_SUMMARY), summary(theirs.days, theirs.comparison).unwrap()).unwrap();
        merge(&mut own, &folder.join("cost-history.json"));
        own
    }

    #[test]
    fn histories_of_release_0_2_are_added_and_later_ones_are_counted_once() {
        let folder = tempfile::tempdir().unwrap();
        let first = take_over(folder.path(), ledger(1, &[(1, 10), (2, 20)]), ledger(1, &[(2, 5), (3, 7)]));
        assert_eq!(totals(&first), [10.0, 25.0, 7.0]);
        let second = take_over(folder.path(), first, ledger(1, &[(2, 25), (3, 9), (4, 1)]));
        assert_eq!(totals(&second), [10.0, 25.0, 9.0, 1.0]);
    }

    #[test]
    fn a_large_history_fits_in_the_lease_with_its_totals() {
        let (folder, days) = (tempfile::tempdir().unwrap(), Vec::from_iter((1..=35).map(|day| (day, 100))));
        assert!(summary(ledger(1000, &days).days, Comparison::default()).unwrap().len() <= MAX_BYTES);
        assert_eq!(
            totals(&take_over(folder.path(), Ledger::default(), ledger(1000, &days))),
            [100_000.0; 35]
        );
    }
}
