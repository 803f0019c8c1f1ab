//! `cargo xtask fuzz`: runs a fuzz target under libFuzzer.
//!
//! No nightly compiler is needed: coverage instrumentation is an LLVM pass, and no sanitizer is used because
//! there is almost no unsafe code.

use std::path::Path;

use anyhow::{Context, Result, bail};

use crate::workspace::{self, cargo};

/// Compiler flags for libFuzzer's coverage instrumentation, and for the checks that release builds omit.
const FLAGS: [&str; 8] = [
    "--cfg=fuzzing",
    "-Cdebug-assertions",
    "-Coverflow-checks",
    "-Cpasses=sancov-module",
    "-Cllvm-args=-sanitizer-coverage-level=4",
    "-Cllvm-args=-sanitizer-coverage-inline-8bit-counters",
    "-Cllvm-args=-sanitizer-coverage-pc-table",
    "-Cllvm-args=-sanitizer-coverage-trace-compares",
];

/// The directory of the committed corpus.
const CORPUS: &str = "crates/decide/tests/corpus";

/// What to run, and for how long.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// The fuzz target: decide_file, world or sequence.
    target: String,
    /// Duration in seconds; 0 runs until the first failure.
    #[arg(long, default_value_t = 300)]
    seconds: u32,
}

/// Builds and runs the fuzz target. Inputs that add coverage are kept in `target/fuzz`. A failing input ends
/// the run, and its path is printed.
pub(crate) fn run(options: &Options) -> Result<()> {
    let root = workspace::root();
    let (target, committed) = (&options.target, root.join(CORPUS).join(&options.target));
    if !committed.is_dir() {
        bail!("no fuzz target {target:?}: there is no folder {}", committed.display());
    }
    let (folder, host) = (root.join("target/fuzz"), workspace::host()?);
    let found = folder.join("corpus").join(target);
    std::fs::create_dir_all(&found).with_context(|| format!("cannot make {}", found.display()))?;
    // With an explicit `--target`, the flags do not apply to build scripts and procedural macros.
    let mut build = cargo(["build", "--release", "--target", &host, "--bin", target]);
    build.arg("--manifest-path").arg(root.join("fuzz/Cargo.toml")).arg("--target-dir").arg(&folder);
    build.env_remove("RUSTFLAGS").env("CARGO_ENCODED_RUSTFLAGS", FLAGS.join("\u{1f}"));
    workspace::run(&mut build)?;
    let mut fuzz = std::process::Command::new(folder.join(host).join("release").join(target));
    fuzz.args([&found, &committed]).arg(format!("-max_total_time={}", options.seconds)).arg("-timeout=60");
    fuzz.arg(format!("-artifact_prefix={}", prefix(&folder, target)));
    workspace::run(&mut fuzz)
}

/// The path prefix of the files in which libFuzzer saves failing inputs.
fn prefix(folder: &Path, target: &str) -> String {
    folder.join(format!("{target}-")).display().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_folder_of_the_corpus_has_a_driver() {
        let manifest = std::fs::read_to_string(workspace::root().join("fuzz/Cargo.toml")).unwrap();
        let mut drivers: Vec<&str> = manifest.split("[[bin]]\nname = \"").skip(1).collect();
        drivers.iter_mut().for_each(|rest| *rest = rest.split('"').next().unwrap());
        let folders = std::fs::read_dir(workspace::root().join(CORPUS)).unwrap();
        let mut folders: Vec<String> =
            folders.map(|entry| entry.unwrap().file_name().to_string_lossy().into_owned()).collect();
        folders.sort();
        drivers.sort_unstable();
        assert_eq!(folders, drivers);
        assert!(drivers.len() >= 2);
    }

    #[test]
    fn an_unknown_target_is_refused_by_name() {
        let refused = run(&Options { target: "nothing".to_owned(), seconds: 1 }).unwrap_err();
        assert!(refused.to_string().contains("no fuzz target \"nothing\""), "{refused}");
    }

    #[test]
    fn the_compiler_names_its_host() {
        assert!(workspace::host().unwrap().split('-').count() >= 3);
    }
}
