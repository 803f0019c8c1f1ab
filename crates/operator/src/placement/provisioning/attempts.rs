//! Limits purchases for workloads that new nodes do not help. The scheduler knows constraints that placement does not.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::backoff::exponential;
use bigfleet_types::UnixNanos;
use serde::{Deserialize, Serialize};

use crate::objects::Uid;
use crate::placement::orders::Order;

/// Buying stops after this many rounds without a binding.
const ROUNDS: u32 = 2;
const FIRST_BACKOFF: Duration = Duration::from_secs(300);
const MAX_BACKOFF: Duration = Duration::from_secs(3600);

/// The rounds of purchases that did not help a workload. Survives restarts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Failures {
    pub(crate) rounds: u32,
    retry_unix_nanos: i64,
}

impl Failures {
    /// Those of at most `limit` workloads that have any.
    pub(super) fn to_save<'a>(
        all: impl Iterator<Item = (&'a Uid, Self)>,
        limit: usize,
    ) -> BTreeMap<String, Self> {
        let failed = all.filter(|(_, failures)| failures.rounds > 0).take(limit);
        failed.map(|(workload, failures)| (workload.to_string(), failures)).collect()
    }

    /// How many of the workload's pods may be listed.
    pub(crate) fn allowance(self, now: UnixNanos) -> u64 {
        if self.rounds < ROUNDS { u64::MAX } else { u64::from(now.0 >= self.retry_unix_nanos) }
    }

    pub(super) fn add_round(&mut self, now: UnixNanos) {
        self.rounds = self.rounds.saturating_add(1);
        let backoff = exponential(FIRST_BACKOFF, MAX_BACKOFF, self.rounds.saturating_sub(ROUNDS));
        self.retry_unix_nanos = now.after(backoff).0;
    }

    /// Whether the workload has been free to buy for so long that its failures say nothing any more.
    pub(super) fn is_stale(self, now: UnixNanos) -> bool {
        now.since(UnixNanos(self.retry_unix_nanos)) >= MAX_BACKOFF
    }
}

/// One workload with pending pods.
#[derive(Debug, Default)]
pub(crate) struct Attempt {
    pub(crate) failures: Failures,
    /// Since when its Unschedulable pods have fitted without any being bound, and when the scheduler last had
    /// a known reason to wait.
    pub(crate) waiting: Option<(UnixNanos, UnixNanos)>,
    /// When the scheduler was found to reject the nodes that seemed to fit. Only newer nodes count for these
    /// pods.
    pub(crate) rejected_at: Option<UnixNanos>,
    /// Machines that were ordered until then belong to earlier rounds.
    round_began: UnixNanos,
    /// Whether a machine of the current round has joined.
    delivered: bool,
    /// The pool of the last machine that did not help. The name is empty if it had no pool.
    failed_pool: Option<Arc<str>>,
    /// How many rounds have been forgiven.
    forgiven: u32,
    last_pending: Option<UnixNanos>,
}

impl Attempt {
    pub(crate) fn new(now: UnixNanos) -> Self {
        Self { round_began: now, ..Self::default() }
    }

    /// Records that a machine joined or failed to. `useless` means that it holds no pod although this
    /// workload still needs capacity.
    pub(crate) fn machine_settled(&mut self, now: UnixNanos, order: &Order, useless: bool) {
        if order.since > self.round_began {
            self.delivered = true;
            if useless {
                self.fail_round(now);
            }
        }
    }

    /// Records the pool of a machine that did not help. Returns whether the previous such machine was in another pool.
    pub(crate) fn fails_in_new_pool(&mut self, pool: Option<&str>) -> bool {
        let pool = pool.unwrap_or_default();
        self.failed_pool.replace(pool.into()).is_some_and(|before| &*before != pool)
    }

    /// Ends the round without a failure, because a machine of it has shown something that the next purchase
    /// allows for. It does so only a few times, in case that does not help.
    pub(crate) fn forgive(&mut self, now: UnixNanos, order: &Order) {
        if order.since > self.round_began && self.forgiven < ROUNDS {
            self.forgiven += 1;
            self.round_began = now;
        }
    }

    /// Records that the scheduler does not bind the pods to the nodes that seem to fit them.
    pub(crate) fn reject(&mut self, now: UnixNanos) {
        self.waiting = None;
        self.rejected_at = Some(now);
        if self.delivered {
            self.fail_round(now);
        }
    }

    /// Resets the failures because one of the workload's pods was bound.
    pub(crate) fn bound(&mut self) {
        self.failures = Failures::default();
        self.waiting = None;
        self.delivered = false;
    }

    fn fail_round(&mut self, now: UnixNanos) {
        self.delivered = false;
        self.round_began = now;
        self.failures.add_round(now);
    }
}

/// The purchase attempts, by workload UID.
#[derive(Debug, Default)]
pub(crate) struct Attempts(BTreeMap<Uid, Attempt>);

impl Attempts {
    pub(crate) fn get(&self, workload: &str) -> Option<&Attempt> {
        self.0.get(workload)
    }

    pub(crate) fn get_mut(&mut self, workload: &str) -> Option<&mut Attempt> {
        self.0.get_mut(workload)
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&Uid, &mut Attempt)> {
        self.0.iter_mut()
    }

    /// Keeps the workloads that have pending pods. Failures are kept longer, because a controller may recreate its pods.
    pub(crate) fn track<'a>(&mut self, now: UnixNanos, pending: impl Iterator<Item = &'a Uid>) {
        for workload in pending {
            self.0.entry(workload.clone()).or_insert_with(|| Attempt::new(now)).last_pending = Some(now);
        }
        self.0.retain(|_, attempt| {
            let idle = now.since(*attempt.last_pending.get_or_insert(now));
            idle.is_zero() || (attempt.failures.rounds > 0 && idle < MAX_BACKOFF)
        });
    }

    /// The failures to save, of at most `limit` workloads.
    pub(crate) fn failures(&self, limit: usize) -> BTreeMap<String, Failures> {
        Failures::to_save(self.0.iter().map(|(workload, attempt)| (workload, attempt.failures)), limit)
    }

    pub(crate) fn restore(&mut self, saved: BTreeMap<String, Failures>) {
        for (workload, failures) in saved {
            self.0.entry(workload.into()).or_default().failures = failures;
        }
    }
}
