//! Quota slices. A move shrinks the donor's slice at once, and grows the recipient's only after the donor has
//! confirmed, by the part that it has not used meanwhile. So the fleet never buys above the sum of its slices.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::{QuotaAllocation, QuotaUsage};
use bigfleet_types::ShardId;

use super::command::MoveQuota;
use super::limits;
use super::refusal::{Refusal, RefusalKind, check_room};
use super::store::{QuotaKey, Shard, State};

impl Shard {
    /// The slices whose moves can complete now that `confirmed` is confirmed, each with its use.
    pub(super) fn settled_moves(
        &self,
        confirmed: u64,
        usage: &[QuotaUsage],
    ) -> impl Iterator<Item = (QuotaKey, i32)> {
        usage.iter().filter_map(move |usage| {
            let slice = usage.slice.as_ref()?;
            let key = (slice.provider.clone(), slice.region.clone());
            (self.outgoing.get(&key)?.revision <= confirmed).then_some((key, usage.used))
        })
    }
}

impl State {
    pub(super) fn set_quota(&mut self, allocation: QuotaAllocation) -> Result<usize, Refusal> {
        let slices = allocation.per_shard.iter().map(|(id, slice)| Ok((self.registered(id)?, *slice)));
        let slices: BTreeMap<ShardId, i32> = slices.collect::<Result<_, Refusal>>()?;
        let key = (allocation.provider, allocation.region);
        let added = usize::from(!slices.is_empty() && !self.quotas.contains_key(&key));
        check_room("quota allocations", self.quotas.len() + added, limits::QUOTAS)?;
        let old = self.quotas.remove(&key).unwrap_or_default();
        let mut changed = 0;
        for id in old.keys().chain(slices.keys().filter(|id| !old.contains_key(*id))) {
            let cancelled = self.shards.get_mut(id).and_then(|shard| shard.outgoing.remove(&key)).is_some();
            if cancelled || old.get(id) != slices.get(id) {
                self.revise(id);
                changed += 1;
            }
        }
        if !slices.is_empty() {
            self.quotas.insert(key, slices);
        }
        Ok(changed)
    }

    pub(super) fn move_quota(&mut self, step: MoveQuota) -> Result<usize, Refusal> {
        let (from, to) = (self.registered(&step.from)?, self.registered(&step.to)?);
        let key = (step.provider, step.region);
        let place = format!("provider {} in region {}", key.0, key.1);
        let slice_of = |id: &ShardId| {
            let missing =
                || format!("shard {id} has no slice of {place}, so it has no limit; use set-quota first");
            self.slice(&key, id).ok_or_else(|| RefusalKind::Aborted.because(missing()))
        };
        let (available, target) = (slice_of(&from)?, slice_of(&to)?);
        let refuse = |problem: String| {
            Err(RefusalKind::Aborted
                .because(format!("shard {from} has a slice of {available} of {place}, {problem}")))
        };
        if let Some(expected) = step.expected_from_limit.filter(|expected| *expected != available) {
            return refuse(format!(
                "not the expected {expected}; check whether the move has happened already"
            ));
        }
        if available < step.count {
            return refuse(format!("which is less than {}", step.count));
        }
        let incoming = self.quota_moves().filter(|(k, _, id, _)| **k == key && **id == to);
        let incoming: i64 = incoming.map(|(.., count)| i64::from(count)).sum();
        if i64::from(target) + incoming + i64::from(step.count) > i64::from(i32::MAX) {
            return refuse(format!("but the slice of shard {to} cannot grow above {}", i32::MAX));
        }
        check_room("pending quota moves", self.quota_moves().count() + 1, limits::QUOTA_MOVES)?;
        self.add_to_slice(&key, &from, -step.count);
        let outgoing = self.shards.entry(from).or_default().outgoing.entry(key).or_default();
        outgoing.revision = self.revision;
        *outgoing.to.entry(to).or_default() += step.count;
        Ok(1)
    }

    pub(super) fn settle_quota_moves(&mut self, donor: &ShardId, confirmed: u64, usage: &[QuotaUsage]) {
        let Some(shard) = self.shards.get_mut(donor) else { return };
        let settled: Vec<_> = shard.settled_moves(confirmed, usage).collect();
        let settled: Vec<_> = settled
            .into_iter()
            .filter_map(|(key, used)| Some((shard.outgoing.remove(&key)?, key, used)))
            .collect();
        for (outgoing, key, used) in settled {
            for (recipient, count) in outgoing.to {
                let overdrawn = used.saturating_sub(self.slice(&key, donor).unwrap_or(0)).clamp(0, count);
                self.add_to_slice(&key, donor, overdrawn);
                self.add_to_slice(&key, &recipient, count - overdrawn);
            }
        }
    }

    /// Deletes the slices of a removed shard. Quota on its way to it goes back to the donors.
    pub(super) fn remove_slices(&mut self, removed: &ShardId) {
        self.quotas.retain(|_, slices| {
            slices.remove(removed);
            !slices.is_empty()
        });
        let mut returned = Vec::new();
        for (id, shard) in &mut self.shards {
            shard.outgoing.retain(|key, outgoing| {
                returned.extend(outgoing.to.remove(removed).map(|count| (key.clone(), id.clone(), count)));
                !outgoing.to.is_empty()
            });
        }
        for (key, donor, count) in returned {
            self.add_to_slice(&key, &donor, count);
        }
    }

    fn add_to_slice(&mut self, key: &QuotaKey, id: &ShardId, count: i32) {
        if let Some(slice) =
            self.quotas.get_mut(key).and_then(|slices| slices.get_mut(id)).filter(|_| count != 0)
        {
            *slice = slice.saturating_add(count);
            self.revise(id);
        }
    }

    pub(crate) fn slice(&self, key: &QuotaKey, id: &ShardId) -> Option<i32> {
        self.quotas.get(key)?.get(id).copied()
    }

    /// The pending moves: slice, donor, recipient and count.
    pub(crate) fn quota_moves(&self) -> impl Iterator<Item = (&QuotaKey, &ShardId, &ShardId, i32)> {
        self.shards.iter().flat_map(|(from, shard)| {
            let moves = shard.outgoing.iter();
            moves.flat_map(move |(key, outgoing)| {
                outgoing.to.iter().map(move |(to, count)| (key, from, to, *count))
            })
        })
    }
}
