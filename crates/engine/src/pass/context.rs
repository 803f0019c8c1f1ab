//! The context of one pass: the inputs, the claims so far, and iteration over pools.
//!
//! Within a pass, claims on pools mostly grow; a row releases a few before the next row looks. Each pool
//! therefore has one cursor that all rows share, and a scan costs the machines that it takes, not those that
//! others took before.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::rc::Rc;
use std::sync::Arc;

use super::budgets::Budgets;
use super::domain_capacity::{DomainCapacityIndex, GangShape};
use super::order::Order;
use super::supply_cache::SupplyCache;
use super::view::{Domain, SupplyView, Tier};
use crate::base::hash::KeyedMap;
use crate::base::index::{ClassIx, KeyIx, PoolIx, ProfileIx, RowIx, Slot, ValueIx};
use crate::demand::{Demand, Row};
use crate::fleet::Fleet;
use crate::model::cost::{AcquireKey, acquire_key};
use crate::model::matching::Matching;
use crate::model::resource_vector::{DimensionSet, ResourceVector};
use crate::model::symbols::Symbols;
use crate::state::{Claim, Claims};

/// The state that the phases of one decision share.
pub(crate) struct Pass<'a> {
    pub(crate) fleet: &'a Fleet,
    pub(crate) demand: &'a Demand,
    /// The rows that have an outcome so far, in precedence order.
    pub(crate) rows: Vec<&'a Row>,
    pub(crate) symbols: &'a Symbols,
    pub(crate) matching: &'a mut Matching,
    pub(crate) claims: Claims,
    pub(crate) budgets: Budgets<'a>,
    /// The claimer of the next claims.
    claimer: Claim,
    /// The number of times that a single machine was examined.
    examined: u64,
    /// Cached for this pass, by profile and minimum unit.
    pub(crate) eligible_domains: RefCell<KeyedMap<(ProfileIx, ResourceVector), EligibleDomains>>,
    /// Carried from one pass to the next.
    pub(crate) supply_cache: SupplyCache,
    /// The shared pools in which a claim was released, in order.
    released: Vec<PoolIx>,
}

/// A visitor's answer for one machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Visit {
    /// It claimed the machine and wants the next one.
    Claimed,
    /// It wants no machine of this pool.
    SkipPool,
    /// It wants no more machines. This one stays unclaimed.
    Stop,
}

impl<'a> Pass<'a> {
    pub(crate) fn new(
        fleet: &'a Fleet,
        demand: &'a Demand,
        symbols: &'a Symbols,
        matching: &'a mut Matching,
        (claims, supply_cache): (Claims, SupplyCache),
        budgets: Budgets<'a>,
    ) -> Self {
        Self {
            fleet,
            demand,
            rows: Vec::new(),
            symbols,
            matching,
            claims,
            budgets,
            claimer: Claim::NOBODY,
            examined: 0,
            eligible_domains: RefCell::default(),
            supply_cache,
            released: Vec::new(),
        }
    }

    /// A pass over the same inputs and rows, without any claims or caches.
    pub(crate) fn without_claims(&mut self) -> Pass<'_> {
        let (carried, budgets) = ((Claims::none(self.fleet), SupplyCache::default()), self.budgets.unspent());
        let mut pass = Pass::new(self.fleet, self.demand, self.symbols, self.matching, carried, budgets);
        pass.rows.clone_from(&self.rows);
        pass
    }

    /// Releases all claims on pooled machines and forgets the rows served, so that allocation can run again.
    pub(crate) fn restart(&mut self) {
        self.claims.catch_up(self.fleet, |pool| self.supply_cache.pool_changed(&self.fleet.pools, pool));
        self.budgets = self.budgets.unspent();
        self.rows.clear();
        self.released.clear();
    }

    /// The parts that outlive the pass.
    pub(crate) fn into_parts(self) -> (Claims, SupplyCache) {
        (self.claims, self.supply_cache)
    }

    /// The number of times that a single machine was examined so far.
    pub(crate) fn examined(&self) -> u64 {
        self.examined
    }

    /// Makes this row the claimer of the following claims.
    pub(crate) fn serve(&mut self, row: RowIx) {
        self.claimer = Claim::of(row);
    }

    /// Makes the following claims mean only that some Need counts on a draining machine.
    pub(crate) fn serve_nobody(&mut self) {
        self.claimer = Claim::COUNTED;
    }

    /// The index of the row that claims a machine.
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

    /// The number of unclaimed machines in a pool.
    pub(crate) fn free(&self, pool: PoolIx) -> u32 {
        self.claims.free(pool)
    }

    pub(crate) fn claim(&mut self, slot: Slot) {
        match self.fleet.pool(slot) {
            PoolIx::NONE => self.claims.set(slot, self.claimer),
            pool => self.claim_in(slot, pool),
        }
    }

    /// Adds to the count of examined machines.
    pub(crate) fn count_examined(&mut self, machines: usize) {
        self.examined += machines as u64;
    }

    /// Claims a machine whose pool is already known.
    pub(crate) fn claim_in(&mut self, slot: Slot, ix: PoolIx) {
        self.claims.take(slot, ix, self.claimer);
        self.supply_cache.pool_changed(&self.fleet.pools, ix);
    }

    fn is_shared(&self, pool: PoolIx) -> bool {
        self.fleet.pools.get(pool).is_shared()
    }

    /// The tier of a pool; `None` if its machines cannot be acquired.
    pub(crate) fn tier(&self, pool: PoolIx) -> Option<Tier> {
        let place = self.fleet.pools.get(pool).place;
        Tier::FREE.into_iter().find(|tier| tier.place() == place)
    }

    /// The shared pools in which a claim was released so far.
    pub(crate) fn released(&self) -> &[PoolIx] {
        &self.released
    }

    /// Releases the claim on a pooled machine, so that later rows can take it.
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

    /// Visits the unclaimed machines of `pools`, which is sorted by key. Pools with equal keys are merged in
    /// id order. Returns whether the visitor stopped.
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

    /// The key of a free pool in acquisition order; `None` if it does not match the row.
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

    /// The domain of a machine under the key of a gang; `None` for a plain row.
    pub(crate) fn domain_of(&self, row: &Row, slot: Slot) -> Option<Domain> {
        let key = self.matching.same(row.profile)?;
        Some(Domain { key, value: self.fleet.classes.domain(self.fleet.class(slot), key)? })
    }
}

/// By spread rule: the domains that have a free machine for a Need.
pub(crate) type EligibleDomains = Rc<[Box<[ValueIx]>]>;
