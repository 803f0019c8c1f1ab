//! The two files of a backup, as a tar archive or as a directory. Nothing here interprets them.

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use bytes::Bytes;

use super::error::Error;

pub(super) const META: &str = "meta.json";
const STATE: &str = "state";
/// The link to the newest export.
pub(super) const LATEST: &str = "latest";

/// Above the size of a state at all its limits. It keeps a wrong file from filling the memory.
const MAX_FILE_BYTES: usize = 1 << 30;
const FILE_MODE: u32 = 0o600;

#[derive(Debug)]
pub(super) struct Files {
    pub(super) meta_json: Bytes,
    pub(super) state: Bytes,
}

impl Files {
    /// Reads an archive, a directory with the two files, or the `latest` of an export directory.
    pub(super) fn read(path: &Path) -> Result<Self, Error> {
        let exists = |path: &Path| path.try_exists().map_err(Error::io("read", path));
        if exists(path)? && !path.is_dir() {
            let (file, _) = bigfleet_input::open(path).map_err(Error::io("read", path))?;
            return Self::from_archive(BufReader::new(file)).map_err(|error| match error.raw_os_error() {
                Some(_) => Error::io("read", path)(error),
                None => Error::corrupt(format!(
                    "{} is not a complete tar archive of {META} and {STATE}",
                    path.display()
                )),
            });
        }
        for dir in [path, &path.join(LATEST)] {
            if exists(&dir.join(META))? {
                // The link is resolved once, so that both files are of one export.
                let dir = dir.canonicalize().map_err(Error::io("read", dir))?;
                return Ok(Self {
                    meta_json: read_file(&dir.join(META))?,
                    state: read_file(&dir.join(STATE))?,
                });
            }
        }
        Err(Error::Missing(path.to_owned()))
    }

    fn from_archive(reader: impl Read) -> io::Result<Self> {
        let (mut meta_json, mut state) = (None, None);
        for entry in tar::Archive::new(reader).entries()? {
            let entry = entry?;
            let slot = match entry.path()?.file_name() {
                Some(name) if name == META => &mut meta_json,
                Some(name) if name == STATE => &mut state,
                _ => continue,
            };
            if entry.size() > MAX_FILE_BYTES as u64 || slot.replace(read_bounded(entry)?).is_some() {
                return Err(io::ErrorKind::InvalidData.into());
            }
        }
        let (meta_json, state) = meta_json.zip(state).ok_or(io::ErrorKind::InvalidData)?;
        Ok(Self { meta_json, state })
    }

    fn entries(&self) -> [(&'static str, &[u8]); 2] {
        [(META, &self.meta_json), (STATE, &self.state)]
    }

    /// Replaces `path` atomically. `modified` is the entries' time, in Unix seconds.
    pub(super) fn write_archive(&self, path: &Path, modified: u64) -> io::Result<()> {
        let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let mut archive = tar::Builder::new(tempfile::NamedTempFile::new_in(dir)?);
        for (name, content) in self.entries() {
            let mut header = tar::Header::new_ustar();
            header.set_size(content.len() as u64);
            header.set_mode(FILE_MODE);
            header.set_uid(0);
            header.set_gid(0);
            header.set_mtime(modified);
            archive.append_data(&mut header, name, content)?;
        }
        let file = archive.into_inner()?;
        file.as_file().sync_all()?;
        file.persist(path)?;
        sync_directory(dir)
    }

    /// Writes both files into an empty directory, durably.
    pub(super) fn write_into(&self, dir: &Path) -> io::Result<()> {
        for (name, content) in self.entries() {
            let mut file =
                File::options().write(true).create_new(true).mode(FILE_MODE).open(dir.join(name))?;
            file.write_all(content)?;
            file.sync_all()?;
        }
        sync_directory(dir)
    }
}

pub(super) fn read_file(path: &Path) -> Result<Bytes, Error> {
    let limits = bigfleet_input::Limits::of_bytes(MAX_FILE_BYTES);
    bigfleet_input::read_bytes(path, limits).map(Bytes::from).map_err(Error::io("read", path))
}

fn read_bounded(reader: impl Read) -> io::Result<Bytes> {
    let mut content = Vec::new();
    reader.take(MAX_FILE_BYTES as u64).read_to_end(&mut content)?;
    Ok(content.into())
}

pub(super) fn sync_directory(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

/// Whether `dir` is missing, or holds no more than a new file system does.
pub(super) fn is_unused(dir: &Path) -> io::Result<bool> {
    match fs::read_dir(dir) {
        Ok(mut entries) => {
            Ok(entries.all(|entry| entry.is_ok_and(|entry| entry.file_name() == "lost+found")))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(error) => Err(error),
    }
}
