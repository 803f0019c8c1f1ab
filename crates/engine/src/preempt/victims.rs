//! Who may be preempted: machines of other clusters that matter less, in heaps of equals.

use std::collections::BTreeSet;

use super::importance::effective_stake;
use super::infeasible::Hopeless;
use super::victim_group::{Heap, Kind, Order};
use super::victim_queue::{Domains, Hunt, Search};
use crate::allocate::{Outcome, Spread, trim};
use crate::base::hash::{KeyedMap, Map};
use crate::base::index::{ClassIx, ClusterIx, ProfileIx, Slot, ValueIx};
use crate::demand::Row;
use crate::model::policy::Policy;
use crate::model::resource_vector::{LaneSet, Lanes};
use crate::pack::VictimGroup;
use crate::pass::{Domain, Pass};
use crate::state::Taken;

/// What rows that look for the same victims have in common: profile, floor, the lanes in which machines are to help,
/// and whether these count in whole gangs.
type Prey = (ProfileIx, Lanes, LaneSet, bool);

/// All victims of a pass, the lowest priority first.
#[derive(Debug)]
pub(super) struct Victims {
    heaps: Vec<Heap>,
    of_class: Map<ClassIx, Vec<usize>>,
    /// By prey and, for gangs, domain.
    hunts: KeyedMap<Prey, Map<Option<ValueIx>, Hunt>>,
    /// Gangs that found no domain to preempt in: no larger one will, either.
    pub(super) hopeless: Hopeless,
    /// How many heaps and machines rows looked at.
    pub(super) looked: usize,
}

impl Victims {
    /// Finds every machine that one of these rows might preempt. Looks only at clusters that have one of a class that matches,
    /// stamped with a lower priority.
    pub(super) fn of<'r>(pass: &Pass<'_>, rows: impl Iterator<Item = &'r Row>, heard: &[bool]) -> Self {
        let fleet = pass.fleet;
        let priorities: Map<ProfileIx, i32> =
            rows.map(|row| (row.profile, row.need.profile.priority())).collect();
        let mut highest: Map<ClassIx, i32> = Map::default();
        for (profile, priority) in priorities {
            let has_prey = |class: &&ClassIx| fleet.rosters.tenants.below(**class, priority).next().is_some();
            for class in pass.matching.classes(profile).iter().filter(has_prey) {
                highest.entry(*class).and_modify(|other| *other = priority.max(*other)).or_insert(priority);
            }
        }
        let tenants =
            highest.iter().flat_map(|(class, priority)| fleet.rosters.tenants.below(*class, *priority));
        let mut heaps: Vec<Heap> = Vec::new();
        for cluster in tenants.collect::<BTreeSet<_>>() {
            let (mut by_kind, mut by_looks) = (KeyedMap::default(), Map::default());
            for member in fleet.rosters.of(cluster) {
                // Few machines of a cluster differ in what makes their kind.
                let heap =
                    by_looks.entry((member.class, member.terms, member.claim.get())).or_insert_with(|| {
                        let highest = *highest.get(&member.class)?;
                        let kind = Kind::of(pass, member, cluster, heard[cluster.at()])
                            .filter(|kind| kind.priority < highest)?;
                        Some(*by_kind.entry(kind).or_insert_with(|| {
                            heaps.push(Heap { kind, slots: Vec::new(), next: 0 });
                            heaps.len() - 1
                        }))
                    });
                heap.iter().for_each(|heap| heaps[*heap].slots.push(member.slot));
            }
        }
        // Lines that differ only in stamps that do not matter here come together.
        heaps.iter_mut().for_each(|heap| heap.slots.sort_by_key(|slot| fleet.rank(*slot)));
        heaps.sort_by_key(|heap| heap.kind.priority);
        let mut of_class: Map<ClassIx, Vec<usize>> = Map::default();
        for (at, heap) in heaps.iter().enumerate() {
            of_class.entry(heap.kind.class).or_default().push(at);
        }
        Self { heaps, of_class, hunts: KeyedMap::default(), hopeless: Hopeless::default(), looked: 0 }
    }

    /// Starts anew, after machines that were taken no longer are.
    pub(super) fn rewind(&mut self) {
        self.heaps.iter_mut().for_each(|heap| heap.next = 0);
        self.hunts.clear();
    }

    /// Victims of a plain Need: those that the pass can find, be it enough or not.
    #[allow(clippy::too_many_arguments, reason = "a search names what it must respect")]
    pub(super) fn pick_plain(
        &mut self,
        pass: &Pass<'_>,
        row: &Row,
        outcome: &Outcome,
        deficit: Lanes,
        taken: &Taken,
        policy: &Policy,
    ) -> Pick {
        let spread = (!pass.matching.spread(row.profile).is_empty()).then(|| {
            let mut spread = Spread::of(pass, row, outcome.claimed());
            outcome.drains().iter().for_each(|slot| spread.add(pass, pass.fleet.class(*slot), true));
            spread
        });
        self.pick(pass, row, None, spread, deficit, taken, policy)
    }

    /// Victims in the order of their score until they cover the deficit, then without those that the others make
    /// superfluous.
    #[allow(clippy::too_many_arguments, reason = "a search names what it must respect")]
    pub(super) fn pick(
        &mut self,
        pass: &Pass<'_>,
        row: &Row,
        domain: Option<Domain>,
        mut spread: Option<Spread>,
        deficit: Lanes,
        taken: &Taken,
        policy: &Policy,
    ) -> Pick {
        let mut pick = Pick { slots: Vec::new(), left: deficit.clone() };
        if deficit.is_zero() {
            return pick;
        }
        let lanes = deficit.positive().collect();
        let prey = (row.profile, row.min_unit.clone(), lanes, row.gangs.is_some());
        let mut hunts = match self.hunts.remove(&prey) {
            Some(hunts) => hunts,
            None => self.survey(pass, row, &deficit, policy),
        };
        if let Some(hunt) = hunts.get_mut(&domain.map(|domain| domain.value)) {
            let mut search = Search::new(pass, row, taken, &mut self.heaps);
            while !pick.left.is_zero() {
                let Some((slot, class)) = search.next(hunt, spread.as_ref(), &pick.left) else { break };
                pick.left.subtract(&row.worth(pass.fleet.classes.capacity(class)));
                if let Some(spread) = &mut spread {
                    spread.add(pass, class, true);
                }
                pick.slots.push(slot);
            }
            self.looked += search.looked;
            search.finish(hunt);
        }
        self.hunts.insert(prey, hunts);
        if pick.left.is_zero() && spread.is_none() {
            trim::surplus(pass, row, &deficit, &mut pick.slots);
        }
        pick
    }

    /// The heaps that a row may prey on, those of its own cluster included, in order.
    fn survey(
        &mut self,
        pass: &Pass<'_>,
        row: &Row,
        deficit: &Lanes,
        policy: &Policy,
    ) -> Map<Option<ValueIx>, Hunt> {
        let preemptor = row.need.profile.priority();
        let classes = &pass.fleet.classes;
        let (same, spread) = (pass.matching.same(row.profile), pass.matching.spread(row.profile));
        let mut found: Map<Option<ValueIx>, Vec<(Order, Domains, usize)>> = Map::default();
        for class in pass.matching.classes(row.profile) {
            let Some(heaps) = self.of_class.get(class) else { continue };
            if !pass.suits(row, *class) || !row.worth(classes.capacity(*class)).reduces(deficit) {
                continue;
            }
            let domain = same.and_then(|key| classes.domain(*class, key));
            if same.is_some() && domain.is_none() {
                continue;
            }
            let domains: Domains = spread.iter().map(|rule| classes.domain(*class, rule.key)).collect();
            for at in heaps {
                let kind = self.heaps[*at].kind;
                if kind.priority < preemptor {
                    found.entry(domain).or_default().push((
                        kind.order(preemptor, policy),
                        domains.clone(),
                        *at,
                    ));
                }
            }
        }
        self.looked += found.values().map(Vec::len).sum::<usize>();
        let hunt = |found: Vec<_>| Hunt::new(found, &self.heaps, |slot| pass.fleet.rank(slot));
        found.into_iter().map(|(domain, found)| (domain, hunt(found))).collect()
    }

    /// The victims of some classes for a preemptor of a cluster, the least harmful first.
    pub(super) fn by_harm(
        &mut self,
        is_wanted: impl Fn(ClassIx) -> bool,
        cluster: ClusterIx,
        priority: i32,
        taken: &Taken,
        policy: &Policy,
    ) -> Vec<VictimGroup<'_>> {
        let mut found: Vec<(Order, usize)> = Vec::new();
        for (at, Heap { kind, slots, next }) in self.heaps.iter_mut().enumerate() {
            if kind.priority < priority && kind.cluster != cluster && is_wanted(kind.class) {
                *next += slots[*next..].iter().take_while(|slot| taken.has(**slot)).count();
                found.extend((*next < slots.len()).then(|| (kind.order(priority, policy), at)));
            }
        }
        self.looked += found.len();
        found.sort_unstable();
        let ranked = found.chunk_by(|a, b| a.0 == b.0).zip(1..);
        let heaps = ranked.flat_map(|(equals, harm)| equals.iter().map(move |(_, at)| (harm, *at)));
        let group = |(harm, at): (usize, usize)| {
            let heap = &self.heaps[at];
            (heap.kind.class, harm, &heap.slots[heap.next..])
        };
        heaps.map(group).collect()
    }

    /// Makes picked machines victims.
    pub(super) fn take(&self, pass: &Pass<'_>, slots: &[Slot], taken: &mut Taken) {
        let priority = |slot: &Slot| {
            effective_stake(pass, *slot, pass.claimant(*slot)).map_or(0, |stake| stake.priority)
        };
        taken.victims.extend(slots.iter().map(|slot| (*slot, priority(slot))));
    }
}

/// A group of victims in the order picked, and what of the deficit they leave.
pub(super) struct Pick {
    pub(super) slots: Vec<Slot>,
    pub(super) left: Lanes,
}
