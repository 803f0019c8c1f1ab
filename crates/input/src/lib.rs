//! The reader of the files that users write: configuration, inventories, scenarios, saved fleets and manifests.
//!
//! Reading has three steps:
//!
//! 1. [`read_text`] loads a file within its [`Limits`] and decodes it.
//! 2. [`parse`] reads JSON in place. YAML is first rewritten as JSON, with aliases and merge keys expanded.
//! 3. The caller takes values from a [`Node`], by hand or with [`Node::deserialize`]. The caller decides the type of a
//!    YAML scalar, so `007` is the text `007` as an id and the number 7 as a count.
//!
//! [`read_settings`] and [`manifests`] combine these steps for flat configuration files and Kubernetes objects.
//! [`read_bytes`] loads any other file that a flag names, such as a certificate.
//!
//! ```
//! use bigfleet_input::{Limits, Node, parse};
//!
//! let (id, count) = parse("id: 007\ncount: 007\n", Limits::SETTINGS, |root| {
//!     let mut object = root.object()?;
//!     let fields = (object.take("id", Node::text), object.take("count", Node::int32));
//!     object.finish().map(|()| fields)
//! })?;
//! assert_eq!((id.as_deref(), count), (Some("007"), Some(7)));
//! # Ok::<(), bigfleet_input::ParseError>(())
//! ```

mod deserialize;
mod document;
mod error;
mod file;
mod ids;
mod limits;
mod manifest;
mod node;
mod position;
mod scalar;
mod settings;
mod text;
mod yaml;

pub use document::parse;
pub use error::{FileError, ParseError, Position, Refused, shown};
pub use file::{open, read_bytes};
pub use ids::Ids;
pub use limits::{Limits, MAX_DEPTH, MAX_KEYS};
pub use manifest::{each_manifest, manifests};
pub use node::{Node, Object};
pub use settings::{Setting, read_settings};
pub use text::{decode, read_text, read_text_from};

/// The first `most` names, and how many more there are: `a, b and 3 more`.
pub fn some_of(
    names: impl IntoIterator<Item = impl AsRef<str>, IntoIter: ExactSizeIterator>,
    most: usize,
) -> String {
    let names = names.into_iter();
    let more = names.len().saturating_sub(most);
    let named = Vec::from_iter(names.take(most).map(|name| name.as_ref().to_owned())).join(", ");
    if more == 0 { named } else { format!("{named} and {more} more") }
}
