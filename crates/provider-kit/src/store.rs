//! Durable storage of a provider's table.

mod disk;
mod file;
mod frame;
mod memory;

use std::path::PathBuf;

use crate::table::Change;

pub use disk::Disk;
pub use file::{FileStore, Fsyncs, Recovered};
pub use memory::MemStore;

/// Why a store cannot be opened or written.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Another process uses the directory.
    #[error(
        "data directory {path} is in use by another process; stop it first, or give this one a directory of its own"
    )]
    Locked {
        /// The directory.
        path: PathBuf,
    },
    /// A file-system operation failed.
    #[error("cannot {what} {path}: {source}")]
    Io {
        /// The operation that failed.
        what: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// The file is corrupt before its last frame.
    #[error(
        "{path} is damaged at byte {offset} ({problem}), and valid records follow; nothing was changed. Restore the file from a backup, or move it away to start with an empty state: machines are then read from the back end again, but cluster bindings, fencing marks and operation ids are lost"
    )]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// The byte offset at which the corruption begins.
        offset: u64,
        /// What is wrong there.
        problem: String,
    },
    /// The file has an unknown format or version.
    #[error(
        "{path} is not a provider state file that this version can read ({problem}); nothing was changed. Check the directory, or run the version that wrote the file"
    )]
    Foreign {
        /// The file.
        path: PathBuf,
        /// A description of the file's first bytes.
        problem: String,
    },
    /// The store is read-only, because an earlier failure left its contents uncertain.
    #[error(
        "the state store is read-only after an earlier failure ({reason}); fix the cause and restart the provider"
    )]
    Broken {
        /// The earlier failure.
        reason: String,
    },
}

/// Durable storage for a provider's state. Only one thread uses it at a time.
pub trait Store: Send + 'static {
    /// Returns all stored changes, oldest first. Called once, before any other method.
    ///
    /// # Errors
    /// The stored state cannot be trusted. The provider does not start.
    fn load(&mut self) -> Result<Vec<Change>, Error>;

    /// Stores `changes` atomically. After a success, they must survive a crash of the operating system.
    ///
    /// # Errors
    /// The changes could not be stored. The caller discards them.
    fn append(&mut self, changes: &[Change]) -> Result<(), Error>;

    /// Returns the reason if the store has failed permanently, or `None` if it may still accept changes.
    fn broken(&self) -> Option<&str> {
        None
    }

    /// Whether the store should be compacted now.
    fn wants_compaction(&self) -> bool {
        false
    }

    /// Replaces the stored changes with `snapshot`, which is equivalent but shorter.
    ///
    /// # Errors
    /// Compaction failed. The stored state is unchanged.
    fn compact(&mut self, snapshot: &mut dyn Iterator<Item = Change>) -> Result<(), Error> {
        let _ = snapshot;
        Ok(())
    }
}
