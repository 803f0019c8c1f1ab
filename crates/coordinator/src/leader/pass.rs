//! Chooses the moves for the eligible shortfalls of one pass: the cheapest tier that has something, from the donors
//! that have most.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::MachineSelector;
use bigfleet_types::{Resources, ShardId, UnixNanos};

use super::demand::{Pool, digest};
use super::event::Tier;
use super::memory::{Peer, Shortfall};
use super::outcome::Outcome;
use super::supply::{Headroom, Lot, Market, Stock};
use crate::state::QuotaKey;

const MAX_PER_PAIR: i32 = 100;
const MAX_PER_PASS: i32 = 1_000;

/// An eligible shortfall.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    pub(super) shard: &'a ShardId,
    pub(super) peer: &'a Peer,
    pub(super) provider: &'a str,
    pub(super) shortfall: &'a Shortfall,
    pub(super) old_enough_to_drain: bool,
}

pub(super) enum Goods {
    Machines(MachineSelector),
    Quota(QuotaKey),
}

pub(super) struct Move {
    pub(super) tier: Tier,
    pub(super) from: ShardId,
    pub(super) to: ShardId,
    pub(super) shortfall: u64,
    pub(super) count: i32,
    /// The ids under which it cools down.
    pub(super) pools: Vec<u64>,
    pub(super) goods: Goods,
}

/// The moves so far, and what they and earlier moves rule out.
#[derive(Default)]
pub(super) struct Plan<'a> {
    pub(super) moves: Vec<Move>,
    /// Donor, recipient and pool; both directions are listed.
    pub(super) cooling: BTreeSet<(&'a ShardId, &'a ShardId, u64)>,
    /// Donor and pool that got machines back which had only just moved.
    pub(super) resting: BTreeSet<(&'a ShardId, u64)>,
    donors: BTreeSet<&'a ShardId>,
    recipients: BTreeSet<&'a ShardId>,
    draining: BTreeSet<&'a ShardId>,
    per_pair: BTreeMap<(&'a ShardId, &'a ShardId), i32>,
    total: i32,
}

/// The search for one shortfall.
struct Search<'a> {
    request: Request<'a>,
    now: UnixNanos,
    missing: Resources,
    /// Why matching capacity could not be had now. It is worth waiting for, so it rules out a drain.
    obstacle: Option<Outcome>,
    refused: bool,
}

pub(super) struct Pass<'a> {
    pub(super) now: UnixNanos,
    pub(super) markets: BTreeMap<&'a str, Market<'a>>,
    pub(super) headroom: Headroom<'a>,
    pub(super) plan: Plan<'a>,
}

impl<'a> Plan<'a> {
    /// How many machines of a pool `donor` may give now; 0, with the reason in `search`, for none.
    fn allowance(
        &self,
        search: &mut Search<'a>,
        tier: Tier,
        donor: &'a ShardId,
        peer: &Peer,
        pool: u64,
    ) -> i32 {
        let to = search.request.shard;
        let refusal = search.request.shortfall.refusals.get(&(tier, donor.clone()));
        if refusal.is_some_and(|(_, until)| search.now < *until) {
            search.refused = true;
            return 0;
        }
        let room =
            (MAX_PER_PAIR - self.per_pair.get(&(donor, to)).unwrap_or(&0)).min(MAX_PER_PASS - self.total);
        let is_draining = || self.draining.contains(donor) || peer.has_open_drain();
        let obstacle = if self.cooling.contains(&(donor, to, pool)) || self.resting.contains(&(donor, pool)) {
            Outcome::Cooldown
        } else if self.recipients.contains(donor)
            || !peer.offers.is_empty()
            || (tier == Tier::Drain && is_draining())
        {
            Outcome::DonorBusy
        } else if room == 0 {
            Outcome::PassLimit
        } else {
            return room;
        };
        search.obstacle.get_or_insert(obstacle);
        0
    }

    fn add(&mut self, search: &mut Search<'a>, donor: &'a ShardId, pool: &Pool, machines: i32, step: Move) {
        let Request { shard, shortfall, .. } = search.request;
        let covered = shortfall.demand.covered_by_one(pool).scale(machines.into());
        search.missing = search.missing.saturating_sub(&covered);
        self.donors.insert(donor);
        self.recipients.insert(shard);
        self.draining.extend((step.tier == Tier::Drain).then_some(donor));
        *self.per_pair.entry((donor, shard)).or_default() += step.count;
        self.total += step.count;
        self.moves.push(step);
    }
}

impl<'a> Pass<'a> {
    pub(super) fn serve(&mut self, request: Request<'a>) -> Outcome {
        if self.plan.donors.contains(request.shard) {
            return Outcome::IsDonor;
        }
        if self.plan.total == MAX_PER_PASS {
            return Outcome::PassLimit;
        }
        let demand = &request.shortfall.demand;
        let mut search = Search {
            request,
            now: self.now,
            missing: demand.deficit.clone(),
            obstacle: None,
            refused: false,
        };
        // One tier a pass: the next pass sees what really arrived.
        let moved = self.borrow(&mut search, Stock::Idle);
        let moved =
            moved.or_else(|| self.move_quota(&mut search)).or_else(|| self.borrow(&mut search, Stock::Slots));
        if let Some(outcome) = moved.map(Outcome::Moved).or(search.obstacle) {
            return outcome;
        }
        if !request.old_enough_to_drain {
            return Outcome::TooYoungToDrain;
        }
        let mut moved = self.borrow(&mut search, Stock::Margin);
        // Without `min_unit` the donor could not tell whether a drained machine is of use.
        if moved.is_none() && search.obstacle.is_none() && !demand.min_unit.is_empty() {
            moved = self.borrow(&mut search, Stock::Victims);
        }
        let nothing = if search.refused { Outcome::Refused } else { Outcome::NoSupply };
        moved.map(Outcome::Moved).or(search.obstacle).unwrap_or(nothing)
    }

    fn borrow(&mut self, search: &mut Search<'a>, stock: Stock) -> Option<Tier> {
        let Request { shard, provider, shortfall, .. } = search.request;
        let (demand, tier, before) = (&shortfall.demand, stock.tier(), self.plan.moves.len());
        let market = self.markets.get_mut(provider)?;
        // A donor that chose among all its pools has nothing more to be asked for.
        let mut exhausted = BTreeSet::from([shard]);
        for kind in market.kinds(demand, stock) {
            let lots = market.lots(kind, stock);
            let mut emptied = false;
            for lot in lots.iter_mut() {
                let is_victim = stock == Stock::Victims;
                let needed = demand.machines_for(&search.missing, lot.pool);
                if needed == 0 || (is_victim && lot.pool.lowest_priority >= demand.priority) {
                    break;
                }
                let quota =
                    if stock == Stock::Slots { self.headroom.room(lot.donor, lot.pool) } else { i32::MAX };
                if exhausted.contains(lot.donor)
                    || quota <= 0
                    || (is_victim && lot.peer.lacks(lot.pool, demand.priority))
                {
                    continue;
                }
                // The pool is a guess if it does not decide the requirements, or if the donor refused it before.
                let exact = demand.is_decided_by(lot.pool)
                    && !shortfall.refusals.contains_key(&(tier, lot.donor.clone()));
                let pools = candidate_pools(search, lot, exact);
                let mut count = lot.left.min(quota);
                for pool in &pools {
                    let allowed = self.plan.allowance(search, tier, lot.donor, lot.peer, pool.id);
                    count = count.min(allowed).min(demand.machines_for(&search.missing, pool));
                }
                exhausted.extend((!exact).then_some(lot.donor));
                if count == 0 {
                    continue;
                }
                lot.left -= count;
                emptied |= lot.left == 0;
                if stock == Stock::Slots {
                    self.headroom.spend(lot.donor, count, |key| lot.pool.is_under_quota_of(&key.1));
                }
                let step = Move {
                    tier,
                    from: lot.donor.clone(),
                    to: shard.clone(),
                    shortfall: demand.id(),
                    count,
                    pools: pools.iter().map(|pool| pool.id).collect(),
                    goods: Goods::Machines(demand.selector(count, exact.then_some(lot.pool))),
                };
                // Counted as the largest machines that the donor may choose, so that the move never exceeds the deficit.
                let largest = pools.iter().min_by_key(|pool| demand.machines_for(&search.missing, pool));
                self.plan.add(search, lot.donor, largest.unwrap_or(&lot.pool), count, step);
            }
            if emptied {
                lots.retain(|lot| lot.left > 0);
            }
            if search.missing.is_empty() {
                break;
            }
        }
        (self.plan.moves.len() > before).then_some(tier)
    }

    /// For a shard that has matching slots of its own, and no quota left to create them.
    fn move_quota(&mut self, search: &mut Search<'a>) -> Option<Tier> {
        let Request { shard, peer, shortfall, .. } = search.request;
        let (demand, before) = (&shortfall.demand, self.plan.moves.len());
        for pool in peer.pools.iter().filter(|pool| pool.speculative > 0) {
            let used_up = self.headroom.of(shard, pool).find(|(_, spare)| *spare <= 0);
            let Some((key, spare)) =
                used_up.filter(|_| demand.accepts(pool)).map(|(key, spare)| (key.clone(), spare))
            else {
                continue;
            };
            // A slice that was set below its use must be filled up before anything can be created.
            let (mut overdrawn, mut slots) = (-spare, pool.speculative);
            let id = digest(&key);
            let mut donors = self.headroom.donors.remove(&key).unwrap_or_default();
            let mut emptied = false;
            for (donor, donor_peer) in &donors {
                let needed = demand.machines_for(&search.missing, pool).min(slots);
                if needed == 0 {
                    break;
                }
                let spare = self.headroom.by_shard[donor][&key];
                let count = spare.min(needed.saturating_add(overdrawn));
                let count = count.min(self.plan.allowance(search, Tier::Quota, donor, donor_peer, id));
                emptied |= count >= spare;
                if count <= 0 {
                    continue;
                }
                self.headroom.spend(donor, count, |other| *other == key);
                let filled = count.min(overdrawn);
                self.headroom.spend(shard, -filled, |other| *other == key);
                (overdrawn, slots) = (overdrawn - filled, slots - (count - filled));
                let (from, to, goods) = ((*donor).clone(), shard.clone(), Goods::Quota(key.clone()));
                let step = Move {
                    tier: Tier::Quota,
                    from,
                    to,
                    shortfall: demand.id(),
                    count,
                    pools: vec![id],
                    goods,
                };
                self.plan.add(search, donor, pool, count - filled, step);
            }
            if emptied {
                donors.retain(|(donor, _)| self.headroom.by_shard[donor][&key] > 0);
            }
            self.headroom.donors.insert(key, donors);
        }
        (self.plan.moves.len() > before).then_some(Tier::Quota)
    }
}

/// The pools from which the donor of `lot` may take the machines.
fn candidate_pools<'a>(search: &Search<'_>, lot: &Lot<'a>, exact: bool) -> Vec<&'a Pool> {
    if exact {
        return vec![lot.pool];
    }
    let demand = &search.request.shortfall.demand;
    lot.peer
        .pools
        .iter()
        .filter(|pool| demand.accepts(pool) && demand.machines_for(&search.missing, pool) > 0)
        .collect()
}
