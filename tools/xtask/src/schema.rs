//! `cargo xtask schema`: compares the wire schema with the committed one.
//!
//! A binary of the proto crate does the work. xtask does not depend on the crates that it checks, so that it
//! builds and its guards run even when they do not compile.

use anyhow::Result;

use crate::workspace::{cargo, run as run_command};

/// Checks the committed schema; with `accept`, writes additions to it.
pub(crate) fn run(accept: bool) -> Result<()> {
    let mut command = cargo(["run", "--quiet", "--locked", "--package", "bigfleet-proto"]);
    command.args(["--bin", "bigfleet-schema", "--"]);
    if accept {
        command.arg("--accept");
    }
    run_command(&mut command)
}
