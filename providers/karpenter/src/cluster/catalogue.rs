//! A cluster's part of the catalogue.
//!
//! A node class has up to thousands of offerings, and the kit asks for all of them whenever any cluster changes. So each
//! is cached until its recipe or its share of the slots changes.

use std::collections::BTreeMap;

use bigfleet_catalogue::karpenter::NodePool;
use bigfleet_provider_kit::Unavailable;
use bigfleet_provider_kit::single_use::{Catalogue, NodeClass};
use parking_lot::MutexGuard;

use super::{Cluster, View};
use crate::offerings::{Inputs, Recipe};
use crate::slots::{Demand, Ranking, fair_share};

/// A shard tells an operator of at most 8,192 pairs of an instance type and a capacity type.
const MOST_TYPES_IN_A_CLUSTER: usize = 4000;

/// The pools that are BigFleet's, by name.
pub(super) type Cache = BTreeMap<String, Cached>;

pub(super) struct Cached {
    inputs: Inputs,
    /// The slots that the pool could use, or why it can launch nothing.
    demand: Result<Demand, String>,
    /// The node class as it was last built.
    class: NodeClass,
    /// The free slots of each type of `class`; empty if it must be built again.
    windows: Vec<usize>,
}

/// An entry that covers no slot, so that it only appears in `doctor`.
fn notice(class: &str, reason: String) -> Unavailable {
    let mut entry = Unavailable::node_class(class, reason);
    entry.instance_types = vec!["other types".to_owned()];
    entry
}

/// What users must be told about a pool that is BigFleet's.
fn problems(cluster: &Cluster, view: &View, pool: NodePool<'_>, recipe: &Recipe<'_>) -> Vec<Unavailable> {
    let (name, class) = (pool.name(), pool.node_class(&cluster.id));
    let mut all =
        Vec::from_iter(cluster.obstacle(view, pool, recipe).map(|why| Unavailable::node_class(&class, why)));
    let notices = cluster.unadoptable(view, name, recipe).into_iter().chain(view.warnings(name, recipe));
    all.extend(notices.map(|why| notice(&class, why)));
    all
}

fn ranking<'a>(recipe: &Recipe<'a>) -> Result<Ranking<'a>, String> {
    Ok(Ranking::new(recipe.types()?, |name| recipe.is_in_use(name)))
}

impl Cluster {
    /// The cache, without what `view` has invalidated.
    fn current_cache(&self, view: &View) -> MutexGuard<'_, Cache> {
        let mut cache = self.cache.lock();
        let mut earlier = std::mem::take(&mut *cache);
        for pool in self.managed(view) {
            let recipe = self.recipe(view, pool);
            let inputs = recipe.inputs();
            let cached = match earlier.remove(pool.name()) {
                Some(cached) if cached.inputs == inputs => cached,
                stale => Cached {
                    inputs,
                    demand: ranking(&recipe).map(|ranking| ranking.demand),
                    class: stale.map(|stale| stale.class).unwrap_or_default(),
                    windows: Vec::new(),
                },
            };
            cache.insert(pool.name().to_owned(), cached);
        }
        cache
    }

    /// The number of free slots that each node class could use.
    pub(crate) fn slot_demands(&self, view: &View) -> Vec<usize> {
        self.current_cache(view).values().flat_map(|cached| &cached.demand).map(Demand::slots).collect()
    }

    /// Adds the node classes, each with at most `slots` free slots, and what is unavailable. `finish` gets each node class
    /// that is built, as soon as it is complete.
    pub(crate) fn add_to(
        &self,
        catalogue: &mut Catalogue,
        view: &View,
        slots: usize,
        finish: fn(&mut NodeClass),
    ) {
        let mut cache = self.current_cache(view);
        let types = cache.values().flat_map(|cached| &cached.demand).map(Demand::types);
        let most_types = fair_share(types, MOST_TYPES_IN_A_CLUSTER);
        for pool in view.annotated() {
            let name = pool.node_class(&self.id);
            let Some(cached) = cache.get_mut(pool.name()) else {
                let why = self.check(pool, view).err();
                catalogue.unavailable.extend(why.map(|why| Unavailable::node_class(name, why)));
                continue;
            };
            let recipe = self.recipe(view, pool);
            catalogue.unavailable.extend(problems(self, view, pool, &recipe));
            let demand = match &cached.demand {
                Ok(demand) => demand,
                Err(why) => {
                    catalogue.unavailable.push(Unavailable::node_class(name, why));
                    continue;
                }
            };
            let windows = demand.within(slots, most_types);
            if windows.len() < demand.types() {
                let why = format!(
                    "only {} of {} instance types are offered, the cheapest of each shape first; narrow the NodePools, or raise --max-slots",
                    windows.len(),
                    demand.types()
                );
                catalogue.unavailable.push(notice(&name, why));
            }
            if cached.windows != windows {
                let mut class = self.build(&recipe, &windows);
                finish(&mut class);
                class.share_memory_with(&cached.class);
                (cached.class, cached.windows) = (class, windows);
            }
            catalogue.node_classes.push(cached.class.clone());
        }
    }

    /// The node class with one of the most useful types for each of `windows`.
    fn build(&self, recipe: &Recipe<'_>, windows: &[usize]) -> NodeClass {
        let mut class = recipe.node_class(&self.id);
        let types = ranking(recipe).map(|ranking| ranking.types).unwrap_or_default();
        for (one, window) in types.iter().zip(windows) {
            let allocatable = recipe.allocatable(one.entry);
            for offer in &one.offers {
                let mut offering = recipe.offering((one.entry, &allocatable), *offer);
                offering.free_slots = Some(*window);
                class.offerings.push(offering);
            }
        }
        class
    }
}
