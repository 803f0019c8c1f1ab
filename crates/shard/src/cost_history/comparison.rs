//! Records what each of Karpenter's NodePools costs and evicts, apart for the times before and after its takeover.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::{NodePoolActivity, PoolComparison, RecordedPeriod};
use bigfleet_types::{ClusterId, UnixNanos};
use serde::{Deserialize, Serialize};

use crate::io::SessionId;
use crate::workload_reports::Snapshot;

/// Each autoscaler keeps its last weeks, so the time before a takeover is never displaced by the time after it.
const WEEKS: usize = 5;
const WEEK_SECONDS: f64 = 7.0 * 86_400.0;
/// Beyond this, the pool that was seen least recently is dropped.
const MAX_POOLS: usize = 4096;
/// A longer time between two samples is a gap, in seconds.
const LONGEST_STEP: f64 = 60.0;

/// The sums over at most a week. The fields are those of [`RecordedPeriod`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Week {
    first: i64,
    last: i64,
    seconds: f64,
    gap_seconds: f64,
    dollars: f64,
    pod_hours: f64,
    requested_hours: f64,
    evictions: u64,
    bindings: u64,
    wait_seconds: f64,
    long_waits: u64,
}

impl Week {
    fn and(self, later: Self) -> Self {
        Self {
            first: self.first,
            last: later.last,
            seconds: self.seconds + later.seconds,
            gap_seconds: self.gap_seconds + later.gap_seconds,
            dollars: self.dollars + later.dollars,
            pod_hours: self.pod_hours + later.pod_hours,
            requested_hours: self.requested_hours + later.requested_hours,
            evictions: self.evictions.saturating_add(later.evictions),
            bindings: self.bindings.saturating_add(later.bindings),
            wait_seconds: self.wait_seconds + later.wait_seconds,
            long_waits: self.long_waits.saturating_add(later.long_waits),
        }
    }

    /// What has happened in the `seconds` between two samples.
    fn between(before: &NodePoolActivity, after: &NodePoolActivity, seconds: f64) -> Option<Self> {
        let hours = seconds / 3600.0;
        Some(Self {
            seconds,
            dollars: after.dollars_per_hour? * hours,
            pod_hours: after.pods as f64 * hours,
            requested_hours: after.requested_millis as f64 / 1000.0 * hours,
            evictions: after.evictions.saturating_sub(before.evictions),
            bindings: after.bindings.saturating_sub(before.bindings),
            wait_seconds: after.wait_millis.saturating_sub(before.wait_millis) as f64 / 1000.0,
            long_waits: after.long_waits.saturating_sub(before.long_waits),
            ..Self::default()
        })
    }
}

fn sum(weeks: &[Week]) -> Option<Week> {
    weeks.iter().copied().reduce(Week::and)
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Pool {
    /// The oldest week first.
    karpenter: Vec<Week>,
    bigfleet: Vec<Week>,
    /// This process's last sample. Counters can be compared only within a session.
    #[serde(skip)]
    sample: Option<(SessionId, NodePoolActivity)>,
}

impl Pool {
    fn last(&self) -> Option<UnixNanos> {
        [&self.karpenter, &self.bigfleet]
            .iter()
            .filter_map(|weeks| weeks.last())
            .map(|week| UnixNanos(week.last))
            .max()
    }

    fn record(&mut self, now: UnixNanos, session: SessionId, activity: &NodePoolActivity) {
        let seconds = self.last().map_or(0.0, |last| now.since(last).as_secs_f64());
        let before = self.sample.replace((session, activity.clone()));
        let before = before.filter(|(own, _)| *own == session && seconds <= LONGEST_STEP);
        let step = before.and_then(|(_, before)| Week::between(&before, activity, seconds));
        let step = Week {
            first: now.0,
            last: now.0,
            ..step.unwrap_or(Week { gap_seconds: seconds, ..Week::default() })
        };
        let weeks = if activity.taken_over { &mut self.bigfleet } else { &mut self.karpenter };
        match weeks.last_mut().filter(|week| week.seconds < WEEK_SECONDS) {
            Some(week) => *week = week.and(step),
            None => weeks.push(step),
        }
        weeks.drain(..weeks.len().saturating_sub(WEEKS));
    }
}

/// By cluster, and then by NodePool.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Comparison(BTreeMap<String, BTreeMap<String, Pool>>);

impl Comparison {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the time since the last sample, for the clusters that are connected.
    pub(crate) fn record(&mut self, now: UnixNanos, reports: &Snapshot) {
        for (cluster, known) in reports.iter().filter(|(_, known)| known.is_connected()) {
            for activity in known.report().iter().flat_map(|report| &report.node_pools) {
                self.record_pool(now, (cluster, known.session), activity);
            }
        }
        self.limit(MAX_POOLS);
    }

    fn record_pool(
        &mut self,
        now: UnixNanos,
        (cluster, session): (&ClusterId, SessionId),
        activity: &NodePoolActivity,
    ) {
        self.0
            .entry(cluster.to_string())
            .or_default()
            .entry(activity.name.clone())
            .or_default()
            .record(now, session, activity);
    }

    fn pools(&self) -> impl Iterator<Item = (&String, &String, &Pool)> {
        self.0.iter().flat_map(|(cluster, pools)| pools.iter().map(move |(name, pool)| (cluster, name, pool)))
    }

    fn limit(&mut self, most: usize) {
        let Some(surplus @ 1..) = self.0.values().map(BTreeMap::len).sum::<usize>().checked_sub(most) else {
            return;
        };
        // Of pools that were seen at the same time, the newest go, so that a flood of names displaces no record.
        let rank = |pool: &Pool| {
            (
                pool.last(),
                pool.karpenter.iter().chain(&pool.bigfleet).map(|week| std::cmp::Reverse(week.first)).max(),
            )
        };
        let mut all = Vec::from_iter(
            self.pools().map(|(cluster, name, pool)| (rank(pool), cluster.clone(), name.clone())),
        );
        all.sort_unstable();
        for (_, cluster, name) in &all[..surplus] {
            self.0.get_mut(cluster).and_then(|pools| pools.remove(name));
        }
        self.0.retain(|_, pools| !pools.is_empty());
    }

    /// At most `most` pools, each with its weeks summed.
    pub(super) fn summary(&self, most: usize) -> Self {
        let mut summary = self.clone();
        summary.limit(most);
        for pool in summary.0.values_mut().flat_map(BTreeMap::values_mut) {
            [&mut pool.karpenter, &mut pool.bigfleet]
                .into_iter()
                .for_each(|weeks| *weeks = Vec::from_iter(sum(weeks)));
        }
        summary
    }

    /// Takes the pools that another process has recorded more recently.
    pub(super) fn merge(&mut self, theirs: Self) {
        for (cluster, pools) in theirs.0 {
            let own = self.0.entry(cluster).or_default();
            for (name, pool) in pools {
                if own.get(&name).is_none_or(|known| known.last() < pool.last()) {
                    own.insert(name, pool);
                }
            }
        }
    }

    /// The pools of one cluster, or of all.
    pub(crate) fn read(&self, only: Option<&ClusterId>) -> Vec<PoolComparison> {
        let period = |week: Week| RecordedPeriod {
            first_unix_nanos: week.first,
            last_unix_nanos: week.last,
            recorded_seconds: week.seconds,
            gap_seconds: week.gap_seconds,
            dollars: week.dollars,
            pod_hours: week.pod_hours,
            requested_hours: week.requested_hours,
            evictions: week.evictions,
            bindings: week.bindings,
            wait_seconds: week.wait_seconds,
            long_waits: week.long_waits,
        };
        let wanted = self.pools().filter(|(cluster, ..)| only.is_none_or(|only| only.as_str() == *cluster));
        let row = |(cluster, name, pool): (&String, &String, &Pool)| PoolComparison {
            cluster_id: cluster.clone(),
            pool: name.clone(),
            karpenter: sum(&pool.karpenter).map(period),
            bigfleet: sum(&pool.bigfleet).map(period),
        };
        wanted.map(row).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A pool that costs $1 a second, and has had an eviction in each second.
    fn sample(
        all: &mut Comparison,
        pool: &str,
        (second, session): (u32, u64),
        taken_over: bool,
        is_priced: bool,
    ) {
        let activity = NodePoolActivity {
            name: pool.to_owned(),
            taken_over,
            dollars_per_hour: is_priced.then_some(3600.0),
            evictions: second.into(),
            ..NodePoolActivity::default()
        };
        all.record_pool(
            UnixNanos(i64::from(second) * 1_000_000_000),
            (&ClusterId::trusted("a"), SessionId(session)),
            &activity,
        );
    }

    fn figures(period: Option<RecordedPeriod>) -> (f64, f64, f64, u64) {
        let period = period.unwrap();
        (period.recorded_seconds, period.gap_seconds, period.dollars.round(), period.evictions)
    }

    #[test]
    fn a_pause_a_new_session_an_unknown_price_and_a_restart_are_gaps() {
        let mut all = Comparison::default();
        for at in [(0, 1), (10, 1), (200, 1), (210, 1), (215, 2)] {
            sample(&mut all, "web", at, false, true);
        }
        sample(&mut all, "web", (220, 2), false, false);
        let mut all: Comparison = serde_json::from_str(&serde_json::to_string(&all).unwrap()).unwrap();
        for second in [230, 260] {
            sample(&mut all, "web", (second, 2), true, true);
        }
        let [row] = &all.read(None)[..] else { panic!() };
        assert_eq!(
            [figures(row.karpenter), figures(row.bigfleet)],
            [(20.0, 200.0, 20.0, 20), (30.0, 10.0, 30.0, 30)]
        );
    }

    #[test]
    fn the_time_before_a_takeover_outlasts_any_time_after_it() {
        let mut all = Comparison::default();
        (0..=2).for_each(|minute| sample(&mut all, "web", (minute * 60, 1), false, true));
        (3..7 * 7 * 1440 + 3).for_each(|minute| sample(&mut all, "web", (minute * 60, 1), true, true));
        for row in [all.read(None), all.summary(1).read(None)].concat() {
            assert_eq!([figures(row.karpenter).0, figures(row.bigfleet).0], [120.0, 5.0 * WEEK_SECONDS]);
        }
    }

    #[test]
    fn new_pools_beyond_the_limit_displace_no_pool_that_is_still_reported() {
        let mut all = Comparison::default();
        for (pool, second) in [("gone", 0), ("old", 0), ("old", 5), ("new", 5)] {
            sample(&mut all, pool, (second, 1), false, true);
        }
        all.limit(1);
        assert_eq!(Vec::from_iter(all.read(None).into_iter().map(|row| row.pool)), ["old"]);
    }
}
