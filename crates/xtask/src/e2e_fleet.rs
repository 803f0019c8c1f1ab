//! `cargo xtask e2e-fleet`: coordinators, shards and a provider as processes, through every failure.

use anyhow::Result;

use crate::workspace::{self, cargo};

/// The test is in the executable's test binary, which the test command has already built.
pub(crate) fn run(outage_minutes: u32) -> Result<()> {
    let filter = ["e2e_fleet::", "--", "--ignored", "--nocapture"];
    let mut test = cargo(["test", "--workspace", "--locked", "--test", "it"]);
    workspace::run(test.args(filter).env("BIGFLEET_OUTAGE_MINUTES", outage_minutes.to_string()))
}
