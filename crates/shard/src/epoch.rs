//! The shard's fencing epoch, which is higher than that of every earlier process of this shard.
//!
//! `<data-dir>/epoch` holds the last epoch in decimal. A new process takes the larger of that plus one and
//! the Unix time in milliseconds, so a shard that lost its directory still supersedes its predecessors.
//! `<data-dir>/lock` is locked while the [`Epoch`] exists.

use std::fs::{DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, Read};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use bigfleet_types::UnixNanos;

use crate::durable_file;

/// Enough for any decimal `i64` with surrounding whitespace.
const MAX_FILE_BYTES: u64 = 64;
/// How much of a bad file a message shows.
const SHOWN_BYTES: usize = 32;

/// Why no epoch could be taken. The files are unchanged.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The data directory cannot be created or written.
    #[error(
        "cannot write {}: {source}; the shard does not start without a writable --data-dir, where it \
         stores its fencing epoch",
        path.display()
    )]
    Unwritable {
        /// The path that could not be written.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// Another process holds the directory.
    #[error(
        "another process uses the data directory {}; stop it, or give this shard a --data-dir and an --id of its own",
        dir.display()
    )]
    Locked {
        /// The directory.
        dir: PathBuf,
    },
    /// The epoch file exists but cannot be read.
    #[error(
        "cannot read the epoch file {}: {source}; the shard does not start, because guessing could revive a \
         superseded process; make the file readable",
        path.display()
    )]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The epoch file does not contain a valid epoch.
    #[error(
        "the epoch file {} holds {held}, which is {problem}; the shard does not start, because guessing could revive \
         a superseded process; restore the file, or delete it once no other process of this shard runs: the next \
         epoch is then taken from the clock",
        path.display()
    )]
    Garbage {
        /// The file.
        path: PathBuf,
        /// The beginning of its content, escaped.
        held: String,
        /// What is wrong with the content.
        problem: &'static str,
    },
}

/// The epoch file no longer holds what this process wrote.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the epoch file {} holds {found} instead of this process's epoch {ours}: another process of this shard runs; \
     this one stops",
    path.display()
)]
pub struct Superseded {
    /// The file.
    pub path: PathBuf,
    /// What it holds.
    pub found: i64,
    /// What this process wrote.
    pub ours: i64,
}

/// An epoch taken by this process, with the lock of its data directory.
#[derive(Debug)]
pub struct Epoch {
    value: i64,
    path: PathBuf,
    lock: File,
}

impl Epoch {
    /// Locks `dir`, creating it with mode 0755 if needed, takes the next epoch and writes it durably.
    ///
    /// # Errors
    /// Every variant of [`Error`].
    pub fn take(dir: &Path, now: UnixNanos) -> Result<Self, Error> {
        Self::take_at_least(dir, now, 0)
    }

    pub(crate) fn take_at_least(dir: &Path, now: UnixNanos, lowest: i64) -> Result<Self, Error> {
        DirBuilder::new()
            .recursive(true)
            .mode(0o755)
            .create(dir)
            .map_err(|source| Error::Unwritable { path: dir.to_owned(), source })?;
        let lock = lock(dir)?;
        let path = dir.join("epoch");
        let lowest = lowest.max(now.0 / 1_000_000);
        let value = match read(&path)? {
            None => lowest.max(1),
            Some(i64::MAX) => {
                let problem = "the last possible epoch";
                return Err(Error::Garbage { path, held: i64::MAX.to_string(), problem });
            }
            Some(previous) => lowest.max(previous + 1),
        };
        durable_file::replace(&path, format!("{value}\n").as_bytes())
            .map_err(|source| Error::Unwritable { path: path.clone(), source })?;
        Ok(Self { value, path, lock })
    }

    /// The epoch, above every one that this directory has seen; at least 1.
    #[must_use]
    pub fn value(&self) -> i64 {
        self.value
    }

    /// Checks that the file still holds this epoch. Blocks on the disk. An unreadable file is no evidence of
    /// a successor, so its error is returned as `Ok(Some(_))`.
    ///
    /// # Errors
    /// The file holds another epoch.
    pub fn check(&self) -> Result<Option<Error>, Superseded> {
        match read(&self.path) {
            Ok(Some(found)) if found != self.value => {
                Err(Superseded { path: self.path.clone(), found, ours: self.value })
            }
            Ok(Some(_)) => Ok(None),
            Ok(None) => {
                let source = io::Error::new(io::ErrorKind::NotFound, "the file is gone");
                Ok(Some(Error::Unreadable { path: self.path.clone(), source }))
            }
            Err(error) => Ok(Some(error)),
        }
    }
}

impl Drop for Epoch {
    fn drop(&mut self) {
        // Closing is not enough: a child process between fork and exec shares the descriptor.
        let _ = self.lock.unlock();
    }
}

/// The last epoch that was taken in a data directory, if any.
///
/// # Errors
/// The epoch file cannot be read or is invalid.
pub fn stored(data_dir: &Path) -> Result<Option<i64>, Error> {
    read(&data_dir.join("epoch"))
}

fn lock(dir: &Path) -> Result<File, Error> {
    let path = dir.join("lock");
    let unwritable = |source| Error::Unwritable { path: path.clone(), source };
    let file = OpenOptions::new()
        .create(true)
        .truncate(false)
        .write(true)
        .mode(0o600)
        .open(&path)
        .map_err(unwritable)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(Error::Locked { dir: dir.to_owned() }),
        Err(TryLockError::Error(source)) => Err(unwritable(source)),
    }
}

/// What the file holds; `None` when there is none.
fn read(path: &Path) -> Result<Option<i64>, Error> {
    let mut bytes = Vec::new();
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened.and_then(|file| file.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)),
    }
    .map_err(|source| Error::Unreadable { path: path.to_owned(), source })?;
    parse(&bytes).map(Some).map_err(|problem| Error::Garbage {
        path: path.to_owned(),
        held: shown(&bytes),
        problem,
    })
}

fn parse(bytes: &[u8]) -> Result<i64, &'static str> {
    const NOT_A_NUMBER: &str = "not a decimal number";
    let text = std::str::from_utf8(bytes).map_err(|_| NOT_A_NUMBER)?.trim();
    if text.is_empty() {
        return Err("empty");
    }
    let digits = text.trim_prefix('-');
    if !digits.bytes().all(|b| b.is_ascii_digit()) || digits.is_empty() {
        return Err(NOT_A_NUMBER);
    }
    if digits.len() < text.len() {
        return Err("negative");
    }
    text.parse().map_err(|_| "above the largest epoch")
}

fn shown(bytes: &[u8]) -> String {
    let head = &bytes[..bytes.len().min(SHOWN_BYTES)];
    let more = if bytes.len() > SHOWN_BYTES { " and more" } else { "" };
    format!("\"{}\"{more}", head.escape_ascii())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_descriptor_inherited_by_a_child_process_does_not_keep_the_directory_locked() {
        let dir = tempfile::tempdir().unwrap();
        let epoch = Epoch::take(dir.path(), UnixNanos(0)).unwrap();
        let _inherited = epoch.lock.try_clone().unwrap();
        drop(epoch);
        Epoch::take(dir.path(), UnixNanos(0)).unwrap();
    }
}
