//! Binding tombstones: ended bindings, kept so that an operator that reconnects learns of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, UnixNanos};

const PER_CLUSTER: usize = 10_000;

const MAX_AGE: Duration = Duration::from_secs(24 * 3600);
/// A frame queued on an open session for this long was delivered, or the session would have been closed.
const DELIVERED_AFTER: Duration = Duration::from_secs(120);

#[derive(Debug)]
struct Tombstone {
    at: UnixNanos,
    machine: Arc<Machine>,
    state: MachineState,
}

/// The tombstones of one cluster.
#[derive(Debug, Default)]
struct ClusterTombstones {
    by_id: BTreeMap<MachineId, Tombstone>,
    by_age: BTreeSet<(UnixNanos, MachineId)>,
}

impl ClusterTombstones {
    fn insert(&mut self, tombstone: Tombstone) {
        let id = tombstone.machine.id.clone();
        self.remove(&id);
        self.by_age.insert((tombstone.at, id.clone()));
        self.by_id.insert(id, tombstone);
    }

    fn remove(&mut self, id: &MachineId) {
        if let Some(tombstone) = self.by_id.remove(id) {
            self.by_age.remove(&(tombstone.at, id.clone()));
        }
    }

    /// Drops the oldest tombstones while `drop` holds for their time and the remaining count. Returns the
    /// number dropped.
    fn drop_while(&mut self, mut drop: impl FnMut(UnixNanos, usize) -> bool) -> usize {
        let mut dropped = 0;
        while let Some((at, id)) = self.by_age.first().cloned()
            && drop(at, self.by_id.len())
        {
            self.remove(&id);
            dropped += 1;
        }
        dropped
    }
}

/// The tombstones of all clusters: at most 10,000 per cluster, none older than a day.
#[derive(Debug, Default)]
pub(crate) struct Tombstones(BTreeMap<ClusterId, ClusterTombstones>);

impl Tombstones {
    /// Adds a tombstone. `opened` is when the cluster's session began. Returns the number of possibly
    /// undelivered tombstones that were evicted for it.
    pub(crate) fn remember(
        &mut self,
        now: UnixNanos,
        opened: Option<UnixNanos>,
        cluster: &ClusterId,
        machine: Arc<Machine>,
        state: MachineState,
    ) -> usize {
        let tombstones = self.0.entry(cluster.clone()).or_default();
        tombstones.insert(Tombstone { at: now, machine, state });
        tombstones.drop_while(|at, _| {
            let written = opened.is_some_and(|opened| now.since(at.max(opened)) >= DELIVERED_AFTER);
            written || now.since(at) >= MAX_AGE
        });
        tombstones.drop_while(|_, kept| kept > PER_CLUSTER)
    }

    /// Whether the machine has recently left the cluster.
    pub(crate) fn contains(&self, cluster: &ClusterId, id: &MachineId) -> bool {
        self.0.get(cluster).is_some_and(|tombstones| tombstones.by_id.contains_key(id))
    }

    /// Drops the tombstone of a machine that is bound to the cluster again.
    pub(crate) fn forget(&mut self, cluster: &ClusterId, id: &MachineId) {
        if let Some(tombstones) = self.0.get_mut(cluster) {
            tombstones.remove(id);
        }
    }

    /// Drops the tombstones that the closed session has certainly delivered.
    pub(crate) fn written(&mut self, now: UnixNanos, cluster: &ClusterId, opened: UnixNanos) {
        if let Some(tombstones) = self.0.get_mut(cluster) {
            tombstones.drop_while(|at, _| now.since(at.max(opened)) >= DELIVERED_AFTER);
        }
    }

    /// The tombstones to replay to a new session.
    pub(crate) fn of(&self, now: UnixNanos, cluster: &ClusterId) -> Vec<(Arc<Machine>, MachineState)> {
        let tombstones = self.0.get(cluster).into_iter().flat_map(|tombstones| tombstones.by_id.values());
        let fresh = tombstones.filter(|tombstone| now.since(tombstone.at) < MAX_AGE);
        fresh.map(|tombstone| (tombstone.machine.clone(), tombstone.state)).collect()
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn at(seconds: u64) -> UnixNanos {
        UnixNanos(0).after(Duration::from_secs(seconds))
    }

    fn end(tombstones: &mut Tombstones, now: u64, opened: Option<u64>, n: usize) -> usize {
        let cluster = ClusterId::parse("a").unwrap();
        let machine = Arc::new(Machine::new(MachineId::trusted(format!("m{n:05}")), MachineState::Idle));
        tombstones.remember(at(now), opened.map(at), &cluster, machine, MachineState::Idle)
    }

    fn ids(tombstones: &Tombstones, now: u64) -> Vec<String> {
        let replayed = tombstones.of(at(now), &ClusterId::parse("a").unwrap());
        replayed.into_iter().map(|(machine, _)| machine.id.to_string()).collect()
    }

    #[test]
    fn the_oldest_ending_makes_room_and_is_counted() {
        let mut tombstones = Tombstones::default();
        assert!((0..PER_CLUSTER).all(|n| end(&mut tombstones, 1 + u64::from(n > 0), None, n) == 0));
        assert_eq!(end(&mut tombstones, 3, None, PER_CLUSTER), 1);
        let kept = ids(&tombstones, 3);
        assert_eq!(
            (kept.len(), kept[0].as_str(), kept[PER_CLUSTER - 1].as_str()),
            (10_000, "m00001", "m10000")
        );
    }

    #[test]
    fn endings_that_were_surely_written_make_room_uncounted() {
        let mut tombstones = Tombstones::default();
        assert!((0..PER_CLUSTER).all(|n| end(&mut tombstones, 1, Some(0), n) == 0));
        assert_eq!(end(&mut tombstones, 121, Some(0), PER_CLUSTER), 0);
        assert_eq!(ids(&tombstones, 121), ["m10000"]);
    }

    #[test]
    fn a_long_session_keeps_only_recent_endings() {
        let mut tombstones = Tombstones::default();
        (0..100).for_each(|n| assert_eq!(end(&mut tombstones, 100 * n as u64, Some(0), n), 0));
        assert_eq!(ids(&tombstones, 9900), ["m00098", "m00099"]);
    }

    #[test]
    fn a_session_that_just_opened_has_written_nothing_yet() {
        let (mut tombstones, cluster) = (Tombstones::default(), ClusterId::parse("a").unwrap());
        end(&mut tombstones, 1, None, 7);
        tombstones.written(at(500), &cluster, at(490));
        assert_eq!(ids(&tombstones, 500), ["m00007"]);
        tombstones.written(at(500), &cluster, at(300));
        assert_eq!(ids(&tombstones, 500), Vec::<String>::new());
    }
}
