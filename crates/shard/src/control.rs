//! The control core: reconcile, execution, sessions and the decision cycle of one shard, without any I/O.
//!
//! Feed it with [`Control::handle`], call [`Control::poll`] after each batch of inputs and at [`Control::next_wake`],
//! and carry out what [`Control::drain_outputs`] gives. Equal calls give equal outputs.
//!
//! Inside, every change of a machine goes through `notify`, so that engine, operators, gauges and watchdog can never
//! disagree; and a machine is in transition exactly as long as it has a `flight` that somebody will end.

mod audit_trail;
mod audits;
mod bootstraps;
mod breaker;
mod config;
mod cooldown;
mod cycle;
mod demand;
mod drain;
mod endings;
mod execute;
mod failures;
mod feed;
mod flight;
mod guard;
mod hints;
mod inspect;
mod inventory;
mod labels;
mod laps;
mod ledger;
mod notes;
mod notify;
mod observe;
mod obstacle;
mod open;
mod outcome;
mod ownership;
mod pace;
mod probes;
mod proposals;
mod protection;
mod queue;
mod rails;
mod reconcile;
mod record;
mod removals;
mod reports;
mod requests;
mod rows;
mod schedule;
mod series;
mod sessions;
mod settings;
mod shapes;
mod stock;
mod tally;
mod verdicts;
mod watch;
mod watchdog;
mod workers;

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::chance::Chance;
use bigfleet_types::{Attribution, Machine, MachineId, NeedKey, UnixNanos};
use prometheus_client::registry::Registry;

pub use config::{Config, StuckAfter};
pub(crate) use inspect::{MachineStanding, Sample, Scope, SessionQuery};
pub use ledger::{Deficit, ProfileDeficit};
pub(crate) use obstacle::{Cause, Obstacle};
pub use queue::WorkKey;
pub(crate) use sessions::Position;
pub use settings::Settings;

use crate::io::{Input, Output, PlacementView};
use crate::metrics::{Metrics, PlacementMetrics, SafetyMetrics};
use schedule::{Call, Timer};

/// Reads a monotonic clock. It measures cycles, which spaces them under a backlog; no decision depends on it.
pub type Stopwatch = Box<dyn Fn() -> Duration + Send>;

/// The control core of one shard.
pub struct Control {
    config: Config,
    settings: Settings,
    metrics: Metrics,
    placement_metrics: PlacementMetrics,
    safety_metrics: SafetyMetrics,
    series: series::ClusterSeries,
    chance: Box<dyn Chance>,
    stopwatch: Option<Stopwatch>,
    feed: feed::Feed,
    fleet: inventory::Inventory,
    shapes: shapes::Shapes,
    cool: cooldown::CoolDowns,
    failures: failures::Failures,
    protection: protection::Protection,
    ownership: ownership::Ownership,
    lists: reconcile::Lists,
    removals: removals::Removals,
    calls: schedule::Calls,
    gets: schedule::Gets,
    timers: schedule::Timers,
    sessions: sessions::Sessions,
    requests: requests::Requests,
    demand: demand::Demand,
    reports: reports::Reports,
    proposals: proposals::Proposals,
    labels: labels::LabelIndex,
    updates: verdicts::Updates,
    view: Arc<PlacementView>,
    bootstraps: bootstraps::Bootstraps,
    queue: queue::Queue,
    pace: pace::Pace,
    /// The actions of the last cycle if they were not executed, and whether that was for a pause or else a dry run.
    withheld: (bool, HashSet<WorkKey>),
    /// Set from a call that did not reach the provider until one does.
    outage: Option<Obstacle>,
    /// As of the last cycle.
    obstacles: BTreeMap<NeedKey, Obstacle>,
    last_attribution: Attribution,
    breaker: breaker::Breaker,
    fence: breaker::Fence,
    rails: rails::Rails,
    audits: audits::Audits,
    trail: audit_trail::AuditTrail,
    cycle_times: inspect::CycleTimes,
    /// Of the last decision.
    open: open::Open,
    ledger: ledger::Ledger,
    hints: hints::Hints,
    log_limiter: schedule::LogLimiter,
    outputs: VecDeque<Output>,
    /// What the last cycle handed to the workers.
    posted: Vec<WorkKey>,
    cycle: u64,
    last_cycle: Option<UnixNanos>,
    /// The last cycle that did the work for every cluster.
    last_sweep: UnixNanos,
    /// When the engine has something to say without a change.
    deadline: Option<UnixNanos>,
    /// Something changed that a cycle should look at.
    dirty: bool,
    reconcile_time: Duration,
    pause_file: bool,
    stopping: bool,
}

impl Control {
    /// A core that knows nothing yet. `chance` makes the ids of requests to operators: it must not be guessable.
    #[must_use]
    pub fn new(config: Config, chance: Box<dyn Chance>, metrics: Metrics) -> Self {
        metrics.epoch.set(config.epoch);
        metrics.begin_at_zero();
        Self {
            feed: feed::Feed::new(config.policy.clone()),
            settings: Settings::default().defer_to(&config.stuck),
            config,
            metrics,
            placement_metrics: PlacementMetrics::register(&mut Registry::default()),
            safety_metrics: SafetyMetrics::register(&mut Registry::default()),
            series: series::ClusterSeries::default(),
            chance,
            stopwatch: None,
            fleet: inventory::Inventory::default(),
            shapes: shapes::Shapes::default(),
            cool: cooldown::CoolDowns::default(),
            failures: failures::Failures::default(),
            protection: protection::Protection::default(),
            ownership: ownership::Ownership::default(),
            lists: reconcile::Lists::default(),
            removals: removals::Removals::default(),
            calls: schedule::Calls::default(),
            gets: schedule::Gets::default(),
            timers: schedule::Timers::default(),
            sessions: sessions::Sessions::default(),
            requests: requests::Requests::default(),
            demand: demand::Demand::default(),
            reports: reports::Reports::default(),
            proposals: proposals::Proposals::default(),
            labels: labels::LabelIndex::default(),
            updates: verdicts::Updates::default(),
            view: Arc::default(),
            bootstraps: bootstraps::Bootstraps::default(),
            queue: queue::Queue::default(),
            pace: pace::Pace::default(),
            withheld: Default::default(),
            outage: None,
            obstacles: BTreeMap::new(),
            last_attribution: Attribution::default(),
            breaker: breaker::Breaker::default(),
            fence: breaker::Fence::default(),
            rails: rails::Rails::default(),
            audits: audits::Audits::default(),
            trail: audit_trail::AuditTrail::default(),
            cycle_times: inspect::CycleTimes::default(),
            open: open::Open::default(),
            ledger: ledger::Ledger::default(),
            hints: hints::Hints::default(),
            log_limiter: schedule::LogLimiter::default(),
            outputs: VecDeque::new(),
            posted: Vec::new(),
            cycle: 0,
            last_cycle: None,
            last_sweep: UnixNanos(i64::MIN),
            deadline: None,
            dirty: false,
            reconcile_time: Duration::ZERO,
            pause_file: false,
            stopping: false,
        }
    }

    /// Replaces the default settings. Call it before the first input.
    #[must_use]
    pub fn with_settings(mut self, settings: Settings) -> Self {
        self.settings = settings.defer_to(&self.config.stuck);
        self
    }

    /// Measures cycles and their phases with this clock. Without it these histograms stay empty.
    #[must_use]
    pub fn measured_by(mut self, stopwatch: Stopwatch) -> Self {
        self.stopwatch = Some(stopwatch);
        self
    }

    /// Feeds these metrics of units, node reports and proposals. Without this call they are not exported.
    #[must_use]
    pub fn with_placement_metrics(mut self, metrics: PlacementMetrics) -> Self {
        self.placement_metrics = metrics;
        self
    }

    /// Feeds these metrics of repeated failures and undelivered demand. Without this call they are not exported.
    #[must_use]
    pub fn with_safety_metrics(mut self, metrics: SafetyMetrics) -> Self {
        self.safety_metrics = metrics;
        self
    }

    /// Takes in what happened. Time never goes back.
    pub fn handle(&mut self, now: UnixNanos, input: Input) {
        match &input {
            Input::Listed { result, .. } => self.note_outage(now, result.as_ref().err()),
            Input::Got { result, .. } => self.note_outage(now, result.as_ref().err()),
            Input::Acked { result, .. } => self.note_outage(now, result.as_ref().err()),
            _ => {}
        }
        match input {
            Input::Listed { call, known, result } => {
                if let Some(Call::List { generation, is_delta }) = self.calls.close(call) {
                    self.timed(|core| core.listed(now, (generation, is_delta), known, result));
                }
            }
            Input::Got { call, result } => match self.calls.close(call) {
                Some(Call::Watch(id)) => self.timed(|core| core.watched(now, call, &id, result)),
                Some(Call::Recheck { id, generation }) => {
                    self.timed(|core| core.rechecked(now, &id, generation, result));
                }
                _ => {}
            },
            Input::Acked { call, result } => {
                if let Some(Call::Mutate { id, .. }) = self.calls.close(call) {
                    self.acked(now, call, &id, result);
                }
            }
            Input::SessionOpened { session, cluster } => self.session_opened(now, session, &cluster),
            Input::HelloAgain { session } => self.hello_again(session),
            Input::SessionClosed { session } => self.session_closed(now, session),
            Input::Rollup { session, timestamp_unix_nanos, rows } => {
                self.rollup(now, self.sessions.position(session), timestamp_unix_nanos, rows.map(Into::into));
            }
            Input::Blob { session, request_id, answer } => {
                self.sessions.count_answer(session);
                self.blob(now, session, &request_id, answer);
            }
            Input::ReclaimAcked { session, instruction_id } => {
                self.sessions.count_answer(session);
                self.reclaim_acked(now, session, &instruction_id);
            }
            Input::DecisionAudited { cycle, result } => self.decision_audited(cycle, result),
            Input::Paused(paused) => {
                let before = self.is_paused();
                self.pause_file = paused;
                if self.is_paused() {
                    self.queue.clear();
                    self.abandon_waiting(now, "paused");
                }
                self.dirty |= before != self.is_paused();
            }
            Input::Stopping => {
                self.stopping = true;
                self.queue.clear();
                self.abandon_waiting(now, "stopping");
            }
        }
    }

    /// Does what is due at `now`: timers, and at most one decision cycle.
    pub fn poll(&mut self, now: UnixNanos) {
        self.poll_decisions(now);
        self.copy_for_audit();
    }

    /// [`Self::poll`] without the copy for a decision audit.
    pub(crate) fn poll_decisions(&mut self, now: UnixNanos) {
        self.run_timers(now);
        if self.cycle_due().is_some_and(|at| at <= now) {
            self.run_cycle(now);
        }
        self.work(now);
    }

    /// Timers and the List, without a cycle.
    pub(crate) fn run_timers(&mut self, now: UnixNanos) {
        while let Some(timer) = self.timers.pop_due(now) {
            match timer {
                Timer::Stage(id) => self.stage_timed_out(now, &id),
                Timer::Cool(id) => self.rested(now, &id),
                Timer::Watchdog(id) => self.look_after(now, &id),
                Timer::Stock(offering) => self.rejudge_offering(now, &offering),
                Timer::Protection(cluster) => self.protection_expired(now, cluster),
                Timer::Wake => self.dirty = true,
            }
        }
        self.remove_departed(now);
        self.ask_for_list(now);
    }

    /// Lets free workers begin and sends the Gets that are due.
    pub(crate) fn work(&mut self, now: UnixNanos) {
        self.fill(now);
        self.send_gets(now);
    }

    /// When [`Control::poll`] has something to do if nothing else happens; may lie in the past.
    #[must_use]
    pub fn next_wake(&self, now: UnixNanos) -> Option<UnixNanos> {
        if self.stopping {
            return None;
        }
        if self.is_copying_for_audit() {
            return Some(now);
        }
        [self.timers.first(), self.lists.at, self.gets.next(), self.cycle_due(), self.queue_resumes(now)]
            .into_iter()
            .flatten()
            .min()
    }

    /// Takes what is to be done, in order.
    pub fn drain_outputs(&mut self) -> impl Iterator<Item = Output> + '_ {
        self.outputs.drain(..)
    }

    /// Whether the first List has been applied. Never goes back.
    #[must_use]
    pub fn ready(&self) -> bool {
        self.lists.last.is_some()
    }

    /// The configuration.
    #[must_use]
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Whether actuation is paused, by flag or by file.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.config.actuation_paused || self.pause_file
    }

    /// How many cycles have run.
    #[must_use]
    pub fn cycle(&self) -> u64 {
        self.cycle
    }

    /// What the last cycle handed to the workers, in the engine's order.
    #[must_use]
    pub fn posted(&self) -> &[WorkKey] {
        &self.posted
    }

    /// One machine as the core knows it.
    #[must_use]
    pub fn machine(&self, id: &MachineId) -> Option<&Machine> {
        self.fleet.get(id).map(|record| &*record.machine)
    }

    /// All machines as the core knows them, by id.
    pub fn machines(&self) -> impl Iterator<Item = &Machine> {
        let mut machines: Vec<&Machine> = self.fleet.iter().map(|(_, record)| &*record.machine).collect();
        machines.sort_unstable_by(|a, b| a.id.cmp(&b.id));
        machines.into_iter()
    }

    /// The machines that a worker or a watch owns now, by id.
    pub fn in_flight(&self) -> impl Iterator<Item = &MachineId> {
        self.fleet.in_flight().map(|(id, _)| id)
    }

    /// How many questions to operators wait for an answer: bootstrap requests and reclaim instructions.
    #[must_use]
    pub fn questions(&self) -> usize {
        self.requests.len()
    }

    /// The deficits that last, by key.
    pub fn shortfalls(&self) -> impl Iterator<Item = (&NeedKey, &Deficit)> {
        self.ledger.shortfalls()
    }

    /// The deficits that last by profile, as they are reported: by priority, then age, the greatest first; at most 100.
    #[must_use]
    pub fn reported_shortfalls(&self) -> Vec<ProfileDeficit> {
        self.ledger.report()
    }

    /// The metrics that this core feeds.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }
}
