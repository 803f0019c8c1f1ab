//! The audit log: one JSON line for each outcome of an action, appended to a file by a dedicated thread.
//!
//! Writing never blocks the caller. If the disk is too slow or fails, records are dropped and counted.

mod entry;
mod line;
mod record;
mod ring;
mod rotation;

use std::fs::{File, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, TrySendError, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use bigfleet_net::log_limit::LogLimit;
use bigfleet_types::{ShardId, UnixNanos};
use prometheus_client::metrics::counter::Counter;

pub use entry::Started;
pub(crate) use entry::{
    ALTERNATIVES, Choice, Entry, Offer, cost_in_dollars, effective_cost, need_ref, penalty_in_dollars,
};
pub use line::{Alternative, Cost, Line};
pub use record::AuditRecord;
pub(crate) use ring::Ring;
#[cfg(test)]
pub(crate) use ring::tests::filled as filled_ring;
pub use rotation::{KEPT_FILES, rotated_path};

/// The most records queued for the writer.
const QUEUE: usize = 8192;
/// The minimum time between two log lines about write errors.
const ERROR_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// The kind of the records about the policy file.
pub(crate) const POLICY_KIND: &str = "Policy";

/// The file cannot be opened for appending.
#[derive(Debug, thiserror::Error)]
#[error(
    "cannot open the audit log {} for appending: {source}; the shard does not start without the log that --audit-log \
     asks for",
    path.display()
)]
pub struct OpenError {
    /// The file.
    pub path: PathBuf,
    /// The operating system's error.
    pub source: io::Error,
}

/// An open audit log. If it is dropped without [`Audit::close`], the thread still writes the queued records.
#[derive(Debug)]
pub struct Audit {
    queue: SyncSender<Message>,
    lost: Counter,
    writer: JoinHandle<()>,
}

/// A handle that reopens the file, after it was moved aside.
#[derive(Debug, Clone)]
pub struct Reopen(SyncSender<Message>);

#[derive(Debug)]
enum Message {
    Record(Arc<Entry>),
    Reopen,
    Close,
}

impl Audit {
    /// Opens `path` for appending, creating it with mode 0644 if needed, and starts the writer thread.
    /// Records that cannot be written are counted in `lost`. Before a line would take a regular file past `max_bytes`, the
    /// file becomes [`rotated_path`] 1 and a new one is begun; [`KEPT_FILES`] older files are kept. 0 never rotates.
    ///
    /// # Errors
    /// The file cannot be opened, or the thread cannot be started.
    pub fn open(
        path: &Path,
        shard: &ShardId,
        epoch: i64,
        lost: Counter,
        max_bytes: u64,
    ) -> Result<Self, OpenError> {
        let failed = |source| OpenError { path: path.to_owned(), source };
        let file = append(path).map_err(failed)?;
        let (queue, messages) = sync_channel(QUEUE);
        let writer = Writer {
            path: path.to_owned(),
            file: Some(BufWriter::new(file)),
            unflushed: 0,
            size: rotation::regular_size(path),
            max_bytes,
            shard: shard.clone(),
            epoch,
            lost: lost.clone(),
            error_log: LogLimit::every(ERROR_LOG_INTERVAL),
        };
        let writer = std::thread::Builder::new()
            .name("audit".into())
            .spawn(move || writer.run(&messages))
            .map_err(failed)?;
        Ok(Self { queue, lost, writer })
    }

    /// Queues a record without blocking.
    pub fn record(&self, time: UnixNanos, record: AuditRecord) {
        self.record_entry(Arc::new(Entry { sequence: 0, time, record, action: None, node: String::new() }));
    }

    /// As [`Self::record`], with the details of the action.
    pub(crate) fn record_entry(&self, entry: Arc<Entry>) {
        if let Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) =
            self.queue.try_send(Message::Record(entry))
        {
            self.lost.inc();
        }
    }

    /// Returns a handle that reopens the file.
    #[must_use]
    pub fn reopener(&self) -> Reopen {
        Reopen(self.queue.clone())
    }

    /// Writes the queued records and ends the thread. Blocks on the disk.
    pub fn close(self) {
        // The thread only ends on this message or by a panic, which the join reports.
        let _ = self.queue.send(Message::Close);
        if self.writer.join().is_err() {
            tracing::error!("the audit log's thread panicked; records may be missing");
        }
    }
}

impl Reopen {
    /// Reopens the file after the records already queued. Returns `false` if the queue is full or the log is
    /// closed.
    #[must_use]
    pub fn reopen(&self) -> bool {
        self.0.try_send(Message::Reopen).is_ok()
    }
}

fn append(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).mode(0o644).open(path)
}

struct Writer {
    path: PathBuf,
    /// `None` after a failed reopening: every record tries again.
    file: Option<BufWriter<File>>,
    /// Records handed to the buffer since it last reached the file.
    unflushed: u64,
    /// Bytes in the file and the buffer; `None` for a file that is not to be rotated.
    size: Option<u64>,
    max_bytes: u64,
    shard: ShardId,
    epoch: i64,
    lost: Counter,
    error_log: LogLimit,
}

impl Writer {
    fn run(mut self, messages: &Receiver<Message>) {
        loop {
            // Flush only when the queue is empty, so that a burst takes one system call.
            let message = match messages.try_recv() {
                Ok(message) => message,
                Err(TryRecvError::Disconnected) => break,
                Err(TryRecvError::Empty) => {
                    self.flush();
                    match messages.recv() {
                        Ok(message) => message,
                        Err(_) => break,
                    }
                }
            };
            match message {
                Message::Record(entry) => self.write(&entry),
                Message::Reopen => {
                    self.flush();
                    self.file = None;
                    self.open();
                }
                Message::Close => break,
            }
        }
        self.flush();
    }

    fn open(&mut self) {
        if self.file.is_none() {
            match append(&self.path) {
                Ok(file) => {
                    self.file = Some(BufWriter::new(file));
                    self.size = rotation::regular_size(&self.path);
                }
                Err(error) => self.complain(&error),
            }
        }
    }

    fn write(&mut self, entry: &Entry) {
        let Ok(mut line) = serde_json::to_vec(&Line::from(entry.to_wire(&self.shard, self.epoch))) else {
            self.lost.inc();
            return;
        };
        line.push(b'\n');
        self.open();
        if self.is_full(self.size, line.len()) {
            self.rotate(line.len());
        }
        let Some(file) = &mut self.file else {
            self.lost.inc();
            return;
        };
        self.unflushed += 1;
        self.size = self.size.map(|size| size + line.len() as u64);
        if let Err(error) = file.write_all(&line) {
            self.fail(&error);
        }
    }

    /// Whether a file of this size has no room for another line. An empty file takes any line.
    fn is_full(&self, size: Option<u64>, line: usize) -> bool {
        self.max_bytes > 0 && size.is_some_and(|size| size > 0 && size + line as u64 > self.max_bytes)
    }

    fn rotate(&mut self, line: usize) {
        self.flush();
        self.file = None;
        // Another program may have moved or truncated the file, so its real size decides.
        let is_full = self.is_full(rotation::regular_size(&self.path), line);
        let rotated = if is_full { rotation::rotate(&self.path) } else { Ok(()) };
        self.open();
        if let Err(error) = rotated {
            let path = self.path.display();
            tracing::error!(
                %path, %error,
                "cannot rotate the audit log; it keeps growing until the next attempt"
            );
            self.size = Some(0);
        }
    }

    fn flush(&mut self) {
        match self.file.as_mut().map(Write::flush) {
            Some(Err(error)) => self.fail(&error),
            _ => self.unflushed = 0,
        }
    }

    /// Drops the buffer with all that it holds; the next record opens the file again.
    fn fail(&mut self, error: &io::Error) {
        self.lost.inc_by(std::mem::take(&mut self.unflushed));
        if let Some(file) = self.file.take() {
            // `into_parts` keeps the buffer's destructor from retrying the write.
            let _ = file.into_parts();
        }
        self.complain(error);
    }

    fn complain(&mut self, error: &io::Error) {
        if let Some(suppressed) = self.error_log.pass() {
            let path = self.path.display();
            tracing::error!(
                %path, %error, suppressed,
                "cannot write the audit log; records are lost and counted"
            );
        }
    }
}
