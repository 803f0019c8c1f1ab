//! Circuit breakers for lifecycle calls: one for a provider that does not answer, and one for fenced calls.

use std::collections::BTreeSet;
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

use crate::control::state::backoff::Backoff;
use crate::control::state::config::FENCED_LATCH;

const MAX_UNANSWERED: u32 = 5;

const FIRST_PAUSE: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// Opens after five calls in a row without an answer; one probe closes it.
#[derive(Debug, Default)]
pub(crate) struct Breaker {
    unanswered: u32,
    open: Option<Backoff>,
    probe: Option<MachineId>,
}

impl Breaker {
    /// Whether calls are blocked, except for one probe.
    pub(crate) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Whether it is open and not yet time for a probe.
    pub(crate) fn is_blocking(&self, now: UnixNanos) -> bool {
        self.until().is_some_and(|until| until > now)
    }

    /// When the next probe may start.
    pub(crate) fn until(&self) -> Option<UnixNanos> {
        self.open.map(|backoff| backoff.until)
    }

    /// Whether the one probe of an open breaker is under way.
    pub(crate) fn is_probing(&self) -> bool {
        self.open.is_some() && self.probe.is_some()
    }

    /// Whether an action on this machine may start or continue.
    pub(crate) fn allows(&self, id: &MachineId, now: UnixNanos) -> bool {
        match (&self.open, &self.probe) {
            (None, _) => true,
            (Some(_), Some(probe)) => probe == id,
            (Some(backoff), None) => backoff.until <= now,
        }
    }

    /// Records that an action starts. If the breaker is open, it becomes the probe.
    pub(crate) fn begins(&mut self, id: &MachineId) {
        if self.open.is_some() {
            self.probe = Some(id.clone());
        }
    }

    /// Records that an action ended, with or without a call.
    pub(crate) fn ends(&mut self, id: &MachineId) {
        if self.probe.as_ref() == Some(id) {
            self.probe = None;
        }
    }

    /// Records a response. Returns whether it closed the breaker.
    pub(crate) fn answered(&mut self) -> bool {
        self.unanswered = 0;
        self.probe = None;
        self.open.take().is_some()
    }

    /// Records a call without a response. If that opened the breaker, returns when the next probe may start.
    pub(crate) fn unanswered(&mut self, id: &MachineId, now: UnixNanos) -> Option<UnixNanos> {
        self.unanswered = self.unanswered.saturating_add(1);
        let is_probe = self.probe.as_ref() == Some(id);
        if is_probe || (self.open.is_none() && self.unanswered >= MAX_UNANSWERED) {
            return Some(self.trip(now));
        }
        None
    }

    /// Opens the breaker and returns when the next probe may start.
    pub(crate) fn trip(&mut self, now: UnixNanos) -> UnixNanos {
        let backoff = Backoff::next(self.open, now, FIRST_PAUSE, LONGEST_PAUSE);
        self.open = Some(backoff);
        self.probe = None;
        backoff.until
    }
}

/// Counts the distinct machines whose calls were fenced since the last accepted call.
#[derive(Debug, Default)]
pub(crate) struct Fence {
    machines: BTreeSet<MachineId>,
    latched: bool,
}

impl Fence {
    /// Whether this process considers itself superseded. It then sends no lifecycle call until a restart.
    pub(crate) fn is_latched(&self) -> bool {
        self.latched
    }

    /// A call was accepted.
    pub(crate) fn accepted(&mut self) {
        self.machines.clear();
    }

    /// Records a fenced call. Returns whether it set the latch.
    pub(crate) fn fenced(&mut self, id: &MachineId) -> bool {
        self.machines.insert(id.clone());
        let latches = !self.latched && self.machines.len() >= FENCED_LATCH;
        self.latched |= latches;
        latches
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn the_breaker_opens_probes_and_doubles() {
        let at = |s: u64| UnixNanos(0).after(Duration::from_secs(s));
        let id = |n: u32| MachineId::trusted(format!("m{n}"));
        let mut breaker = Breaker::default();
        assert!((0..4).all(|n| breaker.unanswered(&id(n), at(0)).is_none()));
        assert!(!breaker.answered());
        assert!((0..4).all(|n| breaker.unanswered(&id(n), at(0)).is_none()));
        assert_eq!(breaker.unanswered(&id(4), at(0)), Some(at(5)));
        assert!(!breaker.allows(&id(9), at(4)));
        // Calls that were outstanding when the breaker opened do not extend the pause.
        assert_eq!(breaker.unanswered(&id(5), at(1)), None);
        assert!(breaker.allows(&id(9), at(5)));
        breaker.begins(&id(9));
        assert!(breaker.allows(&id(9), at(5)) && !breaker.allows(&id(8), at(5)));
        assert_eq!(breaker.unanswered(&id(9), at(6)), Some(at(16)));
        breaker.begins(&id(8));
        breaker.ends(&id(8));
        assert!(breaker.allows(&id(7), at(16)));
        assert!(breaker.answered());
        assert!(breaker.allows(&id(1), at(16)) && !breaker.is_open());
    }
}
