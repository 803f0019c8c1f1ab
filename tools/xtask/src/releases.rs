//! The sources and the programs of the last release.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::workspace;

/// The commit of release 0.4.0.
const LAST: &str = "b4e75681";

/// Builds the program `bin` of the last release with a cargo profile, and returns its path.
pub(crate) fn build_last(package: &str, bin: &str, profile: &str) -> Result<PathBuf> {
    let root = check_out_last()?;
    // A separate target folder, because cargo cannot distinguish two checkouts of one workspace.
    let target = root.join("target");
    let mut build =
        workspace::cargo(["build", "--locked", "--profile", profile, "-p", package, "--bin", bin]);
    workspace::run(build.current_dir(&root).env("CARGO_TARGET_DIR", &target))?;
    Ok(target.join(if profile == "dev" { "debug" } else { profile }).join(bin))
}

/// Unpacks the last release in the target folder, unless it is there, and returns its root.
pub(crate) fn check_out_last() -> Result<PathBuf> {
    let folder = workspace::target()?.join("releases").join(LAST);
    if !folder.join("Cargo.toml").exists() {
        let archive = tempfile::NamedTempFile::new()?;
        let mut git = Command::new("git");
        git.current_dir(workspace::root()).args(["archive", LAST, "--output"]).arg(archive.path());
        workspace::run(&mut git).context("the clone lacks the release; run `git fetch --unshallow`")?;
        let unpacked = tar::Archive::new(archive.reopen()?).unpack(&folder);
        unpacked.with_context(|| format!("cannot unpack the release into {}", folder.display()))?;
    }
    Ok(folder)
}
