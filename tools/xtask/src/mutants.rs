//! `cargo xtask mutants`: checks that the tests detect mutations of the lines that a branch changes.

use std::process::Command;

use anyhow::{Context, Result};

use crate::workspace::{self, cargo, root};

/// Fails if cargo-mutants is missing or a mutant survives.
pub(crate) fn run(base: &str) -> Result<()> {
    let diff = tempfile::NamedTempFile::new()?;
    let mut git = Command::new("git");
    git.current_dir(root()).args(["diff", "--merge-base", "--end-of-options", base]);
    std::fs::write(&diff, workspace::output(&mut git)?)?;
    let mut mutants = cargo(["mutants", "--workspace", "--output", "target", "--in-diff"]);
    workspace::run(mutants.arg(diff.path())).context(
        "add tests for the mutants above, or install the tool with `cargo install --locked cargo-mutants`",
    )
}
