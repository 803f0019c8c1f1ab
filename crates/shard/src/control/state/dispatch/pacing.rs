//! Spaces cycles while there is a backlog of actions.
//!
//! A cycle decides the whole backlog again, at a cost proportional to its size. The gap between cycles
//! therefore grows with the backlog, which keeps their share of the CPU constant. Queued actions then wait
//! longer for a fresh decision, so those that a roll-up may have invalidated are skipped until the next
//! cycle.

use std::collections::BTreeSet;
use std::time::Duration;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::{ClusterId, Resources};

/// The backlog for which the configured minimum gap is enough.
const ACTIONS_PER_GAP: usize = 2000;
/// A machine in transition costs a cycle about a quarter of what an action does.
const IN_FLIGHT_PER_ACTION: usize = 4;
/// With a backlog, the gap is also at least this many times the duration of a cycle: actions differ a lot in
/// cost.
const GAP_PER_CYCLE_TIME: u32 = 20;

#[derive(Debug, Default)]
pub(crate) struct Pacing {
    /// Actions of the last decision that have not started.
    backlog: usize,
    /// Clusters that ask for less of some resource than at the last decision.
    shrunk: BTreeSet<ClusterId>,
    /// Clusters that ask for more of some resource than at the last decision.
    grown: BTreeSet<ClusterId>,
}

impl Pacing {
    /// Resets the backlog to the `actions` of a new decision.
    pub(crate) fn decided(&mut self, actions: usize) {
        *self = Self { backlog: actions, ..Self::default() };
    }

    pub(crate) fn started(&mut self) {
        self.backlog = self.backlog.saturating_sub(1);
    }

    /// The shortest time between the last cycle and the next.
    pub(crate) fn gap(&self, min_gap: Duration, in_flight: usize, cycle_time: Duration) -> Duration {
        let work = self.backlog + in_flight / IN_FLIGHT_PER_ACTION;
        if min_gap.is_zero() || (work <= ACTIONS_PER_GAP && self.backlog == 0) {
            return min_gap;
        }
        // Answers are handled between cycles, and each lets a waiting action start.
        if work <= ACTIONS_PER_GAP {
            return min_gap.max(cycle_time.saturating_mul(2));
        }
        let number = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
        let by_size = min_gap.saturating_mul(number(work)) / number(ACTIONS_PER_GAP);
        by_size.max(cycle_time.saturating_mul(GAP_PER_CYCLE_TIME))
    }

    /// Records that the total of the rows changed by a roll-up went from `before` to `after`.
    pub(crate) fn demand_changed(&mut self, cluster: &ClusterId, before: &Resources, after: &Resources) {
        if !after.covers(before) {
            self.shrunk.insert(cluster.clone());
        }
        if !before.covers(after) {
            self.grown.insert(cluster.clone());
        }
    }

    /// Whether demand has changed since the decision in a way that may make the action needless or harmful.
    pub(crate) fn is_outdated(&self, action: &Action) -> bool {
        let evicts = matches!(action.kind, ActionKind::Reclaim | ActionKind::Preempt);
        action.need_key.as_ref().is_some_and(|key| self.shrunk.contains(&key.cluster))
            || (evicts && action.cluster.as_ref().is_some_and(|cluster| self.grown.contains(cluster)))
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn slow_cycles_widen_the_gap_only_while_there_is_a_backlog() {
        let (ms, mut pace) = (Duration::from_millis, Pacing::default());
        let mut gap_after = |actions, took| {
            pace.decided(actions);
            pace.gap(ms(100), 0, ms(took))
        };
        assert_eq!(gap_after(10_000, 0), ms(500));
        assert_eq!(gap_after(10_000, 200), ms(4000));
        assert_eq!(gap_after(2000, 200), ms(400));
        assert_eq!(gap_after(0, 200), ms(100));
    }
}
