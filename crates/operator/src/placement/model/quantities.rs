//! Parses the resources that the shard and the provider declare.

use std::collections::BTreeMap;

use bigfleet_types::{Resources, Rounding};

/// Parses quantity strings, or returns `None` if one is malformed.
pub(crate) fn parse(amounts: &BTreeMap<String, String>) -> Option<Resources> {
    Resources::parse(amounts.iter().map(|(name, text)| (name.as_str(), text.as_str())), Rounding::Up).ok()
}
