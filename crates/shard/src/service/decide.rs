//! The decision thread. It owns the core, passes it inputs and executes its outputs without blocking.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::admin::Readiness;
use bigfleet_net::clock::SystemClock;
use bigfleet_net::ids;
use bigfleet_types::Clock;
use bigfleet_types::chance::Rng;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::Instrument as _;

use super::assignments;
use crate::audit::{Audit, Ring, Started};
use crate::control::Control;
use crate::decision_audit::DecisionAudit;
use crate::election::Store;
use crate::epoch::{Epoch, Superseded};
use crate::io::{AuditRecord, CallError, CallId, Input, Output, PlacementView, Published};
use crate::provider_client::ProviderClient;
use crate::session::{Message, Sessions};

/// The most inputs applied between two polls of the core.
const BATCH: usize = 1024;
/// The pause after a failed write of the assignments file.
const WRITE_RETRY_AFTER: Duration = Duration::from_secs(5);
/// How often a process that may have lost its election checks again.
const LEADER_CHECK_EVERY: Duration = Duration::from_millis(50);
/// How often the outboxes are checked.
const MEASURE_EVERY: Duration = Duration::from_secs(1);

/// Executes the outputs of the core.
pub(super) struct Shell {
    pub(super) clock: SystemClock,
    pub(super) runtime: tokio::runtime::Handle,
    /// In the order of the core's providers.
    pub(super) providers: Vec<ProviderClient>,
    pub(super) sessions: Sessions,
    pub(super) unread_timeout: Duration,
    pub(super) audit: Option<Audit>,
    pub(super) ring: Ring,
    /// For the names of nodes in audit records.
    pub(super) reports: crate::workload_reports::WorkloadReports,
    pub(super) store: Store,
    pub(super) published: watch::Sender<Arc<Published>>,
    pub(super) placement: watch::Sender<Arc<PlacementView>>,
    pub(super) inputs: mpsc::Sender<Message>,
    /// The calls in flight that change machines.
    pub(super) mutations: TaskTracker,
    pub(super) epoch: Arc<Epoch>,
    pub(super) superseded: mpsc::Sender<Superseded>,
    pub(super) readiness: Readiness,
    /// Whether a report to the coordinator is due early.
    pub(super) report_due: watch::Sender<bool>,
    /// The epoch above which the coordinator wants the shard to start again.
    pub(super) wanted_epoch: watch::Sender<Option<i64>>,
}

impl Shell {
    /// Starts the thread. The receiver resolves when it has ended, by a panic too.
    pub(super) fn spawn(
        self,
        core: Control,
        inputs: mpsc::Receiver<Message>,
        stop: CancellationToken,
        span: tracing::Span,
    ) -> std::io::Result<oneshot::Receiver<()>> {
        let (ended, decided) = oneshot::channel();
        // A separate runtime for the timer, so that the thread wakes up even when the main runtime is busy.
        let timer = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
        std::thread::Builder::new().name("decide".into()).spawn(move || {
            timer.block_on(self.run(core, inputs, stop).instrument(span));
            // The receiver may have been dropped.
            let _ = ended.send(());
        })?;
        Ok(decided)
    }

    async fn run(mut self, mut core: Control, mut inputs: mpsc::Receiver<Message>, stop: CancellationToken) {
        let mut measure = tokio::time::interval(MEASURE_EVERY);
        loop {
            let now = self.clock.now();
            core.poll_decisions(now);
            if stop.run_until_cancelled(self.until_leader()).await.is_none() {
                break;
            }
            self.placement.send_replace(core.placement_view());
            self.execute_all(&mut core);
            core.copy_for_audit();
            self.execute_all(&mut core);
            if let Some((version, bytes)) = core.take_ownership_write() {
                self.write_assignments(version, bytes);
            }
            if self.report_due.receiver_count() > 0 || *self.report_due.borrow() {
                let is_due = core.is_coordinator_report_due();
                self.report_due.send_if_modified(|known| std::mem::replace(known, is_due) != is_due);
            }
            if let Some(epoch) = core.wanted_epoch() {
                self.wanted_epoch.send_replace(Some(epoch));
            }
            if core.ready() {
                self.readiness.set_ready();
            }
            let wake = core.next_wake(now).and_then(|at| self.clock.instant(at));
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                Some(input) = inputs.recv() => {
                    input.deliver(&mut core, self.clock.now());
                    for _ in 1..BATCH {
                        let Ok(input) = inputs.try_recv() else { break };
                        input.deliver(&mut core, self.clock.now());
                    }
                }
                _ = measure.tick() => self.sessions.check(self.unread_timeout),
                () = sleep_until(wake) => {}
            }
        }
        if let Some(audit) = self.audit.take() {
            audit.close();
        }
    }

    /// A process that was frozen may have a successor, so it must not send an operator what it decided before.
    async fn until_leader(&self) {
        while !self.store.is_leader() {
            tokio::time::sleep(LEADER_CHECK_EVERY).await;
        }
    }

    fn write_assignments(&self, version: u64, bytes: Vec<u8>) {
        let (store, inputs) = (self.store.clone(), self.inputs.clone());
        let task = async move {
            let input = match assignments::write(&store, &bytes).await {
                Ok(()) => Input::OwnershipWritten(version),
                Err(error) => {
                    tracing::error!(
                        data_dir = %store.data_dir.display(), %error,
                        "cannot write the assignments file; the shard gains no domain or machine until it can"
                    );
                    tokio::time::sleep(WRITE_RETRY_AFTER).await;
                    Input::OwnershipWriteFailed
                }
            };
            let _ = inputs.send(input.into()).await;
        };
        // Tracked like a provider call, so that the data directory stays locked until the write has ended.
        self.mutations.spawn_on(task.in_current_span(), &self.runtime);
    }

    /// Hands an audit record to readers and to the log.
    fn record(&self, record: AuditRecord, action: Option<Arc<Started>>) {
        let node = self.reports.snapshot().node_name(&record.cluster, &record.machine).unwrap_or_default();
        let entry = self.ring.push(self.clock.now(), record, action, node);
        if let Some(audit) = &self.audit {
            audit.record_entry(entry);
        }
    }

    fn execute_all(&self, core: &mut Control) {
        core.drain_prices().for_each(|(session, frames)| self.sessions.send_prices(session, frames));
        for output in core.drain_outputs().collect::<Vec<_>>() {
            self.execute(output, core);
        }
    }

    fn provider_for(&self, call: CallId, core: &Control) -> ProviderClient {
        self.providers[core.provider_of(call)].reading_as(core.own_ids())
    }

    fn execute(&self, output: Output, core: &Control) {
        let inputs = self.inputs.clone();
        // Send errors are ignored: they mean that the decision thread has ended.
        match output {
            Output::List { call, known } => {
                let provider = self.provider_for(call, core);
                let task = async move {
                    let (known, result) = provider.list(known).await;
                    let _ = inputs.send(Input::Listed { call, known, result }.into()).await;
                };
                self.runtime.spawn(task.in_current_span());
            }
            Output::Get { call, machine } => {
                let provider = self.provider_for(call, core);
                let task = async move {
                    let result = provider.get(&machine).await;
                    let _ = inputs.send(Input::Got { call, result }.into()).await;
                };
                self.runtime.spawn(task.in_current_span());
            }
            Output::Mutate { call, machine, mutation } => {
                let provider = self.provider_for(call, core);
                let store = self.store.clone();
                let task = async move {
                    let result = if store.is_leader() {
                        provider.mutate(&machine, mutation).await
                    } else {
                        let message =
                            "not sent, because this process may no longer be the active one".to_owned();
                        Err(CallError::Ambiguous { deadline: false, message })
                    };
                    let _ = inputs.send(Input::Acked { call, result }.into()).await;
                };
                self.mutations.spawn_on(task.in_current_span(), &self.runtime);
            }
            Output::Send { session, lane, message } => self.sessions.send(session, lane, *message),
            Output::Close { session, reason } => self.sessions.close(session, reason),
            Output::Audit { record, action } => self.record(*record, action),
            Output::Publish(published) => {
                self.sessions.planning().refill();
                // The old value can be as large as all demand, so another thread frees it.
                let old = self.published.send_replace(published);
                self.runtime.spawn_blocking(move || drop(old));
            }
            Output::AuditDecision(audit) => self.audit_decision(audit),
            Output::CheckEpoch => {
                let (epoch, superseded) = (self.epoch.clone(), self.superseded.clone());
                self.runtime.spawn_blocking(move || match epoch.check() {
                    Ok(None) => {}
                    Ok(Some(error)) => tracing::error!(
                        %error,
                        "cannot read the epoch file to check for a newer process of this shard"
                    ),
                    // The channel has room for one report, which is enough.
                    Err(by) => drop(superseded.try_send(by)),
                });
            }
        }
    }

    /// Runs an audit on its own thread, because a full pass uses a core for as long as a cold start. Shutdown
    /// does not wait for it.
    fn audit_decision(&self, audit: Box<DecisionAudit>) {
        let (inputs, data_dir, span) =
            (self.inputs.clone(), self.store.data_dir.clone(), tracing::Span::current());
        let cycle = audit.cycle;
        let work = move || {
            let _entered = span.enter();
            let result = catch_unwind(AssertUnwindSafe(|| audit.check_and_keep(&data_dir)));
            let result = result.map_err(|panic| panic_message(&*panic));
            // Free the copy before the result allows the next audit.
            drop(audit);
            let _ = inputs.blocking_send(Input::DecisionAudited { cycle, result }.into());
        };
        if let Err(error) = std::thread::Builder::new().name("decision-audit".into()).spawn(work) {
            let inputs = self.inputs.clone();
            let result = Err(format!("cannot start its thread: {error}"));
            self.runtime.spawn(async move {
                let _ = inputs.send(Input::DecisionAudited { cycle, result }.into()).await;
            });
        }
    }
}

/// The message of a panic.
fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    format!("it panicked: {}", text.unwrap_or("no message"))
}

async fn sleep_until(at: Option<std::time::Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at.into()).await,
        None => std::future::pending().await,
    }
}

/// Unpredictable random numbers from the operating system.
pub(super) struct OsRng(u64);

impl OsRng {
    /// # Errors
    /// The operating system has no random numbers.
    pub(super) fn new() -> Result<Self, ids::Error> {
        Ok(Self(ids::random_u64()?))
    }
}

impl Rng for OsRng {
    fn next_u64(&mut self) -> u64 {
        match ids::random_u64() {
            Ok(next) => std::mem::replace(&mut self.0, next),
            // The same call worked at start-up. If it fails now, ending the process is safer than using
            // predictable ids.
            Err(error) => panic!("{error}"),
        }
    }
}
