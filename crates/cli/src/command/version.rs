//! `bigfleet version`.

use clap::{ArgMatches, Command};

use super::{Outcome, print};

/// The version of the program and of its wire protocol.
pub(super) const LINE: &str = concat!(env!("CARGO_PKG_VERSION"), " (protocol v1alpha1)");

pub(super) fn command() -> Command {
    Command::new("version").about("Print the version of BigFleet and of its wire protocol")
}

pub(super) fn run(_matches: &ArgMatches) -> Outcome {
    print(&format!("bigfleet {LINE}\n"))
}
