//! Tests of the executable as a process: what people type, what it prints, how it ends, and what it survives.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "helpers of tests, too, may fail a test")]

mod bad_input;
mod clusters;
mod conformance;
mod coordinator;
mod coordinator_bench;
mod ctl;
mod ctl_compatibility;
mod ctl_coordinator;
mod decide;
mod demo;
mod e2e_fleet;
mod failing;
mod fleet_bench;
mod fleet_processes;
mod joining;
mod kill9;
mod peers;
mod process;
mod programs;
mod provider;
mod provider_bench;
mod provider_cleanup;
mod provider_kill9;
mod provider_restart;
mod quorum;
mod released;
mod simulate;
mod startup;
mod tls;
mod what_if;
