//! The moves of one pass, and the limits and cooldowns that each new move must respect.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::MachineSelector;
use bigfleet_types::{Resources, ShardId, UnixNanos};

use super::demand::Pool;
use super::event::Tier;
use super::memory::{Peer, Shortfall};
use super::outcome::Outcome;
use super::supply::DonorSupply;
use crate::state::QuotaKey;

const MAX_PER_PAIR: i32 = 100;
const MAX_PER_PASS: i32 = 1_000;

/// An eligible shortfall.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    pub(super) shard: &'a ShardId,
    pub(super) peer: &'a Peer,
    /// The shard's provider list.
    pub(super) providers: &'a str,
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
    /// The shard and id of the shortfall that it serves.
    pub(super) shortfall: (ShardId, u64),
    pub(super) count: i32,
    /// The ids under which it cools down.
    pub(super) pools: Vec<u64>,
    pub(super) provider: String,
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
    /// The shards whose slices are about to change.
    pub(super) unsettled: BTreeSet<&'a ShardId>,
    donors: BTreeSet<&'a ShardId>,
    recipients: BTreeSet<&'a ShardId>,
    draining: BTreeSet<&'a ShardId>,
    per_pair: BTreeMap<(&'a ShardId, &'a ShardId), i32>,
    total: i32,
}

/// The search for one shortfall.
pub(super) struct Search<'a> {
    pub(super) request: Request<'a>,
    pub(super) now: UnixNanos,
    pub(super) missing: Resources,
    /// How many more machines the fleet policy allows it.
    pub(super) allowed: i32,
    /// Why matching capacity could not be had now. It is worth waiting for, so it rules out a drain.
    pub(super) obstacle: Option<Outcome>,
    pub(super) refused: bool,
}

/// Who would give what to whom.
#[derive(Clone, Copy)]
pub(super) struct Route<'a> {
    pub(super) donor: &'a ShardId,
    pub(super) peer: &'a Peer,
    pub(super) to: &'a ShardId,
    /// The id of a pool or of a quota allocation.
    pub(super) pool: u64,
    pub(super) provider: &'a str,
}

impl<'a> DonorSupply<'a> {
    pub(super) fn route(&self, to: &'a ShardId) -> Route<'a> {
        Route { donor: self.donor, peer: self.peer, to, pool: self.pool.id, provider: &self.pool.provider }
    }
}

impl Search<'_> {
    pub(super) fn was_refused(&self, tier: Tier, donor: &ShardId, provider: &str) -> bool {
        let refusal = self.request.shortfall.refusals.get(&(tier, donor.clone(), provider.to_owned()));
        refusal.is_some_and(|(_, until)| self.now < *until)
    }

    pub(super) fn cover(&mut self, pool: &Pool, machines: i32) {
        let covered = self.request.shortfall.demand.covered_by_one(pool).scale(machines.into());
        self.allowed -= machines;
        self.missing =
            if self.allowed > 0 { self.missing.saturating_sub(&covered) } else { Resources::EMPTY };
    }
}

impl<'a> Plan<'a> {
    /// Why the pass can do nothing more for a shard.
    pub(super) fn excludes(&self, shard: &ShardId) -> Option<Outcome> {
        let is_full = (self.total == MAX_PER_PASS).then_some(Outcome::PassLimit);
        self.donors.contains(shard).then_some(Outcome::IsDonor).or(is_full)
    }

    /// How many machines may take a route now; 0, with the reason in `search`, for none.
    pub(super) fn allowance(&self, search: &mut Search<'a>, tier: Tier, route: Route<'a>) -> i32 {
        let Route { donor, peer, to, pool, provider } = route;
        if search.was_refused(tier, donor, provider) {
            search.refused = true;
            return 0;
        }
        let room = MAX_PER_PAIR - self.per_pair.get(&(donor, to)).unwrap_or(&0);
        let is_busy = match tier {
            Tier::Idle => false,
            Tier::Quota | Tier::Slots => self.unsettled.contains(donor),
            Tier::Drain => self.draining.contains(donor) || peer.has_open_drain(),
        };
        let obstacle = if self.cooling.contains(&(donor, to, pool)) || self.resting.contains(&(donor, pool)) {
            Outcome::Cooldown
        } else if is_busy || self.recipients.contains(donor) || !peer.offers.is_empty() {
            Outcome::DonorBusy
        } else if room == 0 || self.total == MAX_PER_PASS {
            Outcome::PassLimit
        } else {
            return room.min(MAX_PER_PASS - self.total).min(search.allowed);
        };
        search.obstacle.get_or_insert(obstacle);
        0
    }

    pub(super) fn add(
        &mut self,
        search: &Search<'a>,
        route: Route<'a>,
        tier: Tier,
        count: i32,
        pools: Vec<u64>,
        goods: Goods,
    ) {
        let Route { donor, to, .. } = route;
        self.donors.insert(donor);
        self.recipients.insert(to);
        self.draining.extend((tier == Tier::Drain).then_some(donor));
        *self.per_pair.entry((donor, to)).or_default() += count;
        self.total += count;
        let shortfall = (search.request.shard.clone(), search.request.shortfall.demand.id());
        let (from, to, provider) = (donor.clone(), to.clone(), route.provider.to_owned());
        self.moves.push(Move { tier, from, to, shortfall, count, pools, provider, goods });
    }
}
