//! Tests of the executable as a process: arguments, output, exit statuses and crash recovery.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "helpers of tests, too, may fail a test")]

mod bad_input;
mod clusters;
mod config_file;
mod conformance;
mod coordinator;
mod coordinator_bench;
mod ctl;
mod ctl_compatibility;
mod ctl_coordinator;
mod ctl_errors;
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
mod reference;
mod released;
mod simulate;
mod startup;
mod tls;
mod user_files;
mod what_if;
