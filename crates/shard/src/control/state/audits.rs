//! The schedule of decision audits.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{ClusterId, MachineId, UnixNanos};

use crate::io::Published;

/// From this many machines on, audits cost enough CPU that their spacing grows with the fleet.
const LARGE_FLEET: usize = 10_000;
/// The minimum time between audits of a large fleet, per machine: 500 s at 500,000 machines.
const SPACING_PER_MACHINE: Duration = Duration::from_millis(1);

/// How many machines and rows of demand are copied for an audit between two batches of inputs.
pub(crate) const SLICE: usize = 4096;

/// The schedule of audits. At most one runs at a time.
#[derive(Debug, Default)]
pub(crate) struct Audits {
    /// When the last audit began or, before the first audit, when the first cycle ran.
    last: Option<UnixNanos>,
    /// Cycles since `last`.
    cycles: u32,
    /// The engine's version at the last audit.
    pub(crate) version: u64,
    pub(crate) running: bool,
    /// The decision selected for an audit, until its state has been copied.
    pub(crate) chosen: Option<Chosen>,
    /// The number of audits that found a divergence.
    #[cfg(feature = "faults")]
    pub(crate) noticed: u64,
    /// Whether the next cycle saves its input in `captured_input`.
    pub(crate) captures_input: bool,
    /// Set by that cycle, and cleared when it is read.
    pub(crate) captured_input: Option<Vec<bigfleet_engine::Event>>,
}

#[derive(Debug)]
pub(crate) struct Chosen {
    pub(crate) answer: Arc<Published>,
    pub(crate) homes: BTreeMap<MachineId, ClusterId>,
    pub(crate) version: u64,
}

impl Audits {
    /// Counts a cycle and returns whether its decision is to be audited.
    pub(crate) fn is_due(&mut self, now: UnixNanos, interval: Duration, cycles: u32) -> bool {
        self.cycles = self.cycles.saturating_add(1);
        let last = *self.last.get_or_insert(now);
        !self.running && (self.cycles >= cycles || now.since(last) >= interval)
    }

    /// Whether the cost of an audit is justified: a large fleet is audited rarely, and not again while
    /// nothing changes.
    pub(crate) fn is_affordable(&self, now: UnixNanos, machines: usize, version: u64) -> bool {
        let spacing = SPACING_PER_MACHINE.saturating_mul(u32::try_from(machines).unwrap_or(u32::MAX));
        machines < LARGE_FLEET
            || (version != self.version && self.last.is_some_and(|last| now.since(last) >= spacing))
    }

    pub(crate) fn begin(&mut self, now: UnixNanos, version: u64) {
        (self.last, self.cycles, self.version, self.running) = (Some(now), 0, version, true);
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn begins(audits: &mut Audits, second: i64) -> bool {
        let now = UnixNanos(second * 1_000_000_000);
        let is_due = audits.is_due(now, MINUTE, 100);
        if is_due {
            audits.begin(now, 0);
        }
        is_due
    }

    #[test]
    fn a_large_fleet_is_audited_rarely_and_only_after_a_change() {
        let at = |second: i64| UnixNanos(second * 1_000_000_000);
        let mut audits = Audits::default();
        audits.begin(at(0), 7);
        assert!(audits.is_affordable(at(1), 9_999, 7));
        assert!(!audits.is_affordable(at(499), 500_000, 8));
        assert!(audits.is_affordable(at(500), 500_000, 8));
        assert!(!audits.is_affordable(at(5000), 500_000, 7));
    }

    #[test]
    fn a_minute_or_a_hundred_cycles() {
        let mut audits = Audits::default();
        assert!(!begins(&mut audits, 0));
        assert!(!begins(&mut audits, 59));
        assert!(begins(&mut audits, 60));
        audits.running = false;
        assert!(!begins(&mut audits, 119));
        assert!(begins(&mut audits, 201));
        audits.running = false;
        assert!((0..99).all(|_| !begins(&mut audits, 202)));
        assert!(begins(&mut audits, 202));
    }

    #[test]
    fn never_two_at_once() {
        let mut audits = Audits::default();
        begins(&mut audits, 0);
        assert!(begins(&mut audits, 60));
        assert!(!begins(&mut audits, 130), "the one before has not ended");
        audits.running = false;
        assert!(begins(&mut audits, 131), "it is overdue");
    }
}
