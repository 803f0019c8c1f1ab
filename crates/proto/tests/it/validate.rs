//! Table-driven and property tests of validation.

mod arbitrary;
mod lists;
mod machine;
mod metadata;
mod placement;
mod rollup;
mod session;

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::operator_message::Payload;
use bigfleet_proto::v1alpha1::{ClusterCapacityNeeds, OperatorMessage};
use prost::Message as _;

/// A map from pairs.
fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

/// Decodes an operator frame and returns its roll-up, if it has one.
fn rollup_of(frame: &[u8]) -> Option<ClusterCapacityNeeds> {
    match OperatorMessage::decode(frame).ok()?.payload? {
        Payload::Rollup(rollup) => Some(rollup),
        _ => None,
    }
}
