//! `<data-dir>/assignments.json`: the shard's domains, quotas and transfers.
//!
//! Release 0.1 refuses unknown keys there, so the member `extension` of the state is in a second file.

use std::io;
use std::path::Path;

use crate::control::Control;
use crate::durable_file;
use crate::election::{ASSIGNMENTS, EXTENSION, Store};
use crate::options::Invalid;
use crate::ownership::{Error, Settings, State};

/// Starts the core's ownership from the files, if there are any. A file that cannot be used stops the start and
/// stays as it is, because a shard that guessed could act on the machines of another.
pub(super) fn load(core: &mut Control, data_dir: &Path, settings: Settings) -> Result<(), Invalid> {
    let refuse = |file: &str, reason: String, problem| {
        let path = data_dir.join(file);
        let found =
            format!("{}, and {} cannot be used, because {reason}", data_dir.display(), path.display());
        Invalid { flag: "data-dir", found, problem }
    };
    let read = |file: &str| {
        durable_file::read(&data_dir.join(file))
            .map_err(|error| refuse(file, format!("it cannot be read ({error})"), "make the file readable"))
    };
    let has_coordinator = settings.report_interval.is_some();
    let mut stored = read(ASSIGNMENTS)?;
    if let Some((main, extension)) = stored.as_mut().zip(read(EXTENSION)?) {
        let corrupt = |error: Error| refuse(EXTENSION, error.to_string(), error.remedy(has_coordinator));
        State::add_extension(main, &extension).map_err(corrupt)?;
    }
    core.start_ownership(settings, stored.as_deref())
        .map_err(|error| refuse(ASSIGNMENTS, error.to_string(), error.remedy(has_coordinator)))
}

/// Writes what `Control::take_ownership_write` returned.
pub(super) async fn write(store: &Store, state: &[u8]) -> io::Result<()> {
    let (main, extension, is_recovering) = State::split(state)?;
    let mut files = [(ASSIGNMENTS, Some(main)), (EXTENSION, extension)];
    // A crash between the two must not leave blank assignments without the mark that they are incomplete.
    if is_recovering {
        files.reverse();
    }
    for (file, content) in files {
        store.write(file, content).await?;
    }
    Ok(())
}
