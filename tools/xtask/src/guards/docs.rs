//! Checks that every command in the docs is listed in `docs/commands.txt`, which names the test or CI step for it.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::console_blocks::commands;
use crate::workspace;

const MANIFEST: &str = "docs/commands.txt";

/// How a command is tested.
#[derive(Debug, Clone, PartialEq, Eq)]
enum How {
    /// `.ci/run` or `check-release` runs it.
    Ci,
    /// The named function runs it, or covers part of its code. The guard checks only that the function exists.
    Test { file: String, function: String },
    /// The guard runs it, and it must succeed within this many seconds.
    Run { seconds: u32 },
}

pub(super) fn check() -> Result<Vec<String>> {
    let root = workspace::root();
    let mut shown = BTreeMap::new();
    for file in workspace::files(&root)? {
        let at_root = file.components().count() == 1 || file.starts_with("docs");
        if at_root && file.extension().is_some_and(|e| e == "md") {
            let text = std::fs::read_to_string(root.join(&file))?;
            for (line, command) in commands(&text) {
                shown.entry(command).or_insert_with(|| format!("{}:{line}", file.display()));
            }
        }
    }
    let manifest =
        std::fs::read_to_string(root.join(MANIFEST)).with_context(|| format!("cannot read {MANIFEST}"))?;
    compare(&root, &shown, &parse(&manifest)?)
}

/// The manifest by command.
fn parse(text: &str) -> Result<BTreeMap<String, How>> {
    let mut manifest = BTreeMap::new();
    for (number, line) in (1..).zip(text.lines()) {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let (how, command) = line
            .split_once('|')
            .with_context(|| format!("{MANIFEST}:{number} has no `|` before the command"))?;
        let how = match how.split_whitespace().collect::<Vec<_>>().as_slice() {
            ["ci"] => How::Ci,
            ["run", seconds] => How::Run {
                seconds: seconds
                    .parse()
                    .with_context(|| format!("{MANIFEST}:{number}: {seconds} is not a number of seconds"))?,
            },
            ["test" | "part", at] => {
                let (file, function) = at.split_once("::").with_context(|| {
                    format!("{MANIFEST}:{number}: {at} is not of the form file::function")
                })?;
                How::Test { file: file.to_owned(), function: function.to_owned() }
            }
            _ => bail!("{MANIFEST}:{number} must begin with ci, test, part or run"),
        };
        if manifest.insert(command.trim().to_owned(), how).is_some() {
            bail!("{MANIFEST}:{number} repeats `{}`", command.trim());
        }
    }
    Ok(manifest)
}

/// Compares the documented commands with the manifest. `shown` maps each command to its file and line.
fn compare(
    root: &Path,
    shown: &BTreeMap<String, String>,
    manifest: &BTreeMap<String, How>,
) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for (command, place) in shown {
        match manifest.get(command) {
            None => found.push(format!("{place} shows `{command}`, which {MANIFEST} does not list")),
            Some(how) => found.extend(exercise(root, command, how)?.map(|fault| format!("{place}: {fault}"))),
        }
    }
    let stale = manifest.keys().filter(|command| !shown.contains_key(*command));
    found.extend(stale.map(|command| format!("{MANIFEST} lists `{command}`, which no document shows")));
    Ok(found)
}

/// Verifies the manifest's claim about a command, and returns the problem if there is one.
fn exercise(root: &Path, command: &str, how: &How) -> Result<Option<String>> {
    let fault = match how {
        How::Ci => {
            let ci = std::fs::read_to_string(root.join(".ci/run")).context("cannot read .ci/run")?;
            // A step is written as `step "NAME" COMMAND`, and may pass the script's arguments on.
            let steps = ci.lines().filter_map(|line| line.trim().strip_prefix("step \"")?.split_once("\" "));
            let runs = steps
                .map(|(_, run)| run.trim_end_matches(" &&").trim_end_matches(r#" "${@:2}""#))
                .any(|run| run == command);
            let runs =
                runs || crate::checks::commands().any(|line| command.strip_prefix("cargo ") == Some(line));
            (!runs).then(|| format!(".ci/run has no step `{command}`, and no check runs it"))
        }
        How::Test { file, function } => {
            let text = std::fs::read_to_string(root.join(file)).unwrap_or_default();
            // A browser test has a title instead of a name.
            let title = function.replace('_', " ");
            let covered =
                [format!("fn {function}("), format!("def {function}("), format!("test(\"{title}\"")]
                    .iter()
                    .any(|start| text.contains(start));
            (!covered)
                .then(|| format!("`{command}` should be covered by {file}::{function}, which is not there"))
        }
        How::Run { seconds } => {
            let mut timed = Command::new("timeout");
            timed.args(["--kill-after=5", &seconds.to_string(), "bash", "-c", command]).current_dir(root);
            let output =
                timed.stdin(std::process::Stdio::null()).output().context("cannot start `timeout bash`")?;
            let said = String::from_utf8_lossy(&output.stderr);
            match output.status.code() {
                Some(0) => None,
                Some(124 | 137) => {
                    Some(format!("`{command}` did not end within {seconds} s: {}", said.trim()))
                }
                _ => Some(format!("`{command}` failed ({}): {}", output.status, said.trim())),
            }
        }
    };
    Ok(fault)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> BTreeMap<String, String> {
        commands(text).into_iter().map(|(line, command)| (command, format!("a.md:{line}"))).collect()
    }

    fn found(document: &str, manifest: &str) -> Vec<String> {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join(".ci")).unwrap();
        std::fs::write(dir.path().join(".ci/run"), "step \"test\" cargo xtask test &&\n").unwrap();
        std::fs::write(dir.path().join("a.rs"), "fn covered() {}").unwrap();
        compare(dir.path(), &shown(document), &parse(manifest).unwrap()).unwrap()
    }

    #[test]
    fn an_unlisted_command_and_a_stale_line_are_found() {
        let found = found("```console\n$ true --new\n```", "run 5 | true");
        assert!(found[0].contains("a.md:2 shows `true --new`"), "{found:?}");
        assert!(found[1].contains("`true`, which no document shows"), "{found:?}");
    }

    #[test]
    fn commands_are_run_and_held_to_their_limit() {
        assert_eq!(found("```console\n$ test 1 = 1\n```", "run 5 | test 1 = 1"), Vec::<String>::new());
        assert!(
            found("```console\n$ echo oh >&2; false\n```", "run 5 | echo oh >&2; false")[0].contains("oh")
        );
        assert!(found("```console\n$ sleep 600\n```", "run 1 | sleep 600")[0].contains("within 1 s"));
    }

    #[test]
    fn a_missing_test_or_ci_step_is_found() {
        let document = "```console\n$ x\n```";
        assert_eq!(found(document, "test a.rs::covered | x"), Vec::<String>::new());
        assert!(found(document, "test a.rs::renamed | x")[0].contains("not there"));
        assert!(found(document, "part gone.rs::covered | x")[0].contains("not there"));
        assert!(found(document, "ci | x")[0].contains(".ci/run has no step"));
        assert_eq!(
            found("```console\n$ cargo xtask test\n```", "ci | cargo xtask test"),
            Vec::<String>::new()
        );
    }

    #[test]
    fn a_manifest_that_cannot_be_read_says_where() {
        for bad in ["x", "walk | x", "run soon | x", "test a.rs | x", "ci | x\nci | x"] {
            let error = format!("{:#}", parse(bad).unwrap_err());
            assert!(error.contains(MANIFEST), "{error}");
        }
    }
}
