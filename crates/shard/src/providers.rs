//! The providers of a shard, and which of them a machine id belongs to.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_net::tls::Tls;
use bigfleet_types::provider::{self, DEFAULT};

/// One provider of a shard: a `--provider` flag and its options.
#[derive(Debug, Clone)]
pub struct ProviderEntry {
    /// Its name; [`DEFAULT`] for the unnamed provider.
    pub name: String,
    /// Its `host:port`.
    pub addr: String,
    /// `None` is plaintext.
    pub tls: Option<Tls>,
    /// The most lifecycle calls at once; `None` for the shard's setting.
    pub execute_concurrency: Option<usize>,
    /// The largest List answer, in bytes; `None` for the shard's setting.
    pub max_list_bytes: Option<usize>,
}

impl ProviderEntry {
    /// A provider without TLS and with the shard's limits.
    #[must_use]
    pub fn new(name: impl Into<String>, addr: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            addr: addr.into(),
            tls: None,
            execute_concurrency: None,
            max_list_bytes: None,
        }
    }

    /// The address without its scheme.
    pub(crate) fn host_and_port(&self) -> &str {
        self.addr.rsplit('/').next().unwrap_or_default()
    }
}

/// Some provider names.
pub(crate) type NameSet = Arc<BTreeSet<String>>;

/// Maps machine ids to positions in the list of providers.
#[derive(Debug, Clone)]
pub(crate) struct Routes {
    named: Vec<(String, usize)>,
    unnamed: Option<usize>,
}

impl Default for Routes {
    fn default() -> Self {
        Self { named: Vec::new(), unnamed: Some(0) }
    }
}

impl Routes {
    pub(crate) fn new(entries: &[ProviderEntry]) -> Self {
        let all = entries.iter().map(|entry| entry.name.clone()).zip(0..);
        Self {
            named: all.filter(|(name, _)| name != DEFAULT).collect(),
            unnamed: entries.iter().position(|entry| entry.name == DEFAULT),
        }
    }

    pub(crate) fn of_machine(&self, id: &str) -> Option<usize> {
        self.find(|name| provider::bare_id(name, id).is_some())
    }

    /// A quota whose provider is not a named one applies to the unnamed one, whatever it calls it.
    pub(crate) fn of_quota(&self, provider: &str) -> Option<usize> {
        self.find(|name| name == provider)
    }

    /// The positions of all providers.
    pub(crate) fn all(&self) -> impl Iterator<Item = usize> {
        self.named.iter().map(|(_, at)| *at).chain(self.unnamed)
    }

    fn find(&self, matches: impl Fn(&str) -> bool) -> Option<usize> {
        self.named.iter().find(|(name, _)| matches(name)).map(|(_, at)| *at).or(self.unnamed)
    }

    /// Leaves the ids that begin with a provider's name to the unnamed provider.
    pub(crate) fn remove(&mut self, provider: usize) {
        self.named.retain(|(_, at)| *at != provider);
    }
}
