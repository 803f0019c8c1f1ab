//! Shard membership, and what follows from a shard's confirmation of a revision.

use bigfleet_types::{ShardId, UnixNanos};

use super::command::ObserveShard;
use super::domain::Domain;
use super::limits;
use super::refusal::{Refusal, check_room};
use super::store::{Ownership, Shard, State};

impl Shard {
    /// The revision that an observation confirms; 0 for none.
    fn confirmed_by(&self, seen: &ObserveShard) -> u64 {
        // A revision above the current one was not issued by this coordinator.
        if seen.recalling || seen.revision > self.revision { 0 } else { seen.revision }
    }

    fn is_open_after(&self, seen: &ObserveShard) -> bool {
        // A restricted shard may still have calls in flight from before, until it confirms the restriction.
        !seen.restricted
            || (self.open && self.restricted_at.is_none_or(|since| self.confirmed_by(seen) < since))
    }

    /// Whether committing the observation would change anything.
    pub(crate) fn learns_from(&self, seen: &ObserveShard) -> bool {
        let confirmed = self.confirmed_by(seen);
        (!seen.address.is_empty() && seen.address != self.address)
            || seen.provider_address != self.provider_address
            || (seen.restricted && self.restricted_at.is_none())
            || self.is_open_after(seen) != self.open
            || confirmed > self.confirmed
            || seen.borrowers.iter().any(|id| !self.borrowers.contains(id.as_str()))
            || self.settled_moves(confirmed, &seen.usage).next().is_some()
    }
}

impl State {
    pub(super) fn observe_shard(&mut self, seen: &ObserveShard, now: UnixNanos) -> Result<usize, Refusal> {
        if seen.register && !self.shards.contains_key(seen.shard.as_str()) {
            return self.register_shard(seen, now);
        }
        let id = self.registered(&seen.shard)?;
        let borrowers: Vec<ShardId> =
            seen.borrowers.iter().filter_map(|id| self.registered(id).ok()).collect();
        let shard = self.shards.entry(id.clone()).or_default();
        if !shard.learns_from(seen) {
            return Ok(0);
        }
        let confirmed = shard.confirmed_by(seen);
        let before = (shard.open, shard.unverified, shard.provider_address.clone());
        if !seen.address.is_empty() {
            shard.address.clone_from(&seen.address);
        }
        shard.provider_address.clone_from(&seen.provider_address);
        shard.borrowers.extend(borrowers);
        shard.open = shard.is_open_after(seen);
        shard.confirmed = shard.confirmed.max(confirmed);
        shard.unverified = shard.unverified.filter(|since| confirmed < *since);
        if seen.restricted && shard.restricted_at.is_none() {
            shard.restricted_at = Some(self.revision);
            shard.revision = self.revision;
        }
        let bounds_changed = before != (shard.open, shard.unverified, shard.provider_address.clone());
        self.index_unbounded(&id);
        self.settle_quota_moves(&id, confirmed, &seen.usage);
        if bounds_changed {
            self.advance_handovers()
        } else {
            self.advance_handovers_of(&id)
        }
        Ok(1)
    }

    fn register_shard(&mut self, seen: &ObserveShard, now: UnixNanos) -> Result<usize, Refusal> {
        check_room("shards", self.shards.len() + 1, limits::SHARDS)?;
        let id = ShardId::trusted(seen.shard.as_str());
        let has_foreign_set = seen.revision != 0;
        // The revision on its disk must never be mistaken for one of ours.
        self.revision = self.revision.max(seen.revision + 1);
        let shard = Shard {
            address: seen.address.clone(),
            provider_address: seen.provider_address.clone(),
            registered_at: now.0,
            revision: self.revision,
            restricted_at: seen.restricted.then_some(self.revision),
            open: !seen.restricted,
            unverified: has_foreign_set.then_some(self.revision),
            ..Shard::default()
        };
        self.shards.insert(id.clone(), shard);
        self.index_unbounded(&id);
        Ok(1)
    }

    pub(super) fn remove_shard(&mut self, id: &str) -> Result<usize, Refusal> {
        let id = self.registered(id)?;
        let shard = self.shards.remove(&id).unwrap_or_default();
        self.index_unbounded(&id);
        self.require_verification(&shard.borrowers);
        for other in self.shards.values_mut() {
            other.borrowers.remove(&id);
        }
        for cluster in &shard.clusters {
            self.clusters.remove(cluster);
        }
        let domains: Vec<Domain> =
            [shard.granted, shard.withheld, shard.releasing].into_iter().flatten().collect();
        for domain in &domains {
            self.edit_ownership(domain, |ownership| {
                if ownership.owner.as_ref() == Some(&id) {
                    *ownership = Ownership { releasing: ownership.releasing.take(), ..Ownership::default() };
                }
                ownership.releasing.take_if(|(previous, _)| *previous == id);
            });
        }
        self.revise_exclusions(&domains);
        self.remove_slices(&id);
        self.advance_handovers();
        Ok(1)
    }
}
