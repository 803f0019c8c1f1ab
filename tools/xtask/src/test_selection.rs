//! Selects integration tests by name. A test executable passes when it runs nothing, so selections are checked.

use std::process::{Command, Stdio};

use anyhow::{Result, bail};

use crate::workspace::{self, cargo};

/// Which tests the filters must match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Match {
    /// Each filter matches a test without `#[ignore]`.
    Each,
    /// At least one filter does.
    Any,
    /// Each filter matches a test with `#[ignore]`, and only such tests run.
    EachIgnored,
}

/// The packages whose tests have long runs in the `release` profile.
pub(crate) const LONG_RUNS: [&str; 7] = [
    "bigfleet-types",
    "bigfleet-engine",
    "bigfleet-oracle",
    "bigfleet-operator",
    "bigfleet-shard",
    "bigfleet-closed-loop",
    "bigfleet-coordinator",
];

/// Like [`command`], in the `release` profile. Callers pass [`LONG_RUNS`] where they can, because cargo compiles the
/// shared crates again for the features of each other selection.
pub(crate) fn optimised(packages: &[&str], filters: &[&str], required: Match) -> Result<Command> {
    let packages = packages.iter().flat_map(|name| ["--package", name]);
    command(&Vec::from_iter(packages.chain(["--release", "--no-fail-fast"])), filters, required)
}

/// Builds the `it` tests that `cargo_args` select, and returns the command that runs those whose name contains one of
/// `filters`. Further arguments go to the test executables.
///
/// # Errors
/// The tests do not build, or the filters do not match as `required`.
pub(crate) fn command(cargo_args: &[&str], filters: &[&str], required: Match) -> Result<Command> {
    let selection = |ignored: bool| {
        let mut test = cargo(["test", "--locked", "--test", "it"]);
        test.args(cargo_args).arg("--").args(filters).args(ignored.then_some("--ignored"));
        test
    };
    let list = |ignored| workspace::output(selection(ignored).arg("--list").stderr(Stdio::inherit()));
    check(&list(false)?, &list(true)?, filters, required)?;
    Ok(selection(required == Match::EachIgnored))
}

/// `all` and `ignored` are the output of `--list`, without and with `--ignored`.
fn check(all: &str, ignored: &str, filters: &[&str], required: Match) -> Result<()> {
    let runs = |line: &&str| ignored.lines().any(|other| other == *line) == (required == Match::EachIgnored);
    let names = Vec::from_iter(all.lines().filter(runs).filter_map(|line| line.strip_suffix(": test")));
    let unmatched =
        Vec::from_iter(filters.iter().filter(|filter| !names.iter().any(|name| name.contains(**filter))));
    if names.is_empty() || (required != Match::Any && !unmatched.is_empty()) {
        bail!(
            "no test would run for {unmatched:?}; if a test's name or #[ignore] has changed, update tools/xtask"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: &str = "loop_soak::a_day: test\n\n1 test, 0 benchmarks\n";
    const NONE: &str = "0 tests, 0 benchmarks\n";

    #[test]
    fn a_filter_that_matches_no_test_is_an_error() {
        let filters = ["loop_soak::", "loop_scale::"];
        let error = check(ONE, NONE, &filters, Match::Each).unwrap_err();
        assert!(error.to_string().contains("loop_scale::"), "{error}");
        check(ONE, NONE, &filters, Match::Any).unwrap();
        assert!(check(NONE, NONE, &["test"], Match::Any).is_err());
    }

    #[test]
    fn a_test_that_would_be_skipped_does_not_count() {
        let passes = |ignored| {
            [Match::Each, Match::Any, Match::EachIgnored]
                .map(|required| check(ONE, ignored, &["loop_soak::"], required).is_ok())
        };
        assert_eq!([passes(NONE), passes(ONE)], [[true, true, false], [false, false, true]]);
    }
}
