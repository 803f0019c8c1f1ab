//! Constructors for the options and switches of `ctl` commands.

use clap::{Arg, ArgAction, ArgMatches};

pub(super) fn option(name: &'static str, value: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).value_name(value).help(help)
}

pub(super) fn switch(name: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).action(ArgAction::SetTrue).help(help)
}

pub(super) fn wide() -> Arg {
    switch("wide", "Print all columns and full texts; the same as --output wide")
}

/// Whether a command is given `--output wide`, or has `--wide` and is given it.
pub(super) fn is_wide(matches: &ArgMatches) -> bool {
    matches.get_one::<String>("output").is_some_and(|format| format == "wide")
        || matches!(matches.try_get_one("wide"), Ok(Some(true)))
}
