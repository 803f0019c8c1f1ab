//! What a shard needs from the election between its active process and a standby.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use std::{fmt, fs, io};

use bigfleet_net::tls::keys::Keys;

use crate::durable_file;

pub(crate) const ASSIGNMENTS: &str = "assignments.json";
pub(crate) const EXTENSION: &str = "assignments-extension.json";
pub(crate) const GROUP: &str = "coordinator-group";
pub(crate) const PAUSE: &str = "PAUSE";

/// A summary of the cost history.
pub(crate) const COST_SUMMARY: &str = "cost-history-summary.json";

/// The files that give way to others if the state is too large, in that order.
pub const DISPENSABLE: [&str; 2] = [COST_SUMMARY, Keys::FILE];

/// The default of [`crate::control::Config::reconnect_wait`] for a shard with an election.
pub(crate) const RECONNECT_WAIT: Duration = Duration::from_secs(10);

/// The files of the data directory that a standby needs.
pub const FILES: [&str; 5] = [Keys::FILE, EXTENSION, GROUP, PAUSE, ASSIGNMENTS];

/// An election that this process has won.
pub trait Election: fmt::Debug + Send + Sync {
    /// Whether no other process can have taken over. It is asked before every provider call that changes a machine.
    fn is_leader(&self) -> bool;

    /// Makes one of [`FILES`], or [`COST_SUMMARY`], available to the next leader; `None` deletes it. The shard repeats a call that fails.
    fn save(
        &self,
        file: &'static str,
        content: Option<Vec<u8>>,
    ) -> Pin<Box<dyn Future<Output = io::Result<()>> + Send + '_>>;
}

/// Those of [`FILES`] that exist. Blocks on the disk.
///
/// # Errors
/// One cannot be read.
pub fn stored(data_dir: &Path) -> io::Result<BTreeMap<String, Vec<u8>>> {
    let read = |file: &str| {
        Some(durable_file::read(&data_dir.join(file)).transpose()?.map(|bytes| (file.to_owned(), bytes)))
    };
    FILES.into_iter().filter_map(read).collect()
}

/// Replaces [`FILES`] by `files`, and deletes those that it lacks. A PAUSE file that no active process has seen stays.
/// Call it before the shard starts. Blocks on the disk.
///
/// # Errors
/// The directory cannot be created or written.
pub fn restore(data_dir: &Path, files: &BTreeMap<String, Vec<u8>>) -> io::Result<()> {
    fs::create_dir_all(data_dir)?;
    let pause = data_dir.join(PAUSE);
    let is_new_pause = is_unreplicated(&pause);
    for file in FILES.into_iter().chain([COST_SUMMARY]).filter(|file| *file != PAUSE || !is_new_pause) {
        durable_file::set(&data_dir.join(file), files.get(file).map(Vec::as_slice))?;
    }
    if files.contains_key(PAUSE) {
        mark_replicated(&pause);
    }
    Ok(())
}

/// Marks a PAUSE file as a copy of the replicated state, which an administrator may end on the other process's disk.
/// The mark is its modification time, so that `touch` removes it.
pub(crate) fn mark_replicated(pause: &Path) {
    // Without the mark, the pause only lasts longer.
    if is_unreplicated(pause) {
        let _ = fs::File::open(pause).and_then(|file| file.set_modified(SystemTime::UNIX_EPOCH));
    }
}

fn is_unreplicated(pause: &Path) -> bool {
    fs::metadata(pause).and_then(|file| file.modified()).is_ok_and(|at| at != SystemTime::UNIX_EPOCH)
}

/// Writes the files that a standby needs.
#[derive(Debug, Clone)]
pub(crate) struct Store {
    pub(crate) data_dir: PathBuf,
    pub(crate) election: Option<Arc<dyn Election>>,
}

impl Store {
    pub(crate) fn is_leader(&self) -> bool {
        self.election.as_ref().is_none_or(|election| election.is_leader())
    }

    /// Gives a file to the standby, if there is one.
    pub(crate) async fn replicate(&self, file: &'static str, content: Option<Vec<u8>>) -> io::Result<()> {
        match &self.election {
            Some(election) => election.save(file, content).await,
            None => Ok(()),
        }
    }

    /// Replaces or deletes a file. The standby gets it first, so that it never has less than this process acted on.
    pub(crate) async fn write(&self, file: &'static str, content: Option<Vec<u8>>) -> io::Result<()> {
        self.replicate(file, content.clone()).await?;
        let path = self.data_dir.join(file);
        tokio::task::spawn_blocking(move || durable_file::set(&path, content.as_deref())).await?
    }
}
