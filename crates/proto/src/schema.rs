//! Checks that changes to the protobuf schema are backward compatible.
//!
//! [`Schema::to_text`] turns a descriptor set into a sorted list of facts, one per line, which is committed as
//! [`COMMITTED_FILE`]. Adding a fact is compatible. Changing or removing one is not, nor is reusing a reserved
//! field number.
//!
//! `cargo xtask schema` runs [`check`]; `cargo xtask schema --accept` writes the result of [`accept`].

use std::collections::BTreeMap;
use std::fmt;

mod describe;

/// The path of the committed schema, relative to the workspace root.
pub const COMMITTED_FILE: &str = "crates/proto/schema.txt";

/// A schema as a set of facts, each of which maps a subject (such as a field) to its description.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Schema {
    facts: BTreeMap<Subject, String>,
}

/// The schema element that a fact describes. Sorts by kind, then by owner, then by number or name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Subject {
    /// A service.
    Service(String),
    /// A method of a service, by name.
    Rpc(String, String),
    /// An enum.
    Enum(String),
    /// A value of an enum, by number.
    Value(String, i32),
    /// A message.
    Message(String),
    /// A field of a message, by number.
    Field(String, i32),
    /// A number of a message or an enum that must not be used again.
    Reserved(String, i32),
}

impl Subject {
    /// The full name of the service, enum or message that this subject is or belongs to.
    #[must_use]
    pub fn owner(&self) -> &str {
        match self {
            Self::Service(name)
            | Self::Rpc(name, _)
            | Self::Enum(name)
            | Self::Value(name, _)
            | Self::Message(name)
            | Self::Field(name, _)
            | Self::Reserved(name, _) => name,
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Service(name) => write!(f, "service {name}"),
            Self::Rpc(owner, name) => write!(f, "rpc {owner} {name}"),
            Self::Enum(name) => write!(f, "enum {name}"),
            Self::Value(owner, number) => write!(f, "value {owner} {number}"),
            Self::Message(name) => write!(f, "message {name}"),
            Self::Field(owner, number) => write!(f, "field {owner} {number}"),
            Self::Reserved(owner, number) => write!(f, "reserved {owner} {number}"),
        }
    }
}

/// One difference between an old and a new schema.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// A new element, which is compatible.
    Added {
        /// The new element.
        subject: Subject,
        /// Its description.
        fact: String,
    },
    /// A removed element, which breaks peers that still use it.
    Removed {
        /// The removed element.
        subject: Subject,
        /// Its former description.
        fact: String,
    },
    /// An element whose meaning changed: the same number has another name, type or label.
    Changed {
        /// The changed element.
        subject: Subject,
        /// Its former description.
        from: String,
        /// Its new description.
        to: String,
    },
    /// A new field or value on a number that was reserved.
    Reused {
        /// The field or value.
        subject: Subject,
        /// Its description.
        fact: String,
    },
}

impl Change {
    /// Whether the change is incompatible with peers that use the old schema.
    #[must_use]
    pub fn breaks_peers(&self) -> bool {
        !matches!(self, Self::Added { .. })
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Added { subject, fact } => write!(f, "added {subject} = {fact}"),
            Self::Removed { subject, fact } => write!(f, "removed {subject} (was {fact})"),
            Self::Changed { subject, from, to } => write!(f, "changed {subject} from {from} to {to}"),
            Self::Reused { subject, fact } => write!(f, "reused a reserved number: {subject} = {fact}"),
        }
    }
}

/// A failure of the schema check.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A descriptor set does not decode.
    #[error("the descriptor set does not decode")]
    Descriptor(#[from] prost::DecodeError),
    /// The descriptor set lacks required data or reserves too wide a range.
    #[error("the descriptor set is incomplete: {0}")]
    Incomplete(String),
    /// The committed text cannot be read.
    #[error("{COMMITTED_FILE}, line {line}: {problem}; restore the file from version control")]
    Text {
        /// The line number, from 1.
        line: usize,
        /// What is wrong with it.
        problem: &'static str,
    },
    /// The changes are incompatible with peers that use the committed schema.
    #[error(
        "the schema breaks peers; {COMMITTED_FILE} stays as it is. give the new meaning a new number and leave the old \
         one alone:{}", list(.0)
    )]
    Breaking(Vec<Change>),
}

fn list(changes: &[Change]) -> String {
    changes.iter().map(|change| format!("\n  {change}")).collect()
}

/// The result of checking a compatible schema.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// The additions to the committed schema. Empty if that is up to date.
    pub additions: Vec<Change>,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.additions.as_slice() {
            [] => f.write_str("the schema is the committed one"),
            additions => {
                write!(f, "the schema adds to the committed one; accept it with --accept:{}", list(additions))
            }
        }
    }
}

/// Compares the schema of this build with the committed text.
///
/// # Errors
/// [`Error::Breaking`] with every incompatible change, or an error that names the invalid input.
pub fn check(committed: &str) -> Result<Report, Error> {
    let changes = compare(&Schema::parse(committed)?, &Schema::built()?);
    let (breaking, additions): (Vec<_>, Vec<_>) = changes.into_iter().partition(Change::breaks_peers);
    if breaking.is_empty() { Ok(Report { additions }) } else { Err(Error::Breaking(breaking)) }
}

/// Returns the text that replaces the committed schema. Pass an empty string if none is committed yet.
///
/// # Errors
/// As [`check`]. An incompatible change cannot be accepted.
pub fn accept(committed: &str) -> Result<String, Error> {
    check(committed)?;
    Ok(Schema::built()?.to_text())
}

/// Every difference between two schemas, in the order of their subjects.
#[must_use]
pub fn compare(old: &Schema, new: &Schema) -> Vec<Change> {
    let mut changes = Vec::new();
    for (subject, from) in &old.facts {
        match new.facts.get(subject) {
            None => changes.push(Change::Removed { subject: subject.clone(), fact: from.clone() }),
            Some(to) if to != from => {
                changes.push(Change::Changed {
                    subject: subject.clone(),
                    from: from.clone(),
                    to: to.clone(),
                });
            }
            Some(_) => {}
        }
    }
    for (subject, fact) in &new.facts {
        if old.facts.contains_key(subject) {
            continue;
        }
        let tombstone = match subject {
            Subject::Field(owner, number) | Subject::Value(owner, number) => {
                Some(Subject::Reserved(owner.clone(), *number))
            }
            _ => None,
        };
        let (subject, fact) = (subject.clone(), fact.clone());
        changes.push(match tombstone {
            Some(tombstone) if old.facts.contains_key(&tombstone) => Change::Reused { subject, fact },
            _ => Change::Added { subject, fact },
        });
    }
    changes
}

impl Schema {
    /// The schema of this build.
    ///
    /// # Errors
    /// The embedded descriptor set is corrupt, which does not happen in a successful build.
    pub fn built() -> Result<Self, Error> {
        Self::decode(crate::FILE_DESCRIPTOR_SET)
    }

    /// Keeps only the subjects for which `keep` returns `true`.
    #[must_use]
    pub fn filtered(mut self, keep: impl Fn(&Subject) -> bool) -> Self {
        self.facts.retain(|subject, _| keep(subject));
        self
    }

    /// Returns the subjects of all facts.
    pub fn subjects(&self) -> impl Iterator<Item = &Subject> {
        self.facts.keys()
    }

    /// Formats one fact per line, sorted: `field bigfleet.v1alpha1.Machine 1 = id string singular`.
    #[must_use]
    pub fn to_text(&self) -> String {
        self.facts.iter().map(|(subject, fact)| format!("{subject} = {fact}\n")).collect()
    }

    /// Parses the output of [`Schema::to_text`].
    ///
    /// # Errors
    /// [`Error::Text`] for the first line that is invalid or repeats a subject.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let mut facts = BTreeMap::new();
        for (index, content) in text.lines().enumerate() {
            let error = |problem| Error::Text { line: index + 1, problem };
            let (subject, fact) = content.split_once(" = ").ok_or(error("has no `=`"))?;
            let subject = parse_subject(subject).ok_or(error("names nothing that a schema has"))?;
            if facts.insert(subject, fact.to_owned()).is_some() {
                return Err(error("repeats an earlier line"));
            }
        }
        Ok(Self { facts })
    }
}

fn parse_subject(text: &str) -> Option<Subject> {
    let words: Vec<&str> = text.split(' ').collect();
    let owned = |name: &&str| (*name).to_owned();
    let number = |digits: &&str| digits.parse::<i32>().ok();
    Some(match words.as_slice() {
        ["service", name] => Subject::Service(owned(name)),
        ["rpc", owner, name] => Subject::Rpc(owned(owner), owned(name)),
        ["enum", name] => Subject::Enum(owned(name)),
        ["value", owner, n] => Subject::Value(owned(owner), number(n)?),
        ["message", name] => Subject::Message(owned(name)),
        ["field", owner, n] => Subject::Field(owned(owner), number(n)?),
        ["reserved", owner, n] => Subject::Reserved(owned(owner), number(n)?),
        _ => return None,
    })
}

#[cfg(test)]
mod tests;
