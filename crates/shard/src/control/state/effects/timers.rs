//! The core's timers.

use std::collections::BTreeMap;

use bigfleet_types::{ClusterId, MachineId, UnixNanos};

use crate::control::state::inventory::record::Offering;

/// A scheduled check. Timers are never cancelled, so each handler verifies that its condition still holds.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// A wait for an operator has timed out.
    Stage(MachineId),
    /// The machine's cooldown is over.
    Cooldown(MachineId),
    /// The machine's transition may be stuck.
    Watchdog(MachineId),
    /// An offering may have stock again.
    StockOut(Offering),
    /// The protection of a silent cluster is over; `None` stands for all that have not reported since the
    /// start.
    Protection(Option<ClusterId>),
    /// Requests a cycle.
    Wake,
}

/// Timers, ordered by time and then by insertion.
#[derive(Debug, Default)]
pub(crate) struct Timers {
    queue: BTreeMap<(UnixNanos, u64), Timer>,
    next: u64,
    /// The fewest timers since the last pruning.
    pruned_to: usize,
}

impl Timers {
    pub(crate) fn set(&mut self, at: UnixNanos, timer: Timer) {
        self.next += 1;
        self.queue.insert((at, self.next), timer);
    }

    /// Drops the watchdog timers of machines that are not in transition. Each would otherwise stay for its
    /// transition's whole time limit, which may be hours. Runs only when the queue has doubled, so it costs a
    /// constant time for each timer.
    pub(crate) fn prune(&mut self, is_in_transition: impl Fn(&MachineId) -> bool) {
        if self.queue.len() > 2 * self.pruned_to {
            self.queue.retain(|_, timer| !matches!(timer, Timer::Watchdog(id) if !is_in_transition(id)));
            self.pruned_to = self.queue.len();
        }
        self.pruned_to = self.pruned_to.min(self.queue.len());
    }

    pub(crate) fn first(&self) -> Option<UnixNanos> {
        self.queue.keys().next().map(|(at, _)| *at)
    }

    pub(crate) fn pop_due(&mut self, now: UnixNanos) -> Option<Timer> {
        let entry = self.queue.first_entry()?;
        (entry.key().0 <= now).then(|| entry.remove())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watchdog_timers_of_finished_transitions_do_not_pile_up() {
        let (mut timers, stuck) = (Timers::default(), MachineId::trusted("m0"));
        timers.set(UnixNanos(1), Timer::Wake);
        for n in 0..10_000 {
            timers.set(UnixNanos(2), Timer::Watchdog(MachineId::trusted(format!("m{n}"))));
            timers.prune(|id| *id == stuck);
            assert!(timers.queue.len() <= 4);
        }
        let due = [(); 2].map(|()| timers.pop_due(UnixNanos(2)));
        assert_eq!(due, [Some(Timer::Wake), Some(Timer::Watchdog(stuck))]);
    }
}
