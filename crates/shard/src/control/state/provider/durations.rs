//! Learns how long the provider's operations take, so that polls are dense only when the end is near.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use bigfleet_types::{CapacityType, MachineState};

use crate::control::state::config::{FIRST_POLL_DELAY, MAX_POLL_INTERVAL};

/// The end of a shorter operation is noticed soon enough without an estimate.
const SHORTEST: Duration = Duration::from_secs(4);
/// Without an estimate, the back-off would notice an end in this period up to 8 s late.
const FIRST_PERIOD: Range<Duration> = Duration::from_secs(3)..Duration::from_secs(16);
/// The pause in that period,
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// for at most this many polls of each kind in the life of the process.
const FIRST_POLLS: u32 = 64;

/// The state that a machine has during an operation, and its capacity type.
pub(crate) type Kind = (MachineState, CapacityType);

#[derive(Debug, Default)]
pub(crate) struct Durations {
    estimates: BTreeMap<Kind, Duration>,
    /// How many of the [`FIRST_POLLS`] are used.
    first_polls: BTreeMap<Kind, u32>,
}

impl Durations {
    /// Records an operation that a poll found finished after `elapsed`, and the poll `pause` earlier did not.
    pub(crate) fn record(&mut self, kind: Kind, elapsed: Duration, pause: Duration) {
        let sample = elapsed.saturating_sub(pause / 2);
        let estimate = self.estimates.entry(kind).or_insert(sample);
        *estimate = (*estimate + sample) / 2;
    }

    /// The time until the next poll of an operation that has lasted `elapsed`. `pause` is the previous one.
    pub(crate) fn next_pause(&mut self, kind: Kind, elapsed: Duration, pause: Duration) -> Duration {
        let estimate = self.estimates.get(&kind).copied();
        if estimate.is_none() && FIRST_PERIOD.contains(&elapsed) {
            let used = self.first_polls.entry(kind).or_default();
            if *used < FIRST_POLLS {
                *used += 1;
                return FIRST_PAUSE;
            }
        }
        let next = match estimate.filter(|estimate| *estimate >= SHORTEST) {
            // Fewer early polls pay for the dense ones.
            Some(estimate) if elapsed + FIRST_POLL_DELAY < estimate * 7 / 8 => {
                (pause * 4).min((estimate * 7 / 8).saturating_sub(elapsed))
            }
            Some(estimate) if elapsed < estimate * 5 / 4 => estimate / 16,
            _ => pause * 2,
        };
        next.clamp(FIRST_POLL_DELAY, MAX_POLL_INTERVAL)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KIND: Kind = (MachineState::Creating, CapacityType::OnDemand);

    fn without_first_polls() -> Durations {
        Durations { first_polls: [(KIND, FIRST_POLLS)].into(), ..Durations::default() }
    }

    /// Returns the number of polls, and how late the end was noticed.
    fn poll(durations: &mut Durations, takes: Duration) -> (u32, Duration) {
        let (mut polls, mut elapsed, mut pause) = (1, FIRST_POLL_DELAY, FIRST_POLL_DELAY);
        while elapsed < takes {
            pause = durations.next_pause(KIND, elapsed, pause);
            (polls, elapsed) = (polls + 1, elapsed + pause);
        }
        durations.record(KIND, elapsed, pause);
        (polls, elapsed.saturating_sub(takes))
    }

    #[test]
    fn the_end_of_a_usual_operation_is_noticed_soon_with_no_more_than_one_more_poll() {
        for takes in [5, 10, 30, 60, 120, 600].map(Duration::from_secs) {
            let durations = &mut Durations::default();
            let (unlearned, _) = poll(&mut without_first_polls(), takes);
            poll(durations, takes);
            let (polls, late) = (0..5).map(|_| poll(durations, takes)).last().unwrap();
            assert!(late <= takes / 12 && polls <= unlearned + 1, "{takes:?}: {polls} polls, {late:?} late");
        }
    }

    #[test]
    fn the_end_of_a_first_short_operation_is_noticed_within_a_second() {
        for takes in (4..=16).map(Duration::from_secs) {
            let (_, late) = poll(&mut Durations::default(), takes);
            assert!(late < Duration::from_secs(1), "{takes:?}: {late:?} late");
        }
    }

    #[test]
    fn a_provider_that_never_finishes_gets_a_bounded_number_of_additional_polls() {
        let polls = |mut durations: Durations| -> u32 {
            let one = |_| {
                durations.estimates.clear();
                poll(&mut durations, Duration::from_secs(600)).0
            };
            (0..1000).map(one).sum()
        };
        assert!(polls(Durations::default()) <= polls(without_first_polls()) + FIRST_POLLS);
    }

    #[test]
    fn the_estimate_follows_a_provider_that_becomes_faster() {
        let durations = &mut Durations::default();
        poll(durations, Duration::from_secs(300));
        let (_, late) = (0..12).map(|_| poll(durations, Duration::from_secs(10))).last().unwrap();
        assert!(late < Duration::from_secs(1), "{late:?}");
    }
}
