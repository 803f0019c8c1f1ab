//! Chooses the moves for the eligible shortfalls of one pass: the cheapest tier that has something, from the donors
//! that have most.

use std::collections::BTreeSet;

use bigfleet_types::{ShardId, UnixNanos};

use super::demand::{Pool, digest};
use super::event::Tier;
use super::outcome::Outcome;
use super::plan::{Goods, Plan, Request, Route, Search};
use super::supply::{DonorSupply, Headroom, SupplyIndex, SupplyKind};

/// How many donors in a row a shortfall looks at in vain before it waits. It keeps a pass linear in the shards.
const MAX_SKIPPED: usize = 16;

pub(super) struct Pass<'a> {
    pub(super) now: UnixNanos,
    pub(super) market: SupplyIndex<'a>,
    pub(super) headroom: Headroom<'a>,
    pub(super) plan: Plan<'a>,
}

impl<'a> Pass<'a> {
    pub(super) fn serve(&mut self, request: Request<'a>) -> Outcome {
        if let Some(outcome) = self.plan.excludes(request.shard) {
            return outcome;
        }
        let demand = &request.shortfall.demand;
        let mut search = Search {
            request,
            now: self.now,
            missing: demand.deficit.clone(),
            allowed: demand.max_machines,
            obstacle: None,
            refused: false,
        };
        // One tier a pass: the next pass sees what really arrived.
        let moved = self
            .borrow(&mut search, SupplyKind::Idle)
            .or_else(|| self.quota_for_own_slots(&mut search))
            .or_else(|| self.borrow(&mut search, SupplyKind::Slots))
            .or_else(|| self.quota_for_lender(&mut search));
        if let Some(outcome) = moved.map(Outcome::Moved).or(search.obstacle) {
            return outcome;
        }
        if !request.old_enough_to_drain {
            return Outcome::TooYoungToDrain;
        }
        let mut moved = self.borrow(&mut search, SupplyKind::Margin);
        // Without `min_unit` the donor could not tell whether a drained machine is of use.
        if moved.is_none() && search.obstacle.is_none() && !demand.min_unit.is_empty() {
            moved = self.borrow(&mut search, SupplyKind::Victims);
        }
        let nothing = if search.refused { Outcome::Refused } else { Outcome::NoSupply };
        moved.map(Outcome::Moved).or(search.obstacle).unwrap_or(nothing)
    }

    fn borrow(&mut self, search: &mut Search<'a>, stock: SupplyKind) -> Option<Tier> {
        let Request { shard, providers, shortfall, .. } = search.request;
        let (demand, tier, before) = (&shortfall.demand, stock.tier(), self.plan.moves.len());
        let market = &mut self.market;
        // A donor that chooses among all its pools of a provider is not asked for that provider again.
        let mut asked = BTreeSet::new();
        for kind in market.kinds(providers, demand, stock) {
            let lots = market.lots(kind, stock);
            let (moves, mut skipped) = (self.plan.moves.len(), 0);
            for lot in lots.iter_mut() {
                let is_victim = stock == SupplyKind::Victims;
                let is_too_important = is_victim && lot.pool.lowest_priority >= demand.priority;
                if is_too_important || demand.machines_for(&search.missing, lot.pool) == 0 {
                    break;
                }
                skipped += usize::from(!search.was_refused(tier, lot.donor, &lot.pool.provider));
                if skipped > MAX_SKIPPED {
                    search.obstacle.get_or_insert(Outcome::DonorBusy);
                    break;
                }
                if lot.donor == shard
                    || asked.contains(&(lot.donor, &lot.pool.provider))
                    || (is_victim && lot.peer.lacks(lot.pool, demand.priority))
                {
                    continue;
                }
                // The pool is a guess if it does not decide the requirements, or if the donor refused it before.
                let exact = demand.is_decided_by(lot.pool)
                    && !shortfall.refusals.contains_key(&(
                        tier,
                        lot.donor.clone(),
                        lot.pool.provider.clone(),
                    ));
                asked.extend((!exact).then_some((lot.donor, &lot.pool.provider)));
                let pools = candidate_pools(search, lot, exact);
                let quota = if stock == SupplyKind::Slots {
                    self.headroom.room(lot.donor, lot.pool)
                } else {
                    i32::MAX
                };
                let mut count = lot.left.min(quota);
                for pool in &pools {
                    let allowed =
                        self.plan.allowance(search, tier, Route { pool: pool.id, ..lot.route(shard) });
                    count = count.min(allowed).min(demand.machines_for(&search.missing, pool));
                }
                if count <= 0 {
                    continue;
                }
                (lot.left, skipped) = (lot.left - count, 0);
                if stock == SupplyKind::Slots {
                    self.headroom.spend(lot.donor, count, |key| lot.pool.is_under_quota_of(key));
                }
                // Counted as the largest machines that the donor may choose, so that no move exceeds the deficit.
                let largest = pools.iter().min_by_key(|pool| demand.machines_for(&search.missing, pool));
                search.cover(largest.unwrap_or(&lot.pool), count);
                let goods = Goods::Machines(demand.selector(count, lot.pool, exact));
                let pools = pools.iter().map(|pool| pool.id).collect();
                self.plan.add(search, lot.route(shard), tier, count, pools, goods);
            }
            if self.plan.moves.len() > moves {
                lots.retain(|lot| lot.left > 0);
            }
            if search.missing.is_empty() {
                break;
            }
        }
        (self.plan.moves.len() > before).then_some(tier)
    }

    /// For a shard that has matching slots of its own, and no quota left to create them.
    fn quota_for_own_slots(&mut self, search: &mut Search<'a>) -> Option<Tier> {
        let Request { shard, peer, shortfall, .. } = search.request;
        let before = self.plan.moves.len();
        for pool in peer.pools.iter().filter(|pool| pool.speculative > 0) {
            if self.headroom.room(shard, pool) <= 0 && shortfall.demand.accepts(pool) {
                self.move_quota(search, shard, pool);
            }
        }
        (self.plan.moves.len() > before).then_some(Tier::Quota)
    }

    /// A lent slot counts against its lender's slice. So a shard with slots and no quota gets quota first, and lends the
    /// slots in a later pass.
    fn quota_for_lender(&mut self, search: &mut Search<'a>) -> Option<Tier> {
        let Request { shard, providers, shortfall, .. } = search.request;
        for kind in self.market.kinds(providers, &shortfall.demand, SupplyKind::Starved) {
            let lots = self.market.lots(kind, SupplyKind::Starved);
            for lot in lots.iter().take(MAX_SKIPPED).copied().collect::<Vec<_>>() {
                let has_source = |(key, _)| self.headroom.donors.get(key).is_some_and(|all| !all.is_empty());
                if !self.headroom.of(lot.donor, lot.pool).any(has_source) {
                    break;
                }
                let before = self.plan.moves.len();
                if lot.donor != shard && self.plan.allowance(search, Tier::Slots, lot.route(shard)) > 0 {
                    self.move_quota(search, lot.donor, lot.pool);
                }
                if self.plan.moves.len() > before {
                    return Some(Tier::Quota);
                }
            }
        }
        None
    }

    /// Moves quota to `holder`, whose slice is used up, for the slots of its pool.
    fn move_quota(&mut self, search: &mut Search<'a>, holder: &'a ShardId, pool: &Pool) {
        let demand = &search.request.shortfall.demand;
        let used_up = self.headroom.of(holder, pool).find(|(_, spare)| *spare <= 0);
        let Some((key, spare)) = used_up.map(|(key, spare)| (key.clone(), spare)) else { return };
        // A slice that is below its use must be filled up before anything can be created.
        let (mut overdrawn, mut slots) = (-spare, pool.speculative);
        let id = digest(&key);
        let mut donors = self.headroom.donors.remove(&key).unwrap_or_default();
        let mut emptied = false;
        for &(donor, peer) in donors.iter().take(MAX_SKIPPED) {
            let needed = demand.machines_for(&search.missing, pool).min(slots);
            if needed == 0 {
                break;
            }
            let spare = self.headroom.by_shard[donor][&key];
            let route = Route { donor, peer, to: holder, pool: id, provider: "" };
            let count = spare.min(needed.saturating_add(overdrawn));
            let count = count.min(self.plan.allowance(search, Tier::Quota, route));
            emptied |= count >= spare;
            if count <= 0 {
                continue;
            }
            self.headroom.spend(donor, count, |other| *other == key);
            let filled = count.min(overdrawn);
            self.headroom.spend(holder, -filled, |other| *other == key);
            (overdrawn, slots) = (overdrawn - filled, slots - (count - filled));
            search.cover(pool, count - filled);
            self.plan.add(search, route, Tier::Quota, count, vec![id], Goods::Quota(key.clone()));
        }
        if emptied {
            donors.retain(|(donor, _)| self.headroom.by_shard[donor][&key] > 0);
        }
        self.headroom.donors.insert(key, donors);
    }
}

/// The pools from which the donor of `lot` may take the machines.
fn candidate_pools<'a>(search: &Search<'_>, lot: &DonorSupply<'a>, exact: bool) -> Vec<&'a Pool> {
    if exact {
        return vec![lot.pool];
    }
    let demand = &search.request.shortfall.demand;
    lot.peer
        .pools
        .iter()
        .filter(|pool| pool.provider == lot.pool.provider)
        .filter(|pool| demand.accepts(pool) && demand.machines_for(&search.missing, pool) > 0)
        .collect()
}
