//! What the checks remember about a cluster.

use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::{DEMAND_LAG, LIST_LAG};
use crate::drill::Drill;

pub(crate) const RUNAWAY_PRIORITY: i32 = 1_000_000;

/// The priority of a cluster's usual pods.
pub(crate) fn priority(drill: &Drill, cluster: usize) -> i32 {
    i32::try_from(drill.clusters - cluster).unwrap_or(0) * 1000
}

/// A value that shards learn late.
pub(super) struct Recent<T> {
    pub(super) latest: T,
    /// Earlier values, and when each ended.
    earlier: Vec<(T, UnixNanos)>,
}

impl<T> Recent<T> {
    pub(super) fn new(latest: T) -> Self {
        Self { latest, earlier: Vec::new() }
    }

    pub(super) fn set(&mut self, now: UnixNanos, value: T) {
        self.earlier.push((std::mem::replace(&mut self.latest, value), now));
    }

    /// The values that it has had since `lag` before `at`.
    pub(super) fn within(&self, at: UnixNanos, lag: Duration) -> impl Iterator<Item = &T> {
        let earlier = self.earlier.iter().filter(move |(_, ended)| at < ended.after(lag));
        earlier.map(|(value, _)| value).chain([&self.latest])
    }
}

#[derive(Default, Clone, Copy)]
pub(super) struct Pods {
    pub(super) usual: usize,
    pub(super) runaway: usize,
}

impl Pods {
    pub(super) fn total(&self) -> usize {
        self.usual + self.runaway
    }
}

pub(super) struct Cluster {
    pub(super) priority: i32,
    pub(super) pods: Recent<Pods>,
    /// When it last had a pod within its limit that did not run.
    pub(super) waited: UnixNanos,
    /// The same, within its floor.
    pub(super) starved: UnixNanos,
    /// When each of its machines was preempted.
    pub(super) losses: Vec<UnixNanos>,
    /// The shard that last acted for it, and then those to which it was told to move since.
    pub(super) shards: Vec<usize>,
    pub(super) has_moved: bool,
    /// Whether its earlier owner may lack the record of a move.
    pub(super) may_lack_its_move: bool,
    /// Its operator was pointed at another shard while it had no machine which that shard had listed.
    pub(super) may_seem_new: bool,
    /// When it last got a machine while none had joined.
    pub(super) first_bound: UnixNanos,
    /// The shard that bound that machine.
    pub(super) first_bound_by: usize,
}

impl Cluster {
    pub(super) fn new(shard: usize, priority: i32) -> Self {
        Self {
            priority,
            pods: Recent::new(Pods::default()),
            waited: UnixNanos(0),
            starved: UnixNanos(0),
            losses: Vec::new(),
            shards: vec![shard],
            has_moved: false,
            may_lack_its_move: false,
            may_seem_new: false,
            first_bound: UnixNanos(0),
            first_bound_by: shard,
        }
    }

    /// Whether it has changed its shard, and `shard` may not have listed its first machines yet.
    pub(super) fn seems_new_to(&self, shard: usize, now: UnixNanos) -> bool {
        (self.may_seem_new || self.first_bound_by != shard)
            && self.has_moved
            && now.since(self.first_bound) < LIST_LAG
    }

    pub(super) fn most_pods(&self, now: UnixNanos) -> usize {
        self.pods.within(now, DEMAND_LAG).map(Pods::total).max().unwrap_or(0)
    }

    pub(super) fn fewest_pods(&self, now: UnixNanos) -> usize {
        self.pods.within(now, DEMAND_LAG).map(Pods::total).min().unwrap_or(0)
    }

    pub(super) fn highest_priority(&self, now: UnixNanos) -> i32 {
        let has_runaway = self.pods.within(now, DEMAND_LAG).any(|pods| pods.runaway > 0);
        if has_runaway { RUNAWAY_PRIORITY } else { self.priority }
    }
}
