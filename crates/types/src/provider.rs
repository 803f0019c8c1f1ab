//! The names of providers, which keep the machine ids and instance types of one shard's providers apart.
//!
//! A shard has at most one *unnamed* provider, whose ids and labels stay as it reports them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Stands for the unnamed provider wherever a name is needed.
pub const DEFAULT: &str = "default";
/// How the host reference of a single-use machine begins while it has no real host.
pub const PLACEHOLDER_PREFIX: &str = "reserved:";

/// Leaves room for an id or an instance type in a label value.
const MAX_NAME_BYTES: usize = 24;

/// The text is not a provider's name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "is not a provider name; use 1 to {MAX_NAME_BYTES} lower-case letters and digits, with `-` between them"
)]
pub struct InvalidName;

/// Checks a name, which may be [`DEFAULT`].
///
/// # Errors
/// It is not a short DNS label.
pub fn check_name(name: &str) -> Result<(), InvalidName> {
    let is_valid = (1..=MAX_NAME_BYTES).contains(&name.len())
        && name.trim_matches('-') == name
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    is_valid.then_some(()).ok_or(InvalidName)
}

/// The fleet's id of the machine that `provider` calls `id`: `NAME.ID`. An empty id stays empty.
#[must_use]
pub fn qualified_id<'a>(provider: &str, id: &'a str) -> Cow<'a, str> {
    if provider == DEFAULT || id.is_empty() { id.into() } else { [provider, ".", id].concat().into() }
}

/// The reverse of [`qualified_id`]; `None` if the id is not one of that provider.
#[must_use]
pub fn bare_id<'a>(provider: &str, id: &'a str) -> Option<&'a str> {
    if provider == DEFAULT { Some(id) } else { id.strip_prefix(provider)?.strip_prefix('.') }
}

/// The name of a provider's instance type in node reports and in [`crate::keys::PROVIDER_TYPE`]: `NAME_TYPE`.
#[must_use]
pub fn qualified_type<'a>(provider: &str, instance_type: &'a str) -> Cow<'a, str> {
    if provider == DEFAULT { instance_type.into() } else { [provider, "_", instance_type].concat().into() }
}

/// The name in node reports of a [`qualified_type`] in a node class, which may be empty: `TYPE CLASS`.
#[must_use]
pub fn type_in_class<'a>(qualified_type: &'a str, node_class: &str) -> Cow<'a, str> {
    if node_class.is_empty() {
        qualified_type.into()
    } else {
        [qualified_type, " ", node_class].concat().into()
    }
}

/// Finds a machine's entry among the types of a node report. An entry without a node class stands for all of them.
#[must_use]
pub fn reported_type<'t, T>(
    types: &'t BTreeMap<Arc<str>, T>,
    provider: &str,
    instance_type: &str,
    node_class: &str,
) -> Option<&'t T> {
    let name = qualified_type(provider, instance_type);
    types.get(&*type_in_class(&name, node_class)).or_else(|| types.get(&*name))
}
