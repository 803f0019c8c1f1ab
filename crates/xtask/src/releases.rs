//! The released commits, and their sources.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::workspace;

/// The commits that count as released.
pub(crate) const RELEASES: [&str; 2] = ["83f6eb6", "7a96b45"];

/// Unpacks the release in the target folder, unless it is there, and returns its root.
pub(crate) fn check_out(release: &str) -> Result<PathBuf> {
    let folder = workspace::target()?.join("releases").join(release);
    if !folder.join("Cargo.toml").exists() {
        let archive = tempfile::NamedTempFile::new()?;
        let mut git = Command::new("git");
        git.current_dir(workspace::root()).args(["archive", release, "--output"]).arg(archive.path());
        workspace::run(&mut git).context("the clone lacks the release; run `git fetch --unshallow`")?;
        let unpacked = tar::Archive::new(archive.reopen()?).unpack(&folder);
        unpacked.with_context(|| format!("cannot unpack the release into {}", folder.display()))?;
    }
    Ok(folder)
}
