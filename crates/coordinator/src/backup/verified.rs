//! A backup whose checksum matches and whose state loads.

use std::path::{Path, PathBuf};

use bigfleet_consensus::{ClusterId, Snapshot};
use bigfleet_net::clock::SystemClock;
use bigfleet_types::{Clock as _, UnixNanos};
use bytes::Bytes;

use super::error::Error;
use super::files::{self, Files};
use super::go;
use super::meta::{FORMAT_VERSION, Member, Meta, sha256};
use crate::machine::Machine;
use crate::state::{Counts, State};

/// A verified backup, in memory.
#[derive(Debug)]
pub struct Backup {
    pub(super) files: Files,
    meta: Meta,
    cluster_id: ClusterId,
    state: State,
}

impl Backup {
    /// Reads and verifies a tar archive, one export, or the `latest` of an export directory. Backups of the Go
    /// implementation are accepted too.
    ///
    /// # Errors
    /// When there is no backup, or it is unreadable, damaged or of a newer format.
    pub fn read(path: &Path) -> Result<Self, Error> {
        Self::verify(Files::read(path)?)
    }

    /// Verifies what the `SnapshotSave` call streamed.
    ///
    /// # Errors
    /// When it is incomplete, damaged or of a newer format.
    pub fn from_parts(meta_json: &[u8], state: Vec<u8>) -> Result<Self, Error> {
        Self::verify(Files { meta_json: Bytes::copy_from_slice(meta_json), state: state.into() })
    }

    /// Takes a backup from the data directory of a stopped replica. It needs no quorum, and has every entry of that
    /// replica's log, committed or not.
    ///
    /// # Errors
    /// When the replica is running, or the directory holds no data of a group or is damaged.
    pub fn from_data_dir(data_dir: &Path) -> Result<Self, Error> {
        Self::of_snapshot(bigfleet_consensus::salvage::<Machine>(data_dir)?, SystemClock::start().now())
    }

    fn verify(files: Files) -> Result<Self, Error> {
        let (meta, state) = match Meta::parse(&files.meta_json)? {
            Some(meta) => {
                meta.check(&files.state)?;
                (meta, load(&files.state)?)
            }
            None => go::import(&files)?,
        };
        let cluster_id = meta.cluster_id.parse().map_err(Error::corrupt)?;
        Ok(Self { files, meta, cluster_id, state })
    }

    /// Loads the snapshot's state, so that a backup which could not be restored is never handed out.
    pub(crate) fn of_snapshot(snapshot: Snapshot, now: UnixNanos) -> Result<Self, Error> {
        let state = load(&snapshot.state)?;
        let members = snapshot.members.into_iter().map(|member| Member {
            id: member.node_id,
            name: member.name,
            raft_addr: member.raft_addr,
            grpc_addr: member.grpc_addr,
        });
        let meta = Meta {
            format_version: FORMAT_VERSION,
            cluster_id: snapshot.cluster_id.to_string(),
            index: snapshot.index,
            raft_term: snapshot.term,
            leader_epoch: state.epoch(),
            created_unix_ns: now.0,
            size: snapshot.state.len() as u64,
            sha256: sha256(&snapshot.state),
            feature_level: state.feature_level(),
            members: members.collect(),
        };
        let meta_json =
            serde_json::to_vec_pretty(&meta).map_err(|error| Error::corrupt(error.to_string()))?;
        let files = Files { meta_json: meta_json.into(), state: snapshot.state };
        Ok(Self { files, meta, cluster_id: snapshot.cluster_id, state })
    }

    /// What `meta.json` says.
    #[must_use]
    pub fn meta(&self) -> &Meta {
        &self.meta
    }

    /// The size of the state.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.state.counts()
    }

    /// Whether nothing but the leader epoch has been written.
    pub(super) fn is_empty(&self) -> bool {
        self.counts().shards == 0 && self.state.providers().next().is_none()
    }

    /// The content of `meta.json` and of `state`.
    pub(crate) fn into_parts(self) -> (Bytes, Bytes) {
        (self.files.meta_json, self.files.state)
    }

    /// Writes a tar archive that only its owner can read. `path` is replaced atomically.
    ///
    /// # Errors
    /// When the archive cannot be written. A file that was at `path` is then unchanged.
    pub fn save(&self, path: &Path) -> Result<(), Error> {
        let created = UnixNanos(self.meta.created_unix_ns).since(UnixNanos(0));
        self.files.write_archive(path, created.as_secs()).map_err(Error::io("write", path))
    }

    /// Rebuilds the data directory of a stopped replica, which becomes the only voter of the group. Assignments are
    /// on hold until `AcceptAssignments`. Returns where the directory's earlier Raft files went, if it had any.
    ///
    /// # Errors
    /// When the directory is in use, is not empty and `force` is false, or cannot be written.
    pub fn restore(
        &self,
        data_dir: &Path,
        node_id: &str,
        raft_advertise: &str,
        force: bool,
    ) -> Result<Option<PathBuf>, Error> {
        if !force && !files::is_unused(data_dir).map_err(Error::io("read", data_dir))? {
            return Err(Error::NotEmpty(data_dir.to_owned()));
        }
        let mut state = self.state.clone();
        // This raises the epoch to the Unix time in microseconds, which is also above any Raft term of a Go group.
        state.restore(SystemClock::start().now());
        let snapshot = Snapshot {
            cluster_id: self.cluster_id,
            index: self.meta.index,
            term: self.meta.raft_term,
            members: Vec::new(),
            state: state.snapshot().into(),
        };
        Ok(bigfleet_consensus::restore::<Machine>(data_dir, node_id, raft_advertise, &snapshot)?)
    }
}

fn load(state: &[u8]) -> Result<State, Error> {
    State::load(state).map_err(|error| Error::corrupt(error.to_string()))
}
