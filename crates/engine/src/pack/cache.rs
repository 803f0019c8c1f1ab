//! Caches the results of packing's pure functions from one pass to the next.
//!
//! Every key contains all inputs of its result, so no entry needs invalidation. Most entries are evicted when a
//! pass does not use them.

use std::hash::Hash;
use std::sync::Arc;

use smallvec::SmallVec;

use super::catalog::{Catalog, PodShape};
use super::groups::{Groups, Layout};
use super::kinds::Kinds;
use super::offer::OfferInputs;
use super::plan::{Plan, Pods};
use super::planner::{self, Found};
use crate::base::hash::KeyedMap;
use crate::base::index::{KeyIx, ProfileIx};
use crate::demand::Row;
use crate::model::matching::Serial;
use crate::model::resource_vector::{DimensionSet, ResourceVector};
use crate::pass::Pass;

/// A cluster is packed again when its machines join, long after its plan has come to stand. This many of the values that
/// take a visit to every class are kept for that.
const SPARE: usize = 128;

/// The values that this pass or the previous one used, and the `KEPT` others that were used last. Each has the number
/// of passes since its use.
#[derive(Debug)]
struct Recent<K, V, const KEPT: usize = 0>(KeyedMap<K, (Arc<V>, u64)>);

impl<K, V, const KEPT: usize> Default for Recent<K, V, KEPT> {
    fn default() -> Self {
        Self(KeyedMap::default())
    }
}

impl<K: Hash + Eq, V, const KEPT: usize> Recent<K, V, KEPT> {
    fn get(&mut self, key: K, compute: impl FnOnce(&K) -> V) -> Arc<V> {
        let (value, age) = self.0.entry(key).or_insert_with_key(|key| (Arc::new(compute(key)), 0));
        *age = 0;
        value.clone()
    }

    fn end_pass(&mut self) {
        let mut too_old = if KEPT == 0 { 1 } else { u64::MAX };
        if KEPT > 0 && self.0.len() > KEPT {
            let mut ages = Vec::from_iter(self.0.values().map(|(_, age)| *age).filter(|age| *age > 0));
            if ages.len() > KEPT {
                too_old = *ages.select_nth_unstable(KEPT).1;
            }
        }
        self.0.retain(|_, (_, age)| std::mem::replace(age, *age + 1) < too_old);
        // Each pass visits the whole table, which must not stay as large as the largest burst.
        self.0.shrink_to(4 * self.0.len());
    }
}

/// Some profiles, and the version of the set of populated classes.
type Selection = (SmallVec<Serial, 2>, u64);

/// The shapes of a catalog. They are usually few, so a lookup does not allocate.
pub(super) type Shapes = SmallVec<PodShape, 1>;

/// A number that stands for a cached value in the keys of others. It is never reused.
pub(super) type Id = u64;

/// A profile, its cluster's offers, the requested devices and the row's overhead with its terms.
type KindsKey = (Selection, Id, DimensionSet, SmallVec<ResourceVector, 1>, Vec<(Serial, usize)>);

/// A catalog, the pods, and one bit for each kind that is available.
type PlanKey = (Id, Pods, SmallVec<u64, 1>);

/// A plan, and the inventories for which the planner returns it.
#[derive(Debug)]
struct Variant {
    /// A kind, the most machines of it that matter, and how many of those there were.
    stocks: Vec<(usize, u64, u64)>,
    plan: Arc<Plan>,
    is_used: bool,
}

/// Class groups, domain layouts, kinds, catalogs and plans.
#[derive(Debug, Default)]
pub(crate) struct PlanCache {
    groups: Recent<Selection, Groups, SPARE>,
    layouts: Recent<(Selection, KeyIx), Layout>,
    offers: Recent<OfferInputs, Id, SPARE>,
    kinds: Recent<KindsKey, (Id, Arc<Kinds>), SPARE>,
    catalogs: Recent<(Shapes, bool, Id), Catalog>,
    plans: KeyedMap<PlanKey, Vec<Variant>>,
    last_id: Id,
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

    /// An id that is equal for clusters to which all machines offer the same.
    pub(super) fn offers(&mut self, inputs: OfferInputs) -> Id {
        *self.offers.get(inputs, |_| next(&mut self.last_id))
    }

    /// The kinds of a row. `build` must depend only on the arguments.
    pub(super) fn kinds(
        &mut self,
        (pass, row, profiles): (&Pass<'_>, &Row, &[ProfileIx]),
        (offers, requested, overheads): (Id, &DimensionSet, &[ResourceVector]),
        build: impl FnOnce() -> Kinds,
    ) -> Arc<(Id, Arc<Kinds>)> {
        let terms =
            row.overhead_terms.iter().map(|(profile, at)| (pass.matching.serial(*profile), *at)).collect();
        let key = (selection(pass, profiles), offers, requested.clone(), overheads.into(), terms);
        self.kinds.get(key, |_| (next(&mut self.last_id), Arc::new(build())))
    }

    pub(super) fn catalog(
        &mut self,
        shapes: Shapes,
        is_steered: bool,
        (id, kinds): &(Id, Arc<Kinds>),
    ) -> Arc<Catalog> {
        self.catalogs.get((shapes, is_steered, *id), |(shapes, ..)| {
            Catalog::new(next(&mut self.last_id), shapes.to_vec(), is_steered, kinds.clone())
        })
    }

    /// The result of [`planner::plan`]. Purchases by other rows invalidate it only when they leave too few machines.
    pub(super) fn plan(&mut self, catalog: &Catalog, inventory: &[u64], pods: &[u64]) -> Arc<Plan> {
        let bits =
            |kinds: &[u64]| kinds.iter().fold(0, |bits, machines| bits << 1 | u64::from(*machines > 0));
        let variants = self
            .plans
            .entry((catalog.id, pods.into(), inventory.chunks(64).map(bits).collect()))
            .or_default();
        let is_valid = |variant: &&mut Variant| {
            variant.stocks.iter().all(|(kind, most, seen)| inventory[*kind].min(*most) == *seen)
        };
        if let Some(variant) = variants.iter_mut().find(is_valid) {
            variant.is_used = true;
            return variant.plan.clone();
        }
        let Found { plan, asked } = planner::plan(catalog, inventory, pods);
        let stocks = asked.into_iter().map(|(kind, most)| (kind, most, inventory[kind].min(most))).collect();
        let plan = Arc::new(plan);
        variants.push(Variant { stocks, plan: plan.clone(), is_used: true });
        plan
    }

    /// Evicts the entries that the pass did not use.
    pub(super) fn end_pass(&mut self) {
        self.groups.end_pass();
        self.layouts.end_pass();
        self.offers.end_pass();
        self.kinds.end_pass();
        self.catalogs.end_pass();
        self.plans.retain(|_, variants| {
            variants.retain_mut(|variant| std::mem::take(&mut variant.is_used));
            !variants.is_empty()
        });
        self.plans.shrink_to(4 * self.plans.len());
    }
}

fn next(last: &mut Id) -> Id {
    *last += 1;
    *last
}

fn selection(pass: &Pass<'_>, profiles: &[ProfileIx]) -> Selection {
    let serials = profiles.iter().map(|profile| pass.matching.serial(*profile));
    (serials.collect(), pass.fleet.classes.populated_version())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::PlanCache;
    use crate::pack::catalog::PodShape;
    use crate::pack::cost::Cost;
    use crate::pack::kinds::{Kind, Kinds};
    use crate::pack::plan::Plan;

    /// Plans ten pods of which two fit a machine.
    fn plan(plan_cache: &mut PlanCache, machines: u64) -> Arc<Plan> {
        let shape = PodShape { request: [1].into_iter().collect(), limit: u64::MAX };
        let kind = Kind { cost: Cost::default(), offer: [2].into_iter().collect() };
        let catalog =
            plan_cache.catalog([shape].into(), false, &(0, Arc::new(Kinds::new([kind].into_iter()))));
        let plan = plan_cache.plan(&catalog, &[machines], &[10]);
        plan_cache.end_pass();
        plan
    }

    #[test]
    fn a_plan_is_reused_until_supply_limits_it() {
        let mut plan_cache = PlanCache::default();
        let first = plan(&mut plan_cache, 500);
        assert!(Arc::ptr_eq(&first, &plan(&mut plan_cache, 6)));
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
