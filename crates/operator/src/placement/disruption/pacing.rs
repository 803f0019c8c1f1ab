//! Slows replacements down until they are known to work, so that a bad change does not spread.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::UnixNanos;
use serde::{Deserialize, Serialize};

use crate::placement::model::reason::Reason;

const FIRST_WAIT: Duration = Duration::from_secs(300);
const LONGEST_WAIT: Duration = Duration::from_secs(3600);

/// How a replacement has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The node's pods are Ready elsewhere.
    Worked,
    /// The new machine did not join, or could not take the pods. No pod was evicted.
    Unusable,
    /// Pods that were Ready did not become Ready again.
    Harmful,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Backoff {
    failures: u32,
    until_unix_nanos: i64,
}

/// The reasons whose last replacements have failed. Survives restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Backoffs(BTreeMap<Reason, Backoff>);

impl Backoffs {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[derive(Debug, Default)]
pub(crate) struct Pacing {
    pub(crate) backoffs: Backoffs,
    widths: BTreeMap<Reason, usize>,
}

impl Pacing {
    /// How many nodes may be replaced at once for a reason, whatever the budgets allow.
    pub(super) fn width(&self, reason: Reason) -> usize {
        let is_unproven = reason == Reason::Drifted || self.backoffs.0.contains_key(&reason);
        self.widths.get(&reason).copied().unwrap_or(if is_unproven { 1 } else { usize::MAX })
    }

    pub(super) fn is_waiting(&self, now: UnixNanos, reason: Reason) -> bool {
        self.backoffs.0.get(&reason).is_some_and(|backoff| now.0 < backoff.until_unix_nanos)
    }

    pub(super) fn record(&mut self, now: UnixNanos, reason: Reason, verdict: Verdict) {
        if verdict == Verdict::Worked {
            // A replacement that began before the failure does not end the wait.
            if !self.is_waiting(now, reason) {
                self.widths.insert(reason, self.width(reason).saturating_add(1));
                self.backoffs.0.remove(&reason);
            }
            return;
        }
        self.widths.remove(&reason);
        let backoff = self.backoffs.0.entry(reason).or_default();
        // One machine may fail by chance, and costs only money.
        backoff.failures = backoff.failures.saturating_add(1).max(1 + u32::from(verdict == Verdict::Harmful));
        let doublings = backoff.failures.checked_sub(2);
        let wait =
            doublings.map_or(Duration::ZERO, |count| (FIRST_WAIT * (1 << count.min(4))).min(LONGEST_WAIT));
        backoff.until_unix_nanos = now.after(wait).0;
        tracing::warn!(
            reason = reason.name(),
            ?verdict,
            ?wait,
            "the replacement of a node has failed; slowing down"
        );
    }

    /// Starts from the beginning, because the cause of the replacements has changed or ended.
    pub(crate) fn reset(&mut self, reason: Reason) {
        self.widths.remove(&reason);
        self.backoffs.0.remove(&reason);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_starts_at_the_second_failure_and_doubles_up_to_an_hour() {
        let (mut pacing, start) = (Pacing::default(), UnixNanos(0));
        let minutes = [(); 7].map(|()| {
            pacing.record(start, Reason::Expired, Verdict::Unusable);
            (0..).find(|minutes| {
                !pacing.is_waiting(start.after(Duration::from_mins(*minutes)), Reason::Expired)
            })
        });
        assert_eq!(minutes, [0, 5, 10, 20, 40, 60, 60].map(Some));
        assert_eq!([Reason::Expired, Reason::Requested].map(|reason| pacing.width(reason)), [1, usize::MAX]);
    }
}
