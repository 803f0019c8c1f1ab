//! The template functions on text. Names and argument order are those of Go and Sprig, as in Helm.

use sha2::{Digest as _, Sha256};

use super::Function;
use crate::template::{OUTPUT_BYTES, Value};

/// Rejects an oversized result before it is allocated.
fn check_size(bytes: usize) -> Result<(), String> {
    if bytes > 4 * OUTPUT_BYTES { Err("the resulting text is too large".to_owned()) } else { Ok(()) }
}

/// Calls a text function. Returns `None` if the arguments have the wrong types.
pub(super) fn call(function: Function, arguments: &[Value]) -> Option<Result<Value, String>> {
    use Function as F;
    use Value::{Bool, Int, Text};
    let text = match (function, arguments) {
        (F::Contains, [Text(part), Text(text)]) => return Some(Ok(Bool(text.contains(&**part)))),
        (F::HasPrefix, [Text(part), Text(text)]) => return Some(Ok(Bool(text.starts_with(&**part)))),
        (F::HasSuffix, [Text(part), Text(text)]) => return Some(Ok(Bool(text.ends_with(&**part)))),
        (F::Indent, [Int(width), Text(text)]) => indent(*width, text),
        (F::Nindent, [Int(width), Text(text)]) => indent(*width, text).map(|text| format!("\n{text}")),
        (F::Trim, [Text(text)]) => Ok(text.trim().to_owned()),
        (F::TrimPrefix, [Text(part), Text(text)]) => Ok(text.trim_prefix(&**part).to_owned()),
        (F::TrimSuffix, [Text(part), Text(text)]) => Ok(text.trim_suffix(&**part).to_owned()),
        (F::Upper, [Text(text)]) => Ok(text.to_uppercase()),
        (F::Lower, [Text(text)]) => Ok(text.to_lowercase()),
        (F::Replace, [Text(old), Text(new), Text(text)]) => {
            check_size(text.matches(&**old).count().saturating_mul(new.len()))
                .map(|()| text.replace(&**old, new))
        }
        (F::Sha256sum, [Text(text)]) => Ok(hex::encode(Sha256::digest(text.as_bytes()))),
        (F::ShellQuote, [value]) => shell_quote(&value.to_string()),
        (F::Print, all) => Ok(print(all)),
        (F::Println, all) => Ok(Vec::from_iter(all.iter().map(Value::to_string)).join(" ") + "\n"),
        _ => return None,
    };
    Some(text.map(|text| Value::text(&text)))
}

fn indent(width: i64, text: &str) -> Result<String, String> {
    let width = usize::try_from(width).map_err(|_| format!("cannot indent by {width}"))?;
    check_size(width.saturating_mul(text.split('\n').count()))?;
    let margin = " ".repeat(width);
    Ok(format!("{margin}{}", text.replace('\n', &format!("\n{margin}"))))
}

/// Quotes text as one shell word. Line breaks are rejected, because they could end the enclosing YAML block
/// or here-document.
fn shell_quote(text: &str) -> Result<String, String> {
    if text.chars().any(|c| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}')) {
        return Err("shellQuote takes no line breaks or control characters; use b64enc".to_owned());
    }
    Ok(format!("'{}'", text.replace('\'', r"'\''")))
}

/// Like Go's `fmt.Sprint`: adds a space between two operands only if neither is a string.
fn print(arguments: &[Value]) -> String {
    let (mut out, mut after_text) = (String::new(), true);
    for argument in arguments {
        let is_text = matches!(argument, Value::Text(_));
        if !is_text && !after_text {
            out.push(' ');
        }
        out.push_str(&argument.to_string());
        after_text = is_text;
    }
    out
}

/// `slice X [FROM [TO]]`, of a list or of the bytes of a text.
pub(super) fn slice(of: &Value, bounds: &[Value]) -> Result<Value, String> {
    let bound = |at: usize, default: usize| match bounds.get(at) {
        None => Some(default),
        Some(Value::Int(number)) => usize::try_from(*number).ok(),
        Some(_) => None,
    };
    let range = |len| Some(bound(0, 0)?..bound(1, len)?);
    let part = match of {
        Value::Text(text) => range(text.len()).and_then(|range| text.get(range)).map(Value::text),
        Value::List(items) => {
            range(items.len()).and_then(|range| items.get(range)).map(|part| Value::List(part.into()))
        }
        other => return Err(format!("{} cannot be sliced", other.kind())),
    };
    part.ok_or_else(|| format!("the bounds of slice are no numbers within {}", of.kind()))
}
