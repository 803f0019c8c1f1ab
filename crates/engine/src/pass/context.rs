//! One pass of decisions: who has claimed what so far, and how pools are walked.
//!
//! Claims on pools only grow, but for the few that a Need gives back before the next one looks. So each pool has one cursor
//! that all Needs share, and a walk costs what it takes, not what others took before.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::rc::Rc;
use std::sync::Arc;

use super::domain_capacity::{DomainCapacityIndex, GangShape};
use super::order::Order;
use super::supply_cache::SupplyCache;
use super::view::{SupplyView, Tier};
use crate::base::hash::KeyedMap;
use crate::base::index::{ClassIx, KeyIx, PoolIx, ProfileIx, RowIx, Slot, ValueIx};
use crate::demand::{Demand, Row};
use crate::fleet::Fleet;
use crate::model::cost::{AcquireKey, acquire_key};
use crate::model::matching::Matching;
use crate::model::resource_vector::{DimensionSet, ResourceVector};
use crate::model::symbols::Symbols;
use crate::state::{Claim, Claims};

/// The state of one pass.
pub(crate) struct Pass<'a> {
    pub(crate) fleet: &'a Fleet,
    pub(crate) demand: &'a Demand,
    /// Those that bid for free machines so far, in precedence order, after folding.
    pub(crate) rows: Vec<&'a Row>,
    pub(crate) symbols: &'a Symbols,
    pub(crate) matching: &'a mut Matching,
    pub(crate) claims: Claims,
    /// Who claims now.
    claimer: Claim,
    /// How often a single machine was looked at.
    examined: u64,
    /// By profile and floor.
    pub(crate) eligible_domains: RefCell<KeyedMap<(ProfileIx, ResourceVector), EligibleDomains>>,
    /// Kept from one pass to the next.
    pub(crate) supply_cache: SupplyCache,
    /// The pools to which a free machine was given back, in the order of events.
    released: Vec<PoolIx>,
}

/// What a visitor did with a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Visit {
    /// Claimed it; go on.
    Claimed,
    /// Does not want it, nor any other of its pool.
    SkipPool,
    /// Wants no more. The machine stays unclaimed.
    Stop,
}

impl<'a> Pass<'a> {
    pub(crate) fn new(
        fleet: &'a Fleet,
        demand: &'a Demand,
        symbols: &'a Symbols,
        matching: &'a mut Matching,
        claims: Claims,
        supply_cache: SupplyCache,
    ) -> Self {
        Self {
            fleet,
            demand,
            rows: Vec::new(),
            symbols,
            matching,
            claims,
            claimer: Claim::NOBODY,
            examined: 0,
            eligible_domains: RefCell::default(),
            supply_cache,
            released: Vec::new(),
        }
    }

    /// The same pass before anything was claimed.
    pub(crate) fn without_claims(&mut self) -> Pass<'_> {
        let (claims, supply_cache) = (Claims::none(self.fleet), SupplyCache::default());
        let mut pass = Pass::new(self.fleet, self.demand, self.symbols, self.matching, claims, supply_cache);
        pass.rows.clone_from(&self.rows);
        pass
    }

    /// What outlives the pass.
    pub(crate) fn into_parts(self) -> (Claims, SupplyCache) {
        (self.claims, self.supply_cache)
    }

    /// How often a single machine was looked at so far.
    pub(crate) fn examined(&self) -> u64 {
        self.examined
    }

    /// From now on claims are those of this row.
    pub(crate) fn serve(&mut self, row: RowIx) {
        self.claimer = Claim::of(row);
    }

    /// From now on a claim only says that a Need counts on a draining machine.
    pub(crate) fn serve_nobody(&mut self) {
        self.claimer = Claim::COUNTED;
    }

    /// Which row claims a machine.
    pub(crate) fn claiming_row(&self, slot: Slot) -> Option<RowIx> {
        self.claims.claimer(slot)
    }

    /// The row that claims a machine.
    pub(crate) fn claimant(&self, slot: Slot) -> Option<&'a Row> {
        self.demand.row(self.claiming_row(slot)?)
    }

    pub(crate) fn is_claimed(&self, slot: Slot) -> bool {
        self.claims.is_taken(slot)
    }

    /// How many machines of a pool are not claimed.
    pub(crate) fn free(&self, pool: PoolIx) -> u32 {
        self.claims.free(pool)
    }

    pub(crate) fn claim(&mut self, slot: Slot) {
        match self.fleet.pool(slot) {
            PoolIx::NONE => self.claims.set(slot, self.claimer),
            pool => self.claim_in(slot, pool),
        }
    }

    /// Notes that so many machines were looked at.
    pub(crate) fn count_examined(&mut self, machines: usize) {
        self.examined += machines as u64;
    }

    /// Claims a machine whose pool is at hand.
    pub(crate) fn claim_in(&mut self, slot: Slot, ix: PoolIx) {
        self.fleet.prefetch(slot);
        self.claims.take(slot, ix, self.claimer);
        self.supply_cache.pool_changed(&self.fleet.pools, ix);
    }

    fn is_shared(&self, pool: PoolIx) -> bool {
        self.fleet.pools.get(pool).is_shared()
    }

    /// Which free machines a pool has, if any.
    pub(crate) fn tier(&self, pool: PoolIx) -> Option<Tier> {
        let place = self.fleet.pools.get(pool).place;
        Tier::FREE.into_iter().find(|tier| tier.place() == place)
    }

    /// The pools to which a free machine was given back so far.
    pub(crate) fn released(&self) -> &[PoolIx] {
        &self.released
    }

    /// Gives a claim back, for the Needs that follow.
    pub(crate) fn unclaim(&mut self, slot: Slot) {
        let ix = self.fleet.pool(slot);
        self.claims.release(self.fleet, slot, ix);
        if self.is_shared(ix) {
            self.released.push(ix);
        }
        self.supply_cache.pool_changed(&self.fleet.pools, ix);
    }

    /// The first unclaimed machine of a pool.
    pub(crate) fn head(&mut self, ix: PoolIx) -> Option<Slot> {
        let (head, passed) = self.claims.head(self.fleet, ix);
        self.count_examined(passed + 1);
        head
    }

    /// Shows the unclaimed machines of pools to a visitor: pools by key, equal keys as if they were one pool in the
    /// order of ids. `pools` is sorted by key. Says whether the visitor stopped the walk.
    pub(crate) fn walk<K: Ord>(
        &mut self,
        pools: &[(K, PoolIx)],
        mut visit: impl FnMut(&mut Self, Slot, PoolIx) -> Visit,
    ) -> bool {
        for equals in pools.chunk_by(|a, b| a.0 == b.0) {
            let stopped = match equals {
                [(_, only)] => self.walk_pool(*only, &mut visit),
                _ => self.walk_merged(equals, &mut visit),
            };
            if stopped {
                return true;
            }
        }
        false
    }

    fn walk_pool(&mut self, pool: PoolIx, visit: &mut impl FnMut(&mut Self, Slot, PoolIx) -> Visit) -> bool {
        while let Some(slot) = self.head(pool) {
            match visit(self, slot, pool) {
                Visit::Claimed => {}
                Visit::SkipPool => return false,
                Visit::Stop => return true,
            }
        }
        false
    }

    fn walk_merged<K>(
        &mut self,
        pools: &[(K, PoolIx)],
        visit: &mut impl FnMut(&mut Self, Slot, PoolIx) -> Visit,
    ) -> bool {
        let mut heads = BinaryHeap::with_capacity(pools.len());
        for (_, pool) in pools {
            heads.extend(self.head(*pool).map(|slot| Reverse((self.fleet.rank(slot), slot, *pool))));
        }
        while let Some(Reverse((_, slot, pool))) = heads.pop() {
            match visit(self, slot, pool) {
                Visit::Claimed => {
                    heads.extend(self.head(pool).map(|next| Reverse((self.fleet.rank(next), next, pool))));
                }
                Visit::SkipPool => {}
                Visit::Stop => return true,
            }
        }
        false
    }

    /// Whether a machine of the class matches and is as large as the largest pod.
    pub(crate) fn suits(&self, row: &Row, class: ClassIx) -> bool {
        self.matching.matches(row.profile, class) && self.fleet.classes.capacity(class).covers(&row.min_unit)
    }

    /// The place of a free pool in the order; `None` if it does not match.
    pub(crate) fn acquisition_key(
        &self,
        row: &Row,
        requested: &DimensionSet,
        pool: PoolIx,
    ) -> Option<(Tier, AcquireKey)> {
        let tier = self.tier(pool)?;
        let class = self.fleet.class_of(pool);
        self.matching.matches(row.profile, class).then(|| {
            let interruption = self.matching.interruption(row.profile);
            let class = self.fleet.classes.get(class);
            (tier, acquire_key(class, interruption, requested, &self.symbols.dimensions))
        })
    }

    /// The classes that match a row, in acquisition order.
    pub(crate) fn acquisition_order(
        &mut self,
        row: &Row,
        requested: &DimensionSet,
    ) -> Arc<Order<AcquireKey>> {
        let (supply_cache, supply) = self.split();
        supply_cache.acquisition_order(supply, row, requested)
    }

    /// The free capacity in each domain of `key` for gangs of a shape, given the claims so far.
    pub(crate) fn domain_capacity(
        &mut self,
        shape: GangShape<'_>,
        key: KeyIx,
    ) -> (&mut DomainCapacityIndex, SupplyView<'_>) {
        let (supply_cache, supply) = self.split();
        (supply_cache.domain_capacity(supply, shape, key), supply)
    }

    fn split(&mut self) -> (&mut SupplyCache, SupplyView<'_>) {
        let Self { fleet, symbols, matching, claims, supply_cache, .. } = self;
        (supply_cache, SupplyView { fleet, symbols, matching, claims })
    }
}

/// By rule: the domains of a Need's free machines.
pub(crate) type EligibleDomains = Rc<[Box<[ValueIx]>]>;
