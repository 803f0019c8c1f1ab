//! `cargo xtask dist`: the files of a release for this machine's architecture.

mod bundle;
pub(crate) mod charts;
mod image;
mod provider;
mod sbom;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use cargo_metadata::MetadataCommand;
use clap::Args;
use sha2::{Digest as _, Sha256};

use self::provider::Provider;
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
    /// Also push the image to this repository, such as registry.example/bigfleet, with skopeo.
    #[arg(long, value_name = "REPOSITORY", value_parser = repository)]
    push: Option<String>,
    /// Also build the images of these providers. They are pushed to REPOSITORY-NAME.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    provider: Vec<Provider>,
    /// Run each image once before any is pushed (needs bubblewrap).
    #[arg(long)]
    check: bool,
}

fn repository(text: &str) -> Result<String, &'static str> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "./_-:".contains(c);
    match text.rsplit_once('/') {
        Some((_, name))
            if text.chars().all(is_allowed)
                && !text.contains("//")
                && !name.is_empty()
                && !name.contains(':') =>
        {
            Ok(text.to_owned())
        }
        _ => Err(
            "write your registry and a name in lower case, without a scheme or a tag, such as registry.example/bigfleet",
        ),
    }
}

fn architecture() -> Result<&'static str> {
    Ok(match (std::env::consts::OS, std::env::consts::ARCH) {
        ("linux", "x86_64") => "amd64",
        ("linux", "aarch64") => "arm64",
        (os, arch) => bail!(
            "releases are built on Linux for amd64 or arm64, not on {os} for {arch}; use the Dockerfile"
        ),
    })
}

/// The name of the executable, with which the names of the other files begin.
pub(crate) fn release_name() -> Result<String> {
    Ok(format!("bigfleet-v{VERSION}-linux-{}", architecture()?))
}

/// Writes the executable, an archive of it, the image, the SBOM and their checksums.
///
/// # Errors
/// This is not Linux on amd64 or arm64, the build fails, a file cannot be written, or the push fails.
pub(crate) fn run(options: &Options) -> Result<()> {
    let architecture = architecture()?;
    if options.push.is_some() {
        // Before the build, which takes minutes.
        workspace::output(Command::new("skopeo").arg("--version"))
            .context("--push needs skopeo; install the package skopeo")?;
    }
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

    let name = release_name()?;
    let (executable, created) = (std::fs::read(&built)?, commit_time()?);
    let files = [
        (
            format!("{name}.oci.tar"),
            image::archive(
                &[("bigfleet".to_owned(), executable.clone())],
                architecture,
                &format!("v{VERSION}"),
            )?,
        ),
        (format!("{name}.spdx.json"), sbom::document(&metadata, &sha256(&executable), &created)?),
        (format!("{name}.tar.gz"), bundle::archive(&executable)?),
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
    bundle::unpack(&options.out.join(format!("{name}.tar.gz")), &options.out.join("bin"))?;
    // Each with the end of its repository's name, and its version.
    let mut images = vec![(options.out.join(format!("{name}.oci.tar")), String::new(), VERSION.to_owned())];
    for provider in &options.provider {
        let (version, files) = provider.build(options.profile == "dev")?;
        let file = format!("bigfleet-{}-v{version}-linux-{architecture}.oci.tar", provider.name());
        let bytes = image::archive(&files, architecture, &format!("v{version}"))?;
        write(&options.out.join(&file), &bytes)?;
        writeln!(sums, "{}  {file}", sha256(&bytes))?;
        images.push((options.out.join(file), format!("-{}", provider.name()), version));
    }
    write(&options.out.join(format!("{name}.sha256")), sums.as_bytes())?;
    images.iter().filter(|_| options.check).try_for_each(|(path, ..)| image::try_out(path))?;
    let Some(repository) = &options.push else { return Ok(()) };
    for (path, suffix, version) in images {
        let (from, to) = (format!("oci-archive:{}", path.display()), format!("{repository}{suffix}"));
        workspace::run(Command::new("skopeo").args(["copy", &from, &format!("docker://{to}:v{version}")]))?;
        println!("pushed {to}:v{version}; install its chart with --set image.repository={to}");
    }
    Ok(())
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

#[cfg(test)]
mod tests {
    use super::repository;

    #[test]
    fn a_placeholder_a_tag_and_a_scheme_are_not_a_repository() {
        assert!(repository("localhost:5000/team/bigfleet").is_ok());
        for wrong in ["REGISTRY/bigfleet", "r.example/bigfleet:v1", "https://r.example/bigfleet", "bigfleet"]
        {
            assert!(repository(wrong).is_err(), "{wrong}");
        }
    }
}
