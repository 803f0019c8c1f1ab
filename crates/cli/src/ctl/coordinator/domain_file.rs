//! The `--file` of `assign-domain` and `unassign-domain`: one domain a line, with `#` comments.

use std::collections::BTreeSet;
use std::path::Path;

use bigfleet_input::{Limits, read_text, read_text_from};

use crate::outcome::Failure;

/// Kubernetes' limits for a label, in bytes.
const KEY_BYTES: usize = 317;
const VALUE_BYTES: usize = 63;
/// The maximum file size; enough for the 500,000 domains that a coordinator can hold.
const FILE_BYTES: usize = 256 << 20;

/// The distinct keys and values in the file. With a `key`, a line may be a value alone.
pub(super) fn read(path: &Path, key: Option<&str>) -> Result<BTreeSet<(String, String)>, Failure> {
    let limits = Limits::of_bytes(FILE_BYTES);
    let text = if path == Path::new("-") {
        read_text_from(std::io::stdin(), limits)
    } else {
        read_text(path, limits)
    };
    text.map_err(|error| format!("cannot be read: {error}"))
        .and_then(|text| parse(&text, key))
        .map_err(|problem| Failure::Usage(format!("--file {}: {problem}; nothing was sent", path.display())))
}

fn parse(text: &str, key: Option<&str>) -> Result<BTreeSet<(String, String)>, String> {
    let mut domains = BTreeSet::new();
    for (number, line) in (1..).zip(text.lines().flat_map(|line| line.split('\r'))) {
        let line = line.split('#').next().unwrap_or_default().trim();
        if !line.is_empty() {
            let shown: String = line.chars().take(80).collect();
            domains
                .insert(domain(line, key).map_err(|problem| format!("line {number}: {shown:?} {problem}"))?);
        }
    }
    if domains.is_empty() { Err("lists no domain".to_owned()) } else { Ok(domains) }
}

fn domain(line: &str, flag: Option<&str>) -> Result<(String, String), &'static str> {
    let (key, value) = match (line.split_once('='), flag) {
        (Some((key, _)), Some(flag)) if key.trim() != flag => return Err("has another key than --key"),
        (Some((key, value)), _) => (key.trim(), value.trim()),
        (None, Some(key)) => (key, line),
        (None, None) => return Err("is not KEY=VALUE; for a file of values alone, give --key"),
    };
    let is_label = |text: &str, most, symbols: &str| {
        (1..=most).contains(&text.len())
            && text.chars().all(|c| c.is_ascii_alphanumeric() || symbols.contains(c))
    };
    if !is_label(key, KEY_BYTES, "-_./") {
        return Err("has no valid key: write up to 317 letters, digits and - _ . /");
    }
    if !is_label(value, VALUE_BYTES, "-_.") {
        return Err(
            "has no valid value: write up to 63 letters, digits and - _ . with one domain on each line",
        );
    }
    Ok((key.to_owned(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn domains(bytes: &[u8], key: Option<&str>) -> Result<String, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, bytes).unwrap();
        let domains = read(file.path(), key).map_err(|failure| match failure {
            Failure::Usage(message) => message,
            other => panic!("{other:?}"),
        });
        let domains = domains?.into_iter().map(|(key, value)| format!("{key}={value}"));
        Ok(Vec::from_iter(domains).join(" "))
    }

    #[test]
    fn encodings_line_ends_comments_and_repeats_do_not_change_the_domains() {
        let text = "\u{feff}# racks\r\n rack = r2 # new\r\n\r\nrack=r1\rrack=r2";
        let little = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
        let big = Vec::from_iter(text.encode_utf16().flat_map(u16::to_be_bytes));
        for bytes in [text.as_bytes(), &little, &big] {
            assert_eq!(domains(bytes, None).unwrap(), "rack=r1 rack=r2");
        }
        assert!(domains(b"# caf\xe9\nrack=r1\n", None).unwrap_err().contains("UTF-8"));
        assert_eq!(domains(b"r1\nrack=r2\n", Some("rack")).unwrap(), "rack=r1 rack=r2");
    }

    #[test]
    fn a_line_that_is_no_domain_is_refused_by_its_number() {
        for (text, key, problem) in [
            ("rack=r1\nr2", None, "line 2: \"r2\" is not KEY=VALUE"),
            ("zone=a", Some("rack"), "line 1: \"zone=a\" has another key"),
            ("r1,r2", Some("rack"), "has no valid value"),
            ("rack=", None, "has no valid value"),
            (&"x".repeat(64), Some("rack"), "has no valid value"),
            ("my rack=r1", None, "has no valid key"),
            ("# nothing\n", None, "lists no domain"),
        ] {
            let error = domains(text.as_bytes(), key).unwrap_err();
            assert!(error.contains(problem), "{text:?}: {error}");
        }
    }
}
