//! File names, the directory's lock, and writes that survive a crash.

use std::fs::{DirBuilder, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;

use crate::error::StartError;

pub(crate) const DATABASE: &str = "raft.redb";
pub(crate) const SNAPSHOT: &str = "snapshot";
const LOCK: &str = "lock";

/// The format version of both files.
pub(crate) const FORMAT: u32 = 1;

pub(crate) fn io_error(path: &Path) -> impl Fn(io::Error) -> StartError {
    move |source| StartError::Io { path: path.to_owned(), source }
}

pub(crate) fn corrupt(path: &Path, problem: impl ToString) -> StartError {
    StartError::Corrupt { path: path.to_owned(), problem: problem.to_string() }
}

pub(crate) fn check_format(path: &Path, found: u32) -> Result<(), StartError> {
    if found > FORMAT {
        return Err(StartError::NewerFormat { path: path.to_owned(), found, supported: FORMAT });
    }
    Ok(())
}

/// Creates `dir` and its parents, for the owner only.
pub(crate) fn create_dir(dir: &Path) -> Result<(), StartError> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(io_error(dir))
}

/// Creates or empties a file, for the owner only.
pub(crate) fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)
}

/// The exclusive lock on a data directory.
pub(crate) struct DirLock(File);

impl Drop for DirLock {
    fn drop(&mut self) {
        // Closing is not enough: a child process between fork and exec shares the descriptor.
        let _ = self.0.unlock();
    }
}

/// Creates `dir` if it is missing, and locks it.
pub(crate) fn lock(dir: &Path) -> Result<DirLock, StartError> {
    create_dir(dir)?;
    let path = dir.join(LOCK);
    let file = create(&path).map_err(io_error(&path))?;
    match file.try_lock() {
        Ok(()) => Ok(DirLock(file)),
        Err(TryLockError::WouldBlock) => Err(StartError::Locked { dir: dir.to_owned() }),
        Err(TryLockError::Error(source)) => Err(io_error(&path)(source)),
    }
}

/// Renames a file and makes its new name durable.
pub(crate) fn rename(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::rename(from, to)?;
    File::open(to.parent().unwrap_or(Path::new(".")))?.sync_all()
}
