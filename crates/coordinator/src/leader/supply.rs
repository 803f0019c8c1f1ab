//! The capacity that live shards can lend in one pass, indexed so that a shortfall needs no scan of the shards.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::open_transfer::{Role, State as TransferState};
use bigfleet_types::ShardId;

use super::demand::{Demand, Pool, digest};
use super::event::Tier;
use super::memory::Peer;
use super::report::KEEPS_QUOTAS;
use crate::state::{QuotaKey, provider_list};

/// Where a loan comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SupplyKind {
    /// Idle machines above the donor's margin.
    Idle,
    Slots,
    /// Slots for which the donor has no quota left.
    Starved,
    /// The Idle machines of the margin: still better than a drain.
    Margin,
    Victims,
}

impl SupplyKind {
    pub(super) fn tier(self) -> Tier {
        match self {
            Self::Idle | Self::Margin => Tier::Idle,
            Self::Slots | Self::Starved => Tier::Slots,
            Self::Victims => Tier::Drain,
        }
    }
}

/// What one donor has of one pool.
#[derive(Debug, Clone, Copy)]
pub(super) struct DonorSupply<'a> {
    pub(super) donor: &'a ShardId,
    pub(super) peer: &'a Peer,
    pub(super) pool: &'a Pool,
    pub(super) left: i32,
}

/// The pools of all donors with one provider, id and size.
struct Kind<'a> {
    sample: &'a Pool,
    provider: provider_list::Entry<'a>,
    /// The best lot first, once sorted.
    lots: BTreeMap<SupplyKind, Vec<DonorSupply<'a>>>,
}

/// The supply of all shards.
#[derive(Default)]
pub(super) struct SupplyIndex<'a> {
    kinds: Vec<Kind<'a>>,
    by_id: BTreeMap<u64, usize>,
    by_type: BTreeMap<&'a str, Vec<usize>>,
    /// By provider list and `Demand::shape`, the kinds that are of use.
    accepted: BTreeMap<(&'a str, u64), Vec<usize>>,
}

/// How much of its slices each shard has not used.
#[derive(Default)]
pub(super) struct Headroom<'a> {
    pub(super) by_shard: BTreeMap<&'a ShardId, BTreeMap<QuotaKey, i32>>,
    /// By allocation, the shards with quota to spare, the most first once sorted.
    pub(super) donors: BTreeMap<QuotaKey, Vec<(&'a ShardId, &'a Peer)>>,
}

impl<'a> Headroom<'a> {
    pub(super) fn add(&mut self, id: &'a ShardId, peer: &'a Peer) {
        for usage in peer.usage.iter().filter(|_| peer.can(KEEPS_QUOTAS)) {
            let Some(slice) = &usage.slice else { continue };
            let key = (slice.provider.clone(), slice.region.clone());
            let spare = slice.limit - usage.used;
            let needs_it = |pool: &Pool| {
                pool.speculative > 0 && pool.is_under_quota_of(&key) && peer.lacks(pool, i32::MIN)
            };
            if spare > 0 && !peer.pools.iter().any(needs_it) {
                self.donors.entry(key.clone()).or_default().push((id, peer));
            }
            self.by_shard.entry(id).or_default().insert(key, spare);
        }
    }

    pub(super) fn sort(&mut self) {
        for (key, donors) in &mut self.donors {
            donors.sort_by_cached_key(|(id, _)| Reverse(self.by_shard[id][key]));
        }
    }

    /// The slices of a shard that limit a pool, with what is left of each.
    pub(super) fn of(&self, id: &ShardId, pool: &Pool) -> impl Iterator<Item = (&QuotaKey, i32)> {
        let slices = self.by_shard.get(id).into_iter().flatten();
        slices.filter(|(key, _)| pool.is_under_quota_of(key)).map(|(key, spare)| (key, *spare))
    }

    /// How many machines of a pool a shard may still create.
    pub(super) fn room(&self, id: &ShardId, pool: &Pool) -> i32 {
        self.of(id, pool).map(|(_, spare)| spare).min().unwrap_or(i32::MAX)
    }

    pub(super) fn spend(&mut self, id: &ShardId, count: i32, applies: impl Fn(&QuotaKey) -> bool) {
        let slices = self.by_shard.get_mut(id).into_iter().flatten();
        slices.filter(|(key, _)| applies(key)).for_each(|(_, spare)| *spare -= count);
    }
}

impl Peer {
    /// Whether a machine of the pool would serve one of its own shortfalls of at least this priority.
    pub(super) fn lacks(&self, pool: &Pool, priority: i32) -> bool {
        let mut demands = self.shortfalls.values().map(|shortfall| &shortfall.demand);
        demands.any(|demand| demand.priority >= priority && demand.accepts(pool))
    }

    pub(super) fn has_open_drain(&self) -> bool {
        self.offers.values().any(|offer| offer.tier == Tier::Drain)
            || self.listed(Role::Donor).any(|lent| lent.state() == TransferState::Draining)
    }
}

impl<'a> SupplyIndex<'a> {
    pub(super) fn add(
        &mut self,
        donor: &'a ShardId,
        providers: &'a str,
        peer: &'a Peer,
        headroom: &Headroom<'_>,
    ) {
        for pool in &peer.pools {
            let Some(provider) = provider_list::entries(providers).find(|one| one.name == pool.provider)
            else {
                continue;
            };
            let is_free = pool.idle.max(pool.speculative) > 0 && !peer.lacks(pool, i32::MIN);
            let (idle, slots) = if is_free { (pool.idle, pool.speculative) } else { (0, 0) };
            // A tenth, rounded up.
            let margin = idle / 10 + i32::from(idle % 10 > 0);
            let room = headroom.room(donor, pool);
            let stocks = [
                (SupplyKind::Idle, idle - margin),
                (SupplyKind::Slots, slots.min(room)),
                (SupplyKind::Starved, if room > 0 { 0 } else { slots }),
                (SupplyKind::Margin, margin),
                (SupplyKind::Victims, pool.preemptible),
            ];
            for (stock, left) in stocks.into_iter().filter(|(_, left)| *left > 0) {
                let index = *self
                    .by_id
                    .entry(digest(&(pool.id, &pool.allocatable, provider.address)))
                    .or_insert_with(|| {
                        self.by_type.entry(&pool.instance_type).or_default().push(self.kinds.len());
                        self.kinds.push(Kind { sample: pool, provider, lots: BTreeMap::new() });
                        self.kinds.len() - 1
                    });
                self.kinds[index].lots.entry(stock).or_default().push(DonorSupply {
                    donor,
                    peer,
                    pool,
                    left,
                });
            }
        }
    }

    pub(super) fn sort(&mut self) {
        for (stock, lots) in self.kinds.iter_mut().flat_map(|kind| &mut kind.lots) {
            lots.sort_by_key(|lot| rank(*stock, lot));
        }
    }

    /// The kinds that have some of `stock` for a demand, the one with the best lot first.
    pub(super) fn kinds(&mut self, providers: &'a str, demand: &Demand, stock: SupplyKind) -> Vec<usize> {
        let accepted = self.accepted.entry((providers, demand.shape)).or_insert_with(|| {
            let candidates: BTreeSet<usize> = match demand.instance_types() {
                Some(types) => types
                    .iter()
                    .filter_map(|name| self.by_type.get(name.as_str()))
                    .flatten()
                    .copied()
                    .collect(),
                None => (0..self.kinds.len()).collect(),
            };
            let is_shared = |index: &usize| {
                provider_list::entries(providers).any(|one| one == self.kinds[*index].provider)
            };
            candidates
                .into_iter()
                .filter(is_shared)
                .filter(|index| demand.accepts(self.kinds[*index].sample))
                .collect()
        });
        let best = |index: &usize| Some((rank(stock, self.kinds[*index].lots.get(&stock)?.first()?), *index));
        let mut ranked: Vec<_> = accepted.iter().filter_map(best).collect();
        ranked.sort_unstable();
        ranked.into_iter().map(|(_, index)| index).collect()
    }

    pub(super) fn lots(&mut self, kind: usize, stock: SupplyKind) -> &mut Vec<DonorSupply<'a>> {
        self.kinds[kind].lots.entry(stock).or_default()
    }
}

/// The least important victims first; otherwise the largest lot.
fn rank(stock: SupplyKind, lot: &DonorSupply<'_>) -> (i32, Reverse<i32>) {
    (if stock == SupplyKind::Victims { lot.pool.lowest_priority } else { 0 }, Reverse(lot.left))
}
