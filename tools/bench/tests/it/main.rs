//! Tests of the benchmarks: the generators' output, its determinism, and the reports. No test depends on how
//! long anything takes.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod churn;
mod fleets;
mod instructions;
mod page;
mod placement;
mod provider;
mod reports;
