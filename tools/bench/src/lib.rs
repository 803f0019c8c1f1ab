//! Benchmarks of the decision engine and of providers: fleet generators, timing loops and reports.
//!
//! Generators use index arithmetic instead of randomness, so a workload is the same on every machine. They
//! stream their output, so a fleet of millions is held only by the engine. Each checks its output against the
//! expected counts, so that a faulty generator fails instead of producing a misleading result.

pub mod baseline;
pub mod catalogue;
pub mod compare;
pub mod extensions;
pub mod figures;
pub mod instructions;
pub mod measure;
pub mod operator;
pub mod packing;
pub mod page;
pub mod provider;
pub mod realistic;
pub mod report;
pub mod results;
pub mod sizing;
pub mod synthetic;
pub mod timing;
pub mod workload;

mod aggregated;
mod cpu;
mod extended;
mod factory;
mod generator;
mod numbers;
mod published;

use anyhow::{Result, bail};

/// The result of measuring a workload.
#[derive(Debug, Clone, serde::Serialize)]
#[serde(untagged)]
pub enum Measured {
    /// Decisions on a fleet.
    Fleet(Box<report::Report>),
    /// Any other measurement.
    Other(Box<timing::Timing>),
}

/// The default workloads, in order. `5m` is left out because it takes minutes.
pub fn usual() -> impl Iterator<Item = &'static str> {
    FLEETS.into_iter().chain(INCREMENTAL).chain(published::NAMES).chain(timing::names())
}

/// The largest workload, which runs only on request.
pub const LARGEST: &str = "5m";

/// The name prefix of churn results. The fleet's name follows it.
pub const CHURN: &str = "churn-";

/// Whole fleets.
const FLEETS: [&str; 5] = ["5k", "50k", "500k", "aggregated", "aggregated-ramp"];

/// Fleets in which the number of rows at the end of the name changes in each round.
const INCREMENTAL: [&str; 11] = [
    "incremental-5k-0",
    "incremental-5k-10",
    "incremental-5k-1000",
    "incremental-50k-0",
    "incremental-50k-10",
    "incremental-50k-1000",
    "incremental-50k-100000",
    "incremental-500k-0",
    "incremental-500k-10",
    "incremental-500k-1000",
    "incremental-500k-100000",
];

/// Measures one workload by name.
///
/// # Errors
/// There is no such workload, its generator is wrong, or its decisions fail a sanity check.
pub fn measured(name: &str, how: measure::Effortful) -> Result<Measured> {
    if let Some(timing) = timing::by_name(name, how) {
        return Ok(Measured::Other(Box::new(timing?)));
    }
    let Some(workload) = workload::by_name(name) else {
        let known: Vec<_> = usual().collect();
        bail!("there is no workload {name:?}; known are {}, {LARGEST} and dev-50", known.join(", "));
    };
    Ok(Measured::Fleet(Box::new(measure::measure(&*workload, how)?)))
}
