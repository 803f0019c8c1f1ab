//! What the reader accepts, what it refuses and with which words, and its limits.
#![allow(clippy::unwrap_used, reason = "test support code may fail a test")]

mod limits;
mod manifests;
mod settings;
mod syntax;
mod types;

use bigfleet_input::{Limits, parse};

/// The JSON that a text stands for.
fn json(text: &str) -> String {
    parse(text, Limits::SETTINGS, |root| Ok(root.source().to_owned()))
        .unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// The message with which a text is refused when all of it is read.
fn refusal(text: &str) -> String {
    let read = parse(text, Limits::SETTINGS, |root| root.deserialize::<serde_json::Value>());
    let message = read.map(|value| value.to_string()).unwrap_err().to_string();
    assert!(!message.contains('\n'), "{message}");
    message
}
