//! Turns the results of operations into restrictions (circuit breakers, avoided slots, reduced shapes) and
//! updates the engine.

use std::sync::Arc;

use bigfleet_types::{Machine, MachineId, MachineState, Resources, UnixNanos};
use tracing::{error, info, warn};

use crate::control::effects::recorder::ActionRecorder;
use crate::control::handler::handler;
use crate::control::machines::engine_sync::EngineSync;
use crate::control::state::effects::timers::Timer;
use crate::control::state::inventory::operation::{InFlight, Operation};
use crate::control::state::inventory::record::{Offering, Record, offering_of, provider_of};
use crate::control::state::obstacle::{describe_offering, shortened};
use crate::control::state::placement::proposals::Proposals;
use crate::control::state::restrictions::avoidance::Failure;
use crate::control::state::restrictions::failures::{FailureScope, subject};
use crate::control::state::restrictions::shapes::has_no_host_yet;
use crate::control::state::{BufferedEngine, Context, Effects, Inventory, Ownership, Restrictions};
use crate::convert::count;

handler! {
    /// Applies the results of operations to [`Restrictions`].
    struct FailureHandler {
        reads { ctx: Context, ownership: Ownership }
        writes { effects: Effects, inventory: Inventory, engine: BufferedEngine, restrictions: Restrictions }
    }
}

impl FailureHandler<'_> {
    /// Logs, audits and counts an operation that failed after the provider accepted it.
    pub(crate) fn operation_failed(
        &mut self,
        now: UnixNanos,
        id: &MachineId,
        in_flight: &InFlight,
        cause: &str,
    ) {
        self.record_failure(id, in_flight, cause);
        self.count_failure(now, id, in_flight, cause);
    }

    /// [`Self::operation_failed`] for a failure that must not open a breaker.
    pub(crate) fn record_failure(&mut self, id: &MachineId, in_flight: &InFlight, cause: &str) {
        let holds_host = self.inventory.machine(id).is_some_and(|machine| machine.host.is_some());
        warn!(
            machine = %id, operation = %in_flight.operation.name(), holds_host, cause,
            "an operation failed after the provider accepted it"
        );
        if let Some(work) = &in_flight.work {
            ActionRecorder!(self).write_audit_record(work, "failed", cause, &in_flight.operation_id);
        }
    }

    /// Counts a failed or rejected operation against its offering or cluster.
    pub(crate) fn count_failure(
        &mut self,
        now: UnixNanos,
        id: &MachineId,
        in_flight: &InFlight,
        cause: &str,
    ) {
        let Some(machine) = self.inventory.get(id).map(|record| record.machine.clone()) else { return };
        if machine.is_refused() {
            return self.on_stock_out(now, id, in_flight, cause);
        }
        let cause: Arc<str> = shortened(cause).into();
        if [Operation::Create, Operation::launching(&machine)].contains(&in_flight.operation) {
            self.avoid_similar(now, &machine, in_flight, &cause);
        }
        for scope in self.scopes(id, in_flight) {
            let Some(until) = self.restrictions.failures.failed(now, &scope, &machine, &cause) else {
                continue;
            };
            self.effects.timers.set(until, Timer::Wake);
            self.effects.needs_cycle = true;
            if let Some(streak) = self.restrictions.failures.get(&scope) {
                let next_probe_seconds = until.since(now).as_secs();
                error!(next_probe_seconds, "{}", streak.obstacle(&scope).message);
            }
        }
    }

    /// Counts a failed Create against everything that its machine shares with others.
    fn avoid_similar(
        &mut self,
        now: UnixNanos,
        machine: &Arc<Machine>,
        in_flight: &InFlight,
        cause: &Arc<str>,
    ) {
        let cluster = in_flight.work.as_ref().and_then(|work| work.action.cluster.as_ref());
        let failure = Failure { machine, began: in_flight.began, cause, cluster };
        if let Some((scope, until)) = self.restrictions.avoidance.failed(now, &failure) {
            let seconds = until.since(now).as_secs();
            warn!(seconds, %cause, "{scope} cannot be created; other machines are preferred for a while");
            self.effects.needs_cycle = true;
        }
    }

    /// Avoids the offering of a spot host that is interrupted.
    pub(crate) fn on_interruption(&mut self, now: UnixNanos, host: &Arc<Machine>) {
        if let Some(pause) = self.restrictions.avoidance.interrupted(now, host) {
            let offering = describe_offering(&offering_of(host));
            warn!(
                machine = %host.id, seconds = pause.as_secs(),
                "a host of {offering} is interrupted; other machines are preferred for a while"
            );
        }
        self.effects.needs_cycle = true;
    }

    /// Ends the failure streaks of an operation that reached its target state.
    pub(crate) fn count_success(&mut self, now: UnixNanos, id: &MachineId, in_flight: &InFlight) {
        if let Some(machine) = self.inventory.machine(id).filter(|machine| machine.launch.is_single_use) {
            let offering = offering_of(machine);
            if in_flight.operation == Operation::Create {
                // A reservation proves nothing, but the provider adds a slot in its place.
                self.effects.needs_list.insert(machine.provider().to_owned());
                return;
            }
            // A launch that began before a refusal must not end its pause.
            if in_flight.operation == Operation::Configure
                && !self.restrictions.cooldowns.is_out_of_stock(&offering, in_flight.began)
            {
                self.restrictions.cooldowns.in_stock(&offering);
            }
        }
        let created =
            self.inventory.machine(id).filter(|machine| in_flight.operation == Operation::launching(machine));
        if let Some(scope) = created.and_then(|machine| self.restrictions.avoidance.succeeded(machine)) {
            info!(machine = %id, "{scope} can be created again");
            self.effects.needs_cycle = true;
        }
        if self.restrictions.failures.is_empty() {
            return;
        }
        for scope in self.scopes(id, in_flight) {
            if self.restrictions.failures.succeeded(&scope) {
                info!(machine = %id, "{} succeed again", subject(&scope));
                if let FailureScope::Creates(offering) = &scope {
                    EngineSync!(self).refresh_offering(now, offering);
                }
            }
        }
    }

    /// The scopes in which the result of an operation counts.
    fn scopes(&self, id: &MachineId, in_flight: &InFlight) -> Vec<FailureScope> {
        let Some(machine) = self.inventory.machine(id) else { return Vec::new() };
        let cluster = in_flight.work.as_ref().and_then(|work| work.action.cluster.as_ref());
        match (in_flight.operation, cluster.or(machine.cluster.as_ref())) {
            (Operation::Create, _) => vec![FailureScope::creates(machine)],
            (Operation::Configure, Some(cluster)) => FailureScope::joins(cluster, machine).into(),
            (Operation::Drain, Some(cluster)) => {
                vec![FailureScope::Drains(cluster.clone(), provider_of(machine))]
            }
            _ => Vec::new(),
        }
    }

    /// Runs before a decision. Ends abandoned probes, applies the limit on failed hosts, and refreshes the
    /// offerings whose breaker changed.
    pub(crate) fn review_failures(&mut self, now: UnixNanos, proposals: &Proposals) {
        // Between its Create or Drain and its Configure, a probe is Idle until a cycle has seen it.
        let between_stages = self.ctx.config.cycle_interval.saturating_mul(2);
        let between_stages = between_stages.saturating_add(self.ctx.config.configure_delay);
        let is_probing = |record: &Record| {
            let machine = &record.machine;
            record.in_flight.is_some()
                || machine.cluster.as_ref().is_some_and(|cluster| proposals.is_open(cluster, &machine.id))
                || record.idle_since().is_some_and(|since| now.since(since) < between_stages)
        };
        let mut changed = Vec::new();
        for (scope, streak) in self.restrictions.failures.open_mut(now) {
            streak.probe.take_if(|id| !self.inventory.get(id).is_some_and(is_probing));
            streak
                .hosts
                .retain(|id| self.inventory.get(id).is_some_and(|record| holds_lost_host(now, record)));
            let is_capped = streak.hosts.len() >= scope.host_limit(self.ctx.config.max_failed_hosts);
            if !std::mem::replace(&mut streak.is_capped, is_capped) && is_capped {
                error!("{}", streak.obstacle(scope).message);
            }
            let is_blocking = streak.is_blocking(now);
            if std::mem::replace(&mut streak.was_blocking, is_blocking) != is_blocking
                && let FailureScope::Creates(offering) = scope
            {
                changed.push(offering.clone());
            }
        }
        changed.iter().for_each(|offering| EngineSync!(self).refresh_offering(now, offering));
        self.review_avoidance(now);
    }

    /// Refreshes the slots that are avoided more or less than at the last decision.
    fn review_avoidance(&mut self, now: UnixNanos) {
        for host in self.restrictions.avoidance.interruptions.take_discovered(self.inventory) {
            self.on_interruption(now, &host);
        }
        let avoidance = &mut self.restrictions.avoidance;
        let (wake, changed) =
            (avoidance.next_change, avoidance.review(now, self.inventory.capacity_counts()));
        if let Some(at) = avoidance.next_change.filter(|at| Some(*at) != wake) {
            self.effects.timers.set(at, Timer::Wake);
        }
        if !changed.is_empty() {
            self.ctx.metrics.avoided_offerings.set(count(avoidance.len()));
            EngineSync!(self).refresh_where(now, |record| {
                record.state() == MachineState::Speculative && changed.contains(&record.offering())
            });
        }
    }

    pub(crate) fn on_stock_out(&mut self, now: UnixNanos, id: &MachineId, in_flight: &InFlight, cause: &str) {
        let Some(machine) = self.inventory.get(id).map(|record| record.machine.clone()) else { return };
        self.avoid_similar(now, &machine, in_flight, &shortened(cause).into());
        // The provider may know what else would be refused.
        self.effects.needs_list.extend(machine.launch.is_single_use.then(|| machine.provider().to_owned()));
        let class = offering_of(&machine);
        if let Some(until) = self.restrictions.cooldowns.out_of_stock(&machine, now) {
            warn!(
                instance_type = %class.0, zone = %class.1,
                provider = class.3.as_deref(), capacity_type = class.2.name(),
                "offering is out of stock at the provider; using other offerings and retrying it with \
                 back-off"
            );
            EngineSync!(self).refresh_offering(now, &class);
            self.effects.timers.set(until, Timer::StockOut(class));
        }
    }

    pub(crate) fn on_unsupported(&mut self, now: UnixNanos, id: &MachineId, operation: Operation) {
        let Some(machine) = self.inventory.machine(id) else { return };
        let capacity = machine.capacity_type;
        if self.restrictions.cooldowns.mark_unsupported(operation, machine) {
            warn!(
                operation = %operation.name(), capacity_type = capacity.name(),
                "the provider does not implement this operation for this capacity type; it is not tried \
                 again until the shard restarts"
            );
            EngineSync!(self).refresh_where(now, |record| record.machine.capacity_type == capacity);
        }
    }

    pub(crate) fn learn_shape(
        &mut self,
        now: UnixNanos,
        class: Offering,
        promised: &Resources,
        delivered: &Resources,
    ) {
        let known = self.restrictions.shapes.len();
        if !self.restrictions.shapes.delivered(class.clone(), promised, delivered) {
            return;
        }
        if self.restrictions.shapes.len() > known {
            warn!(
                instance_type = %class.0, zone = %class.1,
                provider = class.3.as_deref(), capacity_type = class.2.name(), %promised,
                %delivered,
                "a host has less capacity than the provider advertised; planning this offering with the \
                 smallest size seen. Correct its allocatable resources at the provider"
            );
            self.ctx.metrics.over_advertised_shapes.inc();
        }
        EngineSync!(self)
            .refresh_where(now, |record| has_no_host_yet(&record.machine) && record.offering() == class);
    }
}

/// Whether a machine that failed an operation still has a billable host that serves no cluster.
fn holds_lost_host(now: UnixNanos, record: &Record) -> bool {
    record.machine.host.is_some()
        && (record.state() == MachineState::Failed || record.extra().withheld || record.is_cooling_down(now))
}
