//! The writer thread. It writes all queued changes with one append, applies them to the table in order, and then wakes
//! their callers.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;

use bigfleet_net::log_limit::LogLimit;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{oneshot, watch};

use crate::store::{Error, Store};
use crate::table::{Change, SnapshotPosition, Table};

/// The maximum number of changes in one append.
const BATCH: usize = 4096;

/// A change could not be stored. Contains the store's error message.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{0}")]
pub struct NotStored(Arc<str>);

impl NotStored {
    fn new(reason: impl std::fmt::Display) -> Self {
        Self(reason.to_string().into())
    }
}

struct Entry {
    change: Change,
    done: oneshot::Sender<Result<(), NotStored>>,
}

/// The table and the thread that writes it.
#[derive(Debug)]
pub(super) struct Journal {
    /// Not `std::sync::Mutex`, which is unfair: a scan could relock it for chunk after chunk and starve waiting
    /// calls.
    table: Arc<Mutex<Table>>,
    sender: Mutex<Option<Sender<Entry>>>,
    waiting: Arc<AtomicUsize>,
    broken: watch::Receiver<Option<Arc<str>>>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

/// A queued change. Wait on it to learn whether it was stored.
#[must_use = "a change is not made before it is durable"]
pub(super) struct Durable(Option<oneshot::Receiver<Result<(), NotStored>>>);

impl Durable {
    /// Waits until the change is durable and applied. Returns at once if nothing was planned.
    ///
    /// # Errors
    /// The change could not be stored, and the table is unchanged.
    pub(super) async fn wait(self) -> Result<(), NotStored> {
        match self.0 {
            None => Ok(()),
            Some(done) => done.await.unwrap_or_else(|_| Err(NotStored::new("the state store is closed"))),
        }
    }
}

impl Journal {
    /// Starts the thread.
    ///
    /// # Errors
    /// The thread could not be spawned.
    pub(super) fn start(table: Table, store: Box<dyn Store>) -> std::io::Result<Self> {
        let table = Arc::new(Mutex::new(table));
        let waiting = Arc::new(AtomicUsize::new(0));
        let (sender, entries) = channel();
        let (breaks, broken) = watch::channel(None);
        let writer = Writer {
            table: Arc::clone(&table),
            store,
            entries,
            waiting: Arc::clone(&waiting),
            breaks,
            log_limit: LogLimit::default(),
        };
        let thread = std::thread::Builder::new().name("provider-store".into()).spawn(move || writer.run())?;
        let (sender, thread) = (Mutex::new(Some(sender)), Mutex::new(Some(thread)));
        Ok(Self { table, sender, waiting, broken, thread })
    }

    /// Plans one change and queues it. The caller must hold the machine's lock until the change is durable.
    pub(super) fn plan<R>(&self, plan: impl FnOnce(&mut Table) -> (R, Option<Change>)) -> (R, Durable) {
        // Queue under the lock, so that changes are stored in the order in which they were planned.
        let mut table = self.read();
        let (result, change) = plan(&mut table);
        let durable = Durable(change.map(|change| self.queue(change)));
        drop(table);
        (result, durable)
    }

    fn queue(&self, change: Change) -> oneshot::Receiver<Result<(), NotStored>> {
        let (done, receiver) = oneshot::channel();
        let sender = self.sender.lock();
        if let Some(sender) = sender.as_ref() {
            self.waiting.fetch_add(1, Ordering::SeqCst);
            // If the writer thread has exited, the entry is dropped and the receiver gets an error.
            let _ = sender.send(Entry { change, done });
        }
        receiver
    }

    /// Locks the table. Its machines reflect durable changes only.
    pub(super) fn read(&self) -> MutexGuard<'_, Table> {
        self.table.lock()
    }

    /// Changes that are planned but not durable.
    pub(super) fn waiting(&self) -> usize {
        self.waiting.load(Ordering::SeqCst)
    }

    /// A watch that is set to the reason when the store fails permanently.
    pub(super) fn broken(&self) -> watch::Receiver<Option<Arc<str>>> {
        self.broken.clone()
    }

    /// Stops accepting changes, writes the queued ones and closes the store.
    pub(super) async fn close(&self) {
        drop(self.sender.lock().take());
        let thread = self.thread.lock().take();
        if let Some(thread) = thread {
            match tokio::task::spawn_blocking(move || thread.join()).await {
                Ok(Ok(())) => {}
                Ok(Err(_)) => tracing::error!("the thread that writes the state store panicked"),
                Err(error) => tracing::error!(%error, "cannot wait for the state store to close"),
            }
        }
    }
}

struct Writer {
    table: Arc<Mutex<Table>>,
    store: Box<dyn Store>,
    entries: Receiver<Entry>,
    waiting: Arc<AtomicUsize>,
    breaks: watch::Sender<Option<Arc<str>>>,
    log_limit: LogLimit,
}

impl Writer {
    fn run(mut self) {
        while let Ok(first) = self.entries.recv() {
            let mut batch = vec![first];
            batch.extend(self.entries.try_iter().take(BATCH - 1));
            self.write(batch);
            if self.store.wants_compaction() {
                self.compact();
            }
        }
    }

    fn write(&mut self, batch: Vec<Entry>) {
        let count = batch.len();
        let (changes, planners): (Vec<Change>, Vec<_>) =
            batch.into_iter().map(|e| (e.change, e.done)).unzip();
        let stored = self.store.append(&changes).map_err(|error: Error| {
            if let Some(suppressed) = self.log_limit.pass() {
                tracing::error!(%error, changes = count, suppressed, "cannot write to the state store; the changes are rejected. Check the disk of the state directory");
            }
            NotStored::new(error)
        });
        self.publish_if_broken();
        let results: Vec<Result<(), NotStored>> = match stored {
            Err(error) => changes.iter().map(|_| Err(error.clone())).collect(),
            Ok(()) => {
                let mut table = self.table.lock();
                changes.into_iter().map(|change| table.apply(change).map_err(NotStored::new)).collect()
            }
        };
        self.waiting.fetch_sub(count, Ordering::SeqCst);
        for (planner, result) in planners.into_iter().zip(results) {
            // The caller may have stopped waiting.
            let _ = planner.send(result);
        }
    }

    fn compact(&mut self) {
        // Only this thread applies changes, so the chunks form one consistent snapshot. Readers wait for one chunk at
        // most, and the fleet is never in memory twice.
        let (table, mut position) = (&self.table, SnapshotPosition::START);
        let chunks = std::iter::from_fn(|| {
            let table = table.lock();
            Some(table.snapshot_chunk(&mut position, BATCH)).filter(|chunk| !chunk.is_empty())
        });
        if let Err(error) = self.store.compact(&mut chunks.flatten()) {
            tracing::error!(%error, "cannot compact the state log; check the free space in the state directory");
        }
        self.publish_if_broken();
    }

    fn publish_if_broken(&self) {
        if let Some(reason) = self.store.broken() {
            self.breaks.send_if_modified(|known| {
                let new = known.is_none();
                if new {
                    tracing::error!(
                        reason,
                        "the state store is read-only after a failure; fix the cause and restart the provider"
                    );
                    *known = Some(reason.into());
                }
                new
            });
        }
    }
}
