//! The `--config` file: a flat YAML or JSON mapping from flag names to values.

use std::path::Path;

use bigfleet_input::{Limits, Setting, parse, read_settings, read_text};

/// The most edits by which an unknown key may differ from the setting that is suggested for it.
const SUGGESTION_DISTANCE: usize = 3;

/// The entries of a configuration file. The default value has none.
#[derive(Default)]
pub(super) struct File {
    path: String,
    entries: Vec<Setting>,
}

impl File {
    /// # Errors
    /// The file cannot be read, or is not a flat mapping with unique keys.
    pub(super) fn read(path: &Path) -> Result<Self, String> {
        match read_settings(path) {
            Ok(entries) => Ok(Self { path: path.display().to_string(), entries }),
            Err(_) if is_text_output(path) => Err(format!(
                "--config {}: is the text output of --print-config, not YAML; create the file with --print-config=yaml",
                path.display()
            )),
            Err(error) => Err(format!("--config {error}")),
        }
    }

    /// The value of `key` as typed, and its location for error messages. A key without a value is unset.
    pub(super) fn get(&self, key: &str) -> Option<(&str, String)> {
        let entry = self.entries.iter().find(|entry| entry.key == key)?;
        Some((entry.value.as_deref()?, self.place(entry)))
    }

    /// One message for each key that is not in `known`.
    pub(super) fn unknown_keys(&self, known: &[&str], program: &str) -> Vec<String> {
        let describe = |entry: &Setting| {
            let nearest = known.iter().map(|name| (strsim::osa_distance(&entry.key, name), name)).min();
            let remedy = match nearest {
                Some((distance, name)) if distance <= SUGGESTION_DISTANCE.min(name.len() / 2) => {
                    format!("did you mean {name}?")
                }
                _ => "--help lists the settings".to_owned(),
            };
            format!("{}: is not a setting of {program}; {remedy}", self.place(entry))
        };
        self.entries.iter().filter(|entry| !known.contains(&entry.key.as_str())).map(describe).collect()
    }

    fn place(&self, entry: &Setting) -> String {
        format!("{}:{}: {}", self.path, entry.line, entry.key.escape_debug())
    }
}

/// The flag syntax for a YAML boolean or number, such as `true` for `on` and `32` for `0x20`.
pub(super) fn flag_syntax(scalar: &str) -> Option<String> {
    let boolean =
        || parse(scalar, Limits::SETTINGS, |root| root.boolean()).ok().map(|value| value.to_string());
    let integer = || parse(scalar, Limits::SETTINGS, |root| root.int64()).ok().map(|value| value.to_string());
    let double = || parse(scalar, Limits::SETTINGS, |root| root.double()).ok().map(|value| value.to_string());
    // A trailing line break would be ignored here, although the flag's kind has refused it.
    if scalar.contains(char::is_whitespace) { None } else { boolean().or_else(integer).or_else(double) }
}

/// Whether the file begins with a line `name = "value" (origin)`.
fn is_text_output(path: &Path) -> bool {
    // Opening a named pipe again would wait for another writer.
    let text = path.is_file().then(|| read_text(path, Limits::SETTINGS).ok()).flatten().unwrap_or_default();
    let first = text.lines().next().and_then(|line| line.split_once(" = \""));
    first.is_some_and(|(name, rest)| !name.contains([' ', ':']) && rest.ends_with(')'))
}
