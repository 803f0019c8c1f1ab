//! Kubernetes manifests, with the scalar types that `kubectl` gives them.

use serde_json::Value;
use serde_json::value::RawValue;

use crate::error::{ParseError, Position, Refused};
use crate::limits::{Limits, MAX_DEPTH, too_deep};
use crate::node::Node;
use crate::position;
use crate::yaml::{self, Schema};

/// Reads YAML documents, or JSON values one after the other. Empty documents are left out.
///
/// Plain scalars follow YAML 1.1, as in `kubectl`: `yes` is a boolean and `0644` is octal.
///
/// # Errors
/// A syntax error, a limit or a repeated key.
pub fn manifests(text: &str, limits: Limits) -> Result<Vec<Value>, ParseError> {
    if text.len() > limits.file_bytes {
        return Err(Refused::here(limits.too_large()).into());
    }
    let read = |json: &str| value(Node::parse(json)?, 0);
    let stream = serde_json::Deserializer::from_str(text).into_iter::<&RawValue>();
    if let Ok(values) = stream.collect::<Result<Vec<_>, _>>() {
        let values = values.into_iter().map(RawValue::get).filter(|json| *json != "null");
        return Ok(values.map(read).collect::<Result<_, _>>()?);
    }
    let documents = yaml::to_json(text, Schema::Kubernetes, limits).map_err(|error| error.error)?;
    let document = |document: yaml::Document| {
        read(&document.json).map_err(|mut refused| {
            refused.reason += &format!(" (in the document that begins on line {})", document.start.line);
            refused.into()
        })
    };
    documents.into_iter().map(document).collect()
}

/// As [`manifests`], but hands each document to `read` in place, and adds the line and column to its error.
///
/// # Errors
/// A syntax error, a limit, or the first error of `read`.
pub fn each_manifest(
    text: &str,
    limits: Limits,
    mut read: impl FnMut(Node<'_>) -> Result<(), Refused>,
) -> Result<(), ParseError> {
    if text.len() > limits.file_bytes {
        return Err(Refused::here(limits.too_large()).into());
    }
    // `source` is one document, and `before` the number of lines above it.
    let locate = |refused: Refused, source: &str, before: usize| {
        let mut position = position::find(source, &refused.path);
        position.iter_mut().for_each(|position| position.line += before);
        let start = (refused.path == "$").then_some(Position { line: before + 1, column: 1 });
        ParseError { position: position.or(start), refused }
    };
    let stream = serde_json::Deserializer::from_str(text).into_iter::<&RawValue>();
    if let Ok(values) = stream.collect::<Result<Vec<_>, _>>() {
        return values.into_iter().map(RawValue::get).filter(|json| *json != "null").try_for_each(|json| {
            let above = &text[..json.as_ptr().addr() - text.as_ptr().addr()];
            Node::parse(json)
                .and_then(&mut read)
                .map_err(|refused| locate(refused, json, above.matches('\n').count()))
        });
    }
    let documents = yaml::to_json(text, Schema::Kubernetes, limits).map_err(|error| error.error)?;
    documents.iter().enumerate().try_for_each(|(at, document)| {
        Node::parse(&document.json).and_then(&mut read).map_err(|refused| {
            let before = document.start.line.saturating_sub(1);
            let lines =
                documents.get(at + 1).map_or(usize::MAX, |next| next.start.line - document.start.line);
            locate(refused, &String::from_iter(text.split_inclusive('\n').skip(before).take(lines)), before)
        })
    })
}

fn value(node: Node<'_>, depth: usize) -> Result<Value, Refused> {
    match node.source().as_bytes().first() {
        Some(b'{' | b'[') if depth >= MAX_DEPTH => Err(Refused::here(too_deep())),
        Some(b'{') => {
            let member = |(key, node): (String, Node<'_>)| {
                let member = value(node, depth + 1).map_err(|refused| refused.within(&key))?;
                Ok((key, member))
            };
            node.entries()?.into_iter().map(member).collect::<Result<_, _>>().map(Value::Object)
        }
        Some(b'[') => node.each(|_, node| value(node, depth + 1)).map(Value::Array),
        Some(b'"') => node.text().map(Value::String),
        // `kubectl` sends `replicas: 2.0` as 2.
        _ => node.int64().map(Value::from).or_else(|_| {
            serde_json::from_str(node.source())
                .map_err(|_| Refused::here("is too large a number; put it in quotes"))
        }),
    }
}
