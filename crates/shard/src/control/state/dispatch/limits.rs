//! Safety limits on the rate of actions. They delay the engine's actions and never change them.

use std::collections::{BTreeMap, VecDeque};

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::{ClusterId, UnixNanos};

use crate::control::state::config::RECLAIM_WINDOW;

/// The start times of each cluster's Reclaims within the last [`RECLAIM_WINDOW`].
#[derive(Debug, Default)]
pub(crate) struct ReclaimLimiter {
    started: BTreeMap<ClusterId, VecDeque<UnixNanos>>,
}

/// The most Reclaims in one window for a cluster with `configured` machines. `None` means no limit.
fn cap(fraction: f64, configured: usize) -> Option<usize> {
    // Use parts per million, so that 0.05 of 20 is exactly 1.
    #[allow(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "float to integer `as` saturates; negative fractions disable the cap as zero does"
    )]
    let ppm = (fraction * 1e6 + 0.5).floor() as u64;
    if ppm == 0 {
        return None;
    }
    let cap = u128::from(ppm) * u128::try_from(configured).unwrap_or(u128::MAX) / 1_000_000;
    Some(usize::try_from(cap).unwrap_or(usize::MAX).max(1))
}

impl ReclaimLimiter {
    /// Counts a Reclaim that starts.
    pub(crate) fn reclaimed(&mut self, now: UnixNanos, cluster: &ClusterId) {
        self.started.entry(cluster.clone()).or_default().push_back(now);
    }

    /// Stops counting the Reclaim that started at `began`, because it evicted nothing.
    pub(crate) fn refund(&mut self, cluster: &ClusterId, began: UnixNanos) {
        if let Some(started) = self.started.get_mut(cluster)
            && let Some(at) = started.iter().position(|at| *at == began)
        {
            started.remove(at);
        }
    }

    fn spent(&mut self, now: UnixNanos, cluster: &ClusterId) -> usize {
        let Some(started) = self.started.get_mut(cluster) else { return 0 };
        while started.front().is_some_and(|at| now.since(*at) >= RECLAIM_WINDOW) {
            started.pop_front();
        }
        if started.is_empty() {
            self.started.remove(cluster);
            return 0;
        }
        started.len()
    }

    /// Keeps the first Reclaims of each cluster, up to its cap. Returns the number deferred.
    pub(crate) fn cap_reclaims(
        &mut self,
        now: UnixNanos,
        fraction: f64,
        actions: &mut Vec<&Action>,
        configured: impl Fn(&ClusterId) -> usize,
    ) -> usize {
        let mut left: BTreeMap<&ClusterId, Option<usize>> = BTreeMap::new();
        let before = actions.len();
        actions.retain(|action| {
            let Some(cluster) = action.cluster.as_ref().filter(|_| action.kind == ActionKind::Reclaim) else {
                return true;
            };
            let left = left.entry(cluster).or_insert_with(|| {
                cap(fraction, configured(cluster)).map(|cap| cap.saturating_sub(self.spent(now, cluster)))
            });
            match left {
                None => true,
                Some(0) => false,
                Some(n) => {
                    *n -= 1;
                    true
                }
            }
        });
        before - actions.len()
    }
}

/// Keeps at most `limit` actions (0 keeps all) and returns the number deferred. A tenth is reserved for
/// Reclaims and Deletes; the rest goes to Preempts, then acquisitions, then further releases.
pub(crate) fn cap_actions(limit: usize, actions: &mut Vec<&Action>) -> usize {
    if limit == 0 || actions.len() <= limit {
        return 0;
    }
    let count = |wanted: fn(ActionKind) -> bool| actions.iter().filter(|a| wanted(a.kind)).count();
    let releases = count(is_release);
    let mut preempts = count(|kind| kind == ActionKind::Preempt).min(limit);
    let reserve = releases.min(limit.div_ceil(10));
    preempts = preempts.min(limit - reserve);
    let mut acquisitions = count(is_acquisition).min(limit - reserve - preempts);
    let mut releases = releases.min(limit - preempts - acquisitions);
    let before = actions.len();
    actions.retain(|action| {
        let left = match action.kind {
            ActionKind::Preempt => &mut preempts,
            kind if is_acquisition(kind) => &mut acquisitions,
            _ => &mut releases,
        };
        let keep = *left > 0;
        *left = left.saturating_sub(1);
        keep
    });
    before - actions.len()
}

fn is_release(kind: ActionKind) -> bool {
    matches!(kind, ActionKind::Reclaim | ActionKind::Delete)
}

fn is_acquisition(kind: ActionKind) -> bool {
    matches!(kind, ActionKind::Bootstrap | ActionKind::Provision)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use bigfleet_types::MachineId;

    use super::*;

    fn action(kind: ActionKind, n: usize) -> Action {
        Action {
            kind,
            machine: MachineId::trusted(format!("m{n}")),
            cluster: Some(ClusterId::trusted("a")),
            need: None,
            need_key: None,
            grace: Duration::ZERO,
            preemptor_priority: 0,
        }
    }

    #[test]
    fn the_reclaim_cap_is_a_fraction_of_the_cluster_and_at_least_one() {
        assert_eq!([100, 95, 20, 19, 5, 0].map(|n| cap(0.05, n)), [5, 4, 1, 1, 1, 1].map(Some));
        assert_eq!(cap(0.29, 100), Some(29));
        assert_eq!([cap(0.0, 100), cap(-1.0, 100)], [None, None]);

        let all: Vec<Action> = (0..100)
            .map(|n| action(ActionKind::Reclaim, n))
            .chain((100..103).map(|n| action(ActionKind::Preempt, n)))
            .collect();
        let cluster = ClusterId::trusted("a");
        let mut limiter = ReclaimLimiter::default();
        let at = |s: u64| UnixNanos(0).after(Duration::from_secs(s));
        let mut run = |now, configured| {
            let mut actions: Vec<&Action> = all.iter().collect();
            let deferred = limiter.cap_reclaims(now, 0.05, &mut actions, |_| configured);
            assert_eq!(actions.iter().filter(|a| a.kind == ActionKind::Preempt).count(), 3);
            let kept: Vec<&str> = actions
                .iter()
                .filter(|a| a.kind == ActionKind::Reclaim)
                .map(|a| a.machine.as_str())
                .collect();
            assert_eq!(kept, (0..100 - deferred).map(|n| format!("m{n}")).collect::<Vec<_>>());
            kept.iter().for_each(|_| limiter.reclaimed(now, &cluster));
            kept.len()
        };
        assert_eq!(run(at(0), 100), 5);
        assert_eq!(run(at(1), 95), 0, "the cap is per 10 s of time, not per cycle");
        assert_eq!(run(at(10), 95), 4);
    }

    #[test]
    fn the_limit_starves_no_phase() {
        let all: Vec<Action> = (0..50)
            .map(|n| action(ActionKind::Bootstrap, n))
            .chain((50..53).map(|n| action(ActionKind::Preempt, n)))
            .chain((53..70).map(|n| action(ActionKind::Delete, n)))
            .collect();
        let kept = |limit| {
            let mut actions: Vec<&Action> = all.iter().collect();
            let deferred = cap_actions(limit, &mut actions);
            assert_eq!(actions.len() + deferred, all.len());
            [is_acquisition, (|kind| kind == ActionKind::Preempt) as fn(ActionKind) -> bool, is_release]
                .map(|wanted| actions.iter().filter(|a| wanted(a.kind)).count())
        };
        assert_eq!(kept(0), [50, 3, 17]);
        assert_eq!(kept(20), [15, 3, 2]);
        assert_eq!(kept(60), [50, 3, 7]);
        assert_eq!(kept(1), [0, 0, 1]);
    }
}
