//! Configuration files: one mapping of names to scalars.

use std::collections::HashMap;
use std::path::Path;

use crate::document::parse;
use crate::error::{FileError, ParseError, Refused, key_segment};
use crate::limits::Limits;
use crate::node::Node;
use crate::position;
use crate::text::read_text;

/// One entry of a configuration file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting {
    /// The key.
    pub key: String,
    /// The key's line, from 1. A key that comes from a merge has the line of the `<<`.
    pub line: usize,
    /// The value as typed, without its quotes. `None` for an empty value, `~` and `null`.
    pub value: Option<String>,
}

/// Reads a flat mapping in YAML or JSON within [`Limits::SETTINGS`], in the order of the file. An empty file has no
/// entries.
///
/// # Errors
/// The file is unreadable or no mapping, a key is repeated, or a value is a list or a mapping.
pub fn read_settings(path: &Path) -> Result<Vec<Setting>, FileError> {
    let text = read_text(path, Limits::SETTINGS)
        .map_err(|error| FileError::Unreadable { path: path.to_owned(), error })?;
    settings(&text).map_err(|error| FileError::Invalid { path: path.to_owned(), error })
}

fn settings(text: &str) -> Result<Vec<Setting>, ParseError> {
    let values = parse(text, Limits::SETTINGS, values)?;
    let mut lines = HashMap::new();
    position::walk(text, |path, position| {
        lines.insert(path.to_owned(), position.line);
    });
    let line = |key: &str| lines.get(&format!("${}", key_segment(key))).copied();
    let setting = |(key, value): (String, _)| Setting {
        line: line(&key).or_else(|| line("<<")).unwrap_or(1),
        key,
        value,
    };
    Ok(values.into_iter().map(setting).collect())
}

fn values(root: Node<'_>) -> Result<Vec<(String, Option<String>)>, Refused> {
    if root.is_null() {
        return Ok(Vec::new());
    }
    if !root.source().starts_with('{') {
        return Err(Refused::here("is not a mapping of settings; write one `name: value` on each line"));
    }
    let entry = |(key, node): (String, Node<'_>)| {
        if node.source().starts_with(['{', '[']) {
            return Err(Refused::at(
                &key,
                "must be a single value; write it as on the command line, in quotes",
            ));
        }
        let value = (!node.is_null()).then(|| node.lenient().text()).transpose();
        Ok((key.clone(), value.map_err(|refused| refused.within(&key))?))
    };
    root.entries()?.into_iter().map(entry).collect()
}
