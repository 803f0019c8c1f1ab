//! Caches acquisition order and per-domain free capacity across passes.

use std::sync::Arc;

use hashbrown::hash_map::Entry;

use super::change_log::ChangeLog;
use super::domain_capacity::{CacheKey, DomainCapacityIndex, GangShape};
use super::order::{Order, SpreadKey};
use super::view::{SupplyView, Tier};
use crate::base::hash::{KeyedMap, Map};
use crate::base::index::{ClassIx, KeyIx, PoolIx};
use crate::demand::Row;
use crate::fleet::Pools;
use crate::model::cost::{AcquireKey, acquire_key};
use crate::model::matching::Serial;
use crate::model::resource_vector::DimensionSet;

/// The number of orders, and of indexes, above which they are evicted.
const KEPT: usize = 1 << 10;

/// The caches over free machines.
///
/// An order is extended when new classes match its profile. An index is updated from the change log when it
/// is next used, and evicted if the log drops entries that it has not read. A full decision drops everything.
#[derive(Debug, Default)]
pub(crate) struct SupplyCache {
    /// By profile, minimum unit and requested dimensions.
    indexes: KeyedMap<CacheKey, DomainCapacityIndex>,
    /// By profile and requested devices.
    orders: Map<(Serial, DimensionSet), Matched<AcquireKey>>,
    /// The same for profiles with an enforced spread. Rebuilt when new classes match.
    pub(crate) spread_orders: Map<(Serial, DimensionSet), Matched<SpreadKey>>,
    log: ChangeLog,
}

/// The cached order of the classes that match a profile.
#[derive(Debug)]
pub(crate) struct Matched<K> {
    /// The number of matching classes when it was built.
    pub(crate) number: usize,
    /// In the order of acquisition.
    pub(crate) order: Arc<Order<K>>,
}

impl SupplyCache {
    /// Logs that the unclaimed machines of a pool changed, if it is shared and some index may need that.
    pub(crate) fn pool_changed(&mut self, pools: &Pools, ix: PoolIx) {
        let pool = pools.get(ix);
        if pool.is_shared() && !self.indexes.is_empty() {
            self.log.push(pool.class);
        }
    }

    /// Limits the size of the caches and of the log. Call it after each pass.
    pub(crate) fn evict(&mut self) {
        if self.orders.len() > KEPT {
            self.orders.clear();
            self.spread_orders.clear();
        }
        if self.indexes.len() > KEPT {
            self.indexes.clear();
        }
        if let Some(oldest) = self.log.trim() {
            self.indexes.retain(|_, index| index.has_read(oldest));
        }
    }

    /// The classes that match a row, in acquisition order.
    pub(super) fn acquisition_order(
        &mut self,
        supply: SupplyView<'_>,
        row: &Row,
        requested: &DimensionSet,
    ) -> Arc<Order<AcquireKey>> {
        let key = (supply.matching.serial(row.profile), requested.clone());
        let classes = supply.matching.classes(row.profile);
        let known = self.orders.get(&key);
        // Classes are only appended, so only the new ones need a key.
        let new = classes.get(known.map_or(0, |known| known.number)..).unwrap_or_default();
        if let Some(known) = known.filter(|_| new.is_empty()) {
            return known.order.clone();
        }
        let interruption = supply.matching.interruption(row.profile);
        let place = |ix: &ClassIx| {
            let class = supply.fleet.classes.get(*ix);
            (acquire_key(class, interruption, requested, &supply.symbols.dimensions), *ix)
        };
        let known = known.into_iter().flat_map(|known| known.order.iter());
        let known = known.filter(|((tier, _), _)| *tier == Tier::Idle).map(|((_, key), ix)| (*key, ix));
        let mut sorted: Vec<(AcquireKey, ClassIx)> = known.chain(new.iter().map(place)).collect();
        sorted.sort_unstable();
        let of_tier = |tier: Tier| sorted.iter().map(move |(key, ix)| ((tier, *key), *ix));
        let order = Arc::new(Order::of(Tier::FREE.into_iter().flat_map(of_tier)));
        let matched = Matched { number: classes.len(), order: order.clone() };
        self.orders.insert(key, matched);
        order
    }

    /// The index for gangs of a shape, brought up to date.
    pub(super) fn domain_capacity(
        &mut self,
        supply: SupplyView<'_>,
        shape: GangShape<'_>,
        key: KeyIx,
    ) -> &mut DomainCapacityIndex {
        let serial = supply.matching.serial(shape.profile);
        match self.indexes.entry((serial, shape.min_unit.clone(), shape.aggregate.positive().collect())) {
            Entry::Occupied(entry) => {
                let index = entry.into_mut();
                if !index.catch_up(supply, &self.log, shape, key) {
                    *index = DomainCapacityIndex::build(supply, &self.log, shape, key);
                }
                index
            }
            Entry::Vacant(entry) => entry.insert(DomainCapacityIndex::build(supply, &self.log, shape, key)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cache_key(number: usize) -> CacheKey {
        (0, Default::default(), DimensionSet::from([number]))
    }

    #[test]
    fn trimming_the_log_evicts_the_indexes_that_are_behind_it() {
        const LIMIT: usize = ChangeLog::LIMIT;
        for (more, kept, stay) in [(0, LIMIT, 3), (1, LIMIT / 2, 2)] {
            let mut supply_cache = SupplyCache::default();
            (0..LIMIT + more).for_each(|at| supply_cache.log.push(ClassIx::new(at)));
            let end = supply_cache.log.end();
            assert_eq!(end, (LIMIT + more) as u64);
            let cut = end - (LIMIT / 2) as u64;
            for (number, read) in [end, cut, cut - 1].into_iter().enumerate() {
                supply_cache.indexes.insert(cache_key(number), DomainCapacityIndex::with_position(read));
            }
            supply_cache.evict();
            assert_eq!((supply_cache.log.since(0).len(), supply_cache.log.end()), (kept, end));
            let expected: Vec<ClassIx> = (LIMIT / 2 + more..LIMIT + more).map(ClassIx::new).collect();
            assert_eq!(supply_cache.log.since(cut), expected, "those that are left keep their numbers");
            let stays = |number| supply_cache.indexes.contains_key(&cache_key(number));
            assert_eq!((0..3).filter(|number| stays(*number)).count(), stay);
            assert!(stays(0) && stays(1));
        }
    }

    #[test]
    fn orders_and_indexes_are_evicted_when_they_are_too_many() {
        for (number, kept) in [(KEPT, KEPT), (KEPT + 1, 0)] {
            let mut supply_cache = SupplyCache::default();
            for at in 0..number {
                supply_cache.indexes.insert(cache_key(at), DomainCapacityIndex::default());
                let none = Matched { number: 0, order: Arc::new(Order::of([])) };
                supply_cache.orders.insert((0, DimensionSet::from([at])), none);
            }
            supply_cache.evict();
            assert_eq!((supply_cache.indexes.len(), supply_cache.orders.len()), (kept, kept));
        }
    }
}
