//! Validates a session's roll-ups one at a time, skipping superseded ones.
//!
//! A roll-up replaces the cluster's whole demand, so a waiting one is dropped when a newer one arrives,
//! unless it has a node report that the newer one omits as unchanged. Only the difference from the previous
//! roll-up goes to the decision thread.

use std::collections::VecDeque;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::Duration;

use bigfleet_net::log_limit::LogLimit;
use bigfleet_proto::validate::rollup::{Heading, Ingest, Update, carries_report};
use bigfleet_types::ClusterId;
use bytes::Bytes;
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::time::Instant;

use super::planning_budget::PendingRows;
use super::{DECODE_BUDGET_KIB, Message, Sessions};
use crate::io::{Input, Position};

const SECURITY_LOG_PAUSE: Duration = Duration::from_secs(60);
/// Roll-ups up to this size are checked in less time than a hand-over to another thread takes.
const INLINE_BYTES: usize = 16 << 10;
/// Unchanged roll-ups of all sessions are forwarded together at multiples of this, so that they share one
/// wake-up of each thread.
const BATCH_PERIOD: Duration = Duration::from_millis(200);

/// The next multiple of [`BATCH_PERIOD`].
fn next_batch() -> Instant {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    let (origin, now) = (*ORIGIN, Instant::now());
    let past = now.saturating_duration_since(origin).as_nanos() % BATCH_PERIOD.as_nanos();
    now + BATCH_PERIOD - Duration::from_nanos(u64::try_from(past).unwrap_or(0))
}

/// Holds the newest roll-up, and the newest with a node report. Clones share it.
#[derive(Debug, Clone, Default)]
pub(super) struct Mailbox(Arc<Slot>);

#[derive(Debug, Default)]
struct Slot {
    waiting: Mutex<VecDeque<(Position, Bytes)>>,
    filled: Notify,
}

impl Mailbox {
    /// Stores a roll-up, replacing a waiting one.
    pub(super) fn put(&self, position: Position, rollup: Bytes) {
        let mut waiting = self.0.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.retain(|(_, older)| carries_report(older) && !carries_report(&rollup));
        waiting.push_back((position, rollup));
        self.0.filled.notify_one();
    }

    async fn filled(&self) {
        while self.0.waiting.lock().unwrap_or_else(PoisonError::into_inner).is_empty() {
            self.0.filled.notified().await;
        }
    }

    async fn take(&self) -> (Position, Bytes) {
        loop {
            let waiting = self.0.waiting.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
            match waiting {
                Some(rollup) => return rollup,
                None => self.0.filled.notified().await,
            }
        }
    }

    /// Validates and forwards roll-ups until the session ends.
    pub(super) async fn serve(
        self,
        cluster: ClusterId,
        inputs: mpsc::Sender<Message>,
        budget: Arc<Semaphore>,
        sessions: Sessions,
    ) {
        let mut security_log = LogLimit::every(SECURITY_LOG_PAUSE);
        let mut ingest = Ingest::default();
        let (mut last_report, mut pending) = (None, PendingRows::default());
        loop {
            let (position, rollup) = self.take().await;
            let heading = Heading::of(&rollup);
            let timestamp_unix_nanos = heading.map_or(0, |heading| heading.timestamp_unix_nanos);
            if let Some(Heading { cluster_id, .. }) = heading
                && cluster_id != cluster.as_str()
                && let Some(suppressed) = security_log.pass()
            {
                let named: String = cluster_id.chars().take(253).collect();
                tracing::error!(
                    target: "security", %cluster, ?named, suppressed,
                    "a roll-up names another cluster than its session; it is refused"
                );
            }
            let update = validate(&mut ingest, rollup, cluster.clone(), &budget).await;
            if let Ok(Update { whole, changed, removed, report, .. }) = &update {
                let before = std::mem::replace(&mut last_report, report.clone());
                let same_report = before.as_ref().map(Arc::as_ptr) == report.as_ref().map(Arc::as_ptr);
                if !whole && changed.is_empty() && removed.is_empty() && same_report {
                    // A newer roll-up ends the wait.
                    let _ = tokio::time::timeout_at(next_batch(), self.filled()).await;
                }
            }
            if let Some(work) = update.as_ref().ok().and_then(|update| pending.update(update)) {
                sessions.planning().admit(work).await;
            }
            if inputs.send(Input::Rollup { position, timestamp_unix_nanos, update }.into()).await.is_err() {
                return;
            }
        }
    }
}

/// Waits for a share of the decode budget, then validates and compares on a blocking thread.
async fn validate(
    ingest: &mut Ingest,
    message: Bytes,
    cluster: ClusterId,
    budget: &Arc<Semaphore>,
) -> Result<Update, String> {
    if message.len() <= INLINE_BYTES {
        return ingest.accept(&cluster, &message).map_err(|error| error.to_string());
    }
    let kib = (message.len() / 1024 + 1).min(DECODE_BUDGET_KIB);
    let share = budget.clone().acquire_many_owned(u32::try_from(kib).unwrap_or(u32::MAX)).await;
    let mut before = std::mem::take(ingest);
    let compared = tokio::task::spawn_blocking(move || {
        let rows = before.accept(&cluster, &message);
        drop((message, share));
        (before, rows)
    });
    match compared.await {
        Ok((after, rows)) => {
            *ingest = after;
            rows.map_err(|error| error.to_string())
        }
        // The previous roll-up is lost, so the next one is forwarded whole.
        Err(error) => Err(format!("the roll-up could not be checked: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_proto::v1alpha1::{ClusterCapacityNeeds, NodeReport};
    use prost::Message as _;

    use super::*;

    /// The timestamps of the roll-ups that wait after these were put in, each with a report or without.
    fn waiting(reports: &[bool]) -> Vec<i64> {
        let mailbox = Mailbox::default();
        for (timestamp_unix_nanos, report) in (1..).zip(reports) {
            let node_report = report.then(NodeReport::default);
            let rollup = ClusterCapacityNeeds { timestamp_unix_nanos, node_report, ..Default::default() };
            mailbox.put(Position::default(), rollup.encode_to_vec().into());
        }
        let waiting = mailbox.0.waiting.lock().unwrap();
        waiting.iter().map(|(_, rollup)| Heading::of(rollup).unwrap().timestamp_unix_nanos).collect()
    }

    #[test]
    fn a_waiting_report_is_replaced_only_by_a_newer_report() {
        assert_eq!(waiting(&[false, false]), [2]);
        assert_eq!(waiting(&[true, false, false]), [1, 3]);
        assert_eq!(waiting(&[true, false, true]), [3]);
    }
}
