//! Loads text within a size limit: UTF-8 with or without a byte-order mark (BOM), or UTF-16 with one.

use std::borrow::Cow;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use crate::error::Refused;
use crate::file::{open, read_within};
use crate::limits::Limits;

const BOM: char = '\u{feff}';
const NOT_TEXT: &str = "is binary, or UTF-16 without a byte-order mark; save it as UTF-8 text";

/// Reads a text file and removes its BOM. Line ends are kept.
///
/// # Errors
/// As [`crate::read_bytes`], or [`ErrorKind::InvalidData`] for an unknown encoding.
pub fn read_text(path: &Path, limits: Limits) -> io::Result<String> {
    let (file, size) = open(path)?;
    read(file, size, limits)
}

/// As [`read_text`], for a stream such as standard input.
///
/// # Errors
/// As [`read_text`].
pub fn read_text_from(stream: impl Read, limits: Limits) -> io::Result<String> {
    read(stream, 0, limits)
}

fn read(mut stream: impl Read, size: u64, limits: Limits) -> io::Result<String> {
    let invalid = |reason: String| io::Error::new(ErrorKind::InvalidData, format!("it {reason}"));
    let mut first = Vec::new();
    // Two bytes are enough to refuse /dev/zero without reading up to the limit.
    stream.by_ref().take(2).read_to_end(&mut first)?;
    if first.contains(&0) && usize::try_from(size).is_ok_and(|size| size <= limits.file_bytes) {
        return Err(invalid(NOT_TEXT.to_owned()));
    }
    let bytes = read_within(first.as_slice().chain(stream), size, limits)?;
    let mut text = match utf16(&bytes) {
        Some(decoded) => decoded.map_err(invalid)?,
        None => String::from_utf8(bytes)
            .map_err(|error| invalid(not_utf8(error.as_bytes(), error.utf8_error())))?,
    };
    text.drain(..text.len() - text.trim_start_matches(BOM).len());
    Ok(text)
}

/// Decodes the bytes of a file and removes the BOM.
///
/// # Errors
/// The bytes are neither UTF-8 nor UTF-16 with a BOM.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, Refused> {
    if let Some(decoded) = utf16(bytes) {
        return decoded.map(Cow::Owned).map_err(Refused::here);
    }
    let text = std::str::from_utf8(bytes).map_err(|error| Refused::here(not_utf8(bytes, error)))?;
    Ok(Cow::Borrowed(text.trim_start_matches(BOM)))
}

/// `None` without a UTF-16 BOM.
fn utf16(bytes: &[u8]) -> Option<Result<String, String>> {
    let (unit, rest): (fn([u8; 2]) -> u16, _) = match bytes {
        [0xff, 0xfe, rest @ ..] => (u16::from_le_bytes, rest),
        [0xfe, 0xff, rest @ ..] => (u16::from_be_bytes, rest),
        _ => return None,
    };
    let (pairs, odd) = rest.as_chunks();
    let text = char::decode_utf16(pairs.iter().copied().map(unit)).collect::<Result<String, _>>();
    let text = text.ok().filter(|text| odd.is_empty() && !text.starts_with('\0'));
    Some(text.ok_or_else(|| "begins as UTF-16 but is not valid UTF-16; save it as UTF-8".to_owned()))
}

fn not_utf8(bytes: &[u8], error: std::str::Utf8Error) -> String {
    let offset = error.valid_up_to();
    let line = 1 + bytes[..offset].iter().filter(|byte| **byte == b'\n').count();
    format!("is not UTF-8 (byte {offset}) on line {line}; save it as UTF-8")
}
