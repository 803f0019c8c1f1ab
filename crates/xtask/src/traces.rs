//! `cargo xtask traces`: regenerates the golden traces. Review the changes with `git diff`.

use anyhow::Result;

use crate::workspace::{self, cargo};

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
    workspace::run(tests().env("BIGFLEET_UPDATE_TRACES", "1"))?;
    workspace::run(tests().env_remove("BIGFLEET_UPDATE_TRACES"))
}

fn tests() -> std::process::Command {
    let mut test = cargo(["test", "--workspace", "--locked", "--test", "it", "--"]);
    test.args(TESTS);
    test
}
