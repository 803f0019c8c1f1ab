//! The task that samples the shard's cost, publishes it as metrics and saves the history.

use std::time::Duration;

use bigfleet_net::clock::SystemClock;
use bigfleet_types::Clock as _;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;
use tracing::{Instrument as _, Span};

use crate::cost_history::{CostHistory, rates};
use crate::election::{COST_SUMMARY, Store};
use crate::metrics::CostMetrics;
use crate::session::{Message, ask};
use crate::workload_reports::WorkloadReports;

/// The range of the time between samples, which is half a cycle interval.
const SAMPLE_EVERY: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(5));
/// The range of the time between saves, which is [`SAVE_PAUSE_FACTOR`] times what the last one took.
const SAVE_EVERY: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(600));
const SAVE_PAUSE_FACTOR: u32 = 200;
/// A hung disk must not block the exit.
const LAST_SAVE_WITHIN: Duration = Duration::from_secs(5);

pub(super) struct Sampler {
    pub(super) history: CostHistory,
    pub(super) store: Store,
    pub(super) reports: WorkloadReports,
    pub(super) metrics: CostMetrics,
    pub(super) clock: SystemClock,
    pub(super) inputs: mpsc::Sender<Message>,
}

/// The running task. Dropping it stops the task without a last save.
pub(super) struct Recording {
    history: CostHistory,
    store: Store,
    task: AbortOnDropHandle<()>,
}

impl Sampler {
    pub(super) fn spawn(self, cycle_interval: Duration, span: Span) -> Recording {
        let (history, saved) = (self.history.clone(), self.history.clone());
        let (store, replica) = (self.store.clone(), self.store.clone());
        let pause = (cycle_interval / 2).clamp(SAMPLE_EVERY.0, SAMPLE_EVERY.1);
        let task = async move {
            tokio::select! {
                _ = self.sample(pause) => {}
                () = save_regularly(&saved, &replica) => {}
            }
        };
        Recording { history, store, task: AbortOnDropHandle::new(tokio::spawn(task.instrument(span))) }
    }

    /// Runs until the decision thread has ended.
    async fn sample(mut self, pause: Duration) -> Option<()> {
        loop {
            // Not through the readers' gateway: many readers must not leave gaps in the history.
            let bills = ask(&self.inputs, |core, now| core.bills(now)).await?;
            let record = move || {
                let now = self.clock.now();
                self.reports.forget_expired(now);
                let reports = self.reports.snapshot();
                self.metrics.publish_reports(&reports);
                if let Some(bills) = bills {
                    let rates = rates(&bills, &reports);
                    self.metrics.publish_costs(&bills, &rates);
                    let mut ledger = self.history.ledger();
                    ledger.record(now, rates);
                    ledger.comparison.record(now, &reports);
                }
                self
            };
            self = tokio::task::spawn_blocking(record).await.ok()?;
            sleep(pause).await;
        }
    }
}

impl Recording {
    /// Stops the task and saves the history.
    pub(super) async fn finish(self) {
        drop(self.task);
        let rates = self.history.ledger().rates.values().sum::<f64>();
        if rates > 0.0 {
            tracing::warn!(
                "the shard's hosts keep running, at ${rates:.2} an hour; none is deleted until it is started again"
            );
        }
        if tokio::time::timeout(LAST_SAVE_WITHIN, save(&self.history, &self.store)).await.is_err() {
            tracing::warn!(
                "the cost history was not saved in time; the cost since the last save may be lost"
            );
        }
    }
}

async fn save_regularly(history: &CostHistory, store: &Store) {
    let mut took = Duration::ZERO;
    loop {
        sleep((took * SAVE_PAUSE_FACTOR).clamp(SAVE_EVERY.0, SAVE_EVERY.1)).await;
        let begun = Instant::now();
        save(history, store).await;
        took = begun.elapsed();
    }
}

async fn save(history: &CostHistory, store: &Store) {
    let (history, span, has_standby) = (history.clone(), Span::current(), store.election.is_some());
    let save = move || {
        span.in_scope(|| history.save());
        has_standby.then(|| history.summary()).flatten()
    };
    // A panic has been logged where it happened.
    if let Ok(Some(summary)) = tokio::task::spawn_blocking(save).await
        && let Err(error) = store.replicate(COST_SUMMARY, Some(summary)).await
    {
        tracing::warn!(%error, "cannot give the cost history to the standby; the next save tries again");
    }
}
