//! `cargo xtask dashboard`: builds, lints and tests the dashboard's pages.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::Args;

use crate::{e2e, workspace};

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Only rebuild `crates/dashboard/assets`, to be committed.
    #[arg(long)]
    build: bool,
    /// Test this `bigfleet` instead of building one.
    #[arg(long, value_name = "PATH")]
    bigfleet: Option<PathBuf>,
    /// Passed to Playwright, such as the name of a test file.
    #[arg(last = true)]
    playwright: Vec<String>,
}

fn read_files(folder: &Path) -> Result<BTreeMap<OsString, Vec<u8>>> {
    let read = |entry: std::io::Result<std::fs::DirEntry>| {
        let entry = entry?;
        Ok((entry.file_name(), std::fs::read(entry.path())?))
    };
    let files: std::io::Result<_> = std::fs::read_dir(folder).and_then(|entries| entries.map(read).collect());
    files.with_context(|| format!("cannot read {}", folder.display()))
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let root = workspace::root().join("crates/dashboard");
    let npm = |args: &[&str]| {
        let mut command = Command::new("npm");
        command.args(args).current_dir(root.join("ui"));
        command
    };
    workspace::run(&mut npm(&["ci", "--loglevel=error"]))
        .context("the pages need Node.js 26 or newer, with npm")?;
    if options.build {
        return workspace::run(&mut npm(&["run", "build"]));
    }
    workspace::run(&mut npm(&["run", "lint"]))?;
    // Built elsewhere, so that cargo sees no change in the embedded files.
    let fresh = root.join("ui/test-results/assets");
    workspace::run(npm(&["run", "build", "--", "--emptyOutDir", "--outDir"]).arg(&fresh))?;
    let committed = read_files(&root.join("assets"))?;
    for (name, bytes) in read_files(&fresh)? {
        ensure!(
            committed.get(&name) == Some(&bytes),
            "crates/dashboard/assets/{} is not the build of its sources; run `cargo xtask dashboard --build` and commit it",
            name.display()
        );
    }
    let bigfleet = match &options.bigfleet {
        Some(path) => std::path::absolute(path)?,
        None => e2e::build().and_then(|()| e2e::built("bigfleet"))?,
    };
    workspace::run(npm(&["test", "--"]).args(&options.playwright).env("BIGFLEET", bigfleet))
}
