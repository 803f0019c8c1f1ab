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
mod join_token;
mod logging;
mod outcome;
mod overview;
mod reporting;
mod stop;
mod transport;

use std::process::ExitCode;

use outcome::{Failure, finish, say};
use overview::Tree;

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
    let (name, words) = arguments.split_first().map_or(("", &[][..]), |(name, words)| (name, words));
    if name == arguments::KUBECTL_COMPLETION {
        return finish(console::print(&overview::complete(words)));
    }
    let is_plugin = name == arguments::KUBECTL_PLUGIN;
    let (kind, program) =
        (overview::tree_for(is_plugin, words), if is_plugin { ctl::PLUGIN } else { "bigfleet" });
    let tree = match kind {
        Tree::Main => command::tree(),
        Tree::Kubectl => command::through_kubectl(),
    };
    let tree = tree.bin_name(program);
    // It builds both trees, which a server's start does without.
    let asks_for_overview = words.iter().all(|word| ["help", "-h", "--help"].contains(&word.as_str()));
    let tree = if asks_for_overview {
        overview::with_help(tree, is_plugin).arg_required_else_help(true)
    } else {
        tree
    };
    let matches = match tree.try_get_matches_from(arguments) {
        Ok(matches) => matches,
        Err(error) => {
            // clap also returns --help and --version as errors, with status 0. A failure to print cannot be reported.
            let _ = error.print();
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(2));
        }
    };
    finish(match kind {
        Tree::Main => command::run(&matches, || overview::all(false)),
        Tree::Kubectl => ctl::run_through_kubectl(&matches, program),
    })
}
