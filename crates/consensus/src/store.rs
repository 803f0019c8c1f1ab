//! The data directory: `lock`, `raft.redb` (log, vote and identity) and `snapshot`.

pub(crate) mod database;
pub(crate) mod files;
pub(crate) mod log;
pub(crate) mod snapshot_file;
pub(crate) mod state;
#[cfg(test)]
mod tests;
mod writer;

use std::path::Path;
use std::sync::Arc;

use openraft::LogIdOptionExt as _;

use crate::error::{Fatal, StartError};
use crate::health::Health;
use crate::wire::RaftSnapshot;
use database::Contents;
use files::{DATABASE, SNAPSHOT, corrupt, io_error};
use log::Log;
use state::{AnyMachine, State};

/// An opened data directory, locked until [`Log::close`].
pub(crate) struct Store {
    pub(crate) node_id: u64,
    pub(crate) log: Log,
    pub(crate) state: State,
}

/// A node id for a new store. It is random, so that a replica which lost its disk is a stranger to its group and
/// cannot vote a second time in a term.
pub(crate) fn random_id() -> Result<u64, Fatal> {
    bigfleet_net::ids::random_u64().map_err(|error| Fatal::Internal(error.to_string()))
}

/// The snapshot from which the log of `contents` continues; `None` if there is none and the log is whole.
pub(crate) fn read_snapshot(dir: &Path, contents: &Contents) -> Result<Option<RaftSnapshot>, StartError> {
    let path = dir.join(SNAPSHOT);
    let snapshot = snapshot_file::read(&path, contents.node_id)?;
    let covered = snapshot.as_ref().and_then(|snapshot| snapshot.meta.last_log_id);
    if covered.index() < contents.purged.index() {
        let first = contents.purged.next_index();
        return Err(corrupt(&path, format!("it is missing or too old for a log from index {first}")));
    }
    Ok(snapshot)
}

impl Store {
    /// Checks everything before it writes anything, and loads the snapshot into `machine`. Blocks.
    pub(crate) fn open(
        dir: &Path,
        name: &str,
        machine: Arc<dyn AnyMachine>,
        health: &Arc<Health>,
    ) -> Result<Self, StartError> {
        let lock = files::lock(dir)?;
        let (database_path, snapshot_path) = (dir.join(DATABASE), dir.join(SNAPSHOT));
        let exists = |path: &Path| path.try_exists().map_err(io_error(path));
        if !exists(&database_path)? {
            if exists(&snapshot_path)? {
                return Err(corrupt(&database_path, "it is missing, although there is a snapshot"));
            }
            database::create(&database_path, &Contents::new(random_id()?, name))?;
        }
        let contents = database::read(&database_path)?;
        if contents.name != name {
            let (stored, given) = (contents.name, name.to_owned());
            return Err(StartError::OtherId { dir: dir.to_owned(), stored, given });
        }
        let node_id = contents.node_id;
        let snapshot = read_snapshot(dir, &contents)?;
        if let Some(snapshot) = &snapshot {
            // The checksum matched, so the likely cause is a state of a newer version.
            machine.restore(&snapshot.snapshot).map_err(|error| Fatal::Unsupported {
                index: snapshot.meta.last_log_id.index().unwrap_or(0),
                problem: format!("{}: {error}", snapshot_path.display()),
            })?;
        }
        let log = Log::open(&database_path, contents, lock, health.clone())?;
        let state = State::new(machine, snapshot_path, node_id, snapshot, health.clone());
        Ok(Self { node_id, log, state })
    }
}
