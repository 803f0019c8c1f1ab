//! The data of the state machine, and the one function that keeps the domain table and its indexes in step.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_proto::v1alpha1::ProviderEntry;
use bigfleet_types::{ClusterId, ShardId};

use super::domain::{Domain, specificity, widest_key};
use super::refusal::{Refusal, unknown_shard};

/// Provider and region.
pub(crate) type QuotaKey = (String, String);

/// Everything that the replicas agree on.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    pub(super) epoch: i64,
    pub(super) feature_level: u32,
    /// Counts commands. A change is stamped with the number of the command that made it.
    pub(super) revision: u64,
    /// The revision of a restore whose assignments have not been accepted yet.
    pub(super) held_since: Option<u64>,
    pub(super) shards: BTreeMap<ShardId, Shard>,
    pub(super) clusters: BTreeMap<ClusterId, ShardId>,
    /// By key, then value. No inner map is empty.
    pub(super) domains: BTreeMap<Arc<str>, BTreeMap<Arc<str>, Ownership>>,
    /// No inner map is empty.
    pub(super) quotas: BTreeMap<QuotaKey, BTreeMap<ShardId, i32>>,
    pub(super) providers: BTreeMap<String, ProviderEntry>,
    /// Index: the shards that are `open` or `unverified`.
    pub(super) unbounded: BTreeSet<ShardId>,
}

/// A registered shard.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Shard {
    pub(crate) address: String,
    pub(crate) provider_address: String,
    pub(crate) registered_at: i64,
    /// The revision of its current set.
    pub(crate) revision: u64,
    /// The highest revision that it has confirmed.
    pub(crate) confirmed: u64,
    /// The first revision whose set is restricted.
    pub(crate) restricted_at: Option<u64>,
    /// It may act on every unbound machine of its provider.
    pub(crate) open: bool,
    /// It may act on machines that this state knows nothing about, until it confirms this revision.
    pub(crate) unverified: Option<u64>,
    /// The last revision that took a domain from it by force. Until it confirms that, its loans are recalled.
    pub(crate) forced_at: u64,
    /// Every shard to which it has ever lent machines. They may hold some when it disappears.
    pub(crate) borrowers: BTreeSet<ShardId>,
    /// Quota taken from its slices that the recipients do not have yet.
    pub(crate) outgoing: BTreeMap<QuotaKey, Outgoing>,
    /// Index: the domains in its set.
    pub(crate) granted: BTreeSet<Domain>,
    /// Index: the domains assigned to it that are not in its set yet.
    pub(crate) withheld: BTreeSet<Domain>,
    /// Index: the domains taken from its set that it may still act on.
    pub(crate) releasing: BTreeSet<Domain>,
    /// Index: the clusters bound to it.
    pub(crate) clusters: BTreeSet<ClusterId>,
}

/// The pending moves out of one slice.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Outgoing {
    /// The revision of the latest move.
    pub(crate) revision: u64,
    pub(crate) to: BTreeMap<ShardId, i32>,
}

/// Who has a domain.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Ownership {
    pub(super) owner: Option<ShardId>,
    pub(super) assigned_at: u64,
    /// It is in the owner's set. Implies an owner, and no `releasing`.
    pub(super) granted: bool,
    /// The previous owner, and the revision that took the domain from its set.
    pub(super) releasing: Option<(ShardId, u64)>,
}

impl Shard {
    /// The least specific key of the domains that it may act on.
    pub(super) fn widest_key(&self) -> Option<&str> {
        [&self.granted, &self.releasing].into_iter().filter_map(widest_key).max_by_key(|key| specificity(key))
    }

    fn assigned(&mut self, granted: bool) -> &mut BTreeSet<Domain> {
        if granted { &mut self.granted } else { &mut self.withheld }
    }
}

impl State {
    /// The id of a registered shard, sharing its text.
    pub(super) fn registered(&self, id: &str) -> Result<ShardId, Refusal> {
        self.shards.get_key_value(id).map(|(id, _)| id.clone()).ok_or_else(|| unknown_shard(id))
    }

    /// Gives a shard's set the current revision.
    pub(super) fn revise(&mut self, id: &ShardId) {
        if let Some(shard) = self.shards.get_mut(id) {
            shard.revision = self.revision;
        }
    }

    pub(super) fn index_unbounded(&mut self, id: &ShardId) {
        if self.shards.get(id).is_some_and(|shard| shard.open || shard.unverified.is_some()) {
            self.unbounded.insert(id.clone());
        } else {
            self.unbounded.remove(id);
        }
    }

    /// Makes all grants wait until these shards have confirmed the current revision.
    pub(super) fn require_verification(&mut self, ids: &BTreeSet<ShardId>) {
        for id in ids {
            if let Some(shard) = self.shards.get_mut(id) {
                shard.revision = self.revision;
                shard.unverified = Some(self.revision);
                self.unbounded.insert(id.clone());
            }
        }
    }

    pub(super) fn ownership(&self, domain: &Domain) -> Option<&Ownership> {
        self.domains.get(&domain.key)?.get(&domain.value)
    }

    pub(super) fn domain_count(&self) -> usize {
        self.domains.values().map(BTreeMap::len).sum()
    }

    /// Changes who has a domain. A domain that nobody owns or releases is deleted.
    pub(super) fn edit_ownership(&mut self, domain: &Domain, edit: impl FnOnce(&mut Ownership)) {
        // All domains of a key share one copy of its text.
        let key = self.domains.get_key_value(&domain.key).map_or(&domain.key, |(key, _)| key).clone();
        let values = self.domains.entry(key.clone()).or_default();
        let (value, mut ownership) = values
            .remove_entry(&domain.value)
            .unwrap_or_else(|| (domain.value.clone(), Ownership::default()));
        let domain = Domain { key, value };
        visit_indexes(&mut self.shards, &ownership, |index| index.remove(&domain));
        edit(&mut ownership);
        debug_assert!(!ownership.granted || (ownership.owner.is_some() && ownership.releasing.is_none()));
        visit_indexes(&mut self.shards, &ownership, |index| index.insert(domain.clone()));
        if ownership.owner.is_some() || ownership.releasing.is_some() {
            values.insert(domain.value, ownership);
        } else if values.is_empty() {
            self.domains.remove(&domain.key);
        }
    }
}

/// Calls `visit` with each index that lists a domain of this tenure.
fn visit_indexes(
    shards: &mut BTreeMap<ShardId, Shard>,
    ownership: &Ownership,
    mut visit: impl FnMut(&mut BTreeSet<Domain>) -> bool,
) {
    if let Some(owner) = ownership.owner.as_ref().and_then(|id| shards.get_mut(id)) {
        visit(owner.assigned(ownership.granted));
    }
    if let Some(previous) = ownership.releasing.as_ref().and_then(|(id, _)| shards.get_mut(id)) {
        visit(&mut previous.releasing);
    }
}
