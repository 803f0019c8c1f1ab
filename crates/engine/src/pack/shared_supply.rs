//! The machines that any cluster may take, indexed once per pass for all rows with the same profiles.
//!
//! Packing looks at no more machines of a group than a row has pods.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use super::cache::Memo;
use super::domains::Domains;
use super::groups::{Groups, Profiles, SHARED};
use super::source::{Gone, Source};
use super::tiers::Tier;
use crate::base::hash::Map;
use crate::base::index::{KeyIx, PoolIx, ProfileIx, Slot};
use crate::pass::Pass;

/// The pools of one group and tier, merged by id as far as some row asked.
struct Line {
    group: usize,
    tier: Tier,
    /// The first machines, some of which may have been taken since.
    ready: Vec<Slot>,
    /// The next machine of each pool: its rank, the pool and its place there.
    heads: BinaryHeap<Reverse<(u32, PoolIx, usize)>>,
}

struct View {
    groups: Arc<Groups>,
    lines: Option<Vec<Line>>,
    domains: Map<KeyIx, Domains>,
}

/// All views of one pass.
pub(super) struct Market {
    views: Map<Profiles, View>,
    pub(super) memo: Memo,
}

impl Market {
    pub(super) fn new(memo: Memo) -> Self {
        Self { views: Map::default(), memo }
    }

    /// The matching of the profiles has to be up to date.
    fn view(&mut self, pass: &Pass<'_>, profiles: &[ProfileIx]) -> (&mut View, &mut Memo) {
        let new = || View { groups: self.memo.groups(pass, profiles), lines: None, domains: Map::default() };
        (self.views.entry(profiles.into()).or_insert_with(new), &mut self.memo)
    }

    pub(super) fn groups(&mut self, pass: &Pass<'_>, profile: ProfileIx) -> Arc<Groups> {
        self.view(pass, &[profile]).0.groups.clone()
    }

    pub(super) fn domains(&mut self, pass: &Pass<'_>, profiles: &[ProfileIx], key: KeyIx) -> &mut Domains {
        let (View { groups, domains, .. }, memo) = self.view(pass, profiles);
        domains.entry(key).or_insert_with(|| Domains::new(memo.layout(pass, (profiles, groups), key), key))
    }

    /// Forgets which machines were taken, because some were given back.
    pub(super) fn rewind(&mut self) {
        self.views.values_mut().for_each(|view| view.lines = None);
    }

    /// The first `most` available machines of every group and tier.
    pub(super) fn first(
        &mut self,
        gone: Gone<'_, '_>,
        profiles: &[ProfileIx],
        most: u64,
    ) -> Vec<Source<'static>> {
        let (pass, most) = (gone.pass, usize::try_from(most).unwrap_or(usize::MAX));
        let (View { groups, lines, .. }, _) = self.view(pass, profiles);
        let head = |pool: PoolIx, at: usize| {
            Some(Reverse((pass.fleet.rank(*pass.fleet.pools.get(pool).members().get(at)?), pool, at)))
        };
        let lines = lines.get_or_insert_with(|| {
            let line = |group: usize, (tier, place)| {
                let pools = groups.classes[group].iter().filter_map(|ix| pass.fleet.pools.find(*ix, place));
                let heads = pools.filter_map(|pool| head(pool, pass.claims.cursor(pool))).collect();
                Line { group, tier, ready: Vec::new(), heads }
            };
            let all = (0..groups.classes.len()).flat_map(|group| SHARED.map(|tier| line(group, tier)));
            all.filter(|line| !line.heads.is_empty()).collect()
        });
        let is_available = |slot: &Slot| !pass.is_claimed(*slot) && !gone.taken.has(*slot);
        let mut sources = Vec::with_capacity(lines.len());
        for Line { group, tier, ready, heads } in lines {
            ready.retain(is_available);
            while ready.len() < most
                && let Some(Reverse((_, pool, at))) = heads.pop()
            {
                ready.extend(Some(pass.fleet.pools.get(pool).members()[at]).filter(is_available));
                heads.extend(head(pool, at + 1));
            }
            if !ready.is_empty() {
                let slots = ready[..most.min(ready.len())].to_vec();
                sources.push(Source::new(groups.classes[*group][0], *tier, 1, slots.into()));
            }
        }
        sources
    }
}
