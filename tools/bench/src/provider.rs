//! Benchmarks `bigfleet provider fakecloud` with a durable store, over real gRPC on loopback.
//!
//! The callers run in this process and share the CPUs with the server, whose CPU time is read from `/proc`.

mod calls;
mod lists;
mod server;
mod start;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use serde::Serialize;

use crate::compare::Place;

/// How large a run is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Size {
    /// The full size, for published figures.
    Full,
    /// A reduced size, for tests of the benchmarks.
    Least,
}

/// The settings that all workloads share.
#[derive(Debug, Clone)]
pub struct Setting {
    /// The executable `bigfleet`.
    pub program: PathBuf,
    /// A folder on the disk that is to be measured.
    pub folder: PathBuf,
    /// The size of the run.
    pub size: Size,
}

impl Setting {
    /// `full`, or a hundredth of it in tests of the benchmark.
    fn sized(&self, full: u64) -> u64 {
        match self.size {
            Size::Full => full,
            Size::Least => (full / 100).max(1),
        }
    }
}

/// One workload by name.
struct Spec {
    name: &'static str,
    what: &'static str,
    run: fn(&Setting) -> Result<Numbers>,
}

/// All workloads, in the order in which they run.
const SPECS: [Spec; 7] = [
    Spec {
        name: "provider-mutations",
        what: "64 callers take machines through Create, Configure, Drain and Delete; each answered call is on the disk, and the \
               end of its work is written too",
        run: calls::mutations,
    },
    Spec {
        name: "provider-create",
        what: "64 callers create machines, one call after the other each; the disk is waited for before the answer",
        run: calls::creates,
    },
    Spec {
        name: "provider-get",
        what: "64 callers get machines, one call after the other each",
        run: calls::gets,
    },
    Spec { name: "provider-list-10k", what: lists::WHAT, run: |setting| lists::whole(setting, 10_000) },
    Spec { name: "provider-list-100k", what: lists::WHAT, run: |setting| lists::whole(setting, 100_000) },
    Spec { name: "provider-list-500k", what: lists::WHAT, run: |setting| lists::whole(setting, 500_000) },
    Spec {
        name: "provider-start-500k",
        what: "from the start of the program to its line `ready`, with all machines in its store",
        run: |setting| start::run(setting, 500_000),
    },
];

/// Returns the workloads' names in the order in which they run.
pub fn names() -> impl Iterator<Item = &'static str> {
    SPECS.iter().map(|spec| spec.name)
}

/// The measurements of one workload. Fields that do not apply to it keep their defaults.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Numbers {
    /// Machines that the provider has.
    pub machines: u64,
    /// The number of concurrent callers.
    pub callers: u64,
    /// The number of calls, all of which succeeded.
    pub calls: u64,
    /// The total elapsed time in seconds.
    pub seconds: f64,
    /// Calls per second.
    pub per_second: f64,
    /// The server's CPU time per call, in microseconds.
    pub cpu_us_per_call: f64,
    /// The median latency that a caller sees, in milliseconds.
    pub p50_ms: f64,
    /// The 99th percentile of that latency, in milliseconds.
    pub p99_ms: f64,
    /// The median time of a small write and its sync on the otherwise idle disk, in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fsync_ms: Option<f64>,
    /// The size of one response in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// The median time from the request to the first byte of the response, in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_byte_ms: Option<f64>,
    /// Bytes of the store's log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log_bytes: Option<u64>,
    /// The target, as an upper bound in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_ms: Option<f64>,
    /// The server's peak resident memory in bytes.
    pub peak_rss_bytes: u64,
}

/// The measurements of one workload and their environment.
#[derive(Debug, Clone, Serialize)]
pub struct Report {
    /// The workload's name.
    pub workload: &'static str,
    /// A description of the workload.
    pub what: &'static str,
    /// The measurements.
    #[serde(flatten)]
    pub numbers: Numbers,
    /// The environment in which they were taken.
    #[serde(flatten)]
    pub place: Place,
}

impl Report {
    /// Returns name and value pairs for printing.
    ///
    /// # Errors
    /// Never in practice: the numbers are a flat record.
    pub fn lines(&self) -> Result<Vec<(String, String)>> {
        let numbers = serde_json::to_value(&self.numbers).context("cannot print the report")?;
        let mut lines = vec![("measured".to_owned(), self.what.to_owned())];
        let numbers = numbers.as_object().into_iter().flatten();
        lines.extend(numbers.map(|(name, value)| (name.clone(), value.to_string())));
        lines.push((
            "beside".to_owned(),
            "the callers, on the same processors; encoding and decoding are included".into(),
        ));
        Ok(lines)
    }
}

/// Measures one workload by name.
///
/// # Errors
/// There is no such workload, the program cannot be started, or a call returns an unexpected response.
pub fn measured(name: &str, setting: &Setting) -> Result<Report> {
    let Some(spec) = SPECS.iter().find(|spec| spec.name == name) else {
        let known: Vec<_> = names().collect();
        bail!("there is no workload {name:?}; known are {}", known.join(", "));
    };
    let place = Place::here();
    let numbers = (spec.run)(setting).with_context(|| format!("{name} failed"))?;
    Ok(Report { workload: spec.name, what: spec.what, numbers, place })
}

/// Returns the path of `bigfleet` in this program's directory, where `cargo xtask bench provider` builds
/// both.
///
/// # Errors
/// The file does not exist.
pub fn program_beside() -> Result<PathBuf> {
    let this = std::env::current_exe().context("cannot find this program")?;
    let program = this.parent().unwrap_or(Path::new(".")).join("bigfleet");
    anyhow::ensure!(
        program.is_file(),
        "{} is missing; build it with the same profile first",
        program.display()
    );
    Ok(program)
}
