//! What is free in each domain of a key, for all gangs that see the same machines.
//!
//! Thousands of domains look alike: so many machines of the same worth. A gang compares looks, not domains, and takes
//! the first domain of the best look. Claims are noted in the pass; a terrain catches up when it is used again.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use smallvec::SmallVec;

use super::change_log::ChangeLog;
use super::offer::{Best, Offer, Rank, TOLD, Told};
use super::view::{SupplyView, Tier};
use crate::base::hash::{KeyedMap, Map};
use crate::base::index::{ClassIx, KeyIx, PoolIx, ProfileIx, ValueIx};
use crate::demand::Row;
use crate::model::cost::{AcquireKey, acquire_key};
use crate::model::matching::Serial;
use crate::model::resource_vector::{LaneSet, Lanes};

/// What tells terrains apart: the profile, the floor, and the lanes in which machines are to help.
pub(crate) type Sight = (Serial, Lanes, LaneSet);

/// What of a gang matters to how it sees the fleet.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Wish<'w> {
    pub(crate) profile: ProfileIx,
    pub(crate) min_unit: &'w Lanes,
    pub(crate) aggregate: &'w Lanes,
}

impl<'w> Wish<'w> {
    pub(crate) fn of(row: &'w Row) -> Self {
        Self { profile: row.profile, min_unit: &row.min_unit, aggregate: &row.aggregate }
    }
}

/// For how many deficits views are kept.
const VIEWS: usize = 256;

/// One domain.
#[derive(Debug)]
struct Domain {
    value: ValueIx,
    classes: SmallVec<[ClassIx; 2]>,
    look: usize,
}

/// Domains that offer the same.
#[derive(Debug)]
struct Look {
    offer: Offer,
    /// Positions of domains, which are in the order of their texts.
    domains: BTreeSet<usize>,
    /// Tells apart the looks that had the same place in the list.
    age: u64,
}

/// A look with the eyes of a gang of some size.
#[derive(Debug, Clone)]
struct View {
    age: u64,
    rank: Rank,
    per_mille: u16,
}

/// All looks with the eyes of a gang of some size.
#[derive(Debug, Default)]
struct Views {
    of_looks: Vec<View>,
    best_covered: Best,
    /// After how many changes of the terrain they were made.
    as_of: u64,
}

/// All domains of one sight.
#[derive(Debug, Default)]
pub(crate) struct Terrain {
    /// In the order of their texts.
    domains: Vec<Domain>,
    of_value: Map<ValueIx, usize>,
    of_class: Map<ClassIx, usize>,
    /// How many of the classes that match the profile were looked at.
    seen: usize,
    looks: Vec<Look>,
    by_offer: KeyedMap<Offer, usize>,
    unused: Vec<usize>,
    ages: u64,
    views: KeyedMap<Lanes, Views>,
    /// How often some domain came to look otherwise.
    changes: u64,
    /// How many of the notes were read.
    read: u64,
}

/// The domain of a class, if its machines help.
fn domain(supply: SupplyView<'_>, wish: Wish<'_>, key: KeyIx, class: ClassIx) -> Option<ValueIx> {
    let capacity = supply.fleet.classes.capacity(class);
    let helps = capacity.covers(wish.min_unit) && capacity.reduces(wish.aggregate);
    supply.fleet.classes.domain(class, key).filter(|_| helps)
}

impl Terrain {
    pub(super) fn survey(supply: SupplyView<'_>, log: &ChangeLog, wish: Wish<'_>, key: KeyIx) -> Self {
        let classes = supply.matching.classes(wish.profile);
        let mut terrain = Self { read: log.end(), seen: classes.len(), ..Self::default() };
        let mut found: Map<ValueIx, SmallVec<[ClassIx; 2]>> = Map::default();
        for class in classes {
            if let Some(value) = domain(supply, wish, key, *class) {
                found.entry(value).or_default().push(*class);
            }
        }
        let domain = |(value, classes)| Domain { value, classes, look: usize::MAX };
        terrain.domains = found.into_iter().map(domain).collect();
        terrain.domains.sort_unstable_by_key(|domain| supply.symbols.value_text(domain.value));
        for position in 0..terrain.domains.len() {
            let domain = &terrain.domains[position];
            terrain.of_value.insert(domain.value, position);
            terrain.of_class.extend(domain.classes.iter().map(|class| (*class, position)));
            terrain.look_at(supply, position);
        }
        terrain
    }

    /// Looks again at the domains in which something was claimed or given back, came or went. `false`: there is a new
    /// domain.
    pub(super) fn catch_up(
        &mut self,
        supply: SupplyView<'_>,
        log: &ChangeLog,
        wish: Wish<'_>,
        key: KeyIx,
    ) -> bool {
        let mut changed: SmallVec<[usize; 16]> = SmallVec::new();
        let classes = supply.matching.classes(wish.profile);
        for class in classes.get(self.seen..).unwrap_or_default() {
            let Some(value) = domain(supply, wish, key, *class) else { continue };
            let Some(position) = self.of_value.get(&value).copied() else { return false };
            self.domains[position].classes.push(*class);
            self.of_class.insert(*class, position);
            changed.push(position);
        }
        self.seen = classes.len();
        let notes = log.since(self.read);
        changed.extend(notes.iter().filter_map(|class| self.of_class.get(class).copied()));
        self.read = log.end();
        changed.sort_unstable();
        changed.dedup();
        changed.into_iter().for_each(|position| self.look_at(supply, position));
        true
    }

    /// Whether all notes up to there were read.
    pub(crate) fn has_read(&self, notes: u64) -> bool {
        self.read >= notes
    }

    fn look_at(&mut self, supply: SupplyView<'_>, position: usize) {
        let mut offer = Offer::default();
        for class in &self.domains[position].classes {
            for tier in [Tier::Unowned, Tier::Idle, Tier::Speculative] {
                let free = supply.fleet.pools.find(*class, tier.place()).map(|pool| supply.claims.free(pool));
                offer.add_free(supply.fleet.classes.capacity(*class), free.unwrap_or(0), tier);
            }
        }
        let before = self.domains[position].look;
        if let Some(look) = self.looks.get_mut(before) {
            if look.offer == offer {
                return;
            }
            look.domains.remove(&position);
            if look.domains.is_empty() {
                self.by_offer.remove(&look.offer);
                self.unused.push(before);
            }
            self.changes += 1;
        }
        self.domains[position].look = usize::MAX;
        if offer.count == 0 {
            return;
        }
        self.changes += 1;
        let look = match self.by_offer.get(&offer) {
            Some(look) => *look,
            None => self.open(offer),
        };
        self.domains[position].look = look;
        self.looks[look].domains.insert(position);
    }

    fn open(&mut self, offer: Offer) -> usize {
        self.ages += 1;
        let look = Look { offer: offer.clone(), domains: BTreeSet::new(), age: self.ages };
        let place = match self.unused.pop() {
            Some(place) => {
                self.looks[place] = look;
                place
            }
            None => {
                self.looks.push(look);
                self.looks.len() - 1
            }
        };
        self.by_offer.insert(offer, place);
        place
    }

    /// What is free in one domain.
    pub(crate) fn free(&self, value: ValueIx) -> Option<&Offer> {
        let domain = &self.domains[*self.of_value.get(&value)?];
        self.looks.get(domain.look).map(|look| &look.offer)
    }

    /// Brings the views for a deficit up to date.
    fn prepare(&mut self, deficit: &Lanes) {
        if self.views.len() > VIEWS {
            self.views.clear();
        }
        let Views { of_looks: views, best_covered, as_of } = self.views.entry(deficit.clone()).or_default();
        if std::mem::replace(as_of, self.changes) == self.changes {
            return;
        }
        let view = |look: &Look| View {
            age: look.age,
            rank: look.offer.rank(deficit),
            per_mille: look.offer.total.per_mille(deficit),
        };
        let mut first: SmallVec<[(Reverse<u16>, usize); TOLD]> = SmallVec::new();
        for (place, look) in self.looks.iter().enumerate() {
            match views.get_mut(place) {
                Some(known) if known.age == look.age => {}
                Some(known) => *known = view(look),
                None => views.push(view(look)),
            }
            for covered in look.domains.iter().map(|at| (Reverse(views[place].per_mille), *at)) {
                if first.get(TOLD - 1).is_some_and(|last| *last < covered) {
                    break;
                }
                first.truncate(TOLD - 1);
                first.insert(first.partition_point(|other| *other < covered), covered);
            }
        }
        let told = |(Reverse(per_mille), at): (_, usize)| Told { value: self.domains[at].value, per_mille };
        *best_covered = first.into_iter().map(told).collect();
    }

    /// The best domain for a deficit, but for those left out.
    pub(crate) fn best(
        &mut self,
        deficit: &Lanes,
        is_left_out: impl Fn(ValueIx) -> bool,
    ) -> Option<(Rank, ValueIx)> {
        self.prepare(deficit);
        let mut best: Option<(&Rank, Reverse<usize>)> = None;
        for (look, view) in self.looks.iter().zip(&self.views[deficit].of_looks) {
            if best.is_none_or(|(rank, _)| *rank <= view.rank) {
                let first = look.domains.iter().find(|at| !is_left_out(self.domains[**at].value));
                best = best.max(first.map(|first| (&view.rank, Reverse(*first))));
            }
        }
        best.map(|(rank, Reverse(at))| (*rank, self.domains[at].value))
    }

    /// The domains that cover most of a deficit.
    pub(crate) fn best_covered(&mut self, deficit: &Lanes) -> Best {
        self.prepare(deficit);
        self.views[deficit].best_covered.clone()
    }

    /// The classes of a domain whose machines help.
    pub(crate) fn classes(&self, value: ValueIx) -> &[ClassIx] {
        self.of_value.get(&value).map_or(&[], |at| &self.domains[*at].classes)
    }

    /// The free pools of a domain in the order of acquisition, those of some tiers.
    pub(crate) fn candidates(
        &self,
        supply: SupplyView<'_>,
        row: &Row,
        value: ValueIx,
        tiers: &[Tier],
    ) -> Vec<((Tier, AcquireKey), PoolIx)> {
        let dimensions = &supply.symbols.dimensions;
        let requested = dimensions.extended_in(&row.aggregate, &row.min_unit);
        let interruption = supply.matching.interruption(row.profile);
        let classes = self.classes(value);
        let places = tiers.iter().flat_map(|tier| classes.iter().map(|class| (*tier, *class)));
        let free = places.filter_map(|(tier, class)| {
            let pool =
                supply.fleet.pools.find(class, tier.place()).filter(|pool| supply.claims.free(*pool) > 0)?;
            let class = supply.fleet.classes.get(class);
            Some(((tier, acquire_key(class, interruption, &requested, dimensions)), pool))
        });
        let mut candidates: Vec<_> = free.collect();
        candidates.sort_unstable();
        candidates
    }
}

#[cfg(test)]
impl Terrain {
    /// One without domains that read so many notes.
    pub(crate) fn that_read(notes: u64) -> Self {
        Self { read: notes, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Gangs of ever new sizes ask for ever new views.
    #[test]
    fn views_are_forgotten_when_they_are_too_many() {
        let mut dimensions = crate::model::resource_vector::Dimensions::default();
        let mut terrain = Terrain::default();
        for (asked, kept) in (1..=VIEWS + 1).chain(1..3).enumerate() {
            let size = [(bigfleet_types::ResourceName::new("cpu"), 1 + i64::try_from(asked).unwrap_or(0))];
            terrain.best_covered(&dimensions.lanes(&bigfleet_types::Resources::from_amounts(size)));
            assert_eq!(terrain.views.len(), kept);
        }
    }
}
