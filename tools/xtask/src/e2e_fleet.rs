//! `cargo xtask e2e-fleet`: failure tests with coordinators, shards and a provider as separate processes.

use anyhow::Result;

use crate::test_selection::{self, Match};
use crate::workspace;

/// Runs the test. It is in the executable's integration test binary, which `cargo xtask test` has already
/// built.
pub(crate) fn run(outage_minutes: u32) -> Result<()> {
    let mut test = test_selection::command(&["--workspace"], &["e2e_fleet::"], Match::EachIgnored)?;
    workspace::run(test.arg("--nocapture").env("BIGFLEET_OUTAGE_MINUTES", outage_minutes.to_string()))
}
