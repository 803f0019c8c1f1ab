//! `cargo xtask properties`: runs the property tests with many more cases than `cargo xtask test` does.

use anyhow::{Result, bail};

use crate::test_selection::{self, LONG_RUNS, Match};
use crate::workspace;

/// Name filters that select the property tests.
pub(crate) const TESTS: [&str; 6] = [
    "invariants::",
    "incremental::",
    "properties::",
    "against_oracle::",
    "core_properties::",
    "a_bucket_is_the_least_bound",
];

/// The crates with property tests.
const CRATES: [&str; 5] =
    ["bigfleet-types", "bigfleet-engine", "bigfleet-oracle", "bigfleet-operator", "bigfleet-shard"];

/// Runs every property with `cases` cases, in the crates named by `only`, or in all if it is empty.
pub(crate) fn run(cases: u32, only: &[String]) -> Result<()> {
    if let Some(name) = only.iter().find(|name| !CRATES.contains(&name.as_str())) {
        bail!("{name} has no property tests; name one of {}", CRATES.join(", "));
    }
    let names = if only.is_empty() { LONG_RUNS.to_vec() } else { only.iter().map(String::as_str).collect() };
    let mut test = test_selection::optimised(&names, &TESTS, Match::Any)?;
    test.env("PROPTEST_CASES", cases.to_string());
    // Some strategies reject inputs that lack what the property is about, so the limit must scale with `cases`.
    test.env("PROPTEST_MAX_LOCAL_REJECTS", cases.saturating_mul(16).max(65_536).to_string());
    workspace::run(&mut test)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crate_without_properties_is_refused_beside_one_that_has_some() {
        let error = run(1, &["bigfleet-types".to_owned(), "bigfleet-net".to_owned()]).unwrap_err();
        assert!(error.to_string().starts_with("bigfleet-net has no property tests"), "{error}");
    }

    /// `CRATES` lists exactly the crates that have a property test matching `TESTS`.
    #[test]
    fn no_crate_is_forgotten() {
        let mut found: Vec<String> = Vec::new();
        let members = |group| std::fs::read_dir(workspace::root().join(group)).unwrap();
        for entry in members("crates").chain(members("tools")) {
            let entry = entry.unwrap();
            let Ok(files) = std::fs::read_dir(entry.path().join("tests/it")) else { continue };
            let has = |file: std::fs::DirEntry| {
                let module = format!("{}::", file.file_name().to_string_lossy().trim_end_matches(".rs"));
                let text = std::fs::read_to_string(file.path()).unwrap_or_default();
                let named = |test: &str| module.ends_with(test) || text.contains(&format!("fn {test}"));
                (text.contains("proptest!") || text.contains("PROPTEST_CASES"))
                    && TESTS.iter().any(|test| named(test))
            };
            if files.map(Result::unwrap).any(has) {
                found.push(format!("bigfleet-{}", entry.file_name().to_string_lossy()));
            }
        }
        found.sort();
        let mut listed = CRATES.to_vec();
        listed.sort_unstable();
        assert_eq!(found, listed);
        assert!(CRATES.iter().all(|name| LONG_RUNS.contains(name)), "a full run would leave a crate out");
    }
}
