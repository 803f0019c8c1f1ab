//! `cargo xtask bench publish`: collects the figures for `docs/benchmarks.md` from one run of one commit.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::workspace::{self, cargo};

/// In the target folder.
const REPORT: &str = "bench/figures.txt";

/// One benchmark in the report.
struct Section {
    title: &'static str,
    /// The program and its arguments.
    command: &'static [&'static str],
    /// The report has the lines that contain one of these, and every missed target.
    shown: &'static [&'static str],
}

const SECTIONS: [Section; 9] = [
    Section {
        title: "One shard, uniform clusters",
        command: &[
            "bigfleet-load",
            "--stage=backlog,ramp,steady",
            "--size=5k,500k",
            "--variant=reports",
            "--soak=30",
        ],
        shown: &[
            "CPU per bind, ramp",
            "CPU with unchanged",
            "Large backlog",
            "Largest ramp",
            "RSS per",
            "Last tenth",
        ],
    },
    Section {
        title: "One shard, mixed clusters",
        command: &["bigfleet-load", "--stage=mixed", "--variant=reports", "--limit=600"],
        shown: &["pods got", "CPU:", "Afterwards:"],
    },
    Section {
        title: "One shard, EC2's catalogue and production pods",
        command: &["bigfleet-load", "--stage=real", "--variant=reports", "--limit=600"],
        shown: &["Burst:", "Normal day:", "Reconnection:", "Longest wait"],
    },
    Section {
        title: "A fleet policy, and eight providers",
        command: &["bigfleet-load", "--stage=policy,providers", "--size=50k", "--variant=reports"],
        shown: &["Median ratio"],
    },
    Section {
        title: "Decisions with pending pods",
        command: &["bigfleet-bench", "compare", "--runs=3"],
        shown: &["/ plain"],
    },
    Section {
        title: "The operator",
        command: &["bigfleet-bench", "operator"],
        shown: &["memory", "CPU for"],
    },
    Section {
        title: "The cost of purchases",
        command: &["bigfleet-bench", "packing"],
        shown: &["cost / fractional bound", "cost / best single type, mean"],
    },
    Section {
        title: "The coordinator",
        command: &["bigfleet-load-coordinator", "--kills=100"],
        shown: &["writes lost", "Recovery, p99", "200 shards: peak memory", "whole run"],
    },
    Section { title: "The dashboard", command: &["bigfleet-load-dashboard"], shown: &["ratio", "peak RSS"] },
];

/// # Errors
/// The checkout has changes, or a benchmark fails in another way than by missing a target. Nothing is written then.
pub(super) fn run(profile: &str) -> Result<()> {
    let git =
        |args: &[&str]| workspace::output(Command::new("git").args(args).current_dir(workspace::root()));
    let changes = git(&["status", "--short"])?;
    ensure!(changes.is_empty(), "the figures must be those of a commit; commit or stash these:\n{changes}");
    let commit = git(&["rev-parse", "--short", "HEAD"])?;
    let mut figures = format!("Commit {}, profile {profile}, on {}.\n", commit.trim(), hardware()?);

    let packages = ["bigfleet", "bigfleet-bench", "bigfleet-load"].map(|name| format!("--package={name}"));
    workspace::run(cargo(["build", "--locked", "--profile", profile]).args(packages))?;
    let programs = workspace::target()?.join(profile);
    for section in &SECTIONS {
        figures += &section.measure(&programs).with_context(|| format!("`{}`", section.command.join(" ")))?;
    }
    let path = workspace::target()?.join(REPORT);
    fs::create_dir_all(path.parent().unwrap_or(&path))?;
    fs::write(&path, figures).with_context(|| format!("cannot write {}", path.display()))?;
    println!("wrote {}; update the tables of docs/benchmarks.md from it", path.display());
    Ok(())
}

fn hardware() -> Result<String> {
    let info = fs::read_to_string("/proc/cpuinfo").context("the benchmarks need Linux")?;
    let name = info.lines().find_map(|line| Some(line.strip_prefix("model name")?.split_once(':')?.1.trim()));
    Ok(format!(
        "{} cores ({})",
        std::thread::available_parallelism()?,
        name.unwrap_or(std::env::consts::ARCH)
    ))
}

impl Section {
    /// Runs the benchmark, prints all of its output, and returns its part of the report.
    fn measure(&self, programs: &Path) -> Result<String> {
        println!("== {}", self.title);
        let output = Command::new(programs.join(self.command[0])).args(&self.command[1..]).output()?;
        let [out, err] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        println!("{err}{out}");
        ensure!(output.status.success() || err.contains(" missed:"), "it failed ({})", output.status);
        for part in self.shown {
            ensure!(out.contains(part), "it printed no figure with {part:?}; update SECTIONS in {}", file!());
        }
        Ok(format!("== {}\n{}", self.title, self.select(&out)))
    }

    /// The lines to show, each after the less indented ones that say what it is about. A heading with only one
    /// figure shares its line.
    fn select(&self, output: &str) -> String {
        let indent = |line: &str| line.len() - line.trim_start().len();
        let (mut headings, mut lines) = (Vec::<&str>::new(), Vec::new());
        for line in output.lines() {
            headings.retain(|heading| indent(heading) < indent(line));
            headings.push(line);
            if self.shown.iter().chain(&["MISSED"]).any(|part| line.contains(part)) {
                lines.append(&mut headings);
            }
        }
        let (mut rest, mut text) = (&lines[..], String::new());
        while let [line, after @ ..] = rest {
            text += line;
            rest = after;
            if after.iter().take_while(|next| indent(next) > indent(line)).count() == 1 {
                text += &format!(": {}", Vec::from_iter(after[0].split_whitespace()).join(" "));
                rest = &after[1..];
            }
            text.push('\n');
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn measure(script: &'static str) -> Result<String> {
        let command = vec!["sh", "-c", script].leak();
        Section { title: "Shard", command, shown: &["CPU"] }.measure(Path::new("/bin"))
    }

    #[test]
    fn a_missed_target_is_always_published_under_its_heading() {
        let script = r"printf 'ramp\n CPU 1\n CPU 5\n time 2\nidle\n time 3\nsoak\n RSS 4 MISSED\n'; echo 'bench: missed: RSS' >&2; exit 1";
        assert_eq!(measure(script).unwrap(), "== Shard\nramp\n CPU 1\n CPU 5\nsoak: RSS 4 MISSED\n");
    }

    #[test]
    fn a_benchmark_that_breaks_or_omits_a_figure_publishes_nothing() {
        assert!(measure("echo CPU 1; exit 1").unwrap_err().to_string().contains("failed"));
        assert!(measure("echo time 1").unwrap_err().to_string().contains("no figure"));
    }
}
