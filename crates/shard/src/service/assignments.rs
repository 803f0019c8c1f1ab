//! `<data-dir>/assignments.json`: the shard's domains, quotas and transfers.

use std::io;
use std::path::{Path, PathBuf};

use crate::control::Control;
use crate::options::Invalid;
use crate::ownership::Settings;

pub(super) fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("assignments.json")
}

/// Starts the core's ownership from the file, if there is one. A file that cannot be used stops the start and
/// stays as it is, because a shard that guessed could act on the machines of another.
pub(super) fn load(core: &mut Control, data_dir: &Path, settings: Settings) -> Result<(), Invalid> {
    let path = path(data_dir);
    let refuse = |reason: String, problem| {
        let found =
            format!("{}, and {} cannot be used, because {reason}", data_dir.display(), path.display());
        Invalid { flag: "data-dir", found, problem }
    };
    let stored = match std::fs::read(&path) {
        Ok(bytes) => Some(bytes),
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(refuse(format!("it cannot be read ({error})"), "make the file readable")),
    };
    core.start_ownership(settings, stored.as_deref())
        .map_err(|error| refuse(error.to_string(), error.remedy()))
}
