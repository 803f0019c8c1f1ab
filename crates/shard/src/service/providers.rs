//! Checks a shard's providers at its start, and creates their clients.

use std::net::SocketAddr;
use std::time::Duration;

use bigfleet_net::channel;
use itertools::Itertools as _;

use crate::control::Control;
use crate::options::{Invalid, Options};
use crate::provider_client::{self, ProviderClient};
use crate::providers::ProviderEntry;

/// A provider that cannot be resolved must not delay the others.
const RESOLVE_WITHIN: Duration = Duration::from_secs(1);

/// Refuses two host names of one provider. With TLS, one proxy may serve several providers by name.
pub(super) async fn refuse_aliases(entries: &[ProviderEntry]) -> Result<(), Invalid> {
    let plaintext = entries.iter().filter(|entry| entries.len() > 1 && entry.tls.is_none());
    let mut resolved: Vec<(&ProviderEntry, Vec<SocketAddr>)> = Vec::new();
    for entry in plaintext.collect_vec() {
        let lookup = tokio::time::timeout(RESOLVE_WITHIN, tokio::net::lookup_host(entry.host_and_port()));
        let addresses = lookup.await.into_iter().flatten().flatten().collect_vec();
        if let Some((other, _)) =
            resolved.iter().find(|(_, known)| known.iter().any(|one| addresses.contains(one)))
        {
            return Err(Invalid::same_provider(entry, other));
        }
        resolved.push((entry, addresses));
    }
    Ok(())
}

/// Refuses a start without a provider that had bound machines, whose clusters would get a second set.
pub(super) fn refuse_removals(core: &Control, forgotten: &[String]) -> Result<(), Invalid> {
    let missing = core.missing_providers().into_iter().filter(|name| !forgotten.contains(name)).join(" and ");
    if missing.is_empty() {
        return Ok(());
    }
    Err(Invalid {
        flag: "provider",
        found: format!("missing for {missing}, where this shard may still have bound machines"),
        problem: "a provider cannot be removed or renamed while it has any. Restore its entry (--provider-addr for \
                  default), take it out of the operators' --providers and replace its nodes; if it is gone for \
                  good, name it in --forget-providers",
    })
}

pub(super) fn connect(
    entry: &ProviderEntry,
    options: &Options,
    core: &Control,
) -> Result<ProviderClient, channel::Error> {
    let client = provider_client::Options {
        addr: entry.addr.clone(),
        shard: options.id.clone(),
        epoch: core.config().epoch,
        max_list_bytes: entry.max_list_bytes.unwrap_or(options.max_list_bytes),
    };
    let own_ids = core.own_ids().at_provider(&entry.name);
    ProviderClient::with_own_ids(client, own_ids, entry.tls.clone(), core.metrics().clone())
}
