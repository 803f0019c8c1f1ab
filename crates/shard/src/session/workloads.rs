//! Takes workload reports off a session's roll-ups and validates them apart, so that they never delay or
//! invalidate demand.

use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError};

use bigfleet_net::clock::SystemClock;
use bigfleet_proto::validate::workloads::{self, Report};
use bigfleet_types::{Clock as _, ClusterId};
use bytes::Bytes;
use tokio::sync::{Notify, Semaphore};

use crate::io::SessionId;
use crate::workload_reports::WorkloadReports;

/// The reports that are decoded at once, over all sessions.
const CONCURRENT_CHECKS: usize = 2;

/// What the inboxes of all sessions share.
#[derive(Debug, Clone)]
pub(crate) struct Intake {
    reports: WorkloadReports,
    clock: SystemClock,
    checks: Arc<Semaphore>,
}

impl Intake {
    pub(crate) fn new(reports: WorkloadReports, clock: SystemClock) -> Self {
        Self { reports, clock, checks: Arc::new(Semaphore::new(CONCURRENT_CHECKS)) }
    }

    pub(super) fn open<'a>(&'a self, cluster: &'a ClusterId, session: SessionId) -> Inbox<'a> {
        Inbox { intake: self, sender: (cluster, session), waiting: Mutex::default(), filled: Notify::new() }
    }
}

/// The newest report of one session that has not been validated. Dropping it records the session's end.
pub(super) struct Inbox<'a> {
    intake: &'a Intake,
    sender: (&'a ClusterId, SessionId),
    waiting: Mutex<Waiting>,
    filled: Notify,
}

#[derive(Default)]
struct Waiting {
    has_seen_rollup: bool,
    /// `Some(None)`: the session's first roll-up has no report, which withdraws that of an earlier session.
    report: Option<Option<Bytes>>,
}

impl Inbox<'_> {
    /// Moves the report of an encoded roll-up, if it has one, into the inbox.
    pub(super) fn take_from(&self, rollup: &mut Bytes) {
        let report = workloads::take(rollup);
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        if !std::mem::replace(&mut waiting.has_seen_rollup, true) || report.is_some() {
            waiting.report = Some(report);
            self.filled.notify_one();
        }
    }

    /// Validates and stores reports until it is dropped.
    pub(super) async fn serve(&self) -> Infallible {
        loop {
            self.filled.notified().await;
            // Taken only once it can be checked, so that a newer report replaces it meanwhile.
            let turn = self.intake.checks.clone().acquire_owned().await;
            let waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner).report.take();
            let report = match waiting {
                None => continue,
                Some(None) => None,
                Some(Some(encoded)) => Some(validate(encoded, turn).await),
            };
            self.intake.reports.put(self.intake.clock.now(), self.sender, report);
        }
    }
}

impl Drop for Inbox<'_> {
    fn drop(&mut self) {
        self.intake.reports.closed(self.intake.clock.now(), self.sender);
    }
}

/// Holds `turn` until the work has ended, even if the session ends first.
async fn validate(encoded: Bytes, turn: impl Send + 'static) -> Result<Report, String> {
    let checked = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        workloads::accept(&encoded).map_err(|error| error.to_string())
    });
    checked.await.unwrap_or_else(|error| Err(format!("it could not be checked: {error}")))
}
