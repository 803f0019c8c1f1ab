//! `bigfleet`: one executable for every part of BigFleet.
//!
//! Exit status: 0 on success or after SIGINT or SIGTERM, 1 after a run-time failure, 2 for an invalid command line,
//! setting or input file, and 3 for an incomplete conformance run. The coordinator commands of `ctl` also use 3 to 5.

mod allocator;
mod arguments;
mod command;
mod config;
mod console;
mod ctl;
mod demo;
mod embedded_dashboard;
mod logging;
mod outcome;
mod reporting;
mod stop;
mod transport;

use std::process::ExitCode;

use outcome::{Failure, finish, say};

fn main() -> ExitCode {
    // This must precede reading any key. If the kernel refuses, running is still better than not running.
    if let Err(error) = bigfleet_net::core_dump::disable() {
        say(&format!("bigfleet: cannot disable core dumps, which could contain private keys: {error}"));
    }
    if let Err(error) = bigfleet_net::open_files::raise_limit() {
        say(&format!("bigfleet: cannot raise the open-file limit; connections beyond it will wait: {error}"));
    }
    let arguments = match arguments::normalise(std::env::args_os()) {
        Ok(arguments) => arguments,
        Err(message) => return finish(Err(Failure::Usage(message))),
    };
    let is_plugin = arguments.first().is_some_and(|name| name == arguments::KUBECTL_PLUGIN);
    let tree = if is_plugin { command::kubectl_plugin() } else { command::tree() };
    let matches = match tree.try_get_matches_from(arguments) {
        Ok(matches) => matches,
        Err(error) => {
            // clap also returns --help and --version as errors, with status 0. A failure to print cannot be reported.
            let _ = error.print();
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(2));
        }
    };
    finish(if is_plugin { ctl::run_as_plugin(&matches) } else { command::run(&matches) })
}
