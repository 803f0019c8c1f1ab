//! The commands that `bigfleet` and `kubectl bigfleet` share, their grouped help, and their completion.

use clap::Command;

use crate::{command, ctl};

/// The commands of `bigfleet` that the plugin has too. It has all those of `ctl` anyway.
const SHARED: &str = "savings migrate certs what-if version completions";

/// The headings of the help, each with its commands. Those that are missing stand under the caller's last heading.
const GROUPS: [(&str, &str); 4] = [
    ("Everyday commands", "doctor explain workloads nodes pools actions cost"),
    ("Setup commands", "savings migrate compare certs"),
    (
        "Fleet commands",
        "status sessions needs machines policy what-if export domains watch audit release-cluster forget-provider",
    ),
    ("Other commands", "ctl version completions"),
];

fn lists(names: &str, name: &str) -> bool {
    names.split(' ').any(|one| one == name)
}

/// Which of the two command trees reads a command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tree {
    Main,
    /// That of `ctl`, which then finds its shard through kubectl.
    Kubectl,
}

/// `words` follow the program's name.
pub(crate) fn tree_for(is_plugin: bool, words: &[String]) -> Tree {
    let first = words.iter().find(|word| *word != "help").map_or("", String::as_str);
    let is_main = match is_plugin {
        true => lists(SHARED, first),
        false => {
            // Such as --context, before the command.
            let is_flag = first.starts_with('-') && !["-h", "--help", "-V", "--version"].contains(&first);
            let is_of_ctl = |word: &String| {
                GROUPS.iter().any(|(_, names)| lists(names, word))
                    && ctl::command().find_subcommand(word).is_some()
            };
            !(is_of_ctl(&first.to_owned()) || (is_flag && words.iter().any(is_of_ctl)))
        }
    };
    if is_main { Tree::Main } else { Tree::Kubectl }
}

/// Every command of a program, for its help and its completion. No arguments are parsed with it.
pub(crate) fn all(is_plugin: bool) -> Command {
    let (main, ctl) = (command::tree(), ctl::command());
    let with_flags = |one: &Command| one.clone().args(ctl.get_arguments().cloned());
    let of_ctl = ctl
        .get_subcommands()
        .filter(|one| is_plugin || GROUPS.iter().any(|(_, names)| lists(names, one.get_name())));
    let of_main = main.get_subcommands().filter(|one| !is_plugin || lists(SHARED, one.get_name()));
    Command::new("bigfleet").subcommands(of_ctl.map(with_flags)).subcommands(of_main.cloned())
}

/// Gives the root of either tree the help of the whole program.
pub(crate) fn with_help(root: Command, is_plugin: bool) -> Command {
    let all = all(is_plugin);
    let width = all.get_subcommands().map(|one| one.get_name().len()).max().unwrap_or(0);
    let section = |heading: &str, commands: Vec<&Command>| {
        let line = |one: &&Command| {
            format!("  {:width$}  {}\n", one.get_name(), one.get_about().unwrap_or_default())
        };
        format!("{heading}:\n{}\n", String::from_iter(commands.iter().map(line)))
    };
    let mut sections = Vec::from_iter(GROUPS.map(|(heading, names)| {
        section(heading, names.split(' ').filter_map(|name| all.find_subcommand(name)).collect())
    }));
    let rest = all
        .get_subcommands()
        .filter(|one| !one.is_hide_set() && !GROUPS.iter().any(|(_, names)| lists(names, one.get_name())));
    sections.insert(
        GROUPS.len() - 1,
        section(if is_plugin { "Coordinator commands" } else { "Program commands" }, rest.collect()),
    );
    root.help_template(format!("{{about}}\n\nUsage: {{usage}}\n\n{}Options:\n{{options}}", sections.concat()))
}

/// What kubectl offers for the last of these words, in the format of its plugin completion.
pub(crate) fn complete(words: &[String]) -> String {
    let (begun, before) = words.split_last().map_or(("", &[][..]), |(last, before)| (last, before));
    let all = all(true);
    let command = before.iter().fold(&all, |command, word| command.find_subcommand(word).unwrap_or(command));
    let long =
        |arg: &clap::Arg| arg.get_long().filter(|_| !arg.is_hide_set()).map(|name| format!("--{name}"));
    let is_given = |arg: &&clap::Arg| {
        arg.get_action().takes_values()
            && [long(arg), arg.get_short().map(|letter| format!("-{letter}"))]
                .iter()
                .flatten()
                .any(|flag| before.last() == Some(flag))
    };
    let candidates: Vec<String> = match command.get_arguments().find(is_given) {
        Some(flag) => flag.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect(),
        None if begun.starts_with('-') => command.get_arguments().filter_map(long).collect(),
        None => command.get_subcommands().map(|one| one.get_name().to_owned()).collect(),
    };
    let lines = String::from_iter(
        candidates.iter().filter(|one| one.starts_with(begun)).map(|one| format!("{one}\n")),
    );
    // 4 keeps the shell from adding file names.
    format!("{lines}:{}\n", if lines.is_empty() { 0 } else { 4 })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn both_programs_run_every_grouped_command_from_the_tree_that_has_it() {
        for name in GROUPS.iter().flat_map(|(_, names)| names.split(' ')).filter(|name| *name != "ctl") {
            for is_plugin in [false, true] {
                let tree = if tree_for(is_plugin, &words(name)) == Tree::Main {
                    command::tree()
                } else {
                    ctl::command()
                };
                assert!(tree.find_subcommand(name).is_some(), "{name}");
            }
        }
        assert_eq!(tree_for(false, &words("--context east doctor")), Tree::Kubectl);
        assert_eq!(tree_for(false, &words("shard --id nodes")), Tree::Main);
    }

    #[test]
    fn kubectl_completes_commands_flags_and_their_values() {
        assert_eq!(complete(&words("sa")), "savings\n:4\n");
        assert_eq!(complete(&words("migrate ta")), "take-over\n:4\n");
        assert_eq!(complete(&words("nodes --cont")), "--context\n:4\n");
        assert_eq!(complete(&words("nodes -o j")), "json\n:4\n");
    }
}
