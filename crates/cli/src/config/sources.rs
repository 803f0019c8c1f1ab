//! Looks up each flag on the command line, in the environment and in the `--config` file, and collects all problems.

use std::ffi::OsString;

use clap::ArgMatches;
use clap::parser::ValueSource;

use super::file::{File, flag_syntax};
use super::kind::Kind;
use super::print::{Effective, Origin};
use super::table::Flag;

/// Returns the value of an environment variable.
pub(super) type Environment<'a> = &'a dyn Fn(&str) -> Option<OsString>;

/// The environment variable of a flag.
pub(crate) fn variable(name: &str) -> String {
    format!("BIGFLEET_{}", name.to_uppercase().replace('-', "_"))
}

/// The places that settings come from, and the results of reading them so far.
pub(crate) struct Sources<'a> {
    matches: &'a ArgMatches,
    environment: Environment<'a>,
    file: File,
    pub(super) effective: Effective,
    /// The problems found so far, one line each.
    pub(super) problems: Vec<String>,
}

impl<'a> Sources<'a> {
    /// Reads the file that `--config` or `BIGFLEET_CONFIG` names.
    ///
    /// # Errors
    /// The file cannot be read or is not a YAML mapping.
    pub(super) fn open(matches: &'a ArgMatches, environment: Environment<'a>) -> Result<Self, String> {
        let path = argument(matches, "config").map(OsString::from);
        let path = path.or_else(|| environment(&variable("config")));
        let file = path.map(|path| File::read(path.as_ref())).transpose()?.unwrap_or_default();
        Ok(Self { matches, environment, file, effective: Effective::default(), problems: Vec::new() })
    }

    /// Records a problem for each place that sets the unsupported flag `name`.
    pub(super) fn refuse(&mut self, name: &str, reason: &str) {
        let places = [
            argument(self.matches, name).map(|_| format!("--{name}")),
            (self.environment)(&variable(name)).map(|_| variable(name)),
            self.file.get(name).map(|(_, place)| place),
        ];
        self.problems.extend(places.into_iter().flatten().map(|place| format!("{place}: {reason}")));
    }

    /// Records a problem for each key of the file that is not in `known`.
    pub(super) fn check_file(&mut self, known: &[&str], program: &str) {
        self.problems.extend(self.file.unknown_keys(known, program));
    }

    /// The value of `flag` from the source with the highest precedence. Returns `None` after recording a problem.
    pub(crate) fn read<K: Kind>(&mut self, flag: &Flag) -> Option<K::Value> {
        match self.parse::<K>(flag) {
            Ok((value, text, origin)) => {
                self.effective.0.insert(flag.name, (K::canonical(&value).unwrap_or(text), origin));
                Some(value)
            }
            Err(problem) => {
                self.problems.push(problem);
                None
            }
        }
    }

    fn is_set(&self, name: &str) -> bool {
        argument(self.matches, name).is_some()
            || (self.environment)(&variable(name)).is_some()
            || self.file.get(name).is_some()
    }

    /// An empty `--tls-cert` means plaintext, and overrides the sources below it.
    fn has_tls(&self) -> bool {
        let name = "tls-cert";
        let given =
            argument(self.matches, name).map(OsString::from).or_else(|| (self.environment)(&variable(name)));
        let path = given.or_else(|| self.file.get(name).map(|(text, _)| text.into()));
        path.is_some_and(|path| !path.is_empty())
    }

    fn parse<K: Kind>(&self, flag: &Flag) -> Result<(K::Value, String, Origin), String> {
        let name = flag.name;
        let parse = |text: &str, origin, place: &str| match K::parse(text) {
            Ok(value) => Ok((value, text.to_owned(), origin)),
            Err(problem) => Err(format!("{place} {text:?}: {problem}")),
        };
        if let Some(text) = argument(self.matches, name) {
            parse(&text, Origin::Flag, &format!("--{name}"))
        } else if let Some(text) = (self.environment)(&variable(name)) {
            let text = text.to_str().ok_or_else(|| format!("{}: is not valid UTF-8", variable(name)))?;
            parse(text, Origin::Environment, &variable(name))
        } else if let Some((text, place)) = self.file.get(name) {
            // The text as typed comes first, so that `007` stays a name. Only a kind that refuses it, such as a
            // switch given `on` or a count given `0x20`, gets YAML's interpretation.
            parse(text, Origin::File, &place).or_else(|problem| {
                flag_syntax(text).and_then(|text| parse(&text, Origin::File, &place).ok()).ok_or(problem)
            })
        } else if let Some(text) = flag
            .default_for(K::IS_CONTROL_PORT && self.has_tls())
            .filter(|_| K::REQUIRED_WITHOUT.is_none_or(|other| self.is_set(other)))
        {
            parse(&text, Origin::Default, &format!("--{name}"))
        } else {
            Err(format!("--{name}: is required: {}", flag.help))
        }
    }
}

fn argument(matches: &ArgMatches, name: &str) -> Option<String> {
    let is_given = matches.value_source(name) == Some(ValueSource::CommandLine);
    matches
        .get_many::<String>(name)
        .filter(|_| is_given)
        .map(|values| Vec::from_iter(values.cloned()).join(","))
}
