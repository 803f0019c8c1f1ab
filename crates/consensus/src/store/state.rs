//! openraft's state machine: the user's state in memory, and its snapshot on disk.
//!
//! The user's code runs on blocking threads, because it may wait for readers and must not delay heartbeats.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::{Stream, TryStreamExt as _};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, LogIdOptionExt as _, RaftSnapshotBuilder};
use parking_lot::{Mutex, RwLock};
use tokio::task::spawn_blocking;

use super::snapshot_file;
use crate::error::Fatal;
use crate::health::Health;
use crate::machine::{MachineError, Position, StateMachine};
use crate::wire::{LogId, Output, RaftSnapshot, SnapshotMeta, StoredMembership, Types};

/// A shared [`StateMachine`] with its type erased.
pub(crate) trait AnyMachine: Send + Sync {
    fn apply(&self, position: Position, command: &[u8]) -> Result<Output, MachineError>;
    fn snapshot(&self) -> Bytes;
    fn restore(&self, snapshot: &[u8]) -> Result<(), MachineError>;
}

impl<M: StateMachine> AnyMachine for RwLock<M> {
    fn apply(&self, position: Position, command: &[u8]) -> Result<Output, MachineError> {
        Ok(Box::new(self.write().apply(position, command)?))
    }

    fn snapshot(&self) -> Bytes {
        self.read().snapshot().into()
    }

    fn restore(&self, snapshot: &[u8]) -> Result<(), MachineError> {
        let restored = M::restore(snapshot)?;
        *self.write() = restored;
        Ok(())
    }
}

/// The snapshot file and a copy of what it holds.
struct Saved {
    path: PathBuf,
    node_id: u64,
    /// Held during a write: a snapshot from the leader can arrive while an older local one is being written.
    writing: Mutex<()>,
    current: Mutex<Option<RaftSnapshot>>,
    health: Arc<Health>,
}

impl Saved {
    /// Writes `snapshot` unless a newer one is saved. Blocks.
    fn save(&self, snapshot: RaftSnapshot) -> io::Result<()> {
        let _writing = self.writing.lock();
        if self
            .current
            .lock()
            .as_ref()
            .is_some_and(|saved| saved.meta.last_log_id > snapshot.meta.last_log_id)
        {
            return Ok(());
        }
        snapshot_file::write(&self.path, self.node_id, &snapshot)
            .map_err(|error| self.health.fail_to_write(&self.path, &error))?;
        *self.current.lock() = Some(snapshot);
        Ok(())
    }
}

pub(crate) struct State {
    machine: Arc<dyn AnyMachine>,
    /// The last entry and the last membership that were applied.
    applied: SnapshotMeta,
    saved: Arc<Saved>,
}

impl State {
    /// `machine` already holds the state of `snapshot`.
    pub(super) fn new(
        machine: Arc<dyn AnyMachine>,
        path: PathBuf,
        node_id: u64,
        snapshot: Option<RaftSnapshot>,
        health: Arc<Health>,
    ) -> Self {
        let applied = snapshot.as_ref().map(|snapshot| snapshot.meta.clone()).unwrap_or_default();
        let saved = Saved { path, node_id, writing: Mutex::default(), current: Mutex::new(snapshot), health };
        Self { machine, applied, saved: Arc::new(saved) }
    }

    /// Encodes the present state. `&mut` keeps commands out meanwhile.
    pub(crate) async fn capture(&mut self) -> io::Result<RaftSnapshot> {
        let machine = self.machine.clone();
        let snapshot = spawn_blocking(move || machine.snapshot()).await?;
        Ok(RaftSnapshot { meta: self.applied.clone(), snapshot })
    }
}

impl RaftStateMachine<Types> for State {
    type SnapshotData = Bytes;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.applied.last_log_id, self.applied.last_membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        let entries: Vec<_> = entries.try_collect().await?;
        let (machine, health) = (self.machine.clone(), self.saved.health.clone());
        let mut applied = self.applied.clone();
        let apply_all = move || {
            for (entry, responder) in entries {
                let id = entry.log_id;
                let output = match entry.payload {
                    EntryPayload::Blank => None,
                    EntryPayload::Normal(command) => {
                        let position = Position { index: id.index, term: id.leader_id.term };
                        Some(machine.apply(position, &command.0).map_err(unsupported(&health, Some(id)))?)
                    }
                    EntryPayload::Membership(membership) => {
                        applied.last_membership = StoredMembership::new(Some(id), membership);
                        None
                    }
                };
                applied.last_log_id = Some(id);
                if let Some(responder) = responder {
                    responder.send(output);
                }
            }
            io::Result::Ok(applied)
        };
        self.applied = spawn_blocking(apply_all).await??;
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let start = Instant::now();
        let snapshot = self.capture().await.map_err(|error| error.to_string());
        Builder { snapshot, encoding: start.elapsed(), saved: self.saved.clone() }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, state: Bytes) -> io::Result<()> {
        let (machine, saved) = (self.machine.clone(), self.saved.clone());
        let snapshot = RaftSnapshot { meta: meta.clone(), snapshot: state };
        spawn_blocking(move || {
            // Decoded first, so that a snapshot which this version cannot read never replaces one that it can.
            machine
                .restore(&snapshot.snapshot)
                .map_err(unsupported(&saved.health, snapshot.meta.last_log_id))?;
            saved.save(snapshot)
        })
        .await??;
        self.applied = meta.clone();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<RaftSnapshot>> {
        Ok(self.saved.current.lock().clone())
    }
}

fn unsupported(health: &Health, at: Option<LogId>) -> impl FnOnce(MachineError) -> io::Error {
    move |error| {
        health.fail(Fatal::Unsupported { index: at.index().unwrap_or(0), problem: error.to_string() })
    }
}

/// An encoded state that is written to disk while commands are applied again.
pub(crate) struct Builder {
    snapshot: Result<RaftSnapshot, String>,
    encoding: Duration,
    saved: Arc<Saved>,
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = Bytes;

    async fn build_snapshot(&mut self) -> io::Result<RaftSnapshot> {
        let start = Instant::now();
        let snapshot = self.snapshot.clone().map_err(io::Error::other)?;
        let (saved, copy) = (self.saved.clone(), snapshot.clone());
        spawn_blocking(move || saved.save(copy)).await??;
        self.saved.health.snapshots.lock().record(self.encoding + start.elapsed());
        Ok(snapshot)
    }
}
