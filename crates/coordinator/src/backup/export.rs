//! The export directory: one subdirectory for each backup, and a `latest` link to the newest.

use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::num::NonZeroUsize;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::error::Error;
use super::files::{self, LATEST, META};
use super::meta::Meta;
use super::verified::Backup;

/// The prefix of what is still being written.
const PARTIAL: &str = ".partial-";
const DIRECTORY_MODE: u32 = 0o700;

/// The settings of the leader's periodic export.
#[derive(Debug, Clone)]
pub struct Export {
    /// Created if it is missing. Replicas may share it.
    pub dir: PathBuf,
    /// The time between exports; above zero.
    pub interval: Duration,
    /// How many exports of this Raft group stay.
    pub keep: NonZeroUsize,
}

impl Export {
    /// Returns the new export, or `None` when the state is empty or `latest` already holds it.
    pub(crate) fn write(&self, backup: &Backup) -> Result<Option<PathBuf>, Error> {
        let meta = backup.meta();
        let is_same = |other: &Meta| (&other.cluster_id, &other.sha256) == (&meta.cluster_id, &meta.sha256);
        // Reading verifies the export, so a damaged one is replaced although nothing has changed.
        if backup.is_empty()
            || Backup::read(&self.dir.join(LATEST)).is_ok_and(|latest| is_same(latest.meta()))
        {
            return Ok(None);
        }
        let created = jiff::Timestamp::from_nanosecond(meta.created_unix_ns.into()).unwrap_or_default();
        let name = format!("{}-{}-{}", created.strftime("%Y%m%d-%H%M%S"), meta.index, meta.leader_epoch);
        let path = self.dir.join(&name);
        self.add(backup, &path).map_err(Error::io("write", &path))?;
        // A file system without links still gets pruned.
        let linked = self.link(&name).map_err(Error::io("write", &self.dir.join(LATEST)));
        self.prune(meta, &path).map_err(Error::io("prune", &self.dir))?;
        linked.map(|()| Some(path))
    }

    fn add(&self, backup: &Backup, path: &Path) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(DIRECTORY_MODE).create(&self.dir)?;
        let permissions = Permissions::from_mode(DIRECTORY_MODE);
        let partial =
            tempfile::Builder::new().prefix(PARTIAL).permissions(permissions).tempdir_in(&self.dir)?;
        backup.files.write_into(partial.path())?;
        // Two groups can reach the same index and epoch in the same second. The next attempt has another name.
        if Backup::read(path).is_ok_and(|other| other.meta().cluster_id != backup.meta().cluster_id) {
            return Err(io::Error::other(
                "an export of another Raft group already has this name and was not overwritten",
            ));
        }
        if path.exists() {
            fs::remove_dir_all(path)?;
        }
        fs::rename(partial.path(), path)?;
        files::sync_directory(&self.dir)
    }

    fn link(&self, name: &str) -> io::Result<()> {
        let link = tempfile::Builder::new().prefix(PARTIAL).make_in(&self.dir, |path| symlink(name, path))?;
        link.persist(self.dir.join(LATEST))?;
        files::sync_directory(&self.dir)
    }

    /// Deletes only this group's exports: a new group formed after the loss of all disks must not delete the
    /// backups of the lost one.
    fn prune(&self, current: &Meta, newest: &Path) -> io::Result<()> {
        let mut older = Vec::new();
        for entry in fs::read_dir(&self.dir)? {
            let entry = entry?;
            let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
            if name.starts_with(PARTIAL) {
                // Left by a crash. It also removes a link.
                fs::remove_dir_all(path)?;
            } else if path != newest
                && let Ok(json) = files::read_file(&path.join(META))
                && let Ok(Some(meta)) = Meta::parse(&json)
                && meta.cluster_id == current.cluster_id
                && has_export_name(&name, &meta)
            {
                older.push((meta.index, path));
            }
        }
        // By log index, because the clocks of replicas may differ.
        older.sort();
        older.iter().rev().skip(self.keep.get() - 1).try_for_each(|(_, path)| fs::remove_dir_all(path))
    }
}

/// False for `latest`, and for an export that somebody renamed in order to keep it.
fn has_export_name(name: &str, meta: &Meta) -> bool {
    let time = name.strip_suffix(&format!("-{}-{}", meta.index, meta.leader_epoch));
    time.is_some_and(|time| time.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-'))
}
