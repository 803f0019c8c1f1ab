//! Compares the ingest and decision times of this build with those of another build, in one run.
//!
//! The executables alternate, so that both see the same background load. Each reports elapsed times, which
//! are scaled by the share of a CPU that its process got.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::compare::digits;
use crate::cpu;
use crate::extended::PREFIX;
use crate::figures::{Figures, json_of, median};

/// The maximum slowdown against the baseline with plain roll-ups. `PLACEMENT_LIMIT` applies with units and
/// node reports.
const PLAIN_LIMIT: f64 = 1.2;
const PLACEMENT_LIMIT: f64 = 2.0;

/// A workload, and the sums of its report that are compared.
struct Case {
    workload: &'static str,
    /// Whether it runs with `--least`. Workloads whose timed section is short need all their rounds.
    least: bool,
    /// Whether the baseline runs it; otherwise this build's plain run is the reference.
    in_baseline: bool,
    /// Whether it has a variant with units and node reports.
    has_placement: bool,
    /// Each sum's name, and JSON pointers to the times in milliseconds that it adds up.
    sums: &'static [(&'static str, &'static [&'static str])],
}

const ALL: &[&str] = &["/cold_full_ms"];
const LATER: &[&str] = &["/warm_apply_p50_ms", "/warm_full_p50_ms"];
const ROLLUPS: &[&str] =
    &["/phase_ms/rollup decode", "/phase_ms/rollup gate", "/phase_ms/rollup apply", "/phase_ms/cycle"];
const CASE: Case = Case { workload: "", least: true, in_baseline: true, has_placement: true, sums: &[] };
const CASES: [Case; 5] = [
    Case {
        workload: "cold-start-50k",
        sums: &[("List, roll-ups, first decision", ALL), ("roll-ups, first decision", ROLLUPS)],
        ..CASE
    },
    Case { workload: "50k", sums: &[("all roll-ups, full decision", LATER)], ..CASE },
    Case {
        workload: "incremental-50k-1000",
        least: false,
        sums: &[("five roll-ups, decision", LATER)],
        ..CASE
    },
    Case { workload: "rollup-ingest", has_placement: false, sums: &[("5,000 roll-ups", ALL)], ..CASE },
    Case {
        workload: "rollup-round-50k",
        in_baseline: false,
        sums: &[("all roll-ups, decision", ALL)],
        ..CASE
    },
];

/// Runs every workload `runs` times with each of two `bigfleet-bench` executables.
///
/// # Errors
/// An executable cannot be run, fails, or prints no report.
pub fn compare(baseline: &Path, this: &Path, runs: u32) -> Result<Figures> {
    compare_with(Some(baseline), this, runs)
}

/// Like [`compare`]. Without a baseline, units and node reports are compared with the plain roll-ups of `this`.
///
/// # Errors
/// As [`compare`].
pub fn compare_with(baseline: Option<&Path>, this: &Path, runs: u32) -> Result<Figures> {
    let mut figures = Figures::default();
    for case in CASES.iter().filter(|case| case.has_placement || baseline.is_some()) {
        let placement = format!("{PREFIX}{}", case.workload);
        let variants: Vec<_> = [
            baseline.filter(|_| case.in_baseline).map(|path| ("baseline", path, case.workload, PLAIN_LIMIT)),
            Some(("plain", this, case.workload, PLAIN_LIMIT)),
            case.has_placement.then_some(("units and node reports", this, &*placement, PLACEMENT_LIMIT)),
        ]
        .into_iter()
        .flatten()
        .collect();
        let mut times = vec![Vec::new(); variants.len()];
        for run in 1..=runs {
            eprintln!("{}: run {run} of {runs}", case.workload);
            for ((_, program, workload, _), times) in variants.iter().zip(&mut times) {
                times.push(case.run(program, workload)?);
            }
        }
        for (at, (name, _)) in case.sums.iter().enumerate() {
            let ms = |variant: usize| times[variant].iter().map(|sums: &Vec<f64>| sums[at]);
            figures.heading(format!("{}: {name}", case.workload));
            figures.show(variants[0].0, format!("{} ms", digits(median(ms(0)))));
            for (variant, (name, _, _, limit)) in variants.iter().enumerate().skip(1) {
                let ratio = median(ms(variant).zip(ms(0)).map(|(ours, reference)| ours / reference));
                let detail = format!("{} ms", digits(median(ms(variant))));
                figures.at_most(&format!("{name} / {}", variants[0].0), ratio, *limit, &detail);
            }
        }
    }
    Ok(figures)
}

impl Case {
    /// Runs the workload in one process and returns its sums in milliseconds of CPU time.
    fn run(&self, program: &Path, workload: &str) -> Result<Vec<f64>> {
        let mut args = vec!["engine", "--json", "--workload", workload];
        args.extend(self.least.then_some("--least"));
        let (before, start) = (cpu::of_children()?, Instant::now());
        let report: Value = json_of(program, &args)?;
        let share = (cpu::of_children()? - before).div_duration_f64(start.elapsed()).min(1.0);
        let ms = |pointer: &&str| {
            let ms = report.pointer(pointer).and_then(Value::as_f64);
            Ok(share
                * ms.with_context(|| format!("{} reports no {pointer} of {workload}", program.display()))?)
        };
        self.sums.iter().map(|(_, pointers)| pointers.iter().map(ms).sum()).collect()
    }
}
