//! Reads of the state.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use bigfleet_proto::v1alpha1::domain_status_entry::State as DomainState;
use bigfleet_proto::v1alpha1::{
    AssignDomain, AssignmentSet, DomainAssignment, DomainStatusEntry, ProviderEntry, QuotaAllocation,
    QuotaSlice,
};
use bigfleet_types::{ClusterId, ShardId};

use super::domain::{Domain, specificity, widest_key};
use super::handover::Waits;
use super::store::{Ownership, Shard, State};

/// The size of the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Counts {
    /// Registered shards.
    pub shards: usize,
    /// Bound clusters.
    pub clusters: usize,
    /// Assigned domains, the withheld ones included.
    pub domains: usize,
    /// Assigned domains that are not in their owner's set yet.
    pub withheld_domains: usize,
}

impl State {
    /// The epoch of the latest leader; 0 before the first.
    #[must_use]
    pub fn epoch(&self) -> i64 {
        self.epoch
    }

    /// The level that gates new kinds of commands during an upgrade.
    #[must_use]
    pub fn feature_level(&self) -> u32 {
        self.feature_level
    }

    /// Whether the state was restored and its assignments have not been accepted yet.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.held_since.is_some()
    }

    /// The size of the state.
    #[must_use]
    pub fn counts(&self) -> Counts {
        let withheld_domains = self.shards.values().map(|shard| shard.withheld.len()).sum();
        let granted: usize = self.shards.values().map(|shard| shard.granted.len()).sum();
        let (shards, clusters) = (self.shards.len(), self.clusters.len());
        Counts { shards, clusters, domains: granted + withheld_domains, withheld_domains }
    }

    /// Whether the shard is registered.
    #[must_use]
    pub fn has_shard(&self, id: &str) -> bool {
        self.shards.contains_key(id)
    }

    pub(crate) fn shard(&self, id: &str) -> Option<&Shard> {
        self.shards.get(id)
    }

    pub(crate) fn shard_count(&self) -> usize {
        self.shards.len()
    }

    pub(crate) fn shards(&self) -> impl Iterator<Item = (&ShardId, &Shard)> {
        self.shards.iter()
    }

    /// The assigned domains, withheld or not, by shard, key and value.
    pub fn assignments(&self) -> impl Iterator<Item = DomainAssignment> {
        self.shards.iter().flat_map(|(id, shard)| {
            shard.granted.union(&shard.withheld).map(move |domain| DomainAssignment {
                topology_key: domain.key.to_string(),
                topology_value: domain.value.to_string(),
                shard_id: id.to_string(),
            })
        })
    }

    /// The domains that are assigned or being released, by key and value, from the one behind `after`.
    pub fn domains<'a>(
        &'a self,
        after: Option<(&'a str, &'a str)>,
    ) -> impl Iterator<Item = DomainStatusEntry> {
        let (first_key, first_value) = after.unwrap_or_default();
        let mut waits = Waits::new(self);
        let keys = self.domains.range::<str, _>((Bound::Included(first_key), Bound::Unbounded));
        let tenures = keys.flat_map(move |(key, values)| {
            let start = if **key == *first_key { Bound::Excluded(first_value) } else { Bound::Unbounded };
            values
                .range::<str, _>((start, Bound::Unbounded))
                .map(move |(value, ownership)| (key, value, ownership))
        });
        tenures.map(move |(key, value, ownership)| status(&mut waits, key, value, ownership))
    }

    /// One domain, if it is assigned or being released.
    #[must_use]
    pub fn domain(&self, key: &str, value: &str) -> Option<DomainStatusEntry> {
        let (key, values) = self.domains.get_key_value(key)?;
        Some(status(&mut Waits::new(self), key, value, values.get(value)?))
    }

    /// The shard to which a domain is assigned, and whether that happened since the pending restore.
    pub(crate) fn owner(&self, domain: &Domain) -> Option<(&ShardId, bool)> {
        let ownership = self.ownership(domain)?;
        Some((
            ownership.owner.as_ref()?,
            self.held_since.is_some_and(|restore| ownership.assigned_at > restore),
        ))
    }

    /// The revision that assigned a domain to `id`, or that took it away.
    pub(crate) fn changed_at(&self, domain: &Domain, id: &ShardId) -> Option<u64> {
        match self.ownership(domain)? {
            Ownership { releasing: Some((previous, since)), .. } if previous == id => Some(*since),
            ownership => {
                (ownership.granted && ownership.owner.as_ref() == Some(id)).then_some(ownership.assigned_at)
            }
        }
    }

    /// The bindings by cluster, from the one behind `after`.
    pub fn clusters(&self, after: Option<&str>) -> impl Iterator<Item = (&ClusterId, &ShardId)> {
        self.clusters.range::<str, _>((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded))
    }

    /// The shard to which a cluster is bound.
    #[must_use]
    pub fn binding(&self, cluster: &str) -> Option<&ShardId> {
        self.clusters.get(cluster)
    }

    /// The slices by provider and region, without quota that is on its way between two of them.
    pub fn quotas(&self) -> impl Iterator<Item = QuotaAllocation> {
        self.quotas.iter().map(|((provider, region), slices)| QuotaAllocation {
            provider: provider.clone(),
            region: region.clone(),
            per_shard: slices.iter().map(|(id, slice)| (id.to_string(), *slice)).collect(),
        })
    }

    /// The provider registry, by name.
    pub fn providers(&self) -> impl Iterator<Item = &ProviderEntry> {
        self.providers.values()
    }

    pub(crate) fn slices_of(&self, id: &str) -> Vec<QuotaSlice> {
        let slices = self.quotas.iter().filter_map(|((provider, region), slices)| {
            slices.get(id).map(|limit| QuotaSlice {
                provider: provider.clone(),
                region: region.clone(),
                limit: *limit,
            })
        });
        slices.collect()
    }

    /// All that a registered shard may own and spend now.
    #[must_use]
    pub fn assignment_set(&self, id: &str) -> Option<AssignmentSet> {
        let shard = self.shards.get(id)?;
        let widest = widest_key(&shard.granted).map(specificity);
        let is_other = |other: &ShardId| other.as_str() != id;
        let mut excluded_domains = Vec::new();
        for (key, values) in self.domains.iter().filter(|(key, _)| Some(specificity(key)) < widest) {
            let of_others = values.iter().filter(|(_, ownership)| {
                ownership
                    .owner
                    .iter()
                    .chain(ownership.releasing.iter().map(|(previous, _)| previous))
                    .any(is_other)
            });
            excluded_domains.extend(of_others.map(|(value, _)| AssignDomain {
                topology_key: key.to_string(),
                topology_value: value.to_string(),
            }));
        }
        let domains: Vec<AssignDomain> = shard.granted.iter().map(AssignDomain::from).collect();
        let keys: BTreeSet<_> =
            domains.iter().chain(&excluded_domains).map(|d| specificity(&d.topology_key)).collect();
        Some(AssignmentSet {
            revision: shard.revision,
            quotas: self.slices_of(id),
            restricted: shard.restricted_at.is_some(),
            domain_keys: keys.into_iter().map(|(_, key)| key.to_owned()).collect(),
            domains,
            excluded_domains,
        })
    }
}

fn status(waits: &mut Waits<'_>, key: &Arc<str>, value: &str, ownership: &Ownership) -> DomainStatusEntry {
    let wait = if ownership.granted { None } else { waits.of(key, ownership) };
    let state = match ownership.owner {
        Some(_) if ownership.granted => DomainState::Active,
        Some(_) => DomainState::Withheld,
        None => DomainState::Releasing,
    };
    DomainStatusEntry {
        key: key.to_string(),
        value: value.to_owned(),
        shard_id: ownership.owner.as_ref().map(ToString::to_string).unwrap_or_default(),
        state: state.into(),
        waiting_for: wait.iter().filter_map(|wait| wait.shard()).map(ToString::to_string).collect(),
        reason: wait.as_ref().map(ToString::to_string).unwrap_or_default(),
    }
}
