//! The file-system operations that the store uses, as a trait so that tests can fail each of them.

use std::fmt;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use super::Error;

const LOCK: &str = "LOCK";

/// The files of one directory. Contents are durable after [`Disk::sync`], and names after [`Disk::sync_names`].
pub trait Disk: Send + fmt::Debug {
    /// Reads a whole file. Returns `None` if it does not exist.
    ///
    /// # Errors
    /// The operating system's error, as in all methods of this trait.
    fn read(&mut self, name: &str) -> io::Result<Option<Vec<u8>>>;
    /// Creates or overwrites a file with `bytes`.
    ///
    /// # Errors
    /// After an error, the file may be partly written.
    fn write(&mut self, name: &str, bytes: &[u8]) -> io::Result<()>;
    /// Appends `bytes` to a file.
    ///
    /// # Errors
    /// After an error, some of the bytes may have been appended.
    fn append(&mut self, name: &str, bytes: &[u8]) -> io::Result<()>;
    /// Truncates a file to `len` bytes.
    ///
    /// # Errors
    /// After an error, the length is unchanged.
    fn cut(&mut self, name: &str, len: u64) -> io::Result<()>;
    /// Makes a file's contents durable.
    ///
    /// # Errors
    /// After an error, it is unknown which bytes are durable, even if a retry succeeds.
    fn sync(&mut self, name: &str) -> io::Result<()>;
    /// Renames a file atomically, replacing any file named `to`.
    ///
    /// # Errors
    /// After an error, it is unknown whether the rename happened.
    fn rename(&mut self, from: &str, to: &str) -> io::Result<()>;
    /// Removes a file. A missing file is not an error.
    ///
    /// # Errors
    /// After an error, the file may still exist.
    fn remove(&mut self, name: &str) -> io::Result<()>;
    /// Makes the directory entries durable.
    ///
    /// # Errors
    /// After an error, it is unknown which entries are durable.
    fn sync_names(&mut self) -> io::Result<()>;
}

/// A real directory, locked until this value is dropped.
#[derive(Debug)]
pub(super) struct Folder {
    dir: PathBuf,
    /// The file that was written last, kept open.
    open: Option<(String, File)>,
    lock: File,
}

impl Folder {
    /// Creates the directory if it is missing, and locks it.
    pub(super) fn lock(dir: &Path) -> Result<Self, Error> {
        let io = |what: &'static str, path: &Path| {
            let path = path.to_owned();
            move |source| Error::Io { what, path, source }
        };
        if !dir.is_dir() {
            fs::create_dir_all(dir).map_err(io("create", dir))?;
            // A new directory survives a crash only once its parent has been synced.
            let parent =
                dir.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
            File::open(parent).and_then(|parent| parent.sync_all()).map_err(io("sync", parent))?;
        }
        let path = dir.join(LOCK);
        let mut options = OpenOptions::new();
        let lock = options.create(true).truncate(false).write(true).open(&path).map_err(io("open", &path))?;
        match lock.try_lock() {
            Ok(()) => Ok(Self { dir: dir.to_owned(), open: None, lock }),
            Err(TryLockError::WouldBlock) => Err(Error::Locked { path: dir.to_owned() }),
            Err(TryLockError::Error(source)) => Err(Error::Io { what: "lock", path, source }),
        }
    }

    /// Returns the file, opened for appending.
    fn file(&mut self, name: &str) -> io::Result<&mut File> {
        let open = match self.open.take() {
            Some((kept, file)) if kept == name => (kept, file),
            _ => (name.to_owned(), OpenOptions::new().append(true).open(self.dir.join(name))?),
        };
        Ok(&mut self.open.insert(open).1)
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        // Closing is not enough: a child process between fork and exec shares the descriptor.
        let _ = self.lock.unlock();
    }
}

impl Disk for Folder {
    fn read(&mut self, name: &str) -> io::Result<Option<Vec<u8>>> {
        match fs::read(self.dir.join(name)) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn write(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.open = None;
        // Readable by the owner only, because `shard_metadata` is private.
        let mut options = OpenOptions::new();
        let mut file =
            options.create(true).write(true).truncate(true).mode(0o600).open(self.dir.join(name))?;
        file.write_all(bytes)
    }

    fn append(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.file(name)?.write_all(bytes)
    }

    fn cut(&mut self, name: &str, len: u64) -> io::Result<()> {
        self.file(name)?.set_len(len)
    }

    fn sync(&mut self, name: &str) -> io::Result<()> {
        self.file(name)?.sync_data()
    }

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        // The cached handle would follow the file, not its name.
        self.open = None;
        fs::rename(self.dir.join(from), self.dir.join(to))
    }

    fn remove(&mut self, name: &str) -> io::Result<()> {
        self.open = None;
        match fs::remove_file(self.dir.join(name)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    fn sync_names(&mut self) -> io::Result<()> {
        File::open(&self.dir)?.sync_all()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_descriptor_inherited_by_a_child_process_does_not_keep_the_directory_locked() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Folder::lock(dir.path()).unwrap();
        let _inherited = folder.lock.try_clone().unwrap();
        drop(folder);
        Folder::lock(dir.path()).unwrap();
    }
}
