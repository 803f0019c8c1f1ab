//! Why a backup cannot be read, written or restored.

use std::io;
use std::path::{Path, PathBuf};

use bigfleet_consensus::StartError;

/// Why a backup cannot be read, written or restored. The message names the remedy.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// There is no backup at the path.
    #[error(
        "there is no backup at {}; name a file of `bigfleet ctl snapshot save`, a directory with meta.json and \
         state, or an export directory with a `latest` link",
        .0.display()
    )]
    Missing(PathBuf),
    /// A file cannot be read or written.
    #[error("cannot {action} {}: {source}; check the path, its permissions and the free space", path.display())]
    Io {
        /// What was attempted, as a verb.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The backup is damaged, or is not a backup.
    #[error("the backup is unusable: {0}; use another copy or an earlier backup")]
    Corrupt(String),
    /// A newer version wrote the backup.
    #[error(
        "the backup has format version {found}, and this version of BigFleet reads up to {supported}; \
         use the version that wrote it"
    )]
    NewerFormat {
        /// The backup's format version.
        found: u32,
        /// The newest that this build reads.
        supported: u32,
    },
    /// The directory to restore into holds files.
    #[error("{} is not empty; choose an empty directory, or add --force to move its Raft files aside", .0.display())]
    NotEmpty(PathBuf),
    /// The data directory cannot be rebuilt.
    #[error(transparent)]
    Store(#[from] StartError),
}

impl Error {
    /// Whether there was no backup at the given path.
    #[must_use]
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Missing(_))
    }

    /// Whether the data directory is in use or holds files.
    #[must_use]
    pub fn is_conflict(&self) -> bool {
        matches!(self, Self::NotEmpty(_) | Self::Store(StartError::Locked { .. }))
    }

    pub(super) fn io(action: &'static str, path: &Path) -> impl Fn(io::Error) -> Self {
        move |source| Self::Io { action, path: path.to_owned(), source }
    }

    /// `problem` may quote the backup's bytes, so control characters are replaced.
    pub(super) fn corrupt(problem: impl AsRef<str>) -> Self {
        let printable =
            problem.as_ref().chars().map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c });
        Self::Corrupt(printable.take(500).collect())
    }
}
