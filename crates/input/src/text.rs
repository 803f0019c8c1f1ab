//! Loads text within a size limit: UTF-8 with or without a byte-order mark (BOM), or UTF-16 with one.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use crate::error::Refused;
use crate::limits::Limits;

const BOM: char = '\u{feff}';
const NOT_TEXT: &str = "is binary, or UTF-16 without a byte-order mark; save it as UTF-8 text";

/// Reads a text file and removes its BOM. Line ends are kept.
///
/// # Errors
/// The system's error, [`ErrorKind::FileTooLarge`] above `limits.file_bytes`, or [`ErrorKind::InvalidData`] for an
/// unknown encoding. The message does not name the file.
pub fn read_text(path: &Path, limits: Limits) -> io::Result<String> {
    let file = File::open(path)?;
    // Pipes and devices report 0 bytes; they are stopped while they are read.
    let size = usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX);
    if size > limits.file_bytes {
        return Err(too_large(limits));
    }
    read(file, size, limits)
}

/// As [`read_text`], for a stream such as standard input.
///
/// # Errors
/// As [`read_text`].
pub fn read_text_from(stream: impl Read, limits: Limits) -> io::Result<String> {
    read(stream, 0, limits)
}

fn read(stream: impl Read, expected_bytes: usize, limits: Limits) -> io::Result<String> {
    let invalid = |reason: String| io::Error::new(ErrorKind::InvalidData, format!("it {reason}"));
    let mut stream = stream.take(u64::try_from(limits.file_bytes).unwrap_or(u64::MAX));
    let mut bytes = Vec::new();
    // Two bytes are enough to refuse /dev/zero without reading up to the limit.
    stream.by_ref().take(2).read_to_end(&mut bytes)?;
    if bytes.contains(&0) {
        return Err(invalid(NOT_TEXT.to_owned()));
    }
    bytes.try_reserve_exact(expected_bytes)?;
    stream.read_to_end(&mut bytes)?;
    if stream.limit() == 0 && io::copy(&mut stream.into_inner().take(1), &mut io::sink())? > 0 {
        return Err(too_large(limits));
    }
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

fn too_large(limits: Limits) -> io::Error {
    io::Error::new(ErrorKind::FileTooLarge, format!("it {}", limits.too_large()))
}
