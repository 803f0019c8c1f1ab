//! Gives YAML scalars their JSON form.

use base64::Engine as _;
use granit_parser::{ScalarStyle, Tag};

use crate::error::shown;
use crate::scalar::{self, LeadingZero};

/// How plain (unquoted) scalars get their type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Schema {
    /// The text is preserved, so that the reader can decide: JSON's own literals are copied and all else is a string.
    AsTyped,
    /// The spelling decides, by the YAML 1.1 rules of `kubectl`, which also ignores unknown tags.
    Kubernetes,
}

pub(super) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

pub(super) fn scalar(
    text: &str,
    style: ScalarStyle,
    tag: Option<&Tag>,
    schema: Schema,
) -> Result<String, String> {
    let Some(tag) = tag else {
        return Ok(matches!(style, ScalarStyle::Plain { .. })
            .then(|| plain(text, schema))
            .flatten()
            .unwrap_or_else(|| quoted(text)));
    };
    let leading_zero = if schema == Schema::Kubernetes { LeadingZero::Octal } else { LeadingZero::Decimal };
    let number = || scalar::yaml_number(text, leading_zero);
    let kind = tag.suffix_in_namespace("tag:yaml.org,2002:").unwrap_or_default();
    let json = match &*kind {
        "str" | "timestamp" => Some(quoted(text)),
        "null" => scalar::is_null(text).then(|| "null".to_owned()),
        "bool" => scalar::boolean(text).map(|value| value.to_string()),
        "int" => number().filter(|json| !json.contains(['.', 'e'])),
        "float" => number(),
        "binary" => {
            let bytes =
                base64::engine::general_purpose::STANDARD.decode(String::from_iter(text.split_whitespace()));
            bytes.ok().map(|bytes| quoted(&String::from_utf8_lossy(&bytes)))
        }
        _ if schema == Schema::Kubernetes || tag.original() == "!" => Some(quoted(text)),
        _ => return Err(unknown(tag)),
    };
    json.ok_or_else(|| format!("{} does not fit its tag !!{kind}; remove the tag", shown(text)))
}

/// The JSON of a plain scalar; `None` for a string.
fn plain(text: &str, schema: Schema) -> Option<String> {
    if scalar::is_null(text) {
        return Some("null".to_owned());
    }
    match schema {
        Schema::AsTyped => {
            (matches!(text, "true" | "false") || scalar::is_json_number(text)).then(|| text.to_owned())
        }
        Schema::Kubernetes => {
            let is_usual_case =
                || !text[1..].contains(char::is_uppercase) || !text.contains(char::is_lowercase);
            let boolean = scalar::boolean(text).filter(|_| is_usual_case()).map(|value| value.to_string());
            // A hash such as `12e4567` overflows as a number and stays a string.
            let is_finite = |json: &String| json.parse().is_ok_and(f64::is_finite);
            boolean.or_else(|| scalar::yaml_number(text, LeadingZero::Octal).filter(is_finite))
        }
    }
}

/// `kind` is `map` or `seq`.
pub(super) fn check_collection_tag(tag: Option<&Tag>, kind: &str, schema: Schema) -> Result<(), String> {
    match tag {
        Some(tag) if schema == Schema::AsTyped && !tag.is_yaml_core_schema_tag(kind) => Err(unknown(tag)),
        _ => Ok(()),
    }
}

/// A tag such as `!env` or `!vault` asks for a substitution, so ignoring it would misread the value.
fn unknown(tag: &Tag) -> String {
    format!(
        "has the tag {}, which is not supported; remove it, or put the value in quotes",
        shown(&tag.original())
    )
}
