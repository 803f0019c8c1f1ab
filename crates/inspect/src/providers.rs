//! A shard's providers, whether or not they have names.

use bigfleet_proto::v1alpha1::{GetStatusResponse, ShardProvider};
use bigfleet_types::provider;

/// The providers of a status. A shard without named ones reports only an address and the time of its last List.
#[must_use]
pub fn of(status: &GetStatusResponse) -> Vec<ShardProvider> {
    if !status.providers.is_empty() {
        return status.providers.clone();
    }
    vec![ShardProvider {
        name: provider::DEFAULT.to_owned(),
        address: status.provider_address.clone(),
        listed_unix_nanos: status.listed_unix_nanos,
        ..ShardProvider::default()
    }]
}

/// The providers in one line.
#[must_use]
pub fn addresses(status: &GetStatusResponse) -> String {
    let entry = |one: ShardProvider| {
        if one.name == provider::DEFAULT { one.address } else { format!("{}={}", one.name, one.address) }
    };
    Vec::from_iter(of(status).into_iter().map(entry)).join(", ")
}
