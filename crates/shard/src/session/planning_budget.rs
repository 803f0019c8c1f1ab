//! Limits the new pod shapes that one cycle has to plan, so that a burst does not make cycles longer and longer.
//!
//! A roll-up that adds pods beyond the budget waits for a later cycle. The highest priority goes first, because the
//! pods that are planned first get scarce machines. Among equals the smallest goes first.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bigfleet_proto::validate::rollup::{RowKey, Update, row_key};
use tokio::sync::oneshot;

/// The shapes of one cycle. They take about a fifth of a second on the catalogue of EC2.
const SHAPES_PER_CYCLE: usize = 400;
/// A large roll-up passes after this time, however many small ones keep arriving.
const LONGEST_WAIT: Duration = Duration::from_secs(30);

/// What a roll-up adds to the work of the planner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NewWork {
    priority: Reverse<i32>,
    shapes: usize,
}

/// The pending pods of one session's rows.
#[derive(Debug, Default)]
pub(super) struct PendingRows(BTreeMap<RowKey, u64>);

impl PendingRows {
    /// Applies a roll-up, and returns the work of the rows that have gained pods.
    pub(super) fn update(&mut self, update: &Update) -> Option<NewWork> {
        if update.whole {
            self.0.clear();
        }
        update.removed.iter().for_each(|key| _ = self.0.remove(key));
        let mut work = None;
        for row in &update.changed {
            let units = row.demand().map_or(&[][..], |demand| &demand.units);
            let pods = units.iter().fold(0, |sum: u64, unit| sum.saturating_add(unit.count));
            let key = row_key(&row.need);
            let before = if pods == 0 { self.0.remove(&key) } else { self.0.insert(key, pods) };
            if pods > before.unwrap_or(0) {
                let priority =
                    Reverse(if row.is_replacement() { i32::MIN } else { row.need.profile.priority() });
                let work = work.get_or_insert(NewWork { priority, shapes: 0 });
                (work.priority, work.shapes) = (work.priority.min(priority), work.shapes + units.len());
            }
        }
        work
    }
}

#[derive(Debug, Default)]
struct State {
    /// The shapes that were passed on since the last cycle.
    used: usize,
    /// Each with the number of its arrival.
    waiting: BTreeMap<(NewWork, u64), oneshot::Sender<()>>,
    arrivals: u64,
}

/// The budget of all sessions.
#[derive(Debug, Default)]
pub(crate) struct PlanningBudget(Mutex<State>);

impl PlanningBudget {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns when the work may go to the next cycle.
    pub(super) async fn admit(&self, work: NewWork) {
        let (tell, told) = oneshot::channel();
        {
            let mut state = self.state();
            if state.used < SHAPES_PER_CYCLE {
                state.used += work.shapes;
                return;
            }
            state.arrivals += 1;
            let key = (work, state.arrivals);
            state.waiting.insert(key, tell);
        }
        let _ = tokio::time::timeout(LONGEST_WAIT, told).await;
    }

    /// Starts the budget of the next cycle.
    pub(crate) fn refill(&self) {
        let mut state = self.state();
        state.used = 0;
        while state.used < SHAPES_PER_CYCLE
            && let Some(((work, _), tell)) = state.waiting.pop_first()
        {
            state.used += tell.send(()).map_or(0, |()| work.shapes);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_full_cycle_leaves_work_to_the_next_ones_by_priority_and_then_size() {
        let (budget, all) = (PlanningBudget::default(), SHAPES_PER_CYCLE);
        let admit =
            |priority, shapes| Box::pin(budget.admit(NewWork { priority: Reverse(priority), shapes }).fuse());
        assert!(admit(0, all).now_or_never().is_some());
        let mut waiting = [admit(0, all), admit(0, 2 * all), admit(0, 1), admit(9, all)];
        let mut passed = || waiting.each_mut().map(|one| one.now_or_never().is_some());
        assert_eq!(passed(), [false; 4]);
        for expected in [[false, false, false, true], [true, false, true, false], [false, true, false, false]]
        {
            budget.refill();
            assert_eq!(passed(), expected);
        }
    }
}
