//! `cargo xtask kill9`: runs the executable's SIGKILL recovery test with many kill points.

use anyhow::Result;

use crate::test_selection::{self, Match};
use crate::workspace;

/// Runs the fleet test, or the provider-only test, with `points` kill points. `seed` repeats the random
/// choices of an earlier run.
pub(crate) fn run(points: u32, seed: Option<u64>, provider: bool) -> Result<()> {
    let name = if provider { "provider_kill9::" } else { "the_fleet_survives_kills" };
    let mut test = test_selection::command(&["--workspace"], &[name], Match::Each)?;
    test.arg("--nocapture").env("BIGFLEET_KILL9_POINTS", points.to_string());
    if let Some(seed) = seed {
        test.env("BIGFLEET_KILL9_SEED", seed.to_string());
    }
    workspace::run(&mut test)
}
