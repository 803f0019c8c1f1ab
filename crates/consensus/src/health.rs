//! A replica's fatal-error signal and shared statistics.

use std::path::Path;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::error::Fatal;
use crate::status::Timing;

#[derive(Debug, Default)]
pub(crate) struct Health {
    fatal: watch::Sender<Option<Fatal>>,
    pub(crate) fsyncs: Mutex<Timing>,
    pub(crate) snapshots: Mutex<Timing>,
    pub(crate) leader_changes: AtomicU64,
    pub(crate) rejected_calls: AtomicU64,
}

impl Health {
    /// Stops the replica. Only the first failure is kept, because the others are its consequences.
    pub(crate) fn fail(&self, fatal: Fatal) -> std::io::Error {
        let error = std::io::Error::other(fatal.clone());
        self.fatal.send_if_modified(|first| {
            let is_first = first.is_none();
            first.get_or_insert(fatal);
            is_first
        });
        error
    }

    pub(crate) fn fail_to_write(&self, path: &Path, problem: &dyn std::fmt::Display) -> std::io::Error {
        self.fail(Fatal::Storage { path: path.to_owned(), problem: problem.to_string() })
    }

    pub(crate) fn failure(&self) -> Option<Fatal> {
        self.fatal.borrow().clone()
    }

    pub(crate) async fn failed(&self) -> Fatal {
        let mut changes = self.fatal.subscribe();
        loop {
            if let Some(fatal) = changes.borrow_and_update().clone() {
                return fatal;
            }
            // `self` holds the sender, so the channel cannot close.
            let _ = changes.changed().await;
        }
    }
}

impl Timing {
    pub(crate) fn record(&mut self, time: Duration) {
        *self = Self { count: self.count + 1, total: self.total + time, last: time };
    }
}
