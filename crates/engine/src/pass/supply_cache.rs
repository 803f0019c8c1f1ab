//! What is seen of the free machines and kept from one pass to the next: the order of classes, and terrains.

use std::sync::Arc;

use hashbrown::hash_map::Entry;

use super::change_log::ChangeLog;
use super::domain_capacity::{Sight, Terrain, Wish};
use super::order::{Order, SpreadKey};
use super::view::{SupplyView, Tier};
use crate::base::hash::{KeyedMap, Map};
use crate::base::index::{ClassIx, KeyIx, PoolIx};
use crate::demand::Row;
use crate::fleet::Pools;
use crate::model::cost::{AcquireKey, acquire_key};
use crate::model::matching::Serial;
use crate::model::resource_vector::LaneSet;

/// How many orders, and how many terrains, are kept.
const KEPT: usize = 1 << 10;

/// All of it.
#[derive(Debug, Default)]
pub(crate) struct Lookout {
    /// By profile, minimum unit and requested dimensions.
    terrains: KeyedMap<Sight, Terrain>,
    /// By profile and requested devices.
    orders: Map<(Serial, LaneSet), Matched<AcquireKey>>,
    /// The same for profiles with an enforced spread.
    pub(crate) spread_orders: Map<(Serial, LaneSet), Matched<SpreadKey>>,
    log: ChangeLog,
}

/// The classes that match a profile.
#[derive(Debug)]
pub(crate) struct Matched<K> {
    /// How many there were when they were put in order.
    pub(crate) number: usize,
    /// In the order of acquisition.
    pub(crate) order: Arc<Order<K>>,
}

impl Lookout {
    /// Notes that machines of a pool are in other hands than before, if they are for the taking.
    pub(crate) fn note(&mut self, pools: &Pools, ix: PoolIx) {
        let pool = pools.get(ix);
        if pool.is_for_the_taking() && !self.terrains.is_empty() {
            self.log.push(pool.class);
        }
    }

    /// Drops what nobody asked for in a long time. Call it after each pass.
    pub(crate) fn tidy(&mut self) {
        if self.orders.len() > KEPT {
            self.orders.clear();
            self.spread_orders.clear();
        }
        if self.terrains.len() > KEPT {
            self.terrains.clear();
        }
        if let Some(oldest) = self.log.trim() {
            self.terrains.retain(|_, terrain| terrain.has_read(oldest));
        }
    }

    /// The classes that match a row, in the order of acquisition.
    pub(super) fn acquisition_order(
        &mut self,
        supply: SupplyView<'_>,
        row: &Row,
        requested: &LaneSet,
    ) -> Arc<Order<AcquireKey>> {
        let key = (supply.matching.serial(row.profile), requested.clone());
        let classes = supply.matching.classes(row.profile);
        let known = self.orders.get(&key);
        // Classes are only ever added.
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
        wish: Wish<'_>,
        key: KeyIx,
    ) -> &mut Terrain {
        let serial = supply.matching.serial(wish.profile);
        match self.terrains.entry((serial, wish.min_unit.clone(), wish.aggregate.positive().collect())) {
            Entry::Occupied(entry) => {
                let terrain = entry.into_mut();
                if !terrain.catch_up(supply, &self.log, wish, key) {
                    *terrain = Terrain::survey(supply, &self.log, wish, key);
                }
                terrain
            }
            Entry::Vacant(entry) => entry.insert(Terrain::survey(supply, &self.log, wish, key)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sight(number: usize) -> Sight {
        (0, Default::default(), LaneSet::from_slice(&[number]))
    }

    #[test]
    fn half_of_the_notes_are_dropped_when_they_are_too_many_and_who_did_not_read_those_looks_anew() {
        const NOTES: usize = ChangeLog::LIMIT;
        for (more, kept, stay) in [(0, NOTES, 3), (1, NOTES / 2, 2)] {
            let mut lookout = Lookout::default();
            (0..NOTES + more).for_each(|at| lookout.log.push(ClassIx::new(at)));
            let noted = lookout.log.end();
            assert_eq!(noted, (NOTES + more) as u64);
            let cut = noted - (NOTES / 2) as u64;
            for (number, read) in [noted, cut, cut - 1].into_iter().enumerate() {
                lookout.terrains.insert(sight(number), Terrain::that_read(read));
            }
            lookout.tidy();
            assert_eq!((lookout.log.since(0).len(), lookout.log.end()), (kept, noted));
            let expected: Vec<ClassIx> = (NOTES / 2 + more..NOTES + more).map(ClassIx::new).collect();
            assert_eq!(lookout.log.since(cut), expected, "those that are left keep their numbers");
            let stays = |number| lookout.terrains.contains_key(&sight(number));
            assert_eq!((0..3).filter(|number| stays(*number)).count(), stay);
            assert!(stays(0) && stays(1));
        }
    }

    #[test]
    fn orders_and_terrains_are_forgotten_when_they_are_too_many() {
        for (number, kept) in [(KEPT, KEPT), (KEPT + 1, 0)] {
            let mut lookout = Lookout::default();
            for at in 0..number {
                lookout.terrains.insert(sight(at), Terrain::default());
                let none = Matched { number: 0, order: Arc::new(Order::of([])) };
                lookout.orders.insert((0, LaneSet::from_slice(&[at])), none);
            }
            lookout.tidy();
            assert_eq!((lookout.terrains.len(), lookout.orders.len()), (kept, kept));
        }
    }
}
