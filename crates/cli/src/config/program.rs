//! A subcommand with layered settings: builds its command line, loads the settings and runs it.

use clap::{Arg, ArgMatches, Command};

use super::Settings;
use super::print::Effective;
use super::sections::section;
use super::sources::{Environment, Sources};
use super::table::{self, Flag};
use crate::console::print;
use crate::outcome::{Failure, Outcome};

const SYNTAX: &str = "Each setting --some-name can also be given as the environment variable BIGFLEET_SOME_NAME or as \
    the key some-name in the --config file; flags override variables, and variables override the file.\n\
    A DURATION is written 250ms, 10s, 1.5m or 1h30m, and a LIST is comma-separated.";

/// A flag of the Go implementation that this program refuses, with an explanation.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Unsupported {
    /// The name without leading dashes.
    pub(crate) name: &'static str,
    /// Why it is refused, and what to do instead.
    pub(crate) reason: &'static str,
}

/// A subcommand whose settings are `S`.
pub(crate) struct Program<S> {
    /// The subcommand's name.
    pub(crate) name: &'static str,
    /// The summary in the help text.
    pub(crate) about: &'static str,
    /// The flags that most users need. The help begins with them, and `-h` shows no others. Empty for all.
    pub(crate) common: &'static [&'static str],
    pub(crate) unsupported: &'static [Unsupported],
    pub(crate) run: fn(&S) -> Outcome,
}

impl<S: Settings> Program<S> {
    fn flags() -> Vec<Flag> {
        let mut table = Vec::new();
        S::describe(&mut table);
        table
    }

    /// The program's command line.
    pub(crate) fn command(&self) -> Command {
        let config = Arg::new("config").long("config").value_name("FILE");
        let print_config = Arg::new("print-config").long("print-config").value_name("FORMAT");
        let mut flags = Self::flags();
        if !self.common.is_empty() {
            flags.sort_by_key(|flag| section(self.name, flag.name));
        }
        let argument = |flag: &Flag| {
            let position = self.common.iter().position(|name| *name == flag.name);
            match (position, section(self.name, flag.name)) {
                (Some(at), _) => flag.argument().display_order(at),
                (None, None) => flag.argument().hide(true),
                (None, Some(_)) if self.common.is_empty() => flag.argument(),
                (None, Some((_, heading))) => flag.argument().help_heading(heading).hide_short_help(true),
            }
        };
        let more = if self.common.is_empty() { "" } else { "--help also lists the other options.\n" };
        Command::new(self.name)
            .about(self.about)
            .after_help(format!("{more}{SYNTAX}"))
            .after_long_help(SYNTAX)
            .arg(config.display_order(self.common.len()).help("Read settings from this YAML or JSON file"))
            .arg(
                print_config
                    .display_order(self.common.len())
                    .num_args(0..=1)
                    .require_equals(true)
                    .default_missing_value("text")
                    .value_parser(["text", "yaml"])
                    .help("Print each effective setting with its origin and exit; yaml prints a file for --config"),
            )
            .args(flags.iter().map(argument))
            .args(self.unsupported.iter().map(|flag| table::argument(flag.name, true).hide(true)))
            // As with Go's flags, the last of a repeated flag wins: charts append overrides to their defaults.
            .args_override_self(true)
    }

    /// Loads the settings, then prints them or runs the program.
    pub(crate) fn start(&self, matches: &ArgMatches) -> Outcome {
        let (settings, effective) =
            self.load(matches, &|name| std::env::var_os(name)).map_err(Failure::Usage)?;
        match matches.get_one::<String>("print-config").map(String::as_str) {
            None => (self.run)(&settings),
            Some("yaml") => print(&effective.yaml()),
            Some(_) => print(&effective.text()),
        }
    }

    /// The error lists every problem, one on each line.
    fn load(&self, matches: &ArgMatches, environment: Environment<'_>) -> Result<(S, Effective), String> {
        let mut sources = Sources::open(matches, environment)?;
        for flag in self.unsupported {
            sources.refuse(flag.name, flag.reason);
        }
        let mut known: Vec<&str> = Self::flags().iter().map(|flag| flag.name).collect();
        known.extend(self.unsupported.iter().map(|flag| flag.name));
        sources.check_file(&known, self.name);
        match S::read(&mut sources) {
            Some(settings) if sources.problems.is_empty() => Ok((settings, sources.effective)),
            _ => Err(sources.problems.join("\n")),
        }
    }

    /// The settings that `arguments` give in an empty environment.
    #[cfg(test)]
    pub(crate) fn parse(&self, arguments: &[&str]) -> Result<S, String> {
        let matches = self.command().try_get_matches_from([&[self.name], arguments].concat()).unwrap();
        self.load(&matches, &|_| None).map(|(settings, _)| settings)
    }
}
