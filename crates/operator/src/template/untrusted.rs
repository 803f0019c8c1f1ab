//! Keeps text from a shard or a provider from becoming shell commands or YAML structure.
//!
//! Text with special characters is tracked through variables and functions, by its address, and may be printed only
//! after a function has quoted it.

use std::collections::HashMap;
use std::sync::Arc;

use super::Value;
use super::func::Function;

pub(super) const MUST_BE_QUOTED: &str = "this value has characters that a shell or YAML would interpret; pipe it into \
                                         shellQuote for a shell, or into quote or toJson for YAML";

/// The strings that must be quoted, by address. Holding them prevents their addresses from being reused.
#[derive(Debug, Default)]
pub(super) struct Untrusted(HashMap<usize, Arc<str>>);

fn is_plain(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-/:@=+".contains(&byte))
        && !text.starts_with(['-', '@'])
        && !text.ends_with(':')
}

impl Untrusted {
    /// Creates a value for text from a peer, and tracks it if it needs quoting.
    pub(super) fn text(&mut self, text: &str) -> Value {
        let value = Value::text(text);
        self.track(&value);
        value
    }

    fn track(&mut self, value: &Value) {
        if let Value::Text(text) = value
            && !is_plain(text)
        {
            self.0.insert(text.as_ptr().addr(), text.clone());
        }
    }

    pub(super) fn is_in(&self, value: &Value) -> bool {
        match value {
            _ if self.0.is_empty() => false,
            Value::Text(text) => self.0.contains_key(&text.as_ptr().addr()),
            Value::List(items) => items.iter().any(|item| self.is_in(item)),
            Value::Record(fields) => fields.iter().any(|(_, value)| self.is_in(value)),
            // The only map holds labels, which are validated.
            Value::Int(_) | Value::Bool(_) | Value::Map(_) | Value::Absent(_) => false,
        }
    }

    /// Tracks the result of a call, unless the function quotes.
    pub(super) fn follow(&mut self, function: Function, arguments: &[Value], result: &Value) {
        let quotes = match (function, arguments) {
            (Function::Printf, [format @ Value::Text(text), ..]) => {
                !self.is_in(format)
                    && text
                        .replace("%%", "")
                        .split('%')
                        .skip(1)
                        .all(|verb| verb.starts_with(['q', 'd', 'x', 't']))
            }
            (Function::Quote | Function::ShellQuote | Function::ToJson | Function::B64enc, _) => true,
            // These return one of their arguments, which is already tracked if necessary.
            (Function::Index | Function::Default, _) => true,
            _ => false,
        };
        if !quotes && arguments.iter().any(|argument| self.is_in(argument)) {
            self.track(result);
        }
    }
}
