//! The machines that any cluster may take, indexed once per pass for all rows with the same profiles.
//!
//! Packing looks at no more machines of a group than a row has pods.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use smallvec::SmallVec;

use super::cache::PlanCache;
use super::domains::Domains;
use super::groups::{Groups, Profiles, SHARED};
use super::source::{Availability, Source};
use super::tier::Tier;
use crate::base::hash::Map;
use crate::base::index::{ClassIx, KeyIx, PoolIx, ProfileIx, Slot};
use crate::pass::Pass;

/// A group with at most this many classes, such as one for each zone, is read pool by pool. Merging pays only for more.
const FEW_CLASSES: usize = 8;

/// The pools of one group and tier, merged lazily in id order.
struct MergedPools {
    group: usize,
    tier: Tier,
    /// The first machines, some of which may have been taken since.
    ready: Arc<Vec<Slot>>,
    /// The next machine of each pool: its rank, the pool and its index there.
    heads: BinaryHeap<Reverse<(u32, PoolIx, usize)>>,
    pools: SmallVec<PoolIx, 4>,
    /// The free machines of `pools` and the released claims of the pass, when all of `ready` was last checked.
    checked: Option<(u32, usize)>,
}

impl MergedPools {
    /// Ensures that the first `most` machines of `ready` are available.
    fn remove_taken(&mut self, availability: Availability<'_, '_>, most: usize) {
        let Availability { pass, taken } = availability;
        let is_available = |slot: &Slot| availability.is_free(*slot);
        // A row with many pods takes machines of few groups. For the others, counting is cheaper than testing each.
        let is_stale = if self.pools.len() < most && taken.is_empty() {
            let counts = (self.pools.iter().map(|pool| pass.free(*pool)).sum(), pass.released().len());
            self.checked.replace(counts) != Some(counts)
        } else {
            !self.ready.iter().take(most).all(is_available)
        };
        if is_stale {
            Arc::make_mut(&mut self.ready).retain(is_available);
        }
        debug_assert!(self.ready.iter().take(most).all(is_available), "a taken machine is offered again");
    }
}

struct View {
    groups: Arc<Groups>,
    merged_pools: Option<Vec<MergedPools>>,
    domains: Map<KeyIx, Domains>,
}

/// The indexes of one pass by profile set. They are dropped at the end of the pass.
pub(super) struct SharedSupply {
    views: Map<Profiles, View>,
    pub(super) plan_cache: PlanCache,
}

impl SharedSupply {
    pub(super) fn new(plan_cache: PlanCache) -> Self {
        Self { views: Map::default(), plan_cache }
    }

    /// The match results of the profiles must be up to date.
    fn view(&mut self, pass: &Pass<'_>, profiles: &[ProfileIx]) -> (&mut View, &mut PlanCache) {
        let new = || View {
            groups: self.plan_cache.groups(pass, profiles),
            merged_pools: None,
            domains: Map::default(),
        };
        (self.views.entry(profiles.into()).or_insert_with(new), &mut self.plan_cache)
    }

    pub(super) fn groups(&mut self, pass: &Pass<'_>, profiles: &[ProfileIx]) -> Arc<Groups> {
        self.view(pass, profiles).0.groups.clone()
    }

    pub(super) fn domains(&mut self, pass: &Pass<'_>, profiles: &[ProfileIx], key: KeyIx) -> &mut Domains {
        let (View { groups, domains, .. }, plan_cache) = self.view(pass, profiles);
        domains
            .entry(key)
            .or_insert_with(|| Domains::new(plan_cache.layout(pass, (profiles, groups), key), key))
    }

    /// Restarts the merges, which is needed after claims were released.
    pub(super) fn rewind(&mut self) {
        self.views.values_mut().for_each(|view| view.merged_pools = None);
    }

    /// Adds at least the first `most` available machines of every tier of the useful groups.
    pub(super) fn add_first<'s, 'a: 's>(
        &mut self,
        availability: Availability<'_, 'a>,
        profiles: &[ProfileIx],
        (most, is_useful): (u64, impl Fn(ClassIx) -> bool),
        sources: &mut Vec<Source<'s>>,
    ) {
        let (pass, most) = (availability.pass, usize::try_from(most).unwrap_or(usize::MAX));
        let (View { groups, merged_pools, .. }, _) = self.view(pass, profiles);
        let of_pool = availability.pool_source();
        let small =
            groups.classes.iter().filter(|classes| classes.len() <= FEW_CLASSES && is_useful(classes[0]));
        for class in small.flatten() {
            let source =
                |(tier, place): &(Tier, _)| of_pool(pass.fleet.pools.find(*class, *place)?, *tier, 1);
            sources.extend(SHARED.iter().filter_map(source));
        }
        let head = |pool: PoolIx, at: usize| {
            Some(Reverse((pass.fleet.rank(*pass.fleet.pools.get(pool).members().get(at)?), pool, at)))
        };
        let merged_pools = merged_pools.get_or_insert_with(|| {
            let merged = |group: usize, (tier, place)| {
                let pools = groups.classes[group].iter().filter_map(|ix| pass.fleet.pools.find(*ix, place));
                let pools = SmallVec::from_iter(pools);
                let heads = pools.iter().filter_map(|pool| head(*pool, pass.claims.cursor(*pool))).collect();
                MergedPools { group, tier, ready: Arc::default(), heads, pools, checked: None }
            };
            let large = (0..groups.classes.len()).filter(|group| groups.classes[*group].len() > FEW_CLASSES);
            let all = large.flat_map(|group| SHARED.map(|tier| merged(group, tier)));
            all.filter(|merged| !merged.heads.is_empty()).collect()
        });
        let is_available = |slot: &Slot| availability.is_free(*slot);
        for merged in merged_pools.iter_mut().filter(|merged| is_useful(groups.classes[merged.group][0])) {
            merged.remove_taken(availability, most.max(1));
            let MergedPools { group, tier, ready, heads, .. } = merged;
            while ready.len() < most
                && let Some(Reverse((_, pool, at))) = heads.pop()
            {
                Arc::make_mut(ready)
                    .extend(Some(pass.fleet.pools.get(pool).members()[at]).filter(is_available));
                heads.extend(head(pool, at + 1));
            }
            if !ready.is_empty() {
                sources.push(Source::shared(groups.classes[*group][0], *tier, ready, most));
            }
        }
    }
}
