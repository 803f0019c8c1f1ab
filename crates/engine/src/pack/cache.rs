//! Caches the results of packing's pure functions from one pass to the next.
//!
//! Every key contains all inputs of its result, so no entry needs invalidation. An entry is evicted when a
//! pass does not use it.

use std::hash::Hash;
use std::sync::Arc;

use smallvec::SmallVec;

use super::groups::{Groups, Layout};
use super::plan::{Catalog, Kind, Plan, PodShape, Pods};
use super::tiers::{self, Inventory};
use crate::base::hash::KeyedMap;
use crate::base::index::{KeyIx, ProfileIx};
use crate::model::matching::Serial;
use crate::pass::Pass;

/// The values that this pass or the previous one used. The flag marks use in this pass.
#[derive(Debug)]
struct Recent<K, V>(KeyedMap<K, (Arc<V>, bool)>);

impl<K, V> Default for Recent<K, V> {
    fn default() -> Self {
        Self(KeyedMap::default())
    }
}

impl<K: Hash + Eq, V> Recent<K, V> {
    fn get(&mut self, key: K, compute: impl FnOnce(&K) -> V) -> Arc<V> {
        let (value, is_used) = self.0.entry(key).or_insert_with_key(|key| (Arc::new(compute(key)), true));
        *is_used = true;
        value.clone()
    }

    fn end_pass(&mut self) {
        self.0.retain(|_, (_, is_used)| std::mem::take(is_used));
        // Each pass visits the whole table, which must not stay as large as the largest burst.
        self.0.shrink_to(4 * self.0.len());
    }
}

/// Some profiles, and the version of the set of populated classes.
type Selection = (SmallVec<[Serial; 2]>, u64);

/// The shapes and kinds of a catalog. They are usually few, so a lookup does not allocate.
pub(super) type Contents = (SmallVec<[PodShape; 1]>, SmallVec<[Kind; 4]>);

/// Class groups, domain layouts, catalogs and plans.
#[derive(Debug, Default)]
pub(crate) struct PlanCache {
    groups: Recent<Selection, Groups>,
    layouts: Recent<(Selection, KeyIx), Layout>,
    catalogs: Recent<Contents, Catalog>,
    /// By the id of the catalog.
    plans: Recent<(u64, Inventory, Pods), Plan>,
    last_catalog: u64,
}

impl PlanCache {
    /// The match results of the profiles must be up to date.
    pub(super) fn groups(&mut self, pass: &Pass<'_>, profiles: &[ProfileIx]) -> Arc<Groups> {
        self.groups.get(selection(pass, profiles), |_| Groups::new(pass, profiles))
    }

    /// `groups` must be those of `profiles`.
    pub(super) fn layout(
        &mut self,
        pass: &Pass<'_>,
        (profiles, groups): (&[ProfileIx], &Groups),
        key: KeyIx,
    ) -> Arc<Layout> {
        self.layouts.get((selection(pass, profiles), key), |_| Layout::new(pass, groups, key))
    }

    pub(super) fn catalog(&mut self, contents: Contents) -> Arc<Catalog> {
        self.catalogs.get(contents, |(shapes, kinds)| {
            self.last_catalog += 1;
            Catalog::new(self.last_catalog, shapes.to_vec(), kinds.to_vec())
        })
    }

    /// The result of [`tiers::plan`].
    pub(super) fn plan(&mut self, catalog: &Catalog, mut inventory: Inventory, pods: &Pods) -> Arc<Plan> {
        // No plan takes more machines than it has pods, so a change in ample supply does not change the key.
        let most = pods.iter().fold(0u64, |sum, pods| sum.saturating_add(*pods));
        inventory.iter_mut().flatten().for_each(|machines| *machines = most.min(*machines));
        self.plans.get((catalog.id, inventory, pods.clone()), |(_, inventory, pods)| {
            tiers::plan(catalog, inventory, pods)
        })
    }

    /// Evicts the entries that the pass did not use.
    pub(super) fn end_pass(&mut self) {
        self.groups.end_pass();
        self.layouts.end_pass();
        self.catalogs.end_pass();
        self.plans.end_pass();
    }
}

fn selection(pass: &Pass<'_>, profiles: &[ProfileIx]) -> Selection {
    let serials = profiles.iter().map(|profile| pass.matching.serial(*profile));
    (serials.collect(), pass.fleet.classes.populated_version())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::PlanCache;
    use crate::pack::cost::Cost;
    use crate::pack::plan::{Kind, Plan, PodShape, Pods};
    use crate::pack::tiers::{Inventory, Tier};

    /// Plans ten pods of which two fit a machine.
    fn plan(plan_cache: &mut PlanCache, machines: u64) -> Arc<Plan> {
        let shape = PodShape { request: [1].into_iter().collect(), limit: u64::MAX };
        let kind = Kind { cost: Cost::default(), offer: [2].into_iter().collect() };
        let (catalog, mut inventory) =
            (plan_cache.catalog(([shape].into(), vec![kind].into())), Inventory::default());
        inventory[Tier::Idle as usize].push(machines);
        let plan = plan_cache.plan(&catalog, inventory, &Pods::from_slice(&[10]));
        plan_cache.end_pass();
        plan
    }

    #[test]
    fn a_plan_is_reused_until_supply_limits_it() {
        let mut plan_cache = PlanCache::default();
        let first = plan(&mut plan_cache, 500);
        assert!(Arc::ptr_eq(&first, &plan(&mut plan_cache, 499)));
        assert_eq!((first.unserved(), plan(&mut plan_cache, 4).unserved()), (0, 2));
    }

    #[test]
    fn what_a_pass_does_not_use_is_dropped() {
        let mut plan_cache = PlanCache::default();
        let plan = Arc::downgrade(&plan(&mut plan_cache, 500));
        assert!(plan.upgrade().is_some());
        plan_cache.end_pass();
        assert!(plan.upgrade().is_none());
    }
}
