//! The workers: at most `execute_concurrency` calls that change machines are at the provider at once.

use std::time::Duration;

use bigfleet_engine::ActionKind;
use bigfleet_types::{ClusterId, MachineId, UnixNanos};

use super::Control;
use super::flight::Stage;
use super::schedule::{Call, ReadyCall};
use crate::io::{Mutation, Output};

/// Preempt instructions that may wait for one operator. They are urgent, but have to fit in its session's outbox.
const PREEMPTS_PER_CLUSTER: usize = 256;

impl Control {
    /// Whether nothing new may begin.
    pub(super) fn is_halted(&self) -> bool {
        self.is_paused() || self.stopping || self.config.dry_run || self.fence.is_latched()
    }

    fn workers(&self) -> usize {
        usize::try_from(self.config.execute_concurrency.max(1)).unwrap_or(usize::MAX)
    }

    /// When queued actions may start again after a burst of requests to operators.
    pub(super) fn queue_resumes(&self, now: UnixNanos) -> Option<UnixNanos> {
        self.requests.paused_until(now, self.workers()).filter(|_| self.queue.len() > 0)
    }

    /// Gives free workers something to do: first the calls that are ready, then new actions.
    pub(super) fn fill(&mut self, now: UnixNanos) {
        self.send_ready_calls(now);
        let (workers, per_cluster) = (self.workers(), self.config.waits_per_cluster());
        loop {
            self.requests.take_answered().iter().for_each(|cluster| self.queue.resume(cluster));
            // While the provider is being probed nothing else begins.
            if self.is_halted()
                || self.breaker.holds_back(now)
                || self.breaker.is_probing()
                || self.calls.mutations() >= workers
                || self.queue_resumes(now).is_some()
            {
                return;
            }
            let requests = &self.requests;
            let is_busy = |kind, cluster: &ClusterId| {
                let limit = if kind == ActionKind::Preempt { PREEMPTS_PER_CLUSTER } else { per_cluster };
                requests.of(cluster).len() >= limit
            };
            // An eighth of the workers is kept for giving capacity back.
            let releases_first = self.calls.releases() < (workers / 8).max(1);
            let Some(work) = self.queue.next(releases_first, is_busy) else { return };
            let id = work.action.machine.clone();
            self.breaker.begins(&id);
            self.start(now, work);
            let flight = self.fleet.get(&id).and_then(|record| record.flight.as_deref());
            if flight.is_none_or(|flight| matches!(flight.stage, Stage::Watch(_))) {
                self.breaker.ends(&id);
            }
        }
    }

    /// Sends a lifecycle call as soon as a worker is free, and at most `valid_for` from now.
    pub(super) fn call(&mut self, now: UnixNanos, id: &MachineId, mutation: Mutation, valid_for: Duration) {
        let Some(flight) = self.fleet.flight_mut(id) else { return };
        let mut latest = now.after(valid_for);
        if !flight.reissued {
            latest = latest.min(flight.began.after(self.config.execute_timeout));
        }
        let call = self.calls.reserve();
        flight.stage = Stage::Call { call };
        self.calls.ready.push_back(ReadyCall { call, machine: id.clone(), mutation, latest });
        self.send_ready_calls(now);
    }

    /// Sends the calls for which there are workers, and gives up those that must not be sent any more.
    pub(super) fn send_ready_calls(&mut self, now: UnixNanos) {
        while self.is_halted() || self.calls.mutations() < self.workers() {
            let Some(ReadyCall { call, machine, mutation, latest }) = self.calls.ready.pop_front() else {
                return;
            };
            let flight =
                self.fleet.flight_mut(&machine).filter(|flight| flight.stage == Stage::Call { call });
            let Some(reissued) = flight.map(|flight| flight.reissued) else { continue };
            let objection = if now > latest {
                "the action took too long"
            } else if self.is_halted() || !self.breaker.allows(&machine, now) {
                "halted"
            } else {
                let is_release = matches!(mutation, Mutation::Drain { .. } | Mutation::Delete);
                self.calls.open_as(call, Call::Mutate { id: machine.clone(), is_release });
                self.outputs.push_back(Output::Mutate { call, machine, mutation });
                continue;
            };
            if reissued {
                self.start_watch(&machine, now, None);
            } else {
                self.abandon(now, &machine, "ctx_canceled", objection);
            }
        }
    }
}
