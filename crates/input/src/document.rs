//! Chooses between JSON and YAML, and adds the position to an error.

use crate::error::{ParseError, Refused};
use crate::limits::Limits;
use crate::node::Node;
use crate::position;
use crate::yaml::{self, Schema};

/// Parses one YAML or JSON document and hands its root to `read`. An empty file has the root `null`.
///
/// # Errors
/// A syntax error, a limit, a second document that is not empty, or the error of `read` with its position added.
pub fn parse<T>(
    text: &str,
    limits: Limits,
    read: impl FnOnce(Node<'_>) -> Result<T, Refused>,
) -> Result<T, ParseError> {
    if text.len() > limits.file_bytes {
        return Err(Refused::here(limits.too_large()).into());
    }
    let locate = |refused: Refused| ParseError { position: position::find(text, &refused.path), refused };
    let not_json = match Node::parse(text) {
        Ok(root) => return read(root).map_err(locate),
        Err(refused) => refused,
    };
    let documents = yaml::to_json(text, Schema::AsTyped, limits).map_err(|error| {
        // The JSON parser says better what is wrong with a file that is meant to be JSON.
        if error.is_syntax && looks_like_json(text) { not_json.into() } else { error.error }
    })?;
    if let Some(second) = documents.get(1) {
        let refused =
            Refused::here("holds more than one document; remove the --- between them, or split the file");
        return Err(ParseError { refused, position: Some(second.start) });
    }
    let json = documents.first().map_or("null", |document| &document.json);
    read(Node::parse(json)?.lenient()).map_err(locate)
}

fn looks_like_json(text: &str) -> bool {
    text.trim_start().strip_prefix('{').is_some_and(|rest| rest.trim_start().starts_with('"'))
}
