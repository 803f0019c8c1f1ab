//! `cargo xtask e2e-fleet`: failure tests with coordinators, shards and a provider as separate processes.

use anyhow::Result;

use crate::workspace::{self, cargo};

/// Runs the test. It is in the executable's integration test binary, which `cargo xtask test` has already
/// built.
pub(crate) fn run(outage_minutes: u32) -> Result<()> {
    let filter = ["e2e_fleet::", "--", "--ignored", "--nocapture"];
    let mut test = cargo(["test", "--workspace", "--locked", "--test", "it"]);
    workspace::run(test.args(filter).env("BIGFLEET_OUTAGE_MINUTES", outage_minutes.to_string()))
}
