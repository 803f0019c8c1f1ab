//! Traces that a person can review, compared byte for byte.

use std::path::Path;

/// If this variable is 1, traces are rewritten instead of compared. `cargo xtask traces` sets it.
const UPDATE: &str = "BIGFLEET_UPDATE_TRACES";

/// Compares a trace with the committed one, or overwrites that if `UPDATE` is set.
///
/// # Panics
/// They differ, or the file cannot be read or written.
pub fn compare(path: &Path, trace: &str) {
    if std::env::var_os(UPDATE).is_some_and(|value| value == "1") {
        std::fs::write(path, trace).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    }
    let golden = std::fs::read_to_string(path)
        .unwrap_or_else(|error| panic!("{}: {error}; {UPDATE}=1 writes it", path.display()));
    for (n, (golden, found)) in golden.lines().zip(trace.lines()).enumerate() {
        assert_eq!(golden, found, "{}: line {}; {UPDATE}=1 rewrites it", path.display(), n + 1);
    }
    assert_eq!(golden, trace, "{}; {UPDATE}=1 rewrites it", path.display());
}
