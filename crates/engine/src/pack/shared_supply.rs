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
use super::tiers::Tier;
use crate::base::hash::Map;
use crate::base::index::{KeyIx, PoolIx, ProfileIx, Slot};
use crate::pass::Pass;

/// The pools of one group and tier, merged lazily in id order.
struct MergedPools {
    group: usize,
    tier: Tier,
    /// The first machines, some of which may have been taken since.
    ready: Arc<Vec<Slot>>,
    /// The next machine of each pool: its rank, the pool and its index there.
    heads: BinaryHeap<Reverse<(u32, PoolIx, usize)>>,
    pools: SmallVec<[PoolIx; 4]>,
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

    pub(super) fn groups(&mut self, pass: &Pass<'_>, profile: ProfileIx) -> Arc<Groups> {
        self.view(pass, &[profile]).0.groups.clone()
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

    /// The first `most` available machines of every group and tier.
    pub(super) fn first(
        &mut self,
        availability: Availability<'_, '_>,
        profiles: &[ProfileIx],
        most: u64,
    ) -> Vec<Source<'static>> {
        let (pass, most) = (availability.pass, usize::try_from(most).unwrap_or(usize::MAX));
        let (View { groups, merged_pools, .. }, _) = self.view(pass, profiles);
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
            let all = (0..groups.classes.len()).flat_map(|group| SHARED.map(|tier| merged(group, tier)));
            all.filter(|merged| !merged.heads.is_empty()).collect()
        });
        let is_available = |slot: &Slot| availability.is_free(*slot);
        let mut sources = Vec::with_capacity(merged_pools.len());
        for merged in merged_pools {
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
        sources
    }
}
