//! Rewrites YAML as JSON text, so that one reader serves both.
//!
//! Aliases and merge keys are expanded. Repeated keys stay repeated for the reader to refuse, and keys keep their order.

mod resolve;
mod syntax;

use std::collections::{HashMap, HashSet};

use granit_parser::{Event, Parser, ScalarStyle, Tag, options};

use crate::error::{ParseError, Position, Refused};
use crate::limits::{Limits, MAX_DEPTH, too_deep};
use crate::node::Node;
use resolve::quoted;

pub(crate) use resolve::Schema;

/// One YAML document that is not empty.
#[derive(Debug)]
pub(crate) struct Document {
    pub(crate) json: String,
    pub(crate) start: Position,
}

/// Why a text was not rewritten.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) error: ParseError,
    /// Whether the text is not YAML at all.
    pub(crate) is_syntax: bool,
}

pub(crate) fn to_json(text: &str, schema: Schema, limits: Limits) -> Result<Vec<Document>, Failure> {
    let mut writer = Writer {
        schema,
        limits,
        out: String::new(),
        open: Vec::new(),
        anchors: HashMap::new(),
        copied_bytes: 0,
    };
    let mut documents = Vec::new();
    let mut start = None;
    syntax::refuse_nul(text).map_err(|error| Failure { error, is_syntax: false })?;
    for event in Parser::new_from_str_with_options(text, options! { emit_comments: false }) {
        let (event, span) =
            event.map_err(|error| Failure { error: syntax::explain(&error, text), is_syntax: true })?;
        let position = Position::of(&span.start);
        if event.is_node() {
            start = start.or(Some(position));
        } else if matches!(event, Event::DocumentEnd { .. }) {
            let json = std::mem::take(&mut writer.out);
            documents.extend(start.take().filter(|_| json != "null").map(|start| Document { json, start }));
        }
        writer.write(event).map_err(|reason| {
            let error = ParseError { refused: writer.refuse(reason), position: Some(position) };
            Failure { error, is_syntax: false }
        })?;
    }
    Ok(documents)
}

/// What an open collection expects next.
#[derive(Debug)]
enum Next {
    Element(usize),
    Key,
    Value(String),
    /// The value of `<<`.
    Merge,
}

/// A mapping or list that has not ended yet.
#[derive(Debug)]
struct Open {
    next: Next,
    is_empty: bool,
    /// The parser's anchor id; 0 for none.
    anchor: usize,
    /// Where its JSON begins in the output.
    start: usize,
    /// The JSON of the values of its merge keys.
    merges: Vec<String>,
}

#[derive(Debug)]
struct Writer {
    schema: Schema,
    limits: Limits,
    out: String,
    open: Vec<Open>,
    /// The JSON of each complete anchored value.
    anchors: HashMap<usize, String>,
    /// Counted against `limits.alias_bytes`.
    copied_bytes: usize,
}

impl Writer {
    fn write(&mut self, event: Event<'_>) -> Result<(), String> {
        let wants_key = matches!(self.open.last(), Some(Open { next: Next::Key, .. }));
        match event {
            Event::Scalar { value: text, style, anchor_id: anchor, tag, .. } if wants_key => {
                let is_merge = text == "<<"
                    && tag.as_deref().map_or(matches!(style, ScalarStyle::Plain { .. }), |tag| {
                        tag.original() == "!!merge"
                    });
                if anchor != 0 {
                    self.anchors.insert(anchor, resolve::scalar(&text, style, tag.as_deref(), self.schema)?);
                }
                self.key(if is_merge { Next::Merge } else { Next::Value(text.into_owned()) });
            }
            Event::Scalar { value: text, style, anchor_id: anchor, tag, .. } => {
                let json = resolve::scalar(&text, style, tag.as_deref(), self.schema)?;
                self.value(&json, anchor)?;
            }
            Event::Alias { anchor_id: anchor, .. } => {
                let bytes = self.anchors.get(&anchor).ok_or("is an alias of a value that contains it")?.len();
                self.count_copy(bytes)?;
                let json = self.anchors.remove(&anchor).unwrap_or_default();
                if wants_key {
                    let key =
                        Node::parse(&json).and_then(|node| node.lenient().text()).map_err(|_| COMPLEX_KEY)?;
                    self.key(Next::Value(key));
                } else {
                    self.value(&json, 0)?;
                }
                self.anchors.insert(anchor, json);
            }
            Event::SequenceStart { .. } | Event::MappingStart { .. } if wants_key => {
                return Err(COMPLEX_KEY.to_owned());
            }
            Event::SequenceStart { anchor_id, tag, .. } => {
                self.begin(Next::Element(0), anchor_id, tag.as_deref())?
            }
            Event::MappingStart { anchor_id, tag, .. } => self.begin(Next::Key, anchor_id, tag.as_deref())?,
            Event::SequenceEnd { .. } => self.end(']')?,
            Event::MappingEnd { .. } => self.end('}')?,
            _ => {}
        }
        Ok(())
    }

    fn key(&mut self, next: Next) {
        let Some(open) = self.open.last_mut() else { return };
        if let Next::Value(key) = &next {
            let comma = if std::mem::take(&mut open.is_empty) { "" } else { "," };
            self.out.extend([comma, &quoted(key), ":"]);
        }
        open.next = next;
    }

    fn value(&mut self, json: &str, anchor: usize) -> Result<(), String> {
        self.out.try_reserve(json.len()).map_err(|_| "does not fit in memory; shorten the file")?;
        let start = self.begin_value();
        self.out.push_str(json);
        self.end_value(anchor, start)
    }

    /// Writes the comma before a list element, and returns where the value begins.
    fn begin_value(&mut self) -> usize {
        if let Some(Open { next: Next::Element(1..), .. }) = self.open.last() {
            self.out.push(',');
        }
        self.out.len()
    }

    fn end_value(&mut self, anchor: usize, start: usize) -> Result<(), String> {
        if anchor != 0 {
            self.count_copy(self.out.len() - start)?;
            self.anchors.insert(anchor, self.out[start..].to_owned());
        }
        let Some(open) = self.open.last_mut() else { return Ok(()) };
        if matches!(open.next, Next::Merge) {
            open.merges.push(self.out.split_off(start));
        }
        open.next = match open.next {
            Next::Element(index) => Next::Element(index + 1),
            _ => Next::Key,
        };
        Ok(())
    }

    fn begin(&mut self, next: Next, anchor: usize, tag: Option<&Tag>) -> Result<(), String> {
        let (bracket, kind) = if matches!(next, Next::Key) { ('{', "map") } else { ('[', "seq") };
        resolve::check_collection_tag(tag, kind, self.schema)?;
        if self.open.len() == MAX_DEPTH {
            // A path of this depth would bury the message.
            self.open.clear();
            return Err(too_deep());
        }
        let start = self.begin_value();
        self.out.push(bracket);
        self.open.push(Open { next, is_empty: true, anchor, start, merges: Vec::new() });
        Ok(())
    }

    fn end(&mut self, bracket: char) -> Result<(), String> {
        self.out.push(bracket);
        let Some(closed) = self.open.pop() else { return Ok(()) };
        if !closed.merges.is_empty() {
            self.merge(&closed).map_err(|refused| format!("the value of << {}", refused.reason))?;
        }
        self.end_value(closed.anchor, closed.start)
    }

    /// Adds the merged keys that the mapping at the end of the output lacks. Of several merged mappings, the
    /// earlier one wins.
    fn merge(&mut self, mapping: &Open) -> Result<(), Refused> {
        let own = Node::parse(&self.out[mapping.start..])?.members()?;
        let mut keys: HashSet<String> = own.into_iter().map(|(key, _)| key).collect();
        self.out.pop();
        let mut add = |source: Node<'_>| {
            if !source.source().starts_with('{') {
                return Err(Refused::here("must be a mapping or a list of mappings, such as *defaults"));
            }
            let in_source = |refused: Refused| Refused::here(format_args!("is wrong: {refused}"));
            for (key, value) in source.entries().map_err(in_source)? {
                if !keys.contains(&key) {
                    self.out.extend([
                        if keys.is_empty() { "" } else { "," },
                        &quoted(&key),
                        ":",
                        value.source(),
                    ]);
                    keys.insert(key);
                }
            }
            Ok(())
        };
        for json in mapping.merges.iter().filter(|json| *json != "null") {
            let source = Node::parse(json)?;
            if json.starts_with('[') {
                source.each(|_, source| add(source))?;
            } else {
                add(source)?;
            }
        }
        self.out.push('}');
        Ok(())
    }

    fn count_copy(&mut self, bytes: usize) -> Result<(), String> {
        self.copied_bytes += bytes;
        if self.copied_bytes > self.limits.alias_bytes { Err(self.limits.too_many_aliases()) } else { Ok(()) }
    }

    /// An error at the path that is being written.
    fn refuse(&self, reason: String) -> Refused {
        self.open.iter().rev().fold(Refused::here(reason), |refused, open| match &open.next {
            Next::Element(index) => refused.within_element(*index),
            Next::Value(key) => refused.within(key),
            Next::Merge => refused.within("<<"),
            Next::Key => refused,
        })
    }
}

const COMPLEX_KEY: &str = "has a key that is not text; put values that begin with { or [ in quotes";
