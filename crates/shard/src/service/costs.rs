//! The task that samples the shard's cost, publishes it as metrics and saves the history.

use std::time::Duration;

use bigfleet_net::clock::SystemClock;
use bigfleet_types::Clock as _;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;
use tracing::{Instrument as _, Span};

use crate::cost_history::{CostHistory, rates};
use crate::metrics::CostMetrics;
use crate::session::{Message, Query};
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
    pub(super) reports: WorkloadReports,
    pub(super) metrics: CostMetrics,
    pub(super) clock: SystemClock,
    pub(super) inputs: mpsc::Sender<Message>,
}

/// The running task. Dropping it stops the task without a last save.
pub(super) struct Recording {
    history: CostHistory,
    task: AbortOnDropHandle<()>,
}

impl Sampler {
    pub(super) fn spawn(self, cycle_interval: Duration, span: Span) -> Recording {
        let (history, saved) = (self.history.clone(), self.history.clone());
        let pause = (cycle_interval / 2).clamp(SAMPLE_EVERY.0, SAMPLE_EVERY.1);
        let task = async move {
            tokio::select! {
                _ = self.sample(pause) => {}
                () = save_regularly(&saved) => {}
            }
        };
        Recording { history, task: AbortOnDropHandle::new(tokio::spawn(task.instrument(span))) }
    }

    /// Runs until the decision thread has ended.
    async fn sample(mut self, pause: Duration) -> Option<()> {
        loop {
            // Not through the readers' gateway: many readers must not leave gaps in the history.
            let (reply, bills) = oneshot::channel();
            let query = Query(Box::new(move |core, _| drop(reply.send(core.bills()))));
            self.inputs.send(Message::Inspect(query)).await.ok()?;
            let bills = bills.await.ok()?;
            let record = move || {
                let now = self.clock.now();
                self.reports.forget_expired(now);
                let reports = self.reports.snapshot();
                self.metrics.publish_reports(&reports);
                if let Some(bills) = bills {
                    let rates = rates(&bills, &reports);
                    self.metrics.publish_costs(&bills, &rates);
                    self.history.ledger().record(now, rates);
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
        if tokio::time::timeout(LAST_SAVE_WITHIN, save(&self.history)).await.is_err() {
            tracing::warn!(
                "the cost history was not saved in time; the cost since the last save may be lost"
            );
        }
    }
}

async fn save_regularly(history: &CostHistory) {
    let mut took = Duration::ZERO;
    loop {
        sleep((took * SAVE_PAUSE_FACTOR).clamp(SAVE_EVERY.0, SAVE_EVERY.1)).await;
        let begun = Instant::now();
        save(history).await;
        took = begun.elapsed();
    }
}

async fn save(history: &CostHistory) {
    let (history, span) = (history.clone(), Span::current());
    // A panic has been logged where it happened.
    let _ = tokio::task::spawn_blocking(move || span.in_scope(|| history.save())).await;
}
