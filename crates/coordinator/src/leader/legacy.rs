//! Domain instructions for a shard that does not take assignment sets, such as the Go implementation.
//!
//! Such a shard keeps its domains in memory, so each of its processes is sent all of them by each leader.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::UnassignDomain;
use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_types::ShardId;

use super::demand::digest;
use crate::state::{Domain, Shard, State};

#[derive(Debug, Default)]
pub(super) struct DomainSync {
    /// The revision from which `wanted` was made.
    revision: u64,
    /// The id of the latest instruction for each domain that the shard has or may have.
    wanted: BTreeMap<Domain, String>,
    /// The instructions that have not been accepted.
    pending: BTreeMap<String, Domain>,
}

/// The same change has the same id under every leader, so that the shard recognises a repetition.
fn instruction_id(assign: bool, revision: u64, domain: &Domain) -> String {
    format!("{}-{revision}-{:016x}", if assign { 'a' } else { 'u' }, digest(domain))
}

fn assigns(id: &str) -> bool {
    id.starts_with('a')
}

impl DomainSync {
    pub(super) fn update(&mut self, state: &State, id: &ShardId, shard: &Shard) {
        if self.revision == shard.revision {
            return;
        }
        self.revision = shard.revision;
        let (old, was_pending) = (std::mem::take(&mut self.wanted), std::mem::take(&mut self.pending));
        for domain in shard.granted.union(&shard.releasing) {
            let revision = state.changed_at(domain, id).unwrap_or(shard.revision);
            self.wanted
                .insert(domain.clone(), instruction_id(shard.granted.contains(domain), revision, domain));
        }
        // A forced hand-over leaves no record in the state, but the shard must still hear of it.
        for (domain, previous) in &old {
            if assigns(previous) {
                self.wanted
                    .entry(domain.clone())
                    .or_insert_with(|| instruction_id(false, shard.revision, domain));
            } else if was_pending.contains_key(previous) {
                self.wanted.entry(domain.clone()).or_insert_with(|| previous.clone());
            }
        }
        let unsent = self
            .wanted
            .iter()
            .filter(|(domain, id)| old.get(*domain) != Some(id) || was_pending.contains_key(*id));
        self.pending = unsent.map(|(domain, id)| (id.clone(), domain.clone())).collect();
    }

    pub(super) fn accept(&mut self, id: &str) {
        self.pending.remove(id);
    }

    /// The revision that the shard has caught up with; 0 while instructions are pending.
    pub(super) fn confirmed(&self) -> u64 {
        if self.pending.is_empty() { self.revision } else { 0 }
    }

    pub(super) fn is_pending(&self, id: &str) -> bool {
        self.pending.contains_key(id)
    }

    pub(super) fn len(&self) -> usize {
        self.pending.len()
    }

    /// Assignments come first: with an empty set, the shard would act on every machine.
    pub(super) fn instructions(&self) -> impl Iterator<Item = (String, Payload)> {
        self.pending.iter().map(|(id, domain)| {
            let payload = if assigns(id) {
                Payload::AssignDomain(domain.into())
            } else {
                let (topology_key, topology_value) = (domain.key.to_string(), domain.value.to_string());
                Payload::UnassignDomain(UnassignDomain { topology_key, topology_value })
            };
            (id.clone(), payload)
        })
    }
}
