//! `cargo xtask traces`: regenerates the golden traces. Review the changes with `git diff`.

use anyhow::Result;

use crate::test_selection::{self, Match};
use crate::workspace;

/// The tests that compare traces with files. They rewrite the files when `BIGFLEET_UPDATE_TRACES` is set.
const TESTS: [&str; 5] = [
    "scenario_traces::",
    "core_traces::",
    "loop_base::",
    "loop_gangs::gang_dwell",
    "loop_supply::idle_release",
];

/// Rewrites every trace, then compares all of them with what was written.
pub(crate) fn run() -> Result<()> {
    let mut test = test_selection::command(&["--workspace"], &TESTS, Match::Each)?;
    workspace::run(test.env("BIGFLEET_UPDATE_TRACES", "1"))?;
    workspace::run(test.env_remove("BIGFLEET_UPDATE_TRACES"))
}
