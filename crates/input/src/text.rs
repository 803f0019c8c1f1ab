//! Loads text within a size limit: UTF-8 with or without a byte-order mark (BOM), or UTF-16 with one.

use std::borrow::Cow;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use crate::error::Refused;
use crate::file::{read_bytes, read_within};
use crate::limits::Limits;

/// Reads a text file and removes its BOM. Line ends are kept.
///
/// # Errors
/// As [`crate::read_bytes`], or [`ErrorKind::InvalidData`] for an unknown encoding.
pub fn read_text(path: &Path, limits: Limits) -> io::Result<String> {
    into_text(read_bytes(path, limits)?)
}

/// As [`read_text`], for a stream such as standard input.
///
/// # Errors
/// As [`read_text`].
pub fn read_text_from(stream: impl Read, limits: Limits) -> io::Result<String> {
    into_text(read_within(stream, 0, limits)?)
}

fn into_text(mut bytes: Vec<u8>) -> io::Result<String> {
    let invalid = |refused: Refused| io::Error::new(ErrorKind::InvalidData, format!("it {}", refused.reason));
    match decode(&bytes).map_err(invalid)? {
        Cow::Owned(text) => Ok(text),
        // A copy would double the memory that a large file takes.
        Cow::Borrowed(text) => {
            bytes.drain(..bytes.len() - text.len());
            String::from_utf8(bytes).map_err(io::Error::other)
        }
    }
}

/// Decodes the bytes of a file and removes the BOM.
///
/// # Errors
/// The bytes are neither UTF-8 nor UTF-16 with a BOM, or hold a NUL character.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, Refused> {
    let (text, encoding, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    // The YAML parser would take a NUL for the end of the file.
    let Some(at) = text.find(if is_malformed { char::REPLACEMENT_CHARACTER } else { '\0' }) else {
        return Ok(text);
    };
    let line = 1 + text[..at].matches('\n').count();
    let problem = if is_malformed {
        format!("is not {} text", encoding.name())
    } else {
        "has a NUL character".to_owned()
    };
    Err(Refused::here(format!("{problem} on line {line}; save it as UTF-8")))
}
