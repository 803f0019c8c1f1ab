//! [`Control`] and its event loop: routes inputs and timers to handlers, and runs the steps of a cycle.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::Decisions;
use bigfleet_proto::v1alpha1::{ReclaimAck, ReportAck};
use bigfleet_types::chance::Rng;
use bigfleet_types::{MachineId, UnixNanos};

use crate::control::actions::bootstrap::BootstrapHandler;
use crate::control::actions::calls::CallSender;
use crate::control::actions::drain::DrainHandler;
use crate::control::actions::execute::Executor;
use crate::control::actions::outcome::OutcomeHandler;
use crate::control::actions::poll::PollHandler;
use crate::control::actions::watchdog::Watchdog;
use crate::control::cycle::audits::DecisionAuditor;
use crate::control::cycle::dispatch::Dispatcher;
use crate::control::cycle::fleet_limit::LimitReviewer;
use crate::control::cycle::fleet_policy::UsageSync;
use crate::control::cycle::gauges::GaugePublisher;
use crate::control::cycle::hints::HintPublisher;
use crate::control::cycle::loans::LoanReviewer;
use crate::control::cycle::node_reports::NodeReportSync;
use crate::control::cycle::obstacles::{Notes, ObstacleFinder};
use crate::control::cycle::pricing::PricingPublisher;
use crate::control::cycle::provider_access::AccessReviewer;
use crate::control::cycle::quotas::QuotaReviewer;
use crate::control::cycle::records::RecordKeeper;
use crate::control::cycle::verdicts::VerdictPublisher;
use crate::control::effects::reads::ProviderReader;
use crate::control::inputs::arrival::ArrivalHandler;
use crate::control::inputs::coordinator::CoordinatorHandler;
use crate::control::inputs::evidence::EvidenceHandler;
use crate::control::inputs::identity::IdentityHandler;
use crate::control::inputs::ownership::OwnershipHandler;
use crate::control::inputs::rollups::RollupHandler;
use crate::control::inputs::sessions::SessionHandler;
use crate::control::inspect::fleet_policy::PolicyView;
use crate::control::inspect::health::HealthView;
use crate::control::machines::disputes::DisputeHandler;
use crate::control::machines::engine_sync::EngineSync;
use crate::control::machines::failures::FailureHandler;
use crate::control::machines::orphans::OrphanFinder;
use crate::control::machines::proposals::ProposalHandler;
use crate::control::machines::protection::ProtectionHandler;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::config::Config;
use crate::control::state::effects::timers::Timer;
use crate::control::state::provider::calls::Call;
use crate::control::state::schedule::phase_timer::{CyclePhase, PhaseTimer};
use crate::control::state::{
    Audits, BufferedEngine, Context, CycleResults, CycleSchedule, Demand, Dispatch, Effects, Inventory,
    Operators, Ownership, Placement, Providers, Reconcile, Restrictions, SentCaches, Sessions,
    ShortfallTracker, Tombstones,
};
use crate::convert::count;
use crate::io::{CallError, CallId, Input, Output, Published, SessionId};
use crate::metrics::Metrics;

/// The minimum time between sweeps (hints and gauges of every cluster), per 100 sessions.
const SWEEP_GAP: Duration = Duration::from_millis(100);

/// The control core of one shard.
pub struct Control {
    pub(super) ctx: Context,
    pub(super) effects: Effects,
    pub(super) inventory: Inventory,
    pub(super) engine: BufferedEngine,
    pub(super) ownership: Ownership,
    pub(super) restrictions: Restrictions,
    pub(super) sessions: Sessions,
    pub(super) tombstones: Tombstones,
    pub(super) placement: Placement,
    pub(super) operators: Operators,
    pub(super) providers: Providers,
    pub(super) dispatch: Dispatch,
    pub(super) demand: Demand,
    pub(super) reconcile: Reconcile,
    pub(super) shortfalls: ShortfallTracker,
    pub(super) results: CycleResults,
    pub(super) sent: SentCaches,
    pub(super) audits: Audits,
    pub(super) schedule: CycleSchedule,
}

impl Control {
    /// Creates a core with no machines and no demand. `rng` generates the ids of requests to operators, so it
    /// must be unpredictable.
    #[must_use]
    pub fn new(config: Config, rng: Box<dyn Rng>, metrics: Metrics) -> Self {
        metrics.epoch.set(config.epoch);
        metrics.begin_at_zero();
        Self {
            engine: BufferedEngine::new(config.policy.clone()),
            ctx: Context::new(config, metrics),
            effects: Effects::new(rng),
            inventory: Inventory::default(),
            ownership: Ownership::default(),
            restrictions: Restrictions::default(),
            sessions: Sessions::default(),
            tombstones: Tombstones::default(),
            placement: Placement::default(),
            operators: Operators::default(),
            providers: Providers::default(),
            dispatch: Dispatch::default(),
            demand: Demand::default(),
            reconcile: Reconcile::new(1),
            shortfalls: ShortfallTracker::default(),
            results: CycleResults::default(),
            sent: SentCaches::default(),
            audits: Audits::default(),
            schedule: CycleSchedule::default(),
        }
    }

    /// Applies one input. `now` must never decrease.
    pub fn handle(&mut self, now: UnixNanos, input: Input) {
        match input {
            Input::Listed { call, known, result } => {
                if let Some(Call::List { generation, is_delta }) =
                    self.close_call(now, call, result.as_ref().err())
                {
                    let at = self.providers.position_of_call(call);
                    self.timed(|core| {
                        ArrivalHandler!(core).on_listed(now, at, (generation, is_delta), known, result)
                    });
                }
            }
            Input::Got { call, result } => match self.close_call(now, call, result.as_ref().err()) {
                Some(Call::Poll(id)) => {
                    self.timed(|core| PollHandler!(core).on_poll_result(now, call, &id, result))
                }
                Some(Call::Recheck { id, generation }) => {
                    self.timed(|core| PollHandler!(core).on_recheck_result(now, &id, generation, result));
                }
                _ => {}
            },
            Input::Acked { call, result } => {
                if let Some(Call::Mutate { id, .. }) = self.close_call(now, call, result.as_ref().err()) {
                    OutcomeHandler!(self).on_response(now, call, &id, result);
                }
            }
            Input::Hello { session, cluster, hello } => {
                SessionHandler!(self).on_opened(now, session, &cluster, *hello)
            }
            Input::HelloAgain { session } => SessionHandler!(self).on_repeated_hello(session),
            Input::SessionClosed { session } => SessionHandler!(self).on_closed(now, session),
            Input::Rollup { position, timestamp_unix_nanos, update } => {
                RollupHandler!(self).on_rollup(now, position, timestamp_unix_nanos, update)
            }
            Input::Blob { session, request_id, answer } => {
                self.sessions.count_answer(session);
                BootstrapHandler!(self).on_blob(now, session, &request_id, answer);
            }
            Input::ReclaimAck { session, ack } => self.on_reclaim_ack(now, session, &ack),
            Input::NodeObservation { session, observation } => match &observation.evidence {
                Some(evidence) => EvidenceHandler!(self).on_evidence(now, session, evidence),
                // The next List answers the question.
                None if self.sessions.cluster_of(session).is_some() => {
                    self.reconcile.host_queries.insert(session, *observation)
                }
                None => {}
            },
            Input::OperatorStatus { session, status } => {
                self.sessions.set_waiting(session, &status.waiting_for)
            }
            Input::CoordinatorAnswer { cycle, answer } => self.on_coordinator_answer(now, cycle, *answer),
            Input::OwnershipWritten(version) => OwnershipHandler!(self).ownership_written(now, version),
            Input::OwnershipWriteFailed => {
                (self.ownership.writing, self.ownership.is_write_failing) = (None, true);
                self.ctx.metrics.assignment_write_errors.inc();
            }
            Input::PolicyFile { file, read } => self.policy_file_read(now, file, *read),
            Input::DecisionAudited { cycle, result } => DecisionAuditor!(self).on_audit_result(cycle, result),
            Input::Paused(paused) => {
                let before = self.ctx.is_paused();
                self.ctx.pause_file = paused;
                if self.ctx.is_paused() {
                    self.stop_actions(now, "paused");
                }
                self.effects.needs_cycle |= before != self.ctx.is_paused();
            }
            Input::Stopping => {
                self.ctx.stopping = true;
                self.stop_actions(now, "stopping");
            }
        }
    }

    fn on_reclaim_ack(&mut self, now: UnixNanos, session: SessionId, ack: &ReclaimAck) {
        self.sessions.count_answer(session);
        let refused = self
            .placement
            .proposal_of(&self.sessions, session, &ack.instruction_id)
            .filter(|_| ack.nodes_started <= 0);
        let Some((cluster, id)) = refused else {
            return DrainHandler!(self).on_reclaim_acked(now, session, ack);
        };
        if let Some(proposal) =
            self.placement.proposals.get(&cluster, &id).filter(|proposal| proposal.accepted.is_none())
        {
            // No pod was disturbed, so another machine may take its place under the cap.
            self.dispatch.reclaim_limiter.refund(&cluster, proposal.sent);
        }
        ProposalHandler!(self).on_refused(now, &cluster, &id);
    }

    fn on_coordinator_answer(&mut self, now: UnixNanos, cycle: i64, answer: ReportAck) {
        let superseded = CoordinatorHandler!(self).coordinator_answer(now, cycle, answer);
        if std::mem::replace(&mut self.ctx.superseded, superseded).is_some() != superseded.is_some() {
            self.ctx.metrics.superseded.set(i64::from(superseded.is_some()));
            self.effects.needs_cycle = true;
            if superseded.is_some() {
                self.stop_actions(now, "superseded");
            }
        }
    }

    /// Ends a call, and records whether it reached its provider.
    fn close_call(&mut self, now: UnixNanos, call: CallId, error: Option<&CallError>) -> Option<Call> {
        let at = self.providers.position_of_call(call);
        let provider = &mut self.providers.all[at];
        let call = provider.calls.close(call);
        self.effects.needs_cycle |=
            provider.update_outage(now, matches!(call, Some(Call::Mutate { .. })), error);
        call
    }

    /// Drops the queued actions and abandons those that have not reached the provider.
    pub(super) fn stop_actions(&mut self, now: UnixNanos, detail: &str) {
        self.dispatch.queue.clear();
        CallSender!(self).abandon_waiting(now, None, detail);
    }

    /// Runs what is due at `now`: timers, at most one decision cycle, queued actions and Gets.
    pub fn poll(&mut self, now: UnixNanos) {
        self.poll_decisions(now);
        self.copy_for_audit();
    }

    /// Copies one slice of the engine's state if an audit is due. Inputs and cycles continue between slices.
    /// Once the copy is complete the last decision is audited, or the next one if the engine has changed
    /// since.
    pub(crate) fn copy_for_audit(&mut self) {
        DecisionAuditor!(self).copy_for_audit()
    }

    /// [`Self::poll`] without the copy for a decision audit.
    pub(crate) fn poll_decisions(&mut self, now: UnixNanos) {
        self.run_timers(now);
        if self.cycle_due().is_some_and(|at| at <= now) {
            self.run_cycle(now);
        }
        self.work(now);
    }

    /// Fires the timers and requests a List if they are due. Runs no cycle.
    pub(crate) fn run_timers(&mut self, now: UnixNanos) {
        while let Some(timer) = self.effects.timers.pop_due(now) {
            match timer {
                Timer::Stage(id) => Executor!(self).on_stage_timeout(now, &id),
                Timer::Cooldown(id) => MachineUpdater!(self).end_cooldown(now, &id),
                Timer::Watchdog(id) => Watchdog!(self).check_transition(now, &id),
                Timer::StockOut(offering) => EngineSync!(self).refresh_offering(now, &offering),
                Timer::Protection(cluster) => ProtectionHandler!(self).protection_expired(now, cluster),
                Timer::Wake => self.effects.needs_cycle = true,
            }
        }
        RollbackHandler!(self).remove_departed(now);
        ArrivalHandler!(self).start_if_due(now);
        ProviderReader!(self).request_lists(now);
    }

    /// Starts queued actions on free workers and sends the Gets that are due.
    pub(crate) fn work(&mut self, now: UnixNanos) {
        Executor!(self).fill_workers(now);
        ProviderReader!(self).send_gets(now);
    }

    /// When [`Control::poll`] next has work if no input arrives. The time may be in the past.
    #[must_use]
    pub fn next_wake(&self, now: UnixNanos) -> Option<UnixNanos> {
        if self.ctx.stopping {
            return None;
        }
        if self.engine.is_copying_snapshot() {
            return Some(now);
        }
        [
            self.effects.timers.first(),
            self.reconcile.starts_at(),
            self.reconcile.sources.iter().filter_map(|source| source.lists.at).min(),
            self.providers.all.iter().filter_map(|provider| provider.gets.next()).min(),
            self.cycle_due(),
            self.dispatch.resumes_at(&self.ctx, &self.operators, now),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// When the next cycle is due.
    fn cycle_due(&self) -> Option<UnixNanos> {
        if !self.reconcile.is_ready() || self.ctx.stopping {
            return None;
        }
        let Some(last) = self.schedule.last_cycle else { return Some(UnixNanos(i64::MIN)) };
        let (in_flight, cycle_time) =
            (self.inventory.in_flight_count(), self.schedule.cycle_times.sustained());
        let soonest =
            last.after(self.dispatch.pacing.gap(self.ctx.config.cycle_min_gap, in_flight, cycle_time));
        let wanted = if self.effects.needs_cycle {
            Some(soonest)
        } else {
            self.schedule.deadline.map(|at| at.max(soonest))
        };
        let latest = last.after(self.ctx.config.cycle_interval);
        Some(wanted.map_or(latest, |at| at.min(latest)))
    }

    /// Runs one cycle, whether or not it is due.
    pub(crate) fn run_cycle(&mut self, now: UnixNanos) {
        let reconciled = std::mem::take(&mut self.schedule.reconcile_time);
        let mut timer = PhaseTimer::begin(self.schedule.stopwatch.as_ref(), reconciled);
        self.prepare_decision(now);
        timer.end(CyclePhase::Other, self.schedule.stopwatch.as_ref());

        let clock = self.schedule.stopwatch.as_ref();
        let decisions = self.engine.decide(now, &mut |phase| timer.end(phase.into(), clock));
        self.schedule.deadline = self.engine.decided().next_deadline(now).filter(|at| *at > now);
        let audited = DecisionAuditor!(self).prepare_audit(now).map(|homes| (homes, self.engine.version()));
        let is_sweep = self.is_sweep_due(now);
        let notes = self.apply_decision(now, &decisions, is_sweep);
        timer.end(CyclePhase::Emit, self.schedule.stopwatch.as_ref());

        Executor!(self).fill_workers(now);
        timer.end(CyclePhase::Execute, self.schedule.stopwatch.as_ref());

        let published = self.publish_decision(now, decisions, notes, is_sweep);
        if let Some((homes, version)) = audited {
            DecisionAuditor!(self).choose_for_audit(published, homes, version);
        }
        timer.end(CyclePhase::Other, self.schedule.stopwatch.as_ref());
        timer.observe(&self.ctx.metrics);
        self.schedule.cycle_times.record(timer);
    }

    /// Brings the engine's input up to date.
    fn prepare_decision(&mut self, now: UnixNanos) {
        self.ctx.cycle += 1;
        self.schedule.last_cycle = Some(now);
        self.ctx.metrics.actuation_paused.set(i64::from(self.ctx.is_paused()));
        self.end_policy_rules(now);
        IdentityHandler!(self).review_identities(now);
        EvidenceHandler!(self).apply_claims(now);
        OrphanFinder!(self).review_orphans(now);
        RecordKeeper!(self).review_unaccounted(now);
        RecordKeeper!(self).update_records(now);
        LimitReviewer!(self).apply_holds(now);
        NodeReportSync!(self).apply_reports(now);
        DisputeHandler!(self).review_unreported(now);
        FailureHandler!(self).review_failures(now, &self.placement.proposals);
        if let Some(before) = LoanReviewer!(self).review_loans(now) {
            OwnershipHandler!(self).on_state_edited(now, &before);
        }
        QuotaReviewer!(self).review_quotas(now);
        AccessReviewer!(self).review_access(now);
        UsageSync!(self).apply_usage();

        self.effects.needs_cycle = false;
        if std::mem::take(&mut self.audits.captures_input) {
            self.audits.captured_input = Some(self.engine_events(now));
        }
        #[cfg(feature = "faults")]
        DecisionAuditor!(self).plant_fault();
    }

    /// Whether this cycle refreshes the hints and gauges of every cluster.
    fn is_sweep_due(&self, now: UnixNanos) -> bool {
        let hundreds = u32::try_from(self.sessions.len() / 100).unwrap_or(u32::MAX);
        let gap = SWEEP_GAP.saturating_mul(hundreds).min(self.ctx.config.cycle_interval);
        now.since(self.schedule.last_sweep) >= gap
    }

    /// Reports the decision to operators and queues its actions. No action starts here.
    fn apply_decision(&mut self, now: UnixNanos, decisions: &Decisions, is_sweep: bool) -> Notes {
        self.dispatch.pacing.decided(decisions.actions.len());
        self.results.open_verdicts.update(&decisions.verdicts);
        self.inventory.sweep();
        let is_in_transition =
            |id: &MachineId| self.inventory.get(id).is_some_and(|record| record.state().is_transitional());
        self.effects.timers.prune(is_in_transition);
        if is_sweep {
            PricingPublisher!(self).publish_pricing(now);
        }
        HintPublisher!(self).send_hints(now, is_sweep);
        QuotaReviewer!(self).find_oversized_gangs(now, &decisions.actions);
        LimitReviewer!(self).review_limit(now);
        let notes = ObstacleFinder!(self).find_obstacles(now, decisions);
        VerdictPublisher!(self).publish_verdicts(now);
        ProposalHandler!(self).review_proposals(now, &decisions.actions);
        if self.ctx.is_paused() || self.ctx.config.dry_run {
            Dispatcher!(self).suppress(now, decisions, self.ctx.is_paused());
        } else {
            Dispatcher!(self).dispatch(now, decisions);
        }
        notes
    }

    /// Updates shortfalls and gauges, and publishes the decision to the inspection services.
    fn publish_decision(
        &mut self,
        now: UnixNanos,
        decisions: Decisions,
        notes: Notes,
        is_sweep: bool,
    ) -> Arc<Published> {
        let unmet_age = self.shortfalls.update(
            now,
            self.ctx.config.cycle_interval,
            &decisions.shortfalls,
            notes.shortfalls,
            &self.results.open_verdicts,
            &self.inventory,
        );
        if is_sweep {
            self.schedule.last_sweep = now;
            GaugePublisher!(self).drop_expired_series(now);
            GaugePublisher!(self).publish_demand(now);
        }
        GaugePublisher!(self).publish(now);
        if self.effects.log_limiter.allows("unknown clusters", now, self.ctx.config.cycle_interval) {
            let unknown = PolicyView!(self).unknown_clusters().count();
            self.ctx.metrics.policy_unknown_clusters.set(count(unknown));
            HealthView!(self).publish(now);
        }
        let (cycle, notes) = (self.ctx.cycle, notes.by_need);
        let published = Arc::new(Published { cycle, computed_at: now, decisions, unmet_age, notes });
        debug_assert!(
            published
                .notes
                .iter()
                .all(|(key, note)| note.missing.is_none() || published.unmet_age.contains_key(key)),
            "a Need that an obstacle leaves short counts as unmet"
        );
        self.effects.outputs.push_back(Output::Publish(published.clone()));
        published
    }

    /// Runs `work` and adds its duration to the reconcile phase of the next cycle.
    fn timed(&mut self, work: impl FnOnce(&mut Self)) {
        let read = |core: &Self| core.schedule.stopwatch.as_ref().map(|read| read());
        let begun = read(self);
        work(self);
        if let (Some(begun), Some(ended)) = (begun, read(self)) {
            self.schedule.reconcile_time += ended.saturating_sub(begun);
        }
    }
}
