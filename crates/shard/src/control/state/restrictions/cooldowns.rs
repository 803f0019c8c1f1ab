//! Cooldowns after failed operations and stock-outs, and the operations that the provider does not support.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{CapacityType, Machine, UnixNanos};

use crate::cause::Cause;
use crate::control::state::backoff::Backoff;
use crate::control::state::inventory::operation::Operation;
use crate::control::state::inventory::record::{Named, Offering, offering_of, provider_of};
use crate::control::state::obstacle::{Obstacle, describe_offering, shortened};

/// The cooldown of a machine after this many consecutive failed operations.
pub(crate) fn cooldown_after(failures_in_a_row: u32) -> Duration {
    let doubled = |first: u64, times: u32, last: u64| {
        Duration::from_secs(first.saturating_mul(1 << times.min(20)).min(last))
    };
    match failures_in_a_row {
        0 => Duration::ZERO,
        1..=4 => doubled(5, failures_in_a_row - 1, 300),
        _ => doubled(1800, failures_in_a_row - 5, 4 * 3600),
    }
}

/// An offering for which the provider answered RESOURCE_EXHAUSTED, or refused a launch.
#[derive(Debug)]
struct StockOut {
    pause: Backoff,
    since: UnixNanos,
    machine: Arc<Machine>,
}

/// Cooldowns that apply to an offering or a capacity type rather than to one machine.
#[derive(Debug, Default)]
pub(crate) struct Cooldowns {
    stock_outs: BTreeMap<Offering, StockOut>,
    unsupported: BTreeSet<(u8, CapacityType, Named)>,
}

impl Cooldowns {
    /// Starts a cooldown of the machine's offering and returns its end; `None` if one is already running.
    pub(crate) fn out_of_stock(&mut self, machine: &Arc<Machine>, now: UnixNanos) -> Option<UnixNanos> {
        let class = offering_of(machine);
        let since = self.stock_outs.get(&class).map_or(now, |out| out.since);
        let before = self.stock_outs.get(&class).map(|out| out.pause);
        if before.is_some_and(|backoff| backoff.until > now) {
            return None;
        }
        let backoff = Backoff::next(before, now, Duration::from_secs(30), Duration::from_secs(600));
        self.stock_outs.insert(class, StockOut { pause: backoff, since, machine: machine.clone() });
        Some(backoff.until)
    }

    /// Resets the offering's back-off, after a Create was accepted or a single-use host has joined.
    pub(crate) fn in_stock(&mut self, class: &Offering) {
        self.stock_outs.remove(class);
    }

    pub(crate) fn is_out_of_stock(&self, class: &Offering, now: UnixNanos) -> bool {
        self.stock_outs.get(class).is_some_and(|out| out.pause.until > now)
    }

    /// The offerings in a cooldown, each with one of its machines.
    pub(crate) fn stock_outs(&self, now: UnixNanos) -> impl Iterator<Item = (&Arc<Machine>, Obstacle)> {
        self.stock_outs.iter().filter(move |(_, out)| out.pause.until > now).map(|(class, out)| {
            let problem = if out.machine.is_refused() {
                format!("cannot be launched: {}", shortened(&out.machine.last_error))
            } else {
                "is out of stock".to_owned()
            };
            let message =
                format!("{} {problem}; it is tried again with a growing pause", describe_offering(class));
            (&out.machine, Obstacle::new(Cause::OutOfStock, message, out.since))
        })
    }

    /// The number of offerings in a cooldown.
    pub(crate) fn stock_out_count(&self, now: UnixNanos) -> usize {
        self.stock_outs.values().filter(|out| out.pause.until > now).count()
    }

    /// Records that a machine's provider does not support the operation for its capacity type. Returns whether that
    /// is new.
    pub(crate) fn mark_unsupported(&mut self, operation: Operation, machine: &Machine) -> bool {
        self.unsupported.insert((operation as u8, machine.capacity_type, provider_of(machine)))
    }

    pub(crate) fn is_unsupported(&self, operation: Operation, machine: &Machine) -> bool {
        !self.unsupported.is_empty()
            && self.unsupported.contains(&(operation as u8, machine.capacity_type, provider_of(machine)))
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::{MachineId, MachineState};

    use super::*;

    #[test]
    fn strikes_double_and_have_a_second_ladder() {
        let seconds = |n| cooldown_after(n).as_secs();
        assert_eq!([1, 2, 3, 4].map(seconds), [5, 10, 20, 40]);
        assert_eq!([5, 6, 7, 8, 9, 40].map(seconds), [1800, 3600, 7200, 14_400, 14_400, 14_400]);
    }

    #[test]
    fn stock_outs_of_one_burst_count_once() {
        let slot = Arc::new(Machine::new(MachineId::trusted("m"), MachineState::Speculative));
        let mut cool = Cooldowns::default();
        let at = |s: u64| UnixNanos(0).after(Duration::from_secs(s));
        assert_eq!(cool.out_of_stock(&slot, at(0)), Some(at(30)));
        assert_eq!(cool.out_of_stock(&slot, at(1)), None);
        assert_eq!(cool.out_of_stock(&slot, at(30)), Some(at(90)));
        cool.in_stock(&offering_of(&slot));
        assert_eq!(cool.out_of_stock(&slot, at(200)), Some(at(230)));
    }
}
