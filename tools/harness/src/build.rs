//! Starts a build from a program that cargo itself has started.

use std::ffi::OsStr;
use std::process::Command;

/// Builds a command for cargo, or for a program that calls it.
#[must_use]
pub fn build_command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    // `cargo run` and `cargo test` set these. Some build scripts watch them, so their crates and everything that depends on
    // them would be compiled again whenever cargo is called once directly and once from here.
    let describes_caller = |name: &str| {
        name == "OUT_DIR" || name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")
    };
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(describes_caller)) {
        command.env_remove(name);
    }
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_build_does_not_inherit_the_variables_that_describe_its_caller() {
        let has_them = |mut env: Command| {
            String::from_utf8_lossy(&env.output().unwrap().stdout).contains("CARGO_MANIFEST_DIR=")
        };
        assert_eq!([Command::new("env"), build_command("env")].map(has_them), [true, false]);
    }
}
