//! Compares measurements with recorded figures and targets, and describes the machine that measured them.

use std::fs;
use std::process::Command;

use bigfleet_engine::Phase;
use serde::Serialize;

/// The part of a measurement that is compared with a recorded figure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Timed {
    /// The total: the first decision, or the sum of all parts.
    Cold,
    /// The mean of later decisions.
    Warm,
    /// The 99th percentile of later decisions.
    WarmP99,
    /// The time to apply all events, plus the indexing that is deferred to the first decision.
    Indexes,
    /// A phase of the first decision.
    Phase(Phase),
    /// One part by name.
    Part(&'static str),
}

/// A previously recorded figure for a workload, and this implementation's target.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Recorded {
    /// The part of the measurement that the figure refers to.
    pub timed: Timed,
    /// A human-readable description of the figure and its conditions; `none` if there is no figure.
    pub number: &'static str,
    /// The number, in milliseconds; `None` if it cannot be compared.
    pub ms: Option<f64>,
    /// The target, as an upper bound in milliseconds.
    pub target_ms: Option<f64>,
}

impl Recorded {
    /// A comparable figure of `ms` milliseconds, described by `number`.
    pub(crate) const fn ms(timed: Timed, ms: f64, number: &'static str) -> Self {
        Self { timed, number, ms: Some(ms), target_ms: None }
    }

    /// No comparable figure. `number` may explain why.
    pub(crate) const fn none(timed: Timed, number: &'static str) -> Self {
        Self { timed, number, ms: None, target_ms: None }
    }

    /// Sets the target in milliseconds.
    pub(crate) const fn target(mut self, ms: f64) -> Self {
        self.target_ms = Some(ms);
        self
    }

    /// Pairs the recorded figure with a measurement.
    pub(crate) fn beside(self, timed: String, timed_ms: f64) -> Comparison {
        let ratio = self.ms.filter(|_| timed_ms > 0.0).map(|ms| ms / timed_ms);
        let (recorded, recorded_ms, target_ms) = (self.number, self.ms, self.target_ms);
        Comparison { timed, timed_ms, recorded, recorded_ms, ratio, target_ms }
    }
}

/// A measurement paired with a recorded figure.
#[derive(Debug, Clone, Serialize)]
pub struct Comparison {
    /// The name of the part that is compared.
    pub timed: String,
    /// The measured time in milliseconds.
    pub timed_ms: f64,
    /// A description of the recorded figure and its conditions.
    pub recorded: &'static str,
    /// The recorded time in milliseconds, if it is comparable.
    pub recorded_ms: Option<f64>,
    /// `recorded_ms` divided by `timed_ms`. Not a speed-up: the two come from different hardware, and often differ in scope.
    pub ratio: Option<f64>,
    /// The target, as an upper bound in milliseconds.
    pub target_ms: Option<f64>,
}

impl Comparison {
    /// Returns name and value pairs for printing.
    pub(crate) fn lines(&self) -> Vec<(String, String)> {
        let mut lines = vec![
            (self.timed.clone(), format!("{:.3} ms", self.timed_ms)),
            ("recorded before".to_owned(), self.recorded.to_owned()),
        ];
        if let Some(target) = self.target_ms {
            lines.push(("target".to_owned(), format!("{target} ms")));
        }
        lines
    }
}

/// Formats a non-negative number with about three significant digits.
pub(crate) fn digits(number: f64) -> String {
    match number {
        100.0.. => format!("{number:.0}"),
        10.0.. => format!("{number:.1}"),
        1.0.. => format!("{number:.2}"),
        _ => format!("{number:.3}"),
    }
}

/// The environment of a measurement: hardware, commit and background load.
#[derive(Debug, Clone, Serialize)]
pub struct Place {
    /// The processor's name.
    pub cpu: String,
    /// The number of cores that this process may use.
    pub cores: usize,
    /// The kernel's release.
    pub kernel: String,
    /// The commit of the working directory, with `-dirty` when files differ from it.
    pub commit: String,
    /// The one-minute load average, which shows how busy the machine was.
    pub load: Option<f64>,
}

impl Place {
    /// Reads the current environment.
    pub(crate) fn here() -> Self {
        let text = |path| fs::read_to_string(path).unwrap_or_default();
        let kernel = text("/proc/sys/kernel/osrelease").trim().to_owned();
        Self {
            cpu: cpu(),
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            kernel: if kernel.is_empty() { "unknown".to_owned() } else { kernel },
            commit: commit(),
            load: text("/proc/loadavg").split_whitespace().next().and_then(|load| load.parse().ok()),
        }
    }
}

/// Reads the processor's name from `/proc/cpuinfo`.
fn cpu() -> String {
    let text = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let line = text.lines().find(|line| line.starts_with("model name"));
    line.and_then(|line| line.split_once(':'))
        .map_or_else(|| "unknown".to_owned(), |(_, name)| name.trim().to_owned())
}

/// The commit of the working directory.
fn commit() -> String {
    let output = Command::new("git").args(["describe", "--always", "--dirty", "--abbrev=12"]).output();
    let text = output.ok().filter(|output| output.status.success()).map(|output| output.stdout);
    let text = text.and_then(|bytes| String::from_utf8(bytes).ok()).unwrap_or_default();
    if text.trim().is_empty() { "unknown".to_owned() } else { text.trim().to_owned() }
}
