//! The machines that any cluster may take, indexed once per pass for all rows with the same profiles.
//!
//! Thousands of classes may differ only in labels such as the rack. Packing looks at *groups* of them instead, and at no more
//! machines of a group than a row has pods.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::rc::Rc;

use smallvec::SmallVec;

use super::source::{Gone, Source};
use super::tiers::Tier;
use crate::class::ClassIx;
use crate::intern::{KeyIx, Map, Set, ValueIx};
use crate::matching::ProfileIx;
use crate::pass::Pass;
use crate::place::PlaceIx;
use crate::pools::{PoolIx, Slot};

/// The distinct profiles of a row or gang.
pub(super) type Profiles = SmallVec<[ProfileIx; 2]>;

/// The populated classes that match some profiles. Those of a group match the same ones, and have one type, capacity and cost.
#[derive(Default)]
pub(super) struct Groups {
    pub(super) of_class: Map<ClassIx, usize>,
    /// By group: a class that stands for it.
    pub(super) classes: Vec<ClassIx>,
}

/// A pool with its group and tier.
pub(super) type Lot = (usize, Tier, PoolIx);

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
    groups: Rc<Groups>,
    /// Sorted.
    lots: Vec<Lot>,
    lines: Option<Vec<Line>>,
    /// By key: the sorted lots of each domain, in the order of the domains' names.
    domains: Map<KeyIx, Vec<(ValueIx, Vec<Lot>)>>,
}

/// All views of one pass.
#[derive(Default)]
pub(super) struct Market(Map<Profiles, View>);

impl Market {
    /// The matching of the profiles has to be up to date.
    fn view(&mut self, pass: &Pass<'_>, profiles: &[ProfileIx]) -> &mut View {
        self.0.entry(profiles.into()).or_insert_with(|| View::new(pass, profiles))
    }

    pub(super) fn groups(&mut self, pass: &Pass<'_>, profile: ProfileIx) -> Rc<Groups> {
        self.view(pass, &[profile]).groups.clone()
    }

    /// Forgets which machines were taken, because some were given back.
    pub(super) fn rewind(&mut self) {
        self.0.values_mut().for_each(|view| view.lines = None);
    }

    /// The first `most` available machines of every group and tier.
    pub(super) fn first(
        &mut self,
        gone: Gone<'_, '_>,
        profiles: &[ProfileIx],
        most: u64,
    ) -> Vec<Source<'static>> {
        let (pass, most) = (gone.pass, usize::try_from(most).unwrap_or(usize::MAX));
        let View { groups, lots, lines, .. } = self.view(pass, profiles);
        let head = |pool: PoolIx, at: usize| {
            Some(Reverse((pass.fleet.rank(*pass.fleet.pools.get(pool).members().get(at)?), pool, at)))
        };
        let lines = lines.get_or_insert_with(|| {
            let line = |lots: &[Lot]| {
                let heads =
                    lots.iter().filter_map(|(.., pool)| head(*pool, pass.claims.cursor(*pool))).collect();
                Line { group: lots[0].0, tier: lots[0].1, ready: Vec::new(), heads }
            };
            lots.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)).map(line).collect()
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
                sources.push(Source::new(groups.classes[*group], *tier, 1, slots.into()));
            }
        }
        sources
    }

    /// The lots in some `wanted` domains. With `most`, also those in the first by name of all other domains that offer the same,
    /// counting no more than so many machines of a group and tier.
    pub(super) fn by_domain(
        &mut self,
        pass: &Pass<'_>,
        (profiles, key): (&[ProfileIx], KeyIx),
        wanted: &Set<ValueIx>,
        most: Option<u64>,
    ) -> Vec<Lot> {
        let View { lots, domains, .. } = self.view(pass, profiles);
        let domains = domains.entry(key).or_insert_with(|| {
            let mut found: Map<ValueIx, Vec<Lot>> = Map::default();
            for lot in lots.iter() {
                if let Some(value) = pass.fleet.classes.domain(pass.fleet.class_of(lot.2), key) {
                    found.entry(value).or_default().push(*lot);
                }
            }
            let mut found: Vec<_> = found.into_iter().collect();
            found.sort_unstable_by_key(|(value, _)| pass.symbols.value_text(*value));
            found
        });
        let (mut chosen, mut seen, mut offer) = (Vec::new(), Set::default(), Vec::new());
        for (value, lots) in domains.iter() {
            if !wanted.contains(value) {
                let Some(most) = most else { continue };
                offer.clear();
                offer.extend(lots.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)).map(|equals| {
                    let free: u64 = equals.iter().map(|(.., pool)| u64::from(pass.free(*pool))).sum();
                    (equals[0].0, equals[0].1, free.min(most))
                }));
                if seen.contains(&offer) {
                    continue;
                }
                seen.insert(offer.clone());
            }
            chosen.extend(lots);
        }
        chosen
    }
}

impl View {
    fn new(pass: &Pass<'_>, profiles: &[ProfileIx]) -> Self {
        let places = [
            (PlaceIx::UNOWNED, Tier::Unowned),
            (PlaceIx::IDLE, Tier::Idle),
            (PlaceIx::SPECULATIVE, Tier::Speculative),
        ];
        let (mut groups, mut numbers, mut lots) = (Groups::default(), Map::default(), Vec::new());
        for ix in profiles.iter().flat_map(|profile| pass.matching.classes(*profile)).copied() {
            let class = pass.fleet.classes.get(ix);
            if !class.is_populated() || groups.of_class.contains_key(&ix) {
                continue;
            }
            let matched: Profiles =
                profiles.iter().copied().filter(|profile| pass.matching.matches(*profile, ix)).collect();
            let key =
                (class.traits.instance_type, class.capacity, class.price, class.traits.probability, matched);
            let group = *numbers.entry(key).or_insert_with(|| {
                groups.classes.push(ix);
                groups.classes.len() - 1
            });
            groups.of_class.insert(ix, group);
            lots.extend(
                places
                    .iter()
                    .filter_map(|(place, tier)| Some((group, *tier, pass.fleet.pools.find(ix, *place)?))),
            );
        }
        lots.sort_unstable();
        Self { groups: Rc::new(groups), lots, lines: None, domains: Map::default() }
    }
}
