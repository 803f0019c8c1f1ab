//! The tree of subcommands, and dispatch to the one that was selected.

mod all_in_one;
mod certs;
mod clean_up;
mod completions;
mod conformance;
mod coordinator;
mod crds;
mod dashboard;
mod decide;
mod demo;
mod kubeconfig;
mod migrate;
mod operator;
mod pod_controller;
mod provider;
mod savings;
mod shard;
mod simulate;
mod version;
mod what_if;

use clap::{ArgMatches, Command};

use crate::console::{print, ready};
use crate::ctl;
use crate::outcome::{Failure, Outcome, block_on};

/// The whole command line.
pub(crate) fn tree() -> Command {
    Command::new("bigfleet")
        .about("One autoscaler for a whole fleet of Kubernetes clusters")
        .version(version::LINE)
        .subcommand(demo::PROGRAM.command())
        .subcommand(all_in_one::PROGRAM.command())
        .subcommand(shard::PROGRAM.command())
        .subcommand(coordinator::PROGRAM.command())
        .subcommand(dashboard::PROGRAM.command())
        .subcommand(operator::PROGRAM.command())
        .subcommand(provider::command())
        .subcommand(conformance::PROGRAM.command())
        .subcommand(pod_controller::PROGRAM.command())
        .subcommand(crds::command())
        .subcommand(clean_up::PROGRAM.command())
        .subcommand(certs::command())
        .subcommand(decide::command())
        .subcommand(what_if::command())
        .subcommand(savings::command())
        .subcommand(migrate::command())
        .subcommand(simulate::command())
        .subcommand(ctl::command())
        .subcommand(version::command())
        .subcommand(completions::command())
}

/// The commands of `ctl`, as `kubectl bigfleet` and `bigfleet` have them.
pub(crate) fn through_kubectl() -> Command {
    ctl::command().name(crate::arguments::KUBECTL_PLUGIN).version(version::LINE)
}

/// Runs the selected subcommand. `all_commands` builds the tree to complete.
pub(crate) fn run(matches: &ArgMatches, all_commands: fn() -> Command) -> Outcome {
    match matches.subcommand() {
        Some(("demo", m)) => demo::PROGRAM.start(m),
        Some(("all-in-one", m)) => all_in_one::PROGRAM.start(m),
        Some(("shard", m)) => shard::PROGRAM.start(m),
        Some(("coordinator", m)) => coordinator::PROGRAM.start(m),
        Some(("dashboard", m)) => dashboard::PROGRAM.start(m),
        Some(("operator", m)) => operator::PROGRAM.start(m),
        Some(("provider", m)) => provider::run(m),
        Some(("conformance", m)) => conformance::PROGRAM.start(m),
        Some(("pod-controller", m)) => pod_controller::PROGRAM.start(m),
        Some(("crds", m)) => crds::run(m),
        Some(("clean-up", m)) => clean_up::PROGRAM.start(m),
        Some(("certs", m)) => certs::run(m),
        Some(("decide", m)) => decide::run(m),
        Some(("what-if", m)) => what_if::run(m),
        Some(("savings", m)) => savings::run(m),
        Some(("migrate", m)) => migrate::run(m),
        Some(("simulate", m)) => simulate::run(m),
        Some(("ctl", m)) => ctl::run(m),
        Some(("version", m)) => version::run(m),
        Some(("completions", m)) => completions::run(m, all_commands()),
        _ => Err(Failure::Usage(format!("no subcommand given\n\n{}", tree().render_help()))),
    }
}

#[cfg(test)]
mod tests {
    /// clap checks, among other things, that no two included groups declare the same flag.
    #[test]
    fn the_command_tree_is_consistent() {
        super::tree().debug_assert();
    }

    #[test]
    fn every_command_and_argument_has_a_help_text() {
        let mut commands = vec![super::tree()];
        while let Some(command) = commands.pop() {
            assert!(command.get_about().is_some(), "{}", command.get_name());
            for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
                assert!(argument.get_help().is_some(), "{} {}", command.get_name(), argument.get_id());
            }
            commands.extend(command.get_subcommands().cloned());
        }
    }
}
