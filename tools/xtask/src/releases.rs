//! The released commits, and their sources.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::workspace;

/// The commits that count as released.
pub(crate) const RELEASES: [&str; 4] = ["83f6eb6", "7a96b45", "d45e4b1", "8cf8c12"];

/// The latest of them.
pub(crate) const LAST: &str = RELEASES[RELEASES.len() - 1];

/// Builds the program `bin` of the last release with a cargo profile, and returns its path.
pub(crate) fn build_last(package: &str, bin: &str, profile: &str) -> Result<PathBuf> {
    let root = check_out(LAST)?;
    // A separate target folder, because cargo cannot distinguish two checkouts of one workspace.
    let target = root.join("target");
    let mut build =
        workspace::cargo(["build", "--locked", "--profile", profile, "-p", package, "--bin", bin]);
    workspace::run(build.current_dir(&root).env("CARGO_TARGET_DIR", &target))?;
    Ok(target.join(if profile == "dev" { "debug" } else { profile }).join(bin))
}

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
