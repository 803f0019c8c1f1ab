//! Runs the back end's operations in the background, after the call has been acknowledged.

use std::collections::HashMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use bigfleet_types::MachineId;
use futures::FutureExt as _;
use futures::future::FusedFuture as _;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::timeouts::timed_out;
use super::{Provider, Shared};
use crate::backend::{Backend, Created, Error, Operation};
use crate::blob::Blob;
use crate::defects::Defect;
use crate::instance::Instance;
use crate::kind::Kind;
use crate::scrub::scrub;
use crate::table::{Failure, Outcome, Work};
use crate::unavailable::Unavailable;

/// The delay between attempts to store an operation's result.
const STORE_RETRY: Duration = Duration::from_secs(1);

/// Whether an operation is new or resumed.
#[derive(Debug)]
pub(super) enum Begin {
    /// A call was just accepted. A graceful stop waits until `token` is dropped.
    Fresh { blob: Option<Blob>, token: TaskTrackerToken },
    /// A restart interrupted it. `described` is the outcome, if the back end's description shows that it was reached.
    Resumed { described: Option<Outcome> },
}

impl Provider {
    /// Starts work in the background.
    pub(super) fn spawn_work(&self, work: Work, begin: Begin, cancel: CancellationToken) {
        let provider = self.clone();
        self.shared.tasks.spawn(async move { provider.work(work, begin, cancel).await });
    }

    /// Resumes the operations that a restart interrupted. `described` is the back end's machine list from start-up.
    pub(super) fn resume_all(&self, interrupted: Vec<Work>, described: &[Instance]) {
        let trusted = !interrupted.is_empty() && self.shared.backend.knows_hosts();
        let described = if trusted { described } else { &[] };
        let hosts: HashMap<_, _> = described.iter().map(|i| (i.id.as_str(), i.host.as_ref())).collect();
        for work in interrupted {
            tracing::info!(machine = %work.machine_id, kind = %work.kind, "resuming an operation that a restart interrupted");
            let described = match (work.kind, hosts.get(work.machine_id.as_str())) {
                (Kind::Create, Some(Some(host))) => {
                    Some(Created::host(&host.provider, &host.reference).into())
                }
                (Kind::Delete, Some(None)) => Some(Outcome::Deleted),
                _ => None,
            };
            let cancel = self.register(&work);
            self.spawn_work(work, Begin::Resumed { described }, cancel);
        }
    }

    /// Registers a running operation and returns the token that cancels it.
    pub(super) fn register(&self, work: &Work) -> CancellationToken {
        let cancel = CancellationToken::new();
        self.shared.running().insert(work.machine_id.clone(), cancel.clone());
        cancel
    }

    /// Runs an operation and stores its result. Stores nothing if the operation is cancelled or the provider stops.
    pub(super) async fn work(&self, work: Work, begin: Begin, cancel: CancellationToken) {
        let shared = &self.shared;
        shared.metrics.transition(work.kind, "started");
        let launch = shared.driver.as_ref().map(|driver| driver.launch_timeout(&work.machine));
        let limit = shared.options.timeouts.of_work(&work, launch.unwrap_or_default());
        let rejoins = work.kind == Kind::Configure && matches!(begin, Begin::Resumed { .. });
        // Outlives the operation, so that a graceful stop also waits until the result is stored.
        let token = Mutex::new(None);
        let did = AssertUnwindSafe(perform(shared, &work, begin, &token)).catch_unwind();
        let mut did = std::pin::pin!(did.fuse());
        let performed = async {
            match timeout(limit, did.as_mut()).await {
                Ok(Ok(result)) => result,
                Ok(Err(_panic)) => {
                    shared.metrics.panics.inc();
                    Err(format!("the back end panicked in {}", work.kind).into())
                }
                Err(_elapsed) => {
                    let detail = shared.driver.as_ref().and_then(|driver| driver.note_timeout(&work));
                    let detail = detail.map(|detail| format!(": {detail}")).unwrap_or_default();
                    Err(scrub(&(timed_out(work.kind, limit) + &detail), None).into())
                }
            }
        };
        let mut result = tokio::select! {
            result = performed => result,
            () = cancel.cancelled() => return,
            () = shared.stop.cancelled() => return,
        };
        // A restart does not disturb a single-use host, which has its blob from the launch.
        if rejoins
            && !work.machine.single_use
            && let Err(Failure { reason, .. }) = &mut result
        {
            *reason =
                scrub(&format!("Configure was interrupted by a restart of the provider: {reason}"), None);
        }
        self.end(&work, result).await;
        if let (Some(driver), Kind::Drain) = (&shared.driver, work.kind) {
            driver.refresh(self, &work.machine_id).await;
        }
        if shared.options.switch().is(Defect::LateSuccessWins) && !did.is_terminated() {
            tokio::select! {
                () = shared.stop.cancelled() => {}
                late = did => if let Ok(Ok(outcome)) = late { self.end(&work, Ok(outcome)).await },
            }
        }
    }

    async fn end(&self, work: &Work, result: Result<Outcome, Failure>) {
        let shared = &self.shared;
        let id = &work.machine_id;
        if let Err(Failure { reason, .. }) = &result {
            tracing::warn!(machine = %id, kind = %work.kind, operation = work.operation_id, reason, "operation failed");
        }
        let outcome = if result.is_ok() { "succeeded" } else { "failed" };
        loop {
            let lock = shared.locks.hold(id).await;
            let (current, durable) = shared.journal.plan(|table| {
                let change = table.plan_end(work, result.clone());
                (change.is_some(), change)
            });
            let stored = durable.wait().await;
            if stored.is_ok() {
                if current {
                    shared.running().remove(id);
                }
                drop(lock);
                shared.metrics.transition(work.kind, if current { outcome } else { "stale" });
                return;
            }
            drop(lock);
            shared.metrics.store_errors.inc();
            if shared.journal.broken().borrow().is_some() {
                // The store has failed permanently. The next start resumes the operation.
                return shared.stop.cancelled().await;
            }
            tokio::select! {
                () = shared.stop.cancelled() => return,
                () = tokio::time::sleep(STORE_RETRY) => {}
            }
        }
    }

    /// Cancels the operation of a machine that is no longer in a transitional state. The caller must hold the
    /// machine's lock, or this could cancel the operation of a call that was accepted meanwhile.
    pub(super) fn stop_stale_work(&self, id: &MachineId) {
        let works = {
            let table = self.shared.journal.read();
            table.record(id.as_str()).is_some_and(|record| Kind::under_way(record.state()).is_some())
        };
        if !works && let Some(cancel) = self.shared.running().remove(id) {
            cancel.cancel();
        }
    }
}

/// Calls the back end for one operation, and scrubs errors for `last_error`. `unresumable` holds the operation's
/// token for as long as a restart would lose the operation.
async fn perform(
    shared: &Shared,
    work: &Work,
    begin: Begin,
    unresumable: &Mutex<Option<TaskTrackerToken>>,
) -> Result<Outcome, Failure> {
    let (backend, operation) = (&*shared.backend, work.operation());
    let hold = |token| *unresumable.lock().unwrap_or_else(PoisonError::into_inner) = token;
    let blob = match begin {
        Begin::Fresh { blob, token } => {
            hold(Some(token));
            blob.unwrap_or_default()
        }
        Begin::Resumed { described } => {
            return resume(backend, work, operation, described)
                .await
                .map_err(|error| failure(shared, &error, None));
        }
    };
    let clean = |error: Error| failure(shared, &error, Some(&blob));
    if work.kind == Kind::Configure {
        // The blob is never stored, so no restart can repeat this step.
        backend.configure(operation, &blob).await.map_err(clean)?;
    }
    if backend.can_resume(work.kind) {
        hold(None);
    }
    match work.kind {
        Kind::Create => backend.create(operation).await.map(Outcome::from),
        Kind::Configure => backend.confirm_node_ready(operation).await.map(|()| Outcome::Configured),
        Kind::Drain => backend.drain(operation).await.map(|()| Outcome::Drained),
        Kind::Delete => backend.delete(operation).await.map(|()| Outcome::Deleted),
    }
    .map_err(clean)
}

async fn resume(
    backend: &dyn Backend,
    work: &Work,
    operation: Operation<'_>,
    described: Option<Outcome>,
) -> Result<Outcome, Error> {
    if work.kind == Kind::Configure {
        return backend.resume_configure(operation).await.map(|()| Outcome::Configured);
    }
    match (backend.resume(work).await, described) {
        (Err(error), Some(outcome)) if error.is_unresumable() => Ok(outcome),
        (result, _) => result,
    }
}

/// Also records a refusal, so that no List shows the failure without it.
fn failure(shared: &Shared, error: &Error, blob: Option<&Blob>) -> Failure {
    let reason = scrub(&error.to_string(), blob);
    if let Some(entry) = error.unavailable.clone() {
        shared.refusals.add(Unavailable { reason: reason.clone(), ..*entry }, Instant::now());
    }
    Failure { reason, untouched: error.is_untouched() }
}
