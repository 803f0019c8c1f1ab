//! openraft's log store. Reads come from memory and writes go to the writer thread, so a slow disk delays
//! acknowledgements but not heartbeats.

use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;
use std::path::Path;
use std::sync::{Arc, mpsc};

use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{EntryPayload, LogIdOptionExt as _, LogState, RaftLogReader};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::database::{self, Change, Contents};
use super::files::{DirLock, io_error};
use super::writer::{Done, Request, Writer};
use crate::config::MAX_COMMAND_BYTES;
use crate::error::StartError;
use crate::health::Health;
use crate::status::ClusterId;
use crate::wire::{Entry, LogId, Types, Vote};

/// The most bytes of commands in one Append call.
const APPEND_BYTES: usize = 2 * MAX_COMMAND_BYTES;

#[derive(Clone)]
pub(crate) struct Log {
    contents: Arc<Mutex<Contents>>,
    writer: mpsc::Sender<Request>,
}

fn command_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(command) => command.0.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

fn closed() -> io::Error {
    io::Error::other("the log store is closed")
}

impl Log {
    pub(super) fn open(
        path: &Path,
        contents: Contents,
        lock: DirLock,
        health: Arc<Health>,
    ) -> Result<Self, StartError> {
        let writer = Writer { path: path.to_owned(), database: database::open(path)?, lock, health };
        let (sender, requests) = mpsc::channel();
        let thread = std::thread::Builder::new().name("raft-log".into());
        thread.spawn(move || writer.run(&requests)).map_err(io_error(path))?;
        Ok(Self { contents: Arc::new(Mutex::new(contents)), writer: sender })
    }

    /// The group whose entries the log holds. A replica with an empty log belongs to none.
    pub(crate) fn cluster(&self) -> Option<ClusterId> {
        let contents = self.contents.lock();
        contents.last().and(contents.cluster)
    }

    /// Records the group whose first entries or snapshot are about to arrive.
    pub(crate) async fn set_cluster(&self, id: ClusterId) -> io::Result<()> {
        if self.contents.lock().cluster != Some(id) {
            self.write_durably(Change::Cluster(id)).await?;
            self.contents.lock().cluster = Some(id);
        }
        Ok(())
    }

    /// The bytes of all commands in the log.
    pub(crate) fn bytes(&self) -> usize {
        self.contents.lock().entries.values().map(command_bytes).sum()
    }

    /// Blocks until the data directory is released. Later writes fail.
    pub(crate) fn close(&self) {
        let (done, closed) = mpsc::channel();
        let _ = self.writer.send(Request::Close(done));
        let _ = closed.recv();
    }

    fn write(&self, change: Change, done: Option<Done>) -> io::Result<()> {
        self.writer.send(Request::Write(change, done)).map_err(|_| closed())
    }

    async fn write_durably(&self, change: Change) -> io::Result<()> {
        let (done, result) = oneshot::channel();
        self.write(change, Some(Box::new(move |written| drop(done.send(written)))))?;
        result.await.map_err(|_| closed())?
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        let contents = self.contents.lock();
        // `BTreeMap::range` panics on an inverted range, which is to be read as empty.
        let from_start = contents.entries.range((range.start_bound(), std::ops::Bound::Unbounded));
        Ok(from_start
            .take_while(|(index, _)| range.contains(index))
            .map(|(_, entry)| entry.clone())
            .collect())
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let mut entries = self.try_get_log_entries(start..end).await?;
        let mut bytes = 0;
        entries.retain(|entry| {
            bytes += command_bytes(entry);
            bytes <= APPEND_BYTES || entry.log_id.index == start
        });
        Ok(entries)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.contents.lock().vote)
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let contents = self.contents.lock();
        Ok(LogState { last_purged_log_id: contents.purged, last_log_id: contents.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.write_durably(Change::Vote(*vote)).await?;
        self.contents.lock().vote = Some(*vote);
        Ok(())
    }

    // Need not be durable: a leader serves only after it has applied an entry of its own term.
    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.contents.lock().committed = committed;
        committed.map_or(Ok(()), |id| self.write(Change::Committed(id), None))
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.contents.lock().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        self.contents.lock().entries.extend(entries.iter().map(|entry| (entry.log_id.index, entry.clone())));
        self.write(Change::Append(entries), Some(Box::new(move |written| callback.io_completed(written))))
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.contents.lock().entries.split_off(&last.next_index());
        self.write_durably(Change::Truncate(last.next_index())).await
    }

    // Need not be durable: a snapshot that covers these entries already is.
    async fn purge(&mut self, last: LogId) -> io::Result<()> {
        let mut contents = self.contents.lock();
        contents.entries = contents.entries.split_off(&(last.index + 1));
        contents.purged = Some(last);
        self.write(Change::Purge(last), None)
    }
}
