//! `cargo xtask semver`: compares the public Rust API with that of each release, using cargo-semver-checks.
//!
//! The tool is given rustdoc's JSON. Left to itself, it would compile the dependencies of each crate separately, twice.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::releases::check_out;
use crate::workspace::{self, cargo};

const INSTALL: &str = "cargo install --locked cargo-semver-checks --version 0.51.0";
/// The options that cargo-semver-checks itself gives rustdoc.
const RUSTDOC_FLAGS: &str = "-Zunstable-options --output-format=json --document-private-items --document-hidden-items --cap-lints=allow";
/// The lints that generated wire messages are exempt from: they may gain fields and variants.
const WIRE_GROWTH: [&str; 2] = ["constructible_struct_adds_field", "enum_variant_added"];
const WIRE_FILE: &str = "/bigfleet.v1alpha1.rs:";
/// The items of these files are now re-exported from another crate, which the tool reports as missing. Each crate's
/// `tests/it/released_api.rs` checks their signatures instead.
const MOVED_FILES: [&str; 2] = [
    "previously in file crates/decide/src/json.rs:",
    "previously in file crates/what-if/src/savings/catalogue.rs:",
];

/// Checks every library of these releases, and fails with the changes that would break a user's program.
pub(crate) fn run(releases: &[String]) -> Result<()> {
    workspace::output(Command::new("cargo-semver-checks").arg("--version"))
        .with_context(|| format!("cargo-semver-checks is needed; install it with `{INSTALL}`"))?;
    // Separate target folders, because cargo cannot distinguish two checkouts of one workspace.
    let new = document(&workspace::root(), &workspace::target()?.join("semver"))?;
    let mut total = 0;
    for release in releases {
        let root = check_out(release)?;
        println!("== {release}");
        total += count_breaks(&document(&root, &root.join("target"))?, &new)?;
    }
    if total > 0 {
        bail!(
            "{total} changes break programs written for a release; add new items and deprecate the old ones"
        );
    }
    Ok(())
}

/// Compares each library's JSON in the folder `old` with that in `new`, and prints the breaks.
fn count_breaks(old: &Path, new: &Path) -> Result<usize> {
    let mut files = std::fs::read_dir(old)?.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    files.retain(|file| file.extension().is_some_and(|extension| extension == "json"));
    files.sort();
    ensure!(!files.is_empty(), "rustdoc wrote no JSON to {}", old.display());
    let mut total = 0;
    for file in files {
        let name = file.file_name().unwrap_or_default();
        let found = compare(&file, &new.join(name)).with_context(|| name.display().to_string())?;
        println!("{} {}", if found.is_empty() { "ok    " } else { "FAILED" }, name.display());
        found.iter().for_each(|line| println!("         {line}"));
        total += found.len();
    }
    Ok(total)
}

/// Writes the JSON of every library of the workspace at `root`, and returns its folder.
fn document(root: &Path, target: &Path) -> Result<PathBuf> {
    let mut doc = cargo(["doc", "--workspace", "--lib", "--no-deps", "--locked", "--quiet"]);
    doc.current_dir(root).env("CARGO_TARGET_DIR", target);
    // JSON output is unstable in rustdoc.
    workspace::run(doc.env("RUSTC_BOOTSTRAP", "1").env("RUSTDOCFLAGS", RUSTDOC_FLAGS))?;
    Ok(target.join("doc"))
}

fn compare(old: &Path, new: &Path) -> Result<Vec<String>> {
    let mut check = Command::new("cargo-semver-checks");
    check.args(["semver-checks", "--release-type=minor", "--color=never"]);
    let output = check.arg("--baseline-rustdoc").arg(old).arg("--current-rustdoc").arg(new).output()?;
    let report = String::from_utf8_lossy(&output.stdout);
    let found = failures(&report);
    ensure!(
        output.status.success() || !found.is_empty(),
        "cargo-semver-checks failed: {report}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let breaks = found.into_iter().filter(|(lint, item)| !is_exempt(lint, item));
    Ok(breaks.map(|(lint, item)| format!("{lint}: {item}")).collect())
}

fn is_exempt(lint: &str, item: &str) -> bool {
    WIRE_GROWTH.contains(&lint) && item.contains(WIRE_FILE)
        || MOVED_FILES.iter().any(|file| item.contains(file))
}

/// The lint and the item of each failure in a report.
fn failures(report: &str) -> Vec<(&str, &str)> {
    let mut found = Vec::new();
    for section in report.split("--- failure ").skip(1) {
        let lint = section.split(':').next().unwrap_or_default();
        let items = section.lines().skip_while(|line| *line != "Failed in:").skip(1);
        found.extend(items.take_while(|line| !line.is_empty()).map(|item| (lint, item.trim())));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_read_from_a_report_and_warnings_are_not() {
        let report = "\n--- failure function_missing: pub fn removed or renamed ---\n\nDescription:\nText.\n\n\
                      Failed in:\n  function a::f, previously in file a.rs:1\n  function a::g, previously in file a.rs:5\n\n\
                      --- warning other: text ---\n\nFailed in:\n  struct B in b.rs:2\n";
        assert_eq!(
            failures(report),
            [
                ("function_missing", "function a::f, previously in file a.rs:1"),
                ("function_missing", "function a::g, previously in file a.rs:5")
            ]
        );
    }

    #[test]
    fn only_generated_messages_may_grow() {
        let generated = "variant A:B in target/out/bigfleet.v1alpha1.rs:7";
        assert!(is_exempt("enum_variant_added", generated));
        assert!(!is_exempt("enum_variant_missing", generated));
        assert!(!is_exempt("enum_variant_added", "variant A:B in crates/shard/src/service.rs:7"));
    }
}
