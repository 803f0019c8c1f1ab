//! Saves the state and both decisions of an audit that found a difference.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use bigfleet_decide::{Input, Report};
use bigfleet_engine::{Decisions, Mark};
use bigfleet_types::MachineId;

use super::{DecisionAudit, Full};

/// The subdirectory of the data directory.
const FOLDER: &str = "decision-audit";
/// The number of saved audits to keep; older ones are deleted.
const KEPT: usize = 4;

/// The files could not be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write {}: {source}", path.display())]
pub struct KeepError {
    /// The path that could not be written or deleted.
    pub path: PathBuf,
    /// The operating system's error.
    pub source: io::Error,
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> KeepError {
    let path = path.to_owned();
    move |source| KeepError { path, source }
}

/// Writes one directory for the audit. It gets its final name only when it is complete.
pub(super) fn keep(audit: &DecisionAudit, full: &Full, data_dir: &Path) -> Result<PathBuf, KeepError> {
    let folder = data_dir.join(FOLDER);
    let partial = folder.join(".partial");
    if partial.exists() {
        // Left by a process that ended while writing.
        fs::remove_dir_all(&partial).map_err(at(&partial))?;
    }
    fs::create_dir_all(&partial).map_err(at(&partial))?;

    let content = crate::export::state(&audit.content, &audit.homes, audit.now);
    let path = partial.join("state.json");
    let mut state = BufWriter::new(File::create(&path).map_err(at(&path))?);
    let beside = content.write(&mut state).map_err(at(&path))?;
    state.flush().map_err(at(&path))?;
    let write = |name: &str, text: serde_json::Result<String>| {
        let path = partial.join(name);
        text.map_err(io::Error::from).and_then(|text| fs::write(&path, text)).map_err(at(&path))
    };
    write("beside.json", beside.to_json())?;
    let live = audit.content.marked(&audit.marks);
    write("live.json", report(&content.input, &audit.answer.decisions, &live))?;
    write("full.json", report(&content.input, &full.decisions, &full.marks))?;

    // Timestamps have the same number of digits for two centuries, so names sort by age.
    let kept = folder.join(format!("{}-cycle-{}", audit.now.0, audit.cycle));
    fs::rename(&partial, &kept).map_err(at(&kept))?;
    prune(&folder)?;
    Ok(kept)
}

fn report(input: &Input, decisions: &Decisions, marks: &[Mark]) -> serde_json::Result<String> {
    let claimed: Vec<MachineId> =
        marks.iter().filter(|mark| mark.claimed).map(|mark| mark.machine.clone()).collect();
    Report::new(input, decisions.clone(), claimed).to_json()
}

/// Removes all but the newest.
fn prune(folder: &Path) -> Result<(), KeepError> {
    let entries = fs::read_dir(folder).map_err(at(folder))?;
    let mut kept: Vec<PathBuf> =
        entries.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>().map_err(at(folder))?;
    kept.sort();
    for old in kept.iter().rev().skip(KEPT) {
        fs::remove_dir_all(old).map_err(at(old))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_are_kept() {
        let dir = tempfile::tempdir().unwrap();
        for at in 10..20 {
            let kept = dir.path().join(format!("{at}-cycle-1"));
            fs::create_dir(&kept).unwrap();
            fs::write(kept.join("state.json"), "{}").unwrap();
            prune(dir.path()).unwrap();
        }
        let mut left: Vec<_> =
            fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        left.sort();
        assert_eq!(left, ["16-cycle-1", "17-cycle-1", "18-cycle-1", "19-cycle-1"]);
    }
}
