//! Recent snapshots of the machines, from which a lagging List is answered.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use bigfleet_proto::v1alpha1 as pb;

type Machines = Arc<Vec<Arc<pb::Machine>>>;

/// Timestamped snapshots, oldest first.
#[derive(Debug, Default)]
pub(super) struct History(Mutex<VecDeque<(Instant, Machines)>>);

impl History {
    /// Records a snapshot at `now`. Of the snapshots that are at least `lag` old, only the newest is kept.
    pub(super) fn note(&self, now: Instant, lag: Duration, machines: Vec<Arc<pb::Machine>>) {
        let mut past = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        past.push_back((now, Arc::new(machines)));
        let old = |entry: &(Instant, Machines)| now.saturating_duration_since(entry.0) >= lag;
        while past.get(1).is_some_and(old) {
            past.pop_front();
        }
    }

    /// Returns the oldest retained snapshot, or `None` if none was recorded.
    pub(super) fn shown(&self) -> Option<Machines> {
        let past = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        past.front().map(|(_, machines)| Arc::clone(machines))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_served_snapshot_is_as_old_as_the_lag() {
        let (past, start, lag) = (History::default(), Instant::now(), Duration::from_millis(100));
        assert!(past.shown().is_none());
        let with = |n: usize| (0..n).map(|_| Arc::default()).collect::<Vec<Arc<pb::Machine>>>();
        for n in 0..5 {
            past.note(start + Duration::from_millis(40 * u64::try_from(n).unwrap()), lag, with(n));
        }
        // At 160 ms, the newest snapshot that is at least 100 ms old is the one from 40 ms.
        assert_eq!(past.shown().unwrap().len(), 1);
    }
}
