//! The description of one flag, from which its command-line argument and help text are built.

use bigfleet_net::listen::Addr;
use clap::{Arg, ArgAction};

use super::kind::Kind;

/// One flag of a program.
#[derive(Debug, Clone)]
pub(crate) struct Flag {
    /// The name without leading dashes.
    pub(super) name: &'static str,
    /// `None` makes the flag required.
    pub(super) default: Option<&'static str>,
    pub(super) help: &'static str,
    placeholder: &'static str,
    is_switch: bool,
    is_repeated: bool,
    is_control_port: bool,
    choices: Vec<&'static str>,
}

impl Flag {
    /// A required flag of kind `K`.
    pub(crate) fn new<K: Kind>(name: &'static str, help: &'static str) -> Self {
        Self {
            name,
            default: None,
            help: help.trim(),
            placeholder: K::PLACEHOLDER,
            is_switch: K::IS_SWITCH,
            is_repeated: K::IS_REPEATED,
            is_control_port: K::IS_CONTROL_PORT,
            choices: K::choices(),
        }
    }

    pub(crate) fn with_default(self, default: &'static str) -> Self {
        Self { default: Some(default), ..self }
    }

    /// The default of a process with or without TLS.
    pub(super) fn default_for(&self, has_tls: bool) -> Option<String> {
        let default = self.default?;
        let addr = default.parse::<Addr>().ok().filter(|_| self.is_control_port);
        Some(addr.map_or_else(
            || default.to_owned(),
            |addr| Addr::control_default(addr.port(), has_tls).to_string(),
        ))
    }

    /// The argument accepts any text, because values of all origins are validated together later.
    pub(super) fn argument(&self) -> Arg {
        let mut help = match self.default_for(false).as_deref() {
            None => format!("{} [required]", self.help),
            Some("") => self.help.to_owned(),
            Some(default) if self.is_control_port => {
                format!("{}. With TLS, it defaults to all interfaces [default: {default}]", self.help)
            }
            Some(default) => format!("{} [default: {default}]", self.help),
        };
        if !self.choices.is_empty() {
            help += &format!(" [possible values: {}]", self.choices.join(", "));
        }
        let action = if self.is_repeated { ArgAction::Append } else { ArgAction::Set };
        argument(self.name, self.is_switch).action(action).value_name(self.placeholder).help(help)
    }
}

/// A switch needs no value; `--switch=false` turns it off.
pub(super) fn argument(name: &'static str, is_switch: bool) -> Arg {
    let argument = Arg::new(name).long(name).action(ArgAction::Set).allow_hyphen_values(true);
    if is_switch {
        argument.num_args(0..=1).require_equals(true).default_missing_value("true")
    } else {
        argument
    }
}
