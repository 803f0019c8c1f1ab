//! Which bootstrap data each machine joined with.

use bigfleet_types::UnixNanos;
use serde::{Deserialize, Serialize};

const MAX_REVISIONS: usize = 100;
const SECOND: i64 = 1_000_000_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Revision {
    hash: String,
    since_unix_nanos: i64,
}

/// The hashes of the bootstrap data, oldest first. The first also covers all earlier machines, so that an operator
/// without a history finds nothing outdated. Survives restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Revisions(Vec<Revision>);

impl Revisions {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn has_changed(&self) -> bool {
        self.0.len() > 1
    }

    /// Whether another hash than this one was last in force.
    pub(crate) fn ends_with_other(&self, hash: &str) -> bool {
        self.0.last().is_some_and(|last| last.hash != hash)
    }

    /// Records the hash that is in force from now on. Returns whether it differs from the last.
    pub(crate) fn record(&mut self, now: UnixNanos, hash: String) -> bool {
        let last = self.0.last();
        if last.is_some_and(|last| last.hash == hash) {
            return false;
        }
        // The stored time of a binding has whole seconds.
        let since = (now.0 - now.0.rem_euclid(SECOND)).max(last.map_or(0, |last| last.since_unix_nanos));
        self.0.push(Revision { hash, since_unix_nanos: since });
        if self.0.len() > MAX_REVISIONS {
            self.0.remove(0);
            // It now stands for several.
            self.0[0].hash.clear();
        }
        true
    }

    /// Appends the history of a later process. Returns whether that has another hash.
    pub(crate) fn extend(&mut self, later: &Self) -> bool {
        let mut has_changed = false;
        for one in &later.0 {
            has_changed |= self.record(UnixNanos(one.since_unix_nanos), one.hash.clone());
        }
        has_changed
    }

    /// Whether a machine that was bound at this time got other bootstrap data than a new one would.
    pub(crate) fn is_outdated(&self, bound_at: UnixNanos) -> bool {
        let then = self.0.iter().rfind(|one| one.since_unix_nanos <= bound_at.0).or(self.0.first());
        then.map(|one| &one.hash) != self.0.last().map(|one| &one.hash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rollback_outdates_only_the_machines_of_the_bad_revision() {
        let (mut revisions, at) = (Revisions::default(), |seconds: i64| UnixNanos(seconds * SECOND));
        let outdated = |revisions: &Revisions| [5, 15, 25, 35].map(|time| revisions.is_outdated(at(time)));
        revisions.record(at(10), "good".to_owned());
        assert_eq!(outdated(&revisions), [false; 4]);
        revisions.record(at(20), "bad".to_owned());
        assert_eq!(outdated(&revisions), [true, true, false, false]);
        revisions.record(at(30), "good".to_owned());
        assert_eq!(outdated(&revisions), [false, false, true, false]);
    }
}
