//! The thread that owns the redb file. It commits changes in their order, many to a transaction.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender};
use std::time::Instant;

use redb::Database;

use super::database::{self, Change};
use super::files::DirLock;
use crate::health::Health;

/// The most requests in one transaction.
const BATCH: usize = 256;

/// Called when a change is durable or has failed.
pub(super) type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

pub(super) enum Request {
    /// Without a callback, the change waits for the next transaction and costs no fsync of its own.
    Write(Change, Option<Done>),
    /// Commits what is left and releases the data directory, then drops the sender.
    Close(Sender<()>),
}

pub(super) struct Writer {
    pub(super) path: PathBuf,
    pub(super) database: Database,
    pub(super) lock: DirLock,
    pub(super) health: Arc<Health>,
}

impl Writer {
    pub(super) fn run(self, requests: &Receiver<Request>) {
        let mut changes = Vec::new();
        let mut failed = false;
        let mut closed = None;
        while closed.is_none()
            && let Ok(first) = requests.recv()
        {
            let mut callbacks = Vec::new();
            for request in std::iter::once(first).chain(requests.try_iter().take(BATCH)) {
                match request {
                    Request::Write(change, done) => {
                        changes.push(change);
                        callbacks.extend(done);
                    }
                    Request::Close(done) => closed = Some(done),
                }
            }
            if callbacks.is_empty() && closed.is_none() {
                continue;
            }
            // After a failed fsync the file's state is unknown, so nothing more is written or acknowledged.
            failed = failed || !self.commit(&changes);
            changes.clear();
            for done in callbacks {
                done(if failed { Err(io::Error::other("the log store has failed")) } else { Ok(()) });
            }
        }
        drop(self.database);
        drop(self.lock);
        drop(closed);
    }

    fn commit(&self, changes: &[Change]) -> bool {
        let start = Instant::now();
        let result = database::commit(&self.database, changes);
        match &result {
            Ok(()) => self.health.fsyncs.lock().record(start.elapsed()),
            Err(error) => drop(self.health.fail_to_write(&self.path, error)),
        }
        result.is_ok()
    }
}
