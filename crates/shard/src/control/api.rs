//! The entry points of [`Control`] outside the event loop: builders, getters, inspection, ownership and the coordinator.

use std::ops::ControlFlow;
use std::sync::Arc;

use bigfleet_decide::State;
use bigfleet_engine::{Engine, Event};
use bigfleet_proto::gate::machine::OwnIds;
use bigfleet_proto::v1alpha1::{
    GetStatusResponse, ListSessionsResponse, NeedObstacle, ReportAck, ShardReport,
};
use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, NeedKey, UnixNanos};

use crate::control::driver::Control;
use crate::control::inputs::coordinator::CoordinatorHandler;
use crate::control::inputs::ownership::OwnershipHandler;
use crate::control::inspect::engine_state::EngineStateView;
use crate::control::inspect::export::Exporter;
use crate::control::inspect::machines::{MachineScanner, Scanned, Scope};
use crate::control::inspect::report::CoordinatorReporter;
use crate::control::inspect::sessions::{SessionQuery, SessionView};
use crate::control::inspect::status::{Sample, StatusView};
use crate::control::inspect::summary::SummaryView;
use crate::control::state::config::Config;
use crate::control::state::dispatch::queue::WorkKey;
use crate::control::state::schedule::phase_timer::Stopwatch;
use crate::control::state::sessions::Position;
use crate::control::state::settings::Settings;
use crate::control::state::shortfalls::{Deficit, ProfileDeficit};
use crate::io::{PlacementView, SessionId};
use crate::metrics::{Metrics, OwnershipMetrics, PlacementMetrics, SafetyMetrics};
use crate::ownership;

impl Control {
    /// Replaces the default settings. Call it before the first input.
    #[must_use]
    pub fn with_settings(mut self, settings: Settings) -> Self {
        self.ctx.settings = settings.defer_to(&self.ctx.config.stuck);
        self
    }

    /// Measures cycles and their phases with this clock. Without it these histograms stay empty.
    #[must_use]
    pub fn measured_by(mut self, stopwatch: Stopwatch) -> Self {
        self.schedule.stopwatch = Some(stopwatch);
        self
    }

    /// Feeds these metrics of units, node reports and proposals. Without this call they are not exported.
    #[must_use]
    pub fn with_placement_metrics(mut self, metrics: PlacementMetrics) -> Self {
        self.ctx.placement_metrics = metrics;
        self
    }

    /// Feeds these metrics of repeated failures and undelivered demand. Without this call they are not exported.
    #[must_use]
    pub fn with_safety_metrics(mut self, metrics: SafetyMetrics) -> Self {
        self.ctx.safety_metrics = metrics;
        self
    }

    /// Feeds these metrics of domains, quotas and transfers. Call it before [`Self::start_ownership`].
    #[must_use]
    pub fn with_ownership_metrics(mut self, metrics: OwnershipMetrics) -> Self {
        self.ownership.metrics = metrics;
        self
    }

    /// Audit records get details and leave through [`Self::drain_audited`].
    pub(crate) fn with_audit_details(mut self) -> Self {
        self.effects.audit_trail.enabled = true;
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

    /// The former name of [`Self::pending_requests`].
    #[deprecated(note = "use `pending_requests`")]
    #[must_use]
    pub fn questions(&self) -> usize {
        self.pending_requests()
    }

    /// How many cycles have run.
    #[must_use]
    pub fn cycle(&self) -> u64 {
        self.ctx.cycle
    }

    /// What the last cycle handed to the workers, in the engine's order.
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

    /// The machines that a worker or a watch owns now, by id.
    pub fn in_flight(&self) -> impl Iterator<Item = &MachineId> {
        self.inventory.in_flight().map(|(id, _)| id)
    }

    /// How many questions to operators wait for an answer: bootstrap requests and reclaim instructions.
    #[must_use]
    pub fn pending_requests(&self) -> usize {
        self.operators.requests.len()
    }

    /// The deficits that last, by key.
    pub fn shortfalls(&self) -> impl Iterator<Item = (&NeedKey, &Deficit)> {
        self.shortfalls.shortfalls()
    }

    /// The deficits that last by profile, as they are reported: by priority, then age, the greatest first; at most 100.
    #[must_use]
    pub fn reported_shortfalls(&self) -> Vec<ProfileDeficit> {
        self.shortfalls.report()
    }

    /// The metrics that this core feeds.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.ctx.metrics
    }

    /// Machines in a state.
    #[must_use]
    pub fn machines_in(&self, state: MachineState) -> usize {
        self.inventory.gauges().in_state(state)
    }

    /// The shard ids whose bound machines are this shard's. Provider records have to pass the gate with them.
    #[must_use]
    pub fn own_ids(&self) -> OwnIds {
        self.ownership.own_ids.clone().unwrap_or_default()
    }

    /// A version and its bytes, when the stored state has to be replaced. Call it after each poll, and answer with
    /// [`Self::ownership_written`] or [`Self::ownership_write_failed`].
    pub fn take_ownership_write(&mut self) -> Option<(u64, Vec<u8>)> {
        let ownership = &mut self.ownership;
        let is_due = ownership.version > ownership.durable.0 && ownership.departing.is_empty();
        if !is_due || ownership.writing.is_some() || self.ctx.stopping {
            return None;
        }
        ownership.writing = Some((ownership.version, ownership.state.clone()));
        Some((ownership.version, ownership.state.encode()))
    }

    /// The write failed. [`Self::take_ownership_write`] offers the state again.
    pub fn ownership_write_failed(&mut self) {
        self.ownership.writing = None;
        self.ownership.metrics.assignment_write_errors.inc();
    }

    /// Units, pending pods and deliveries as of the last cycle.
    #[must_use]
    pub fn placement_view(&self) -> Arc<PlacementView> {
        self.results.view.clone()
    }

    /// Limits the shard to its own machines. Call it before the first input. `stored` is what
    /// [`Self::take_ownership_write`] gave last, if anything.
    ///
    /// # Errors
    /// `stored` is corrupt, of a newer format or of another shard.
    pub fn start_ownership(
        &mut self,
        settings: ownership::Settings,
        stored: Option<&[u8]>,
    ) -> Result<(), ownership::Error> {
        OwnershipHandler!(self).start_ownership(settings, stored)
    }

    /// That version is safely on disk.
    pub fn ownership_written(&mut self, now: UnixNanos, version: u64) {
        OwnershipHandler!(self).ownership_written(now, version)
    }

    /// Takes the answer to the report with this `cycle`. It is ignored unless it is the first answer to the latest report,
    /// and from a leader that is not older than one seen before.
    pub fn coordinator_answer(&mut self, now: UnixNanos, cycle: i64, answer: ReportAck) {
        CoordinatorHandler!(self).coordinator_answer(now, cycle, answer)
    }

    /// All that the engine knows, as events for one that knows nothing; but for arrivals that it gave itself, and for
    /// its own clock of how long machines have been excess. In no particular order: none matters. For audits.
    ///
    /// Events cannot carry units or node reports: [`Self::copy_placement_to`] adds those.
    #[must_use]
    pub fn engine_events(&self, now: UnixNanos) -> Vec<Event> {
        EngineStateView!(self).engine_events(now)
    }

    /// Gives the units and node reports of the last cycle to an engine that has been given the events of [`Self::engine_events`].
    pub fn copy_placement_to(&self, engine: &mut Engine) {
        EngineStateView!(self).copy_placement_to(engine)
    }

    /// Copies one slice. Once the copy has caught up, gives the rest of the work, which needs no access to the core.
    /// A decision audit shares the copy: whichever of the two takes it first makes the other begin again.
    pub(crate) fn export_slice(&mut self, now: UnixNanos) -> Option<impl FnOnce() -> State + Send + use<>> {
        Exporter!(self).export_slice(now)
    }

    /// The machines, demand and policy that the next decision would see. Takes time in proportion to the fleet.
    #[must_use]
    pub fn export(&mut self, now: UnixNanos) -> State {
        Exporter!(self).export(now)
    }

    /// Whether the cluster has a session, demand or machines.
    pub(crate) fn knows_cluster(&self, cluster: &ClusterId) -> bool {
        SessionView!(self).knows_cluster(cluster)
    }

    /// One page, and the session of each of its rows.
    pub(crate) fn list_sessions(
        &self,
        query: &SessionQuery,
        matches_text: impl Fn(&str) -> bool,
    ) -> (ListSessionsResponse, Vec<Option<SessionId>>) {
        SessionView!(self).list_sessions(query, matches_text)
    }

    /// The fields of the status that the core knows.
    pub(crate) fn status(&self, now: UnixNanos) -> GetStatusResponse {
        StatusView!(self).status(now)
    }

    /// Why a Need was not getting its machines at the last cycle.
    pub(crate) fn need_obstacle(&self, key: &NeedKey) -> Option<NeedObstacle> {
        StatusView!(self).need_obstacle(key)
    }

    /// Whether the coordinator should hear from the shard before the next interval.
    #[must_use]
    pub fn is_coordinator_report_due(&self) -> bool {
        SummaryView!(self).is_coordinator_report_due()
    }

    /// The next report. All that it says about domains and transfers is on disk. An answer to an earlier report is ignored
    /// from now on.
    pub fn coordinator_report(&mut self, now: UnixNanos) -> ShardReport {
        CoordinatorReporter!(self).coordinator_report(now)
    }

    /// The former name of [`Self::engine_events`].
    #[deprecated(note = "use `engine_events`")]
    #[must_use]
    pub fn told(&self, now: UnixNanos) -> Vec<Event> {
        self.engine_events(now)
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
