//! `bigfleet provider NAME`.

mod baremetal;
mod exec;
mod fakecloud;
mod fault;
mod flags;
mod new;
mod repair;
mod server;

use clap::{ArgMatches, Command};

use super::{Failure, Outcome};

pub(super) fn command() -> Command {
    Command::new("provider")
        .about("Run a built-in provider of machines, generate a new one, or repair Failed machines")
        .subcommand_required(true)
        .subcommand(fakecloud::PROGRAM.command())
        .subcommand(fault::PROGRAM.command())
        .subcommand(baremetal::PROGRAM.command())
        .subcommand(exec::PROGRAM.command())
        .subcommand(new::command())
        .subcommand(repair::command())
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    match matches.subcommand() {
        Some(("fakecloud", m)) => fakecloud::PROGRAM.start(m),
        Some(("fault", m)) => fault::PROGRAM.start(m),
        Some(("baremetal", m)) => baremetal::PROGRAM.start(m),
        Some(("exec", m)) => exec::PROGRAM.start(m),
        Some(("new", m)) => new::run(m),
        Some(("repair", m)) => repair::run(m),
        _ => Err(Failure::Usage("provider needs a subcommand; see `bigfleet provider --help`".to_owned())),
    }
}
