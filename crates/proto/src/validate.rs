//! Validates wire messages and converts them to domain types, and back.
//!
//! An inbound message is validated once, as a whole. The result is a domain value that needs no further
//! checks, or an [`Error`] that names the field. Provider records are the exception: each is rejected or
//! repaired on its own.
//!
//! * [`rollup`]: a cluster's demand.
//! * [`workloads`]: the names and costs that a roll-up may carry, for display.
//! * [`machine`]: provider records, Lists and acknowledgements.
//! * [`metadata`]: the Need attribution that is stored with a machine.
//! * [`session`]: Hello and bootstrap responses.
//! * [`selector`], [`shardread`]: machine selectors and inspection requests.
//!
//! Outbound conversions are `From` implementations.

use std::fmt;
use std::hash::RandomState;
use std::sync::Arc;

use bigfleet_types::{IdError, Labels, QuantityError, ResourceName};
use hashbrown::HashSet;

mod amounts;
mod cursor;
mod digest;
pub mod machine;
pub mod metadata;
mod outbound;
pub mod rollup;
pub mod selector;
pub mod session;
pub mod shardread;
pub mod workloads;

pub use outbound::saturating_count;

/// The maximum length of a string in a requirement, spread or resource map: that of a label key with its
/// prefix.
pub const MAX_TEXT_BYTES: usize = 317;

/// The maximum amount in one field, in internal units (milli for `cpu`, whole units otherwise).
pub const MAX_AMOUNT: i64 = 1 << 62;

/// A validation error: the invalid field and its problem.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct Error {
    /// The path of the field within the message, such as `needs[3].min_unit["cpu"]`.
    pub field: String,
    /// Why the field is invalid.
    pub problem: Problem,
}

impl Error {
    fn at(field: impl fmt::Display, problem: Problem) -> Self {
        Self { field: field.to_string(), problem }
    }

    /// Prefixes the path with the enclosing field.
    fn within(mut self, outer: impl fmt::Display) -> Self {
        let dot = if self.field.is_empty() || self.field.starts_with('[') { "" } else { "." };
        self.field = format!("{outer}{dot}{}", self.field);
        self
    }
}

/// The reason that a field is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// A required value is empty.
    #[error("must not be empty")]
    Empty,
    /// The value is not a valid id.
    #[error("{0}")]
    Id(#[from] IdError),
    /// The cluster is not the one that the session belongs to.
    #[error("names cluster {found}, but the session belongs to {session}")]
    ForeignCluster {
        /// The session's cluster.
        session: String,
        /// The cluster named in the message, quoted and truncated.
        found: String,
    },
    /// An enum number that the protocol does not define.
    #[error("{0} is not a known number")]
    UnknownNumber(i32),
    /// A required enum is unspecified.
    #[error("must be specified")]
    Unspecified,
    /// The protocol version is not supported.
    #[error("{0} is not supported; use \"v1alpha1\"")]
    UnknownVersion(String),
    /// Too many elements.
    #[error("has {found} elements, at most {limit} are allowed")]
    TooMany {
        /// The number of elements.
        found: usize,
        /// The maximum number of elements.
        limit: usize,
    },
    /// Too many bytes.
    #[error("has {found} bytes, at most {limit} are allowed")]
    TooLong {
        /// The length, in bytes.
        found: usize,
        /// The maximum length, in bytes.
        limit: usize,
    },
    /// An `In` or `NotIn` requirement has no values.
    #[error("needs at least one value with this operator")]
    MissingValues,
    /// A requirement has values, but its operator takes none.
    #[error("takes no values with this operator")]
    UnexpectedValues,
    /// A row has more than one `Same` requirement.
    #[error("is a second Same requirement; a row may have only one")]
    SecondSame,
    /// The value is not a valid quantity.
    #[error("{text} {error}")]
    Quantity {
        /// The value, quoted and truncated.
        text: String,
        /// The parse error.
        error: QuantityError,
    },
    /// The quantity is negative.
    #[error("{0} is negative")]
    Negative(String),
    /// The quantity exceeds `MAX_AMOUNT`, so sums could overflow.
    #[error("{0} is more than 2^62 units")]
    TooLarge(String),
    /// A single pod requests more than all pods together.
    #[error("{min_unit} is more than the aggregate, {aggregate}")]
    AboveAggregate {
        /// The largest pod's request.
        min_unit: String,
        /// The sum of all pods' requests.
        aggregate: String,
    },
    /// The value is below the minimum.
    #[error("is {found}, but must be at least {least}")]
    TooSmall {
        /// The value.
        found: i64,
        /// The minimum.
        least: i64,
    },
    /// The value is not allowed in this field.
    #[error("{found} is not {expected}")]
    OutOfRange {
        /// The value.
        found: String,
        /// A description of the allowed values.
        expected: &'static str,
    },
    /// A required field is missing. Holds the reason that it is required.
    #[error("is missing, {0}")]
    Missing(&'static str),
}

/// A message that cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unreadable {
    /// The bytes are not a valid encoding of the message.
    #[error(transparent)]
    Malformed(#[from] prost::DecodeError),
    /// The in-place parser rejects a message that the generated decoder accepts, which is a bug.
    #[error("the message uses a protobuf encoding that this version cannot parse")]
    Unusual,
}

/// Quotes a string for an error message, truncated to 64 characters.
fn shown(text: &str) -> String {
    match text.char_indices().nth(64) {
        None => format!("{text:?}"),
        Some((end, _)) => format!("{:?} and more", &text[..end]),
    }
}

/// Interns the strings of one message, because rows and machines repeat a few strings many times.
#[derive(Default)]
struct Texts {
    texts: HashSet<Arc<str>, RandomState>,
    resources: HashSet<ResourceName, RandomState>,
    /// The labels of a named provider's machines, by their own labels and instance type.
    provider_labels: hashbrown::HashMap<(Labels, Arc<str>), Labels, RandomState>,
}

impl Texts {
    fn text(&mut self, text: &str) -> Arc<str> {
        if let Some(known) = self.texts.get(text) {
            return known.clone();
        }
        let new: Arc<str> = text.into();
        self.texts.insert(new.clone());
        new
    }

    fn resource(&mut self, name: &str) -> ResourceName {
        if let Some(known) = self.resources.get(name) {
            return known.clone();
        }
        let new = ResourceName::new(name);
        self.resources.insert(new.clone());
        new
    }
}
