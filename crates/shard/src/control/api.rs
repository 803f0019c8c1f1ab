//! The entry points of [`Control`] outside the event loop: builders, getters, inspection, ownership and the
//! coordinator.

use std::ops::ControlFlow;
use std::sync::Arc;

use bigfleet_decide::State;
use bigfleet_engine::{Engine, Event};
use bigfleet_proto::v1alpha1::{
    GetStatusResponse, ListSessionsResponse, NeedObstacle, PolicyStatus, ShardProblem, ShardReport,
};
use bigfleet_proto::validate::machine::OwnIds;
use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, NeedKey, UnixNanos, provider};

use crate::control::driver::Control;
use crate::control::inputs::ownership::OwnershipHandler;
use crate::control::inspect::commitments::CommitmentView;
use crate::control::inspect::engine_state::EngineStateView;
use crate::control::inspect::export::Exporter;
use crate::control::inspect::fleet_policy::PolicyView;
use crate::control::inspect::health::HealthView;
use crate::control::inspect::machines::{MachineScanner, Scanned, Scope};
use crate::control::inspect::pools::PoolView;
use crate::control::inspect::report::CoordinatorReporter;
use crate::control::inspect::sessions::{SessionQuery, SessionView};
use crate::control::inspect::status::{Sample, StatusView};
use crate::control::inspect::summary::SummaryView;
use crate::control::state::config::Config;
use crate::control::state::dispatch::queue::WorkKey;
use crate::control::state::schedule::phase_timer::Stopwatch;
use crate::control::state::shortfalls::{Deficit, ProfileDeficit};
use crate::control::state::{Providers, Reconcile};
use crate::io::{CallId, PlacementView, Position, SessionId};
use crate::metrics::Metrics;
use crate::ownership;
use crate::providers::ProviderEntry;
use crate::published::{Bills, CostTerms};

impl Control {
    /// Replaces the one unnamed provider, if `entries` has a named one. Names must be distinct. Call it before
    /// [`Self::start_ownership`] and the first input, and validate records with [`OwnIds::at_provider`].
    #[must_use]
    pub fn with_providers(mut self, entries: &[ProviderEntry]) -> Self {
        if entries.iter().any(|entry| entry.name != provider::DEFAULT) {
            (self.providers, self.reconcile) = (Providers::new(entries), Reconcile::new(entries.len()));
            self.ownership.routes = self.providers.routes.clone();
            self.ctx.provider_names = entries.iter().map(|entry| entry.name.clone()).collect();
        }
        self
    }

    /// The position, among the entries of [`Self::with_providers`], of the provider that a call goes to.
    #[must_use]
    pub fn provider_of(&self, call: CallId) -> usize {
        self.providers.position_of_call(call)
    }

    /// The providers that the core lacks although they may have bound machines. Call it after
    /// [`Self::start_ownership`]; the first cycle forgets them.
    #[must_use]
    pub fn missing_providers(&self) -> Vec<String> {
        let is_missing = |name: &String| self.providers.all.iter().all(|provider| *provider.name != **name);
        self.ownership.providers_in_use().into_iter().filter(is_missing).collect()
    }

    /// Measures cycles and their phases with this clock. Without it, the cycle histograms stay empty.
    #[must_use]
    pub fn measured_by(mut self, stopwatch: Stopwatch) -> Self {
        self.schedule.stopwatch = Some(stopwatch);
        self
    }

    /// The configuration.
    #[must_use]
    pub fn config(&self) -> &Config {
        &self.ctx.config
    }

    /// Whether the first List has been applied. Once true, it stays true.
    #[must_use]
    pub fn ready(&self) -> bool {
        self.reconcile.is_ready()
    }

    /// Whether actuation is paused, by flag or by file.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.ctx.is_paused()
    }

    /// One machine as the core knows it.
    #[must_use]
    pub fn machine(&self, id: &MachineId) -> Option<&Machine> {
        self.inventory.machine(id)
    }

    /// How many cycles have run.
    #[must_use]
    pub fn cycle(&self) -> u64 {
        self.ctx.cycle
    }

    /// The actions that the last cycle queued, in the engine's order.
    #[must_use]
    pub fn posted(&self) -> &[WorkKey] {
        &self.dispatch.posted
    }

    /// All machines as the core knows them, by id.
    pub fn machines(&self) -> impl Iterator<Item = &Machine> {
        let mut machines: Vec<&Machine> = self.inventory.iter().map(|(_, record)| &*record.machine).collect();
        machines.sort_unstable_by(|a, b| a.id.cmp(&b.id));
        machines.into_iter()
    }

    /// The machines with an in-flight operation, by id.
    pub fn in_flight(&self) -> impl Iterator<Item = &MachineId> {
        self.inventory.in_flight().map(|(id, _)| id)
    }

    /// The number of bootstrap requests and reclaim instructions that wait for an operator's answer.
    #[must_use]
    pub fn pending_requests(&self) -> usize {
        self.operators.requests.len()
    }

    /// The current shortfalls, ordered by key.
    pub fn shortfalls(&self) -> impl Iterator<Item = (&NeedKey, &Deficit)> {
        self.shortfalls.shortfalls()
    }

    /// The shortfalls summed by profile, as they are reported: highest priority first, then oldest first; at
    /// most 100.
    #[must_use]
    pub fn reported_shortfalls(&self) -> Vec<ProfileDeficit> {
        self.shortfalls.report()
    }

    /// The metrics that this core updates.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.ctx.metrics
    }

    /// The number of machines in a state.
    #[must_use]
    pub fn machines_in(&self, state: MachineState) -> usize {
        self.inventory.gauges().in_state(state)
    }

    /// The shard ids whose bound machines belong to this shard. Pass them when validating provider records.
    #[must_use]
    pub fn own_ids(&self) -> OwnIds {
        self.ownership.own_ids.clone().unwrap_or_default()
    }

    /// Returns a version and its bytes if the stored ownership state must be replaced. Call it after each
    /// poll, and respond with `Input::OwnershipWritten` or `Input::OwnershipWriteFailed`.
    pub fn take_ownership_write(&mut self) -> Option<(u64, Vec<u8>)> {
        let ownership = &mut self.ownership;
        let is_due = ownership.version > ownership.durable.0 && ownership.departing.is_empty();
        if !is_due || ownership.writing.is_some() || self.ctx.stopping {
            return None;
        }
        ownership.writing = Some((ownership.version, ownership.state.clone()));
        Some((ownership.version, ownership.state.encode()))
    }

    /// Units, pending pods and deliveries as of the last cycle.
    #[must_use]
    pub fn placement_view(&self) -> Arc<PlacementView> {
        self.results.verdicts.view().clone()
    }

    /// Limits the shard to its own machines. Call it before the first input. `stored` is the last output of
    /// [`Self::take_ownership_write`], if any.
    ///
    /// # Errors
    /// `stored` is corrupt, has a newer format or belongs to another shard.
    pub fn start_ownership(
        &mut self,
        settings: ownership::Settings,
        stored: Option<&[u8]>,
    ) -> Result<(), ownership::Error> {
        OwnershipHandler!(self).start_ownership(settings, stored)?;
        self.ctx.superseded = self.ownership.state.extension.was_refused.then_some(0);
        self.ctx.metrics.superseded.set(i64::from(self.ctx.superseded.is_some()));
        Ok(())
    }

    /// The epoch above which the coordinator wants this shard to start again, because the process that has it is not
    /// in use. Until then, this core executes no action.
    #[must_use]
    pub fn wanted_epoch(&self) -> Option<i64> {
        self.ctx.superseded.filter(|epoch| *epoch > 0)
    }

    /// Whether the shard acts for this cluster. It leaves the machines of any other alone, even those in its inventory.
    #[must_use]
    pub fn serves(&self, cluster: &ClusterId) -> bool {
        self.ownership.serves(cluster)
    }

    /// The position after the last answer of a session. A roll-up that is not delayed on its way has it.
    #[must_use]
    pub fn position(&self, session: SessionId) -> Position {
        self.sessions.position(session)
    }

    /// Returns events, in arbitrary order, that give a new engine the same machines and demand. Arrival times
    /// that the engine assigned itself and its timers for excess machines are not included.
    ///
    /// [`Self::copy_placement_to`] adds units, node reports and the fleet policy.
    #[must_use]
    pub fn engine_events(&self, now: UnixNanos) -> Vec<Event> {
        EngineStateView!(self).engine_events(now)
    }

    /// Makes the next cycle save [`Self::engine_events`] just before it decides. Events that are read between
    /// cycles lack what a cycle updates first, such as the offerings to avoid.
    pub fn capture_next_input(&mut self) {
        (self.audits.captures_input, self.audits.captured_input) = (true, None);
    }

    /// Removes and returns the events that [`Self::capture_next_input`] asked for; `None` until a cycle has run.
    pub fn take_captured_input(&mut self) -> Option<Vec<Event>> {
        self.audits.captured_input.take()
    }

    /// Adds the units and node reports of the last cycle, and the fleet policy, to an engine that has received
    /// [`Self::engine_events`].
    pub fn copy_placement_to(&self, engine: &mut Engine) {
        EngineStateView!(self).copy_placement_to(engine)
    }

    /// Copies one slice of the engine's state. Once the copy is complete, returns a closure that builds the
    /// export without the core. Decision audits share the copy: whichever takes it first makes the other
    /// restart.
    pub(crate) fn export_slice(&mut self, now: UnixNanos) -> Option<impl FnOnce() -> State + Send + use<>> {
        Exporter!(self).export_slice(now)
    }

    /// The machines, demand and policy that the next decision would see. Takes time in proportion to the
    /// fleet.
    #[must_use]
    pub fn export(&mut self, now: UnixNanos) -> State {
        Exporter!(self).export(now)
    }

    /// Whether the cluster has a session, demand or machines.
    pub(crate) fn knows_cluster(&self, cluster: &ClusterId) -> bool {
        SessionView!(self).knows_cluster(cluster)
    }

    /// Returns one page of clusters, and the session of each row.
    pub(crate) fn list_sessions(
        &self,
        now: UnixNanos,
        query: &SessionQuery,
        matches_text: impl Fn(&str) -> bool,
    ) -> (ListSessionsResponse, Vec<Option<SessionId>>) {
        let (mut page, sessions) = SessionView!(self).list_sessions(query, matches_text);
        for row in page.sessions.iter_mut().take_while(|_| self.ctx.fleet_policy.in_force.is_some()) {
            row.policy = PolicyView!(self).of_cluster(now, &ClusterId::trusted(row.cluster_id.as_str()));
        }
        for row in page.sessions.iter_mut().take_while(|_| query.with_pools) {
            row.pools = PoolView!(self).of_cluster(&ClusterId::trusted(row.cluster_id.as_str()));
        }
        (page, sessions)
    }

    /// What the machines cost. `None` before the first List.
    pub(crate) fn bills(&self, now: UnixNanos) -> Option<Bills> {
        self.ready().then(|| CommitmentView!(self).bills(now))
    }

    /// What a cost report needs of the fleet policy.
    pub(crate) fn cost_terms(&self, now: UnixNanos) -> CostTerms {
        CostTerms {
            policy: self.ctx.fleet_policy.in_force.clone(),
            commitments: CommitmentView!(self).statuses(now),
        }
    }

    /// The fields of the status that the core knows.
    pub(crate) fn status(&self, now: UnixNanos) -> GetStatusResponse {
        let commitments = CommitmentView!(self).statuses(now);
        let (policy, problems) =
            (Some(PolicyStatus { commitments, ..PolicyView!(self).status() }), self.problems(now));
        GetStatusResponse { policy, problems, ..StatusView!(self).status(now) }
    }

    /// The results of the health rules, failures first.
    #[must_use]
    pub fn problems(&self, now: UnixNanos) -> Vec<ShardProblem> {
        HealthView!(self).problems(now)
    }

    /// Replaces the problems that only the shell can find.
    pub(crate) fn set_shell_problems(&mut self, problems: Vec<ShardProblem>) {
        self.ctx.shell_problems = problems;
    }

    /// Why a Need was not getting its machines at the last cycle.
    pub(crate) fn need_obstacle(&self, key: &NeedKey) -> Option<NeedObstacle> {
        StatusView!(self).need_obstacle(key)
    }

    /// Whether a report should be sent before the next regular interval.
    #[must_use]
    pub fn is_coordinator_report_due(&self) -> bool {
        SummaryView!(self).is_coordinator_report_due()
    }

    /// Builds the next report. Its domains and transfers are those on disk. Answers to earlier reports are
    /// ignored from now on.
    pub fn coordinator_report(&mut self, now: UnixNanos) -> ShardReport {
        CoordinatorReporter!(self).coordinator_report(now)
    }

    /// Takes a sample for the history. Returns `None` before the first cycle.
    pub(crate) fn take_sample(&mut self) -> Option<Sample> {
        let cycles = std::mem::take(&mut self.schedule.cycle_times.unsampled);
        let sample = StatusView!(self).sample(cycles);
        (self.ctx.cycle > 0).then_some(sample)
    }

    /// Visits the next slice of machines; see [`MachineScanner::scan_machines`].
    pub(crate) fn scan_machines(
        &mut self,
        now: UnixNanos,
        scope: &Scope,
        after: &str,
        visit: impl FnMut(&Scanned<'_>) -> ControlFlow<()>,
    ) -> Option<String> {
        // The scan reads states from the engine, so buffered transitions must be applied first.
        self.engine.flushed();
        MachineScanner!(self).scan_machines(now, scope, after, visit)
    }
}
