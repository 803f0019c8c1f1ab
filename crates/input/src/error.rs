//! What is wrong with a file, and where.

use std::fmt;
use std::path::PathBuf;

/// Why a value is refused, and its key path.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{path}: {reason}")]
pub struct Refused {
    /// The first offending field, such as `$.fleet[0].machine`. `$` is the whole file.
    pub path: String,
    /// What is wrong with it.
    pub reason: String,
}

impl Refused {
    /// An error in the value itself.
    #[must_use]
    pub fn here(reason: impl fmt::Display) -> Self {
        Self { path: "$".to_owned(), reason: reason.to_string() }
    }

    /// An error in a member of the value.
    #[must_use]
    pub fn at(name: &str, reason: impl fmt::Display) -> Self {
        Self::here(reason).within(name)
    }

    /// Prefixes the path with the key under which the value stands.
    #[must_use]
    pub fn within(self, name: &str) -> Self {
        self.prefixed(&key_segment(name))
    }

    /// Prefixes the path with the value's index in its array.
    #[must_use]
    pub fn within_element(self, place: usize) -> Self {
        self.prefixed(&format!("[{place}]"))
    }

    fn prefixed(self, segment: &str) -> Self {
        let rest = self.path.trim_prefix('$');
        Self { path: format!("${segment}{rest}"), reason: self.reason }
    }
}

/// A key as part of a path: `.cpu` or `["nvidia.com/gpu"]`.
pub(crate) fn key_segment(name: &str) -> String {
    let is_plain = !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
    if is_plain { format!(".{name}") } else { format!("[{name:?}]") }
}

/// A user's text for a message: quoted, escaped and cut after 64 characters.
#[must_use]
pub fn shown(text: &str) -> String {
    match text.char_indices().nth(64) {
        None => format!("{text:?}"),
        Some((end, _)) => format!("{:?} and more", &text[..end]),
    }
}

/// A place in a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    /// The line, from 1.
    pub line: usize,
    /// The character in the line, from 1.
    pub column: usize,
}

impl Position {
    pub(crate) fn of(marker: &granit_parser::Marker) -> Self {
        Self { line: marker.line(), column: marker.col() + 1 }
    }
}

/// Why a text is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", Refused::from(self.clone()))]
pub struct ParseError {
    /// The key path and the reason.
    pub refused: Refused,
    /// Where the offending key or element begins. For a missing key, where its mapping begins.
    pub position: Option<Position>,
}

impl From<Refused> for ParseError {
    fn from(refused: Refused) -> Self {
        Self { refused, position: None }
    }
}

impl From<ParseError> for Refused {
    /// Appends the position to the reason.
    fn from(ParseError { mut refused, position }: ParseError) -> Self {
        if let Some(Position { line, column }) = position {
            refused.reason += &format!(" (line {line}, column {column})");
        }
        refused
    }
}

/// Why a file is refused. The message names the file.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The file is missing, too large or not text.
    #[error("{}: cannot be read: {error}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The cause.
        error: std::io::Error,
    },
    /// The content is wrong.
    #[error("{}: {error}", path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// The cause.
        error: ParseError,
    },
}
