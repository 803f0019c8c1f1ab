//! Which shard bound a machine, to which Kubernetes cluster, and which provider it is from.
//!
//! A shard writes its id into `shard_metadata` with every Configure. Validation records in [`Machine::foreign`] how a
//! binding differs from the reader's own.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::{Machine, ShardId, keys, provider};

use crate::validate::Texts;

/// The key in `shard_metadata` that names the shard which bound the machine.
pub const OWNER_KEY: &str = "bigfleet.shard";

/// The key in `shard_metadata` with the name that the provider had when the machine was bound. Absent for the unnamed one.
pub const PROVIDER_KEY: &str = "bigfleet.provider";

/// The key in `shard_metadata` with the identity of the Kubernetes cluster that the machine was bound to: a digest of the UID
/// of its kube-system namespace. Unlike a name, it is not copied with an installation's values.
pub const IDENTITY_KEY: &str = "bigfleet.lucy.sh/cluster-identity";

/// The shard ids that a reader regards as its own. The default regards every id as its own.
#[derive(Debug, Clone, Default)]
pub struct OwnIds {
    shards: Option<Arc<BTreeSet<String>>>,
    provider: Option<Arc<str>>,
    /// The values of [`IDENTITY_KEY`] that the reader has verified. `None` regards all as its own.
    identities: Option<Arc<BTreeSet<Arc<str>>>>,
}

impl OwnIds {
    /// Exactly these ids.
    pub fn new<'a>(ids: impl IntoIterator<Item = &'a ShardId>) -> Self {
        Self { shards: Some(Arc::new(ids.into_iter().map(ToString::to_string).collect())), ..Self::default() }
    }

    /// Regards exactly these cluster identities as the reader's own.
    #[must_use]
    pub fn with_identities<'a>(self, identities: impl IntoIterator<Item = &'a str>) -> Self {
        Self { identities: Some(Arc::new(identities.into_iter().map(Arc::from).collect())), ..self }
    }

    /// Adds one to those of [`Self::with_identities`].
    pub fn add_identity(&mut self, identity: &str) {
        if let Some(identities) = self.identities.as_mut().filter(|known| !known.contains(identity)) {
            Arc::make_mut(identities).insert(identity.into());
        }
    }

    /// Whether the reader regards this cluster identity as its own.
    #[must_use]
    pub fn has_identity(&self, identity: &str) -> bool {
        self.identities.as_ref().is_none_or(|identities| identities.contains(identity))
    }

    /// Marks a bound machine as foreign if `identity`, the value of [`IDENTITY_KEY`], is not the reader's. Call
    /// it after [`Self::mark`].
    pub fn mark_identity(&self, machine: &mut Machine, identity: &str) {
        if !identity.is_empty() && !self.has_identity(identity) && machine.other_owner().is_none() {
            machine.change_foreign(|foreign| foreign.identity = Some(identity.into()));
        }
    }

    /// For the records of the provider with this name. Validation then qualifies their ids and sets their provider labels.
    #[must_use]
    pub fn at_provider(self, name: &str) -> Self {
        Self { provider: Some(name.into()), ..self }
    }

    /// The name given to [`Self::at_provider`], or [`provider::DEFAULT`].
    #[must_use]
    pub fn provider(&self) -> &str {
        self.provider.as_deref().unwrap_or(provider::DEFAULT)
    }

    /// Replaces whatever the provider says about its own name, so that it cannot pass for another.
    pub(super) fn label(&self, machine: &mut Machine, texts: &mut Texts) {
        let Some(name) = &self.provider else { return };
        let is_reserved = |key: &str| [keys::PROVIDER, keys::PROVIDER_TYPE].contains(&key);
        if machine.labels.iter().any(|(key, _)| is_reserved(key)) {
            machine.labels.retain(|key, _| !is_reserved(key));
        }
        if &**name == provider::DEFAULT {
            return;
        }
        let key = (machine.labels.clone(), machine.instance_type.clone());
        if let Some(known) = texts.provider_labels.get(&key) {
            return machine.labels.clone_from(known);
        }
        machine.labels.insert(texts.text(keys::PROVIDER), name.clone());
        if !machine.instance_type.is_empty() {
            let qualified = texts.text(&provider::qualified_type(name, &machine.instance_type));
            machine.labels.insert(texts.text(keys::PROVIDER_TYPE), qualified);
        }
        texts.provider_labels.insert(key, machine.labels.clone());
    }

    /// Marks one of the reader's bound machines if its provider has been renamed since. `stored` is the value of [`PROVIDER_KEY`].
    pub(super) fn mark_name(&self, machine: &mut Machine, stored: Option<&str>) {
        let stored = stored.filter(|name| provider::check_name(name).is_ok()).unwrap_or(provider::DEFAULT);
        if self.provider.as_deref().is_some_and(|name| name != stored) && machine.other_owner().is_none() {
            machine.change_foreign(|foreign| foreign.provider_name = Some(stored.into()));
        }
    }

    /// Marks a bound machine as foreign if `owner`, the value of [`OWNER_KEY`], is another shard.
    pub fn mark(&self, machine: &mut Machine, owner: &str) {
        if !owner.is_empty() && self.shards.as_ref().is_some_and(|ids| !ids.contains(owner)) {
            machine.change_foreign(|foreign| foreign.shard = Some(owner.into()));
        }
    }
}
