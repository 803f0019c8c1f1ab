//! `cargo xtask dist`: the files of a release for this machine's architecture.

mod image;
mod sbom;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use cargo_metadata::MetadataCommand;
use clap::Args;
use sha2::{Digest as _, Sha256};

use crate::workspace::{self, cargo};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// What to build.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The output directory.
    #[arg(long, value_name = "DIR", default_value = "dist")]
    out: PathBuf,
    /// The cargo profile; `dev` is quick, for trying out the image.
    #[arg(long, default_value = "dist")]
    profile: String,
}

/// Writes the executable, the image, the SBOM and their checksums.
///
/// # Errors
/// This is not Linux on amd64 or arm64, the build fails, or a file cannot be written.
pub(crate) fn run(options: &Options) -> Result<()> {
    let architecture = match (std::env::consts::OS, std::env::consts::ARCH) {
        ("linux", "x86_64") => "amd64",
        ("linux", "aarch64") => "arm64",
        (os, arch) => bail!(
            "releases are built on Linux for amd64 or arm64, not on {os} for {arch}; use the Dockerfile"
        ),
    };
    let target = format!("{}-unknown-linux-gnu", std::env::consts::ARCH);
    let metadata = MetadataCommand::new()
        .current_dir(workspace::root())
        .other_options(["--locked", "--filter-platform", &target].map(str::to_owned))
        .exec()
        .context("cargo metadata failed")?;
    let mut build = cargo(["rustc", "--locked", "--package", "bigfleet", "--bin", "bigfleet", "--profile"]);
    // Only the final link differs, so the dependencies of other builds are reused.
    workspace::run(build.args([&options.profile, "--", "-Ctarget-feature=+crt-static", "-Cstrip=symbols"]))?;
    let folder = if options.profile == "dev" { "debug" } else { &options.profile };
    let built = metadata.target_directory.join(folder).join("bigfleet");

    let name = format!("bigfleet-v{VERSION}-linux-{architecture}");
    let (executable, created) = (std::fs::read(&built)?, commit_time()?);
    let files = [
        (format!("{name}.oci.tar"), image::archive(&executable, architecture, &format!("v{VERSION}"))?),
        (format!("{name}.spdx.json"), sbom::document(&metadata, &sha256(&executable), &created)?),
        (name.clone(), executable),
    ];
    std::fs::create_dir_all(&options.out)
        .with_context(|| format!("cannot create {}", options.out.display()))?;
    // Copying first keeps the executable's mode.
    std::fs::copy(&built, options.out.join(&name))?;
    let mut sums = String::new();
    for (name, bytes) in &files {
        write(&options.out.join(name), bytes)?;
        writeln!(sums, "{}  {name}", sha256(bytes))?;
    }
    write(&options.out.join(format!("{name}.sha256")), sums.as_bytes())
}

fn write(path: &Path, bytes: &[u8]) -> Result<()> {
    std::fs::write(path, bytes).with_context(|| format!("cannot write {}", path.display()))?;
    println!("{}", path.display());
    Ok(())
}

/// The SHA-256 of `bytes` in hexadecimal.
pub(crate) fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

/// Used instead of the current time, so that the same commit gives the same files.
fn commit_time() -> Result<String> {
    let mut git = Command::new("git");
    git.args(["log", "-1", "--format=%cd", "--date=format-local:%Y-%m-%dT%H:%M:%SZ"]).env("TZ", "UTC");
    workspace::output(git.current_dir(workspace::root())).map(|time| time.trim().to_owned())
}
