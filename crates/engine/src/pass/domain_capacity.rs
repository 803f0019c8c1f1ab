//! An index of the free capacity in each topology domain, shared by gangs that can use the same machines.
//!
//! Thousands of domains offer exactly the same capacity. They are grouped, so a gang compares groups and
//! takes the first domain of the best one.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use smallvec::SmallVec;

use super::change_log::ChangeLog;
use super::offer::{BestDomains, Coverage, MAX_CANDIDATES, Offer, Rank};
use super::view::{SupplyView, Tier};
use crate::base::hash::{KeyedMap, Map};
use crate::base::index::{ClassIx, KeyIx, PoolIx, ProfileIx, ValueIx};
use crate::demand::Row;
use crate::model::cost::{AcquireKey, acquire_key};
use crate::model::matching::Serial;
use crate::model::resource_vector::{DimensionSet, ResourceVector};

/// The key of an index: the profile, the minimum unit and the requested dimensions.
pub(crate) type CacheKey = (Serial, ResourceVector, DimensionSet);

/// The properties of a gang that determine which machines it can use.
#[derive(Debug, Clone, Copy)]
pub(crate) struct GangShape<'w> {
    pub(crate) profile: ProfileIx,
    pub(crate) min_unit: &'w ResourceVector,
    pub(crate) aggregate: &'w ResourceVector,
}

impl<'w> GangShape<'w> {
    pub(crate) fn of(row: &'w Row) -> Self {
        Self { profile: row.profile, min_unit: &row.min_unit, aggregate: &row.aggregate }
    }
}

/// The number of deficits above which cached scores are evicted.
const MAX_DEFICITS: usize = 256;

/// One domain.
#[derive(Debug)]
struct Domain {
    value: ValueIx,
    classes: SmallVec<ClassIx, 2>,
    group: usize,
}

/// Domains with equal offers.
#[derive(Debug)]
struct DomainGroup {
    offer: Offer,
    /// Positions in the index's domains, which are sorted by name.
    domains: BTreeSet<usize>,
    /// Distinguishes the groups that reuse one position.
    generation: u64,
}

/// The score of one group for one deficit.
#[derive(Debug, Clone)]
struct Score {
    generation: u64,
    rank: Rank,
    per_mille: u16,
}

/// The cached scores of all groups for one deficit.
#[derive(Debug, Default)]
struct Scores {
    by_group: Vec<Score>,
    best_covered: BestDomains,
    /// The value of the index's `changes` when they were computed.
    as_of: u64,
}

/// The free capacity by domain for one [`CacheKey`].
///
/// [`Self::catch_up`] updates the domains that the change log names. A new domain requires a new index.
#[derive(Debug, Default)]
pub(crate) struct DomainCapacityIndex {
    /// Sorted by name.
    domains: Vec<Domain>,
    of_value: Map<ValueIx, usize>,
    of_class: Map<ClassIx, usize>,
    /// The number of matching classes that are indexed.
    seen: usize,
    groups: Vec<DomainGroup>,
    by_offer: KeyedMap<Offer, usize>,
    unused: Vec<usize>,
    last_generation: u64,
    scores: KeyedMap<ResourceVector, Scores>,
    /// Incremented whenever a domain changes its group, which invalidates `scores`.
    changes: u64,
    /// The position read so far in the change log.
    read: u64,
}

/// The domain of a class, if its machines help the gang.
fn domain(supply: SupplyView<'_>, shape: GangShape<'_>, key: KeyIx, class: ClassIx) -> Option<ValueIx> {
    let capacity = supply.fleet.classes.capacity(class);
    let helps = capacity.covers(shape.min_unit) && capacity.reduces(shape.aggregate);
    supply.fleet.classes.domain(class, key).filter(|_| helps)
}

impl DomainCapacityIndex {
    /// Indexes all classes that match the gang's profile.
    pub(super) fn build(supply: SupplyView<'_>, log: &ChangeLog, shape: GangShape<'_>, key: KeyIx) -> Self {
        let classes = supply.matching.classes(shape.profile);
        let mut index = Self { read: log.end(), seen: classes.len(), ..Self::default() };
        let mut found: Map<ValueIx, SmallVec<ClassIx, 2>> = Map::default();
        for class in classes {
            if let Some(value) = domain(supply, shape, key, *class) {
                found.entry(value).or_default().push(*class);
            }
        }
        let domain = |(value, classes)| Domain { value, classes, group: usize::MAX };
        index.domains = found.into_iter().map(domain).collect();
        index.domains.sort_unstable_by_key(|domain| supply.symbols.value_text(domain.value));
        for position in 0..index.domains.len() {
            let domain = &index.domains[position];
            index.of_value.insert(domain.value, position);
            index.of_class.extend(domain.classes.iter().map(|class| (*class, position)));
            index.update_domain(supply, position);
        }
        index
    }

    /// Applies new classes and the unread part of the log. Returns false if there is a new domain, in which
    /// case the index has to be built again.
    pub(super) fn catch_up(
        &mut self,
        supply: SupplyView<'_>,
        log: &ChangeLog,
        shape: GangShape<'_>,
        key: KeyIx,
    ) -> bool {
        let mut changed: SmallVec<usize, 16> = SmallVec::new();
        let classes = supply.matching.classes(shape.profile);
        for class in classes.get(self.seen..).unwrap_or_default() {
            let Some(value) = domain(supply, shape, key, *class) else { continue };
            let Some(position) = self.of_value.get(&value).copied() else { return false };
            self.domains[position].classes.push(*class);
            self.of_class.insert(*class, position);
            changed.push(position);
        }
        self.seen = classes.len();
        let unread = log.since(self.read);
        changed.extend(unread.iter().filter_map(|class| self.of_class.get(class).copied()));
        self.read = log.end();
        changed.sort_unstable();
        changed.dedup();
        changed.into_iter().for_each(|position| self.update_domain(supply, position));
        true
    }

    /// Whether the index has read the log up to a position.
    pub(crate) fn has_read(&self, position: u64) -> bool {
        self.read >= position
    }

    /// Recomputes the offer of one domain and moves it to the group with that offer.
    fn update_domain(&mut self, supply: SupplyView<'_>, position: usize) {
        let mut offer = Offer::default();
        for class in &self.domains[position].classes {
            for tier in [Tier::Unowned, Tier::Idle, Tier::Speculative] {
                let free = supply.fleet.pools.find(*class, tier.place()).map(|pool| supply.claims.free(pool));
                offer.add_free(supply.fleet.classes.capacity(*class), free.unwrap_or(0), tier);
            }
        }
        let before = self.domains[position].group;
        if let Some(group) = self.groups.get_mut(before) {
            if group.offer == offer {
                return;
            }
            group.domains.remove(&position);
            if group.domains.is_empty() {
                self.by_offer.remove(&group.offer);
                self.unused.push(before);
            }
            self.changes += 1;
        }
        self.domains[position].group = usize::MAX;
        if offer.count == 0 {
            return;
        }
        self.changes += 1;
        let group = match self.by_offer.get(&offer) {
            Some(group) => *group,
            None => self.add_group(offer),
        };
        self.domains[position].group = group;
        self.groups[group].domains.insert(position);
    }

    fn add_group(&mut self, offer: Offer) -> usize {
        self.last_generation += 1;
        let group =
            DomainGroup { offer: offer.clone(), domains: BTreeSet::new(), generation: self.last_generation };
        let place = match self.unused.pop() {
            Some(place) => {
                self.groups[place] = group;
                place
            }
            None => {
                self.groups.push(group);
                self.groups.len() - 1
            }
        };
        self.by_offer.insert(offer, place);
        place
    }

    /// The free capacity of one domain.
    pub(crate) fn free(&self, value: ValueIx) -> Option<&Offer> {
        let domain = &self.domains[*self.of_value.get(&value)?];
        self.groups.get(domain.group).map(|group| &group.offer)
    }

    /// Every domain with free capacity.
    pub(crate) fn offers(&self) -> impl Iterator<Item = (ValueIx, &Offer)> {
        self.domains.iter().filter_map(|domain| Some((domain.value, &self.groups.get(domain.group)?.offer)))
    }

    /// Updates the cached scores for a deficit.
    fn prepare(&mut self, deficit: &ResourceVector) {
        if self.scores.len() > MAX_DEFICITS {
            self.scores.clear();
        }
        let Scores { by_group: scores, best_covered, as_of } =
            self.scores.entry(deficit.clone()).or_default();
        if std::mem::replace(as_of, self.changes) == self.changes {
            return;
        }
        let score = |group: &DomainGroup| Score {
            generation: group.generation,
            rank: group.offer.rank(deficit),
            per_mille: group.offer.total.per_mille(deficit),
        };
        let mut first: SmallVec<(Reverse<u16>, usize), MAX_CANDIDATES> = SmallVec::new();
        for (place, group) in self.groups.iter().enumerate() {
            match scores.get_mut(place) {
                Some(known) if known.generation == group.generation => {}
                Some(known) => *known = score(group),
                None => scores.push(score(group)),
            }
            for covered in group.domains.iter().map(|at| (Reverse(scores[place].per_mille), *at)) {
                if first.get(MAX_CANDIDATES - 1).is_some_and(|last| *last < covered) {
                    break;
                }
                first.truncate(MAX_CANDIDATES - 1);
                first.insert(first.partition_point(|other| *other < covered), covered);
            }
        }
        let coverage =
            |(Reverse(per_mille), at): (_, usize)| Coverage { value: self.domains[at].value, per_mille };
        *best_covered = first.into_iter().map(coverage).collect();
    }

    /// The best domain for a deficit, among those that are not left out.
    pub(crate) fn best(
        &mut self,
        deficit: &ResourceVector,
        is_left_out: impl Fn(ValueIx) -> bool,
    ) -> Option<(Rank, ValueIx)> {
        self.prepare(deficit);
        let mut best: Option<(&Rank, Reverse<usize>)> = None;
        for (group, score) in self.groups.iter().zip(&self.scores[deficit].by_group) {
            if best.is_none_or(|(rank, _)| *rank <= score.rank) {
                let first = group.domains.iter().find(|at| !is_left_out(self.domains[**at].value));
                best = best.max(first.map(|first| (&score.rank, Reverse(*first))));
            }
        }
        best.map(|(rank, Reverse(at))| (*rank, self.domains[at].value))
    }

    /// The domains that cover the largest share of a deficit.
    pub(crate) fn best_covered(&mut self, deficit: &ResourceVector) -> BestDomains {
        self.prepare(deficit);
        self.scores[deficit].best_covered.clone()
    }

    /// The classes of a domain whose machines help.
    pub(crate) fn classes(&self, value: ValueIx) -> &[ClassIx] {
        self.of_value.get(&value).map_or(&[], |at| &self.domains[*at].classes)
    }

    /// The free pools of a domain in some tiers, in acquisition order.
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
impl DomainCapacityIndex {
    /// An empty index that has read the log up to a position.
    pub(crate) fn with_position(position: u64) -> Self {
        Self { read: position, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every new gang size adds an entry.
    #[test]
    fn scores_are_evicted_when_they_are_too_many() {
        let mut dimensions = crate::model::resource_vector::Dimensions::default();
        let mut index = DomainCapacityIndex::default();
        for (asked, kept) in (1..=MAX_DEFICITS + 1).chain(1..3).enumerate() {
            let size = [(bigfleet_types::ResourceName::new("cpu"), 1 + i64::try_from(asked).unwrap_or(0))];
            index.best_covered(&dimensions.vector(&bigfleet_types::Resources::from_amounts(size)));
            assert_eq!(index.scores.len(), kept);
        }
    }
}
