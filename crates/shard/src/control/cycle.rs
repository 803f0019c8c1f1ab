//! One decision cycle: decide, apply the rails, hand the actions to the workers, tell readers.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{Action, ActionKind, Decisions};
use bigfleet_types::{MachineState, UnixNanos};
use tracing::{info, warn};

use super::Control;
use super::flight::Work;
use super::laps::{Lap, Laps};
use super::ledger::ProfileDeficit;
use super::{queue, rails};
use crate::io::{Output, Published};

const MINUTE: Duration = Duration::from_secs(60);

/// Work for every cluster (hints, gauges) is done in at most one cycle in this time for each 100 sessions.
const SWEEP_GAP: Duration = Duration::from_millis(100);

impl Control {
    /// When the next cycle is due.
    pub(super) fn cycle_due(&self) -> Option<UnixNanos> {
        if !self.ready() || self.stopping {
            return None;
        }
        let Some(last) = self.last_cycle else { return Some(UnixNanos(i64::MIN)) };
        let (in_flight, cycle_time) = (self.fleet.in_flight_count(), self.cycle_times.sustained());
        let soonest = last.after(self.pace.gap(self.config.cycle_min_gap, in_flight, cycle_time));
        let wanted = if self.dirty { Some(soonest) } else { self.deadline.map(|at| at.max(soonest)) };
        let latest = last.after(self.config.cycle_interval);
        Some(wanted.map_or(latest, |at| at.min(latest)))
    }

    /// Runs one cycle, whether or not it is due.
    pub(crate) fn run_cycle(&mut self, now: UnixNanos) {
        let reconciled = std::mem::take(&mut self.reconcile_time);
        let mut laps = Laps::begin(self.stopwatch.as_ref(), reconciled);
        self.cycle += 1;
        self.last_cycle = Some(now);
        let paused = self.is_paused();
        self.metrics.actuation_paused.set(i64::from(paused));
        self.apply_reports();
        self.review_failures(now);
        self.review_ownership(now);
        self.dirty = false;
        #[cfg(feature = "faults")]
        self.plant_fault();
        laps.end(Lap::Other, self.stopwatch.as_ref());

        let clock = self.stopwatch.as_ref();
        let decisions = self.feed.decide(now, &mut |phase| laps.end(phase.into(), clock));
        self.deadline = self.feed.decided().next_deadline(now).filter(|at| *at > now);
        let audited = self.prepare_audit(now).map(|homes| (homes, self.feed.version()));
        self.pace.decided(decisions.actions.len());

        self.open.take_in(&decisions.verdicts);
        self.fleet.sweep();
        self.timers.prune(|id| self.fleet.get(id).is_some_and(|record| record.state().is_transitional()));
        let hundreds = u32::try_from(self.sessions.len() / 100).unwrap_or(u32::MAX);
        let sweep_gap = SWEEP_GAP.saturating_mul(hundreds).min(self.config.cycle_interval);
        let sweeps = now.since(self.last_sweep) >= sweep_gap;
        self.send_hints(now, sweeps);
        self.find_oversized_gangs(now, &decisions.actions);
        let notes = self.notes(now, &decisions);
        self.publish_verdicts(now, &notes.by_need);
        self.review_proposals(now, &decisions.actions);
        if paused || self.config.dry_run {
            self.withhold(&decisions, paused);
        } else {
            self.dispatch(now, &decisions);
        }
        laps.end(Lap::Emit, self.stopwatch.as_ref());

        self.fill(now);
        laps.end(Lap::Execute, self.stopwatch.as_ref());

        let interval = self.config.cycle_interval;
        let unmet_age = self.ledger.update(
            now,
            interval,
            &decisions.shortfalls,
            notes.shortfalls,
            &self.open,
            &self.fleet,
        );
        if sweeps {
            self.last_sweep = now;
            self.forget_the_long_gone(now);
            self.publish_demand(now);
        }
        self.publish(now);
        let notes = notes.by_need;
        let published =
            Arc::new(Published { cycle: self.cycle, computed_at: now, decisions, unmet_age, notes });
        self.outputs.push_back(Output::Publish(published.clone()));
        if let Some((homes, version)) = audited {
            self.choose_for_audit(published, homes, version);
        }
        laps.end(Lap::Other, self.stopwatch.as_ref());
        laps.observe(&self.metrics);
        self.cycle_times.record(laps);
    }

    /// Paused or dry run: nothing is executed. An action is counted and recorded in the first cycle that decides it.
    fn withhold(&mut self, decisions: &Decisions, paused: bool) {
        self.queue.clear();
        self.posted.clear();
        let (was_paused, mut recorded) = std::mem::take(&mut self.withheld);
        if was_paused != paused {
            recorded.clear();
        }
        self.withheld = (paused, decisions.actions.iter().map(queue::key).collect());
        for action in decisions.actions.iter().filter(|action| !recorded.contains(&queue::key(action))) {
            let labels = [("kind", action.kind.name())];
            let work = Work::new(action.clone(), self.cycle);
            if paused {
                self.metrics.actions_suppressed.get_or_create(&labels).inc();
                self.audit(&work, "suppressed", "", "");
            } else {
                self.metrics.actions_dryrun.get_or_create(&labels).inc();
                info!(
                    kind = action.kind.name(), machine = %action.machine,
                    cluster = action.cluster.as_ref().map_or("", |cluster| cluster.as_str()),
                    reason = action.kind.reason(), grace_seconds = action.grace.as_secs(),
                    "dry run: would do this"
                );
                self.audit(&work, "dryrun", "", "");
            }
        }
    }

    /// Hands what still fits to the workers.
    fn dispatch(&mut self, now: UnixNanos, decisions: &Decisions) {
        let for_other_shards = self.drains_for_other_shards();
        let mut actions: Vec<&Action> = Vec::with_capacity(decisions.actions.len());
        // Proposals whose node is empty now. They counted against the reclaim cap when they were made.
        let mut drains: Vec<&Action> = Vec::new();
        self.withheld = Default::default();
        let halted = self.breaker.holds_back(now) || self.fence.is_latched();
        for action in decisions
            .actions
            .iter()
            .chain(&for_other_shards)
            .filter(|action| !halted && self.fits(now, action))
        {
            if self.proposals.continues(action) { drains.push(action) } else { actions.push(action) }
        }
        self.order_proposals(now, &mut actions);
        let fleet = &self.fleet;
        let fraction = self.config.reclaim_cap_fraction;
        let capped =
            self.rails.cap_reclaims(now, fraction, &mut actions, |cluster| fleet.configured(cluster));
        self.metrics.reclaims_capped.inc_by(u64::try_from(capped).unwrap_or(u64::MAX));
        actions.splice(0..0, drains);
        let limit = usize::try_from(self.config.max_actions_per_cycle).unwrap_or(usize::MAX);
        let deferred = rails::cap_actions(limit, &mut actions);
        if deferred > 0 {
            self.metrics.actions_deferred.inc_by(u64::try_from(deferred).unwrap_or(u64::MAX));
            self.dirty = true;
            // The limit sets the pace: a longer gap would lower the rate that was asked for.
            self.pace.decided(0);
        }

        self.queue.replace(actions.iter().map(|action| Work::new((*action).clone(), self.cycle)));
        self.posted = actions.into_iter().map(queue::key).collect();
    }

    /// Whether an action still fits the machine and may begin now. Counts those that do not.
    fn fits(&self, now: UnixNanos, action: &Action) -> bool {
        let Some(record) = self.fleet.get(&action.machine) else { return false };
        let machine = &record.machine;
        let fits = match action.kind {
            ActionKind::Bootstrap | ActionKind::Delete => machine.state == MachineState::Idle,
            ActionKind::Provision => machine.state == MachineState::Speculative,
            ActionKind::Reclaim | ActionKind::Preempt => {
                machine.state == MachineState::Configured && machine.cluster == action.cluster
            }
        };
        if !fits || record.flight.is_some() {
            self.metrics.actions_deduped.inc();
            return false;
        }
        if action.kind == ActionKind::Reclaim
            && action.cluster.as_ref().is_some_and(|cluster| self.sessions.of(cluster).is_none())
        {
            self.metrics.reclaims_deferred_no_session.inc();
            return false;
        }
        !self.is_held(now, record, action)
    }

    /// Gauges and the lines that repeat.
    fn publish(&mut self, now: UnixNanos) {
        self.ledger.publish(now, &self.open, &self.metrics);
        self.fleet.publish(&self.metrics);
        let count = |n: usize| i64::try_from(n).unwrap_or(i64::MAX);
        let metrics = &self.metrics;
        metrics.action_queue_depth.set(count(self.queue.len()));
        metrics.execute_inflight.set(count(self.calls.mutations()));
        self.publish_failures();
        metrics.provider_circuit_open.set(i64::from(self.breaker.is_open()));
        metrics.cooled_down_machines.set(self.fleet.tally().cooling() + count(self.cool.resting(now)));
        if let Some(last) = self.lists.last {
            metrics.inventory_age_seconds.set(now.since(last).as_secs_f64());
        }
        let shortfalls = self.ledger.shortfalls().count();
        if shortfalls > 0 && self.log_limiter.allows("shortfalls", now, MINUTE) {
            let report = self.ledger.report();
            let fingerprint = |entry: &ProfileDeficit| entry.need.profile.fingerprint().to_string();
            let top: Vec<String> = report.iter().take(3).map(fingerprint).collect();
            let lasting = report.iter().filter(|entry| entry.is_escalated()).count();
            warn!(shortfalls, lasting, profiles = top.join(" "), "demand that nothing here can meet");
        }
        if self.feed.decided().demand_rows() > 1_000_000 && self.log_limiter.allows("rows", now, MINUTE) {
            warn!(
                rows = self.feed.decided().demand_rows(),
                "more than a million rows of demand in one shard"
            );
        }
    }

    /// Runs `work` and books its time as reconcile time.
    pub(super) fn timed(&mut self, work: impl FnOnce(&mut Self)) {
        let read = |core: &Self| core.stopwatch.as_ref().map(|read| read());
        let begun = read(self);
        work(self);
        if let (Some(begun), Some(ended)) = (begun, read(self)) {
            self.reconcile_time += ended.saturating_sub(begun);
        }
    }
}
