//! `cargo xtask certify`: runs the full conformance suite on each bundled provider, in plaintext or with
//! mutual TLS.
//!
//! Each provider is tested for all profiles that it claims. `cargo xtask test-slow` checks less; see
//! `docs/conformance.md`.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::workspace::{self, cargo};

/// What to certify.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Use mutual TLS.
    #[arg(long)]
    tls: bool,
    /// Certify only this provider; may be repeated.
    #[arg(long = "provider")]
    providers: Vec<String>,
}

/// Each provider's name, command line and claimed profiles. `{bigfleet}`, `{template}` and `{folder}` are
/// replaced with paths at run time.
const CLAIMS: [(&str, &str, &str); 7] = [
    ("fakecloud", "'{bigfleet}' provider fakecloud", "core,cloud,spot,durable,scale"),
    ("single-use", "'{bigfleet}' provider fakecloud --single-use", "single-use,spot"),
    ("fault", "'{bigfleet}' provider fault", "fault"),
    ("baremetal", "'{bigfleet}' provider baremetal", "core,bare-metal,durable,scale"),
    (
        "exec-sh",
        "'{bigfleet}' provider exec --command \"env MACHINES={folder}/sh sh examples/providers/directory.sh\"",
        "core,cloud",
    ),
    (
        "exec-py",
        "'{bigfleet}' provider exec --command \"env MACHINES={folder}/py python3 examples/providers/directory.py\"",
        "core,cloud",
    ),
    ("template", "'{template}'", "core,cloud,spot,durable,scale"),
];

/// Certifies the providers in turn. Tries all of them, then fails if any was not certified.
pub(crate) fn run(options: &Options) -> Result<()> {
    for name in &options.providers {
        if CLAIMS.iter().all(|(known, ..)| known != name) {
            let names: Vec<_> = CLAIMS.iter().map(|(name, ..)| *name).collect();
            bail!("--provider {name}: is none of {}", names.join(", "));
        }
    }
    let chosen = |name: &str| options.providers.is_empty() || options.providers.iter().any(|n| n == name);
    workspace::run(&mut cargo(["build", "--locked"]))?;
    let target = workspace::target()?;
    let bigfleet = target.join("debug/bigfleet");
    let folder = tempfile::tempdir().context("cannot make a folder for the run")?;
    let reports = target.join(if options.tls { "certify-tls" } else { "certify" });
    let mut without = Vec::new();
    for (name, exec, profiles) in CLAIMS.into_iter().filter(|(name, ..)| chosen(name)) {
        let template = match name {
            "template" => build_template(&bigfleet, &target, folder.path())?,
            _ => PathBuf::new(),
        };
        let exec = exec
            .replace("{bigfleet}", &bigfleet.display().to_string())
            .replace("{template}", &template.display().to_string())
            .replace("{folder}", &folder.path().display().to_string());
        println!("== {name}: {profiles}");
        let mut suite = Command::new(&bigfleet);
        suite
            .current_dir(workspace::root())
            .args(["conformance", "--exec", &exec, "--profile", profiles, "--out"])
            .arg(reports.join(name))
            .args(["--fault-exec", &format!("'{}' provider fault", bigfleet.display())])
            .args(options.tls.then_some("--tls"));
        if let Err(error) = workspace::run(&mut suite) {
            without.push(format!("{name}: {error:#}"));
        }
    }
    println!("reports: {}", reports.display());
    if without.is_empty() { Ok(()) } else { bail!("without a certificate:\n{}", without.join("\n")) }
}

/// Generates a provider with `bigfleet provider new`, builds it unmodified and returns the executable's path.
fn build_template(bigfleet: &Path, target: &Path, folder: &Path) -> Result<PathBuf> {
    let made = folder.join("template");
    let mut new = Command::new(bigfleet);
    new.args(["provider", "new", "certified"]).arg(&made).arg("--kit").arg(workspace::root());
    workspace::run(&mut new)?;
    // Reuse the tested dependency versions, without contacting a registry.
    std::fs::copy(workspace::root().join("Cargo.lock"), made.join("Cargo.lock"))?;
    // Use the workspace's profile, so that shared dependencies are built only once.
    let mut build = cargo(["build", "--offline", "--config", "profile.dev.debug=false"]);
    workspace::run(build.current_dir(&made).env("CARGO_TARGET_DIR", target))?;
    Ok(target.join("debug/bigfleet-provider-certified"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_known_is_refused_before_anything_is_built() {
        let options = Options { tls: false, providers: vec!["moon".into()] };
        let error = run(&options).unwrap_err().to_string();
        assert_eq!(
            error,
            "--provider moon: is none of fakecloud, single-use, fault, baremetal, exec-sh, exec-py, template"
        );
    }
}
