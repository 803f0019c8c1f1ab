//! Feeds the breakers of [`super::failures`] with the results of operations, and keeps the engine in step with them.

use std::sync::Arc;

use bigfleet_engine::Action;
use bigfleet_types::{Machine, MachineId, MachineState, UnixNanos};
use tracing::{error, info, warn};

use super::Control;
use super::failures::Scope;
use super::flight::{Flight, Operation};
use super::obstacle::{self, Obstacle};
use super::record::{Record, StockClass};
use super::schedule::Timer;

/// Whether a machine that failed an operation still costs money and serves nobody.
fn holds_lost_host(now: UnixNanos, record: &Record) -> bool {
    record.machine.host.is_some()
        && (record.state() == MachineState::Failed || record.extra().withheld || record.is_cooling(now))
}

impl Control {
    /// The scopes in which the result of an operation counts.
    fn scopes(&self, id: &MachineId, flight: &Flight) -> Vec<Scope> {
        let Some(machine) = self.machine(id) else { return Vec::new() };
        let cluster = flight.work.as_ref().and_then(|work| work.action.cluster.as_ref());
        match (flight.operation, cluster.or(machine.cluster.as_ref())) {
            (Operation::Create, _) => vec![Scope::creates(machine)],
            (Operation::Configure, Some(cluster)) => Scope::joins(cluster, machine).into(),
            _ => Vec::new(),
        }
    }

    /// An operation that the provider had accepted did not succeed.
    pub(super) fn operation_failed(&mut self, now: UnixNanos, id: &MachineId, flight: &Flight, cause: &str) {
        let holds_host = self.machine(id).is_some_and(|machine| machine.host.is_some());
        warn!(machine = %id, operation = ?flight.operation, holds_host, cause, "an accepted operation failed");
        if let Some(work) = &flight.work {
            self.audit(work, "failed", cause, &flight.operation_id);
        }
        self.count_failure(now, id, flight, cause);
    }

    /// Counts a failed or rejected operation against its offering or cluster.
    pub(super) fn count_failure(&mut self, now: UnixNanos, id: &MachineId, flight: &Flight, cause: &str) {
        let Some(machine) = self.fleet.get(id).map(|record| record.machine.clone()) else { return };
        let cause: Arc<str> = obstacle::shortened(cause).into();
        for scope in self.scopes(id, flight) {
            let Some(until) = self.failures.failed(now, &scope, &machine, &cause) else { continue };
            self.timers.set(until, Timer::Wake);
            self.dirty = true;
            if let Some(streak) = self.failures.get(&scope) {
                let next_probe_seconds = until.since(now).as_secs();
                error!(next_probe_seconds, "{}", Obstacle::of_streak(&scope, streak).message);
            }
        }
    }

    /// An operation reached its target state.
    pub(super) fn count_success(&mut self, now: UnixNanos, id: &MachineId, flight: &Flight) {
        if self.failures.is_empty() {
            return;
        }
        for scope in self.scopes(id, flight) {
            if self.failures.succeeded(&scope) {
                info!(machine = %id, "{} succeed again", obstacle::subject(&scope));
                if let Scope::Creates(offering) = &scope {
                    self.rejudge_offering(now, offering);
                }
            }
        }
    }

    pub(super) fn begin_probes(&mut self, action: &Action, machine: &Machine) {
        // The next cycle finds other machines for the rest of the demand.
        self.dirty |= self.failures.begins(action, machine);
    }

    /// Before a decision: ends probes that came to nothing, applies the limit on lost hosts, and tells the engine which
    /// offerings it may use.
    pub(super) fn review_failures(&mut self, now: UnixNanos) {
        // Between its Create or Drain and its Configure, a probe is Idle until a cycle has seen it.
        let between_stages = self.config.cycle_interval.saturating_mul(2);
        let is_probing = |record: &Record| {
            record.flight.is_some()
                || record.idle_since().is_some_and(|since| now.since(since) < between_stages)
        };
        let mut changed = Vec::new();
        for (scope, streak) in self.failures.open_mut(now) {
            streak.probe.take_if(|id| !self.fleet.get(id).is_some_and(is_probing));
            streak.hosts.retain(|id| self.fleet.get(id).is_some_and(|record| holds_lost_host(now, record)));
            let is_capped = streak.hosts.len() >= scope.host_limit(self.settings.max_failed_hosts);
            if !std::mem::replace(&mut streak.is_capped, is_capped) && is_capped {
                error!("{}", Obstacle::of_streak(scope, streak).message);
            }
            let is_blocking = streak.is_blocking(now);
            if std::mem::replace(&mut streak.was_blocking, is_blocking) != is_blocking
                && let Scope::Creates(offering) = scope
            {
                changed.push(offering.clone());
            }
        }
        changed.iter().for_each(|offering| self.rejudge_offering(now, offering));
    }

    /// Tells the engine again whether the slots of an offering can be had.
    pub(super) fn rejudge_offering(
        &mut self,
        now: UnixNanos,
        (instance_type, zone, capacity_type): &StockClass,
    ) {
        self.rejudge(now, |Record { machine, .. }| {
            machine.state == MachineState::Speculative
                && (&machine.instance_type, &machine.zone, machine.capacity_type)
                    == (instance_type, zone, *capacity_type)
        });
    }

    pub(super) fn publish_failures(&self) {
        let (mut creates, mut joins) = (0, 0);
        for (scope, _) in self.failures.open() {
            *(if matches!(scope, Scope::Creates(_)) { &mut creates } else { &mut joins }) += 1;
        }
        let metrics = &self.safety_metrics;
        for (operation, open) in [("create", creates), ("join", joins)] {
            metrics.failure_breakers_open.get_or_create(&[("operation", operation)]).set(open);
        }
        metrics.failed_hosts.set(self.fleet.tally().failed_hosts());
    }
}
