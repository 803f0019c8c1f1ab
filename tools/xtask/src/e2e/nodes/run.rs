//! The folder and the cgroups of one run: all that the end of the scenes' namespaces does not remove.
//!
//! | In the folder | Is |
//! |---|---|
//! | `programs/` | copies of `bigfleet` and `xtask`, which a concurrent build cannot replace |
//! | `deploy/` | a copy of the charts and templates |
//! | `node` | a link to the hosts' programs |
//! | `cgroups` | the run's cgroup in each hierarchy, one a line; removed when they are |
//! | `keep` | present if the logs are to stay |
//! | `SCENE/` | the files of a scene |

use std::fs::File;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, bail};

use super::super::take_along;
use super::host::script;
use crate::workspace;

const PREFIX: &str = "bigfleet-e2e-nodes-";

/// A run. `clean.sh` cleans up after it when this value is dropped or the process dies.
#[derive(Debug)]
pub(super) struct Run {
    folder: PathBuf,
    cleaner: Child,
    /// The locked folder. It tells other runs that this one is alive.
    _lock: File,
}

impl Run {
    /// Makes the folder, and a cgroup below each of `parents`, so that the caller's limits apply to the hosts.
    pub(super) fn start(parents: &[PathBuf], bigfleet: &Path, image: &Path, deploy: &Path) -> Result<Self> {
        let private = std::fs::Permissions::from_mode(0o700);
        let folder = tempfile::Builder::new().prefix(PREFIX).permissions(private).tempdir()?.keep();
        let lock = File::open(&folder)?;
        lock.lock()?;
        let name = folder.file_name().context("the run's folder has no name")?;
        let cgroups = Vec::from_iter(parents.iter().map(|parent| parent.join(name)));
        let lines = String::from_iter(cgroups.iter().map(|cgroup| format!("{}\n", cgroup.display())));
        std::fs::write(folder.join("cgroups"), lines)?;
        // In a process group of its own, which Ctrl-C does not reach.
        let cleaner = cleaner(&folder).stdin(Stdio::piped()).process_group(0).spawn()?;
        let run = Self { folder, cleaner, _lock: lock };

        for (parent, cgroup) in parents.iter().zip(&cgroups) {
            std::fs::create_dir(cgroup).with_context(|| format!("cannot make {}", cgroup.display()))?;
            // A new cpuset accepts no process until it has CPUs and memory nodes.
            for file in ["cpuset.cpus", "cpuset.mems"].into_iter().filter(|file| parent.join(file).exists()) {
                std::fs::write(cgroup.join(file), std::fs::read(parent.join(file))?)?;
            }
        }
        std::fs::create_dir(run.folder.join("programs"))?;
        take_along(bigfleet, &run.folder, "programs/bigfleet")?;
        take_along(&std::env::current_exe()?, &run.folder, "programs/xtask")?;
        workspace::output(Command::new("cp").arg("-rH").arg(deploy).arg(run.folder.join("deploy")))?;
        std::os::unix::fs::symlink(image, run.folder.join("node"))?;
        Ok(run)
    }

    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Makes the logs outlive the run.
    pub(super) fn keep(&self) -> Result<()> {
        Ok(std::fs::write(self.folder.join("keep"), "")?)
    }

    /// Cleans up, and waits for that to end.
    pub(super) fn finish(mut self) -> Result<()> {
        // `wait` closes the script's input first.
        if !self.cleaner.wait()?.success() {
            bail!("cannot clean up after the run in {}", self.folder.display());
        }
        Ok(())
    }
}

/// Cleans up after runs that were killed together with their `clean.sh`.
pub(super) fn remove_leftovers() -> Result<()> {
    for folder in leftovers(&std::env::temp_dir())? {
        println!("e2e-nodes: cleaning up after the killed run in {}", folder.display());
        workspace::run(cleaner(&folder).stdin(Stdio::null()))?;
    }
    Ok(())
}

fn leftovers(parent: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(parent)? {
        let entry = entry?;
        // Anyone can make a folder with this name, and its `cgroups` says what to remove.
        let is_ours = entry.file_name().to_string_lossy().starts_with(PREFIX)
            && entry
                .metadata()
                .is_ok_and(|it| it.is_dir() && it.uid() == rustix::process::geteuid().as_raw());
        let folder = entry.path();
        if is_ours
            && folder.join("cgroups").exists()
            && File::open(&folder).is_ok_and(|it| it.try_lock().is_ok())
        {
            found.push(folder);
        }
    }
    Ok(found)
}

fn cleaner(folder: &Path) -> Command {
    let mut command = Command::new(script("clean.sh"));
    command.arg(folder);
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_run_that_is_neither_alive_nor_cleaned_is_a_leftover() {
        let parent = tempfile::tempdir().unwrap();
        let [killed, alive, cleaned] =
            ["killed", "alive", "cleaned"].map(|name| parent.path().join(format!("{PREFIX}{name}")));
        for folder in [&killed, &alive, &parent.path().join("other")] {
            std::fs::create_dir(folder).unwrap();
            std::fs::write(folder.join("cgroups"), "").unwrap();
        }
        std::fs::create_dir(cleaned).unwrap();
        std::os::unix::fs::symlink(&killed, parent.path().join(format!("{PREFIX}link"))).unwrap();
        let lock = File::open(&alive).unwrap();
        lock.lock().unwrap();
        assert_eq!(leftovers(parent.path()).unwrap(), [killed]);
    }
}
