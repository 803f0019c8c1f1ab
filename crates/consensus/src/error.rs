//! The crate's errors.

use std::path::PathBuf;

use crate::status::Leader;

/// What to do about a data directory that cannot be used.
const REPLACE: &str = "if the other replicas have a quorum, move the data directory aside and start this replica \
                       again, and it rejoins; otherwise restore a backup with `bigfleet ctl snapshot restore`";

/// Why a replica did not start, or a restore did not happen.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The settings are invalid or contradict each other.
    #[error("{0}")]
    Config(String),
    /// The Raft address cannot be listened on.
    #[error("--raft-bind: {0}")]
    Listen(#[from] bigfleet_net::listen::Error),
    /// Another process uses the data directory.
    #[error("{} is in use by another process; stop that process or choose another --data-dir", dir.display())]
    Locked {
        /// The data directory.
        dir: PathBuf,
    },
    /// The data directory belongs to a replica of another name.
    #[error(
        "{} belongs to replica {stored:?}, not {given:?}; start with --id {stored:?} or choose another --data-dir",
        dir.display()
    )]
    OtherId {
        /// The data directory.
        dir: PathBuf,
        /// The name in the store.
        stored: String,
        /// The name in the settings.
        given: String,
    },
    /// A newer version wrote the file.
    #[error(
        "{} has format version {found}, and this version of BigFleet reads up to {supported}; \
         run the newer version again",
        path.display()
    )]
    NewerFormat {
        /// The file.
        path: PathBuf,
        /// Its format version.
        found: u32,
        /// The newest format version that this build reads.
        supported: u32,
    },
    /// A file is damaged or missing.
    #[error("{} is corrupt: {problem}. It was left unchanged; {REPLACE}", path.display())]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        problem: String,
    },
    /// A file cannot be read or written.
    #[error("cannot use {}: {source}; check the volume's permissions and free space", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// The replica failed while it started, for example on an unknown command in its log.
    #[error(transparent)]
    Fatal(#[from] Fatal),
}

/// Why a running replica stopped by itself. The process should exit with this message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fatal {
    /// A write or an fsync failed.
    #[error(
        "cannot write {}: {problem}; free space on the volume or repair it, then start this replica again",
        path.display()
    )]
    Storage {
        /// The file.
        path: PathBuf,
        /// The system's error.
        problem: String,
    },
    /// The state machine refused a committed command or the leader's snapshot.
    #[error("cannot apply log index {index}: {problem}; upgrade this replica to the version of the others")]
    Unsupported {
        /// The log index.
        index: u64,
        /// The state machine's message.
        problem: String,
    },
    /// The replica's peers have moved to another group, as they do after a restore.
    #[error(
        "this replica's data is from Raft cluster {ours}, which was replaced by cluster {theirs} of \
         replica {peer:?}; move the data directory aside and restart this replica so that it rejoins"
    )]
    Superseded {
        /// This replica's cluster id.
        ours: String,
        /// The peer's cluster id.
        theirs: String,
        /// The peer's name.
        peer: String,
    },
    /// Any other failure.
    #[error("Raft stopped: {0}; start this replica again")]
    Internal(String),
}

/// This replica does not lead.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not leader")]
pub struct NotLeader {
    /// Whom to ask instead, if known.
    pub leader: Option<Leader>,
}

/// Why a request to a running replica failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Ask another replica. A command that was in flight when leadership was lost may still commit.
    #[error(transparent)]
    NotLeader(#[from] NotLeader),
    /// The time limit passed. A command may still commit.
    #[error("not committed in time; it may still take effect, so repeat the same request")]
    Timeout,
    /// The request is invalid, and nothing reached the log.
    #[error("{0}")]
    Invalid(String),
    /// There is no such member.
    #[error("{0}")]
    NotFound(String),
    /// The name or address belongs to another replica or group.
    #[error("{0}")]
    Conflict(String),
    /// The change would leave the group without a quorum.
    #[error("{0}")]
    Unsafe(String),
    /// A peer did not answer, or this replica has stopped. Try again later.
    #[error("{0}")]
    Unavailable(String),
}
