//! Selects integration tests by name. A test executable passes when a filter matches nothing, so filters are checked.

use std::process::{Command, Stdio};

use anyhow::{Result, bail};

use crate::workspace::{self, cargo};

/// Builds the `it` tests that `cargo_args` select, and returns the command that runs those whose name contains one of
/// `filters`. Further arguments go to the test executables.
///
/// # Errors
/// The tests do not build, or a filter matches no test.
pub(crate) fn command(cargo_args: &[&str], filters: &[&str]) -> Result<Command> {
    let selection = || {
        let mut test = cargo(["test", "--locked", "--test", "it"]);
        test.args(cargo_args).arg("--").args(filters);
        test
    };
    check(&workspace::output(selection().arg("--list").stderr(Stdio::inherit()))?, filters)?;
    Ok(selection())
}

fn check(listing: &str, filters: &[&str]) -> Result<()> {
    let names = Vec::from_iter(listing.lines().filter_map(|line| line.strip_suffix(": test")));
    if let Some(filter) = filters.iter().find(|filter| !names.iter().any(|name| name.contains(**filter))) {
        bail!("no test name contains {filter:?}; if the test was renamed, update the filter in crates/xtask");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_that_matches_no_test_is_an_error() {
        let listing = "loop_soak::a_day: test\n\n1 test, 0 benchmarks\n";
        check(listing, &["loop_soak::"]).unwrap();
        let error = check(listing, &["loop_soak::", "loop_scale::"]).unwrap_err();
        assert!(error.to_string().contains("loop_scale::"), "{error}");
        assert!(check("0 tests, 0 benchmarks\n", &["test"]).is_err());
    }
}
