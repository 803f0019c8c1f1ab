//! Instruction counts. They do not depend on the machine's load, so they reveal slowdowns reliably.
//!
//! Each benchmark runs twice under callgrind, once with only its preparation and once in full. The result is
//! the difference.

use std::fmt::Write as _;
use std::fs;
use std::hint::black_box;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};
use bigfleet_engine::Engine;

use crate::realistic::Realistic;
use crate::sizing::PROFILES;
use crate::timing::rollup;
use crate::workload::{START, Workload};

/// The names of the benchmarks.
pub const NAMES: [&str; 4] = ["apply-5k", "cold-5k", "warm-5k", "aggregate-25k"];

/// The allowed growth of a count, in thousandths.
const TOLERANCE: u64 = 30;

/// Rounds of roll-ups in `warm-5k`.
const ROUNDS: u64 = 3;

/// Runs one bench, or only its preparation.
///
/// # Errors
/// There is no such bench, or the generator is wrong.
pub fn run(name: &str, only_prepare: bool) -> Result<()> {
    let fleet = Realistic::new(PROFILES[1]);
    if name == "aggregate-25k" {
        let requests = rollup::requests();
        if !only_prepare {
            black_box(rollup::aggregate(&requests));
        }
        return Ok(());
    }
    let mut events = Vec::new();
    fleet.fill(&mut |event| events.push(event))?;
    let mut engine = Engine::new(fleet.policy());
    if name == "apply-5k" && only_prepare {
        black_box(events);
        return Ok(());
    }
    events.into_iter().for_each(|event| engine.apply(event));
    match name {
        "apply-5k" => {}
        "cold-5k" => {
            if !only_prepare {
                black_box(engine.decide(START));
            }
        }
        "warm-5k" => {
            black_box(engine.decide(START));
            for round in 1..=ROUNDS {
                let mut events = Vec::new();
                fleet.churn(round, &mut |event| events.push(event));
                if !only_prepare {
                    events.into_iter().for_each(|event| engine.apply(event));
                    black_box(engine.decide(START));
                }
            }
        }
        _ => bail!("there is no bench {name:?}; known are {}", NAMES.join(", ")),
    }
    // Do not measure deallocation: its cost depends on the heap layout.
    std::mem::forget(black_box(engine));
    Ok(())
}

/// Counts all benchmarks and compares them with `file`, or overwrites it if `update` is set. Returns the text
/// to print.
///
/// # Errors
/// valgrind is missing, a bench has no recorded number, or a number grew by more than 3 %.
pub fn check(file: &Path, update: bool) -> Result<String> {
    let mut counts = Vec::new();
    for name in NAMES {
        let (all, prepared) = (count(name, false)?, count(name, true)?);
        counts.push((name.to_owned(), all.saturating_sub(prepared)));
    }
    if update {
        let mut text = String::from(
            "# Instructions of small benches under callgrind. `bigfleet-bench instructions --update` writes this file.\n",
        );
        for (name, count) in &counts {
            let _ = writeln!(text, "{name} {count}");
        }
        fs::write(file, &text).with_context(|| format!("cannot write {}", file.display()))?;
        return Ok(text);
    }
    let text = fs::read_to_string(file).with_context(|| {
        format!(
            "cannot read {}; record it with --update, or run `cargo xtask bench instructions`",
            file.display()
        )
    })?;
    compare(&parse(&text)?, &counts)
}

/// Parses the recorded counts.
///
/// # Errors
/// A line is neither a comment nor a name followed by a number.
pub fn parse(text: &str) -> Result<Vec<(String, u64)>> {
    let lines = text.lines().filter(|line| !line.trim().is_empty() && !line.starts_with('#'));
    lines
        .map(|line| {
            let (name, count) = line.split_once(' ').with_context(|| format!("no number in {line:?}"))?;
            let count = count.trim().parse().with_context(|| format!("no number in {line:?}"))?;
            Ok((name.to_owned(), count))
        })
        .collect()
}

/// Compares counts with the recorded ones and returns a table of the changes.
///
/// # Errors
/// A count grew by more than 3 % or has no recorded number. The error names each such benchmark.
pub fn compare(recorded: &[(String, u64)], counted: &[(String, u64)]) -> Result<String> {
    let (mut table, mut wrong) = (String::new(), Vec::new());
    for (name, count) in counted {
        let Some((_, before)) = recorded.iter().find(|(known, _)| known == name) else {
            wrong.push(format!("{name} has no recorded number"));
            continue;
        };
        let grown = count.saturating_sub(*before);
        let tenths = u128::from(count.abs_diff(*before)) * 1000 / u128::from((*before).max(1));
        let sign = if count >= before { '+' } else { '-' };
        let change = format!("{sign}{}.{} %", tenths / 10, tenths % 10);
        let _ = writeln!(table, "{name:<16} {before:>14} -> {count:>14}  {change}");
        if u128::from(grown) * 1000 > u128::from(*before) * u128::from(TOLERANCE) {
            wrong.push(format!("{name} grew from {before} to {count} instructions ({change})"));
        }
    }
    if wrong.is_empty() {
        return Ok(table);
    }
    bail!("{table}{}; make it as fast as it was, or say in the commit why it is slower", wrong.join("; "))
}

/// Runs this program under callgrind and returns its instruction count.
fn count(name: &str, only_prepare: bool) -> Result<u64> {
    let this = std::env::current_exe().context("cannot find this program")?;
    let mut command = Command::new("valgrind");
    command.args(["--tool=callgrind", "--callgrind-out-file=/dev/null"]).arg(this);
    command.args(["instructions-of", name]).args(only_prepare.then_some("--only-prepare"));
    let output = command.output().context(
        "cannot start valgrind, which counts the instructions; install it (apt-get install valgrind, dnf install valgrind)",
    )?;
    let text = String::from_utf8_lossy(&output.stderr);
    if !output.status.success() {
        bail!("{name} failed under valgrind ({}): {text}", output.status);
    }
    let line = text.lines().find_map(|line| line.split_once("Collected :"));
    let number = line.and_then(|(_, number)| number.trim().parse().ok());
    number.with_context(|| format!("valgrind does not say how many instructions {name} took: {text}"))
}
