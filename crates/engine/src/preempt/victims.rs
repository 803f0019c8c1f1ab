//! Finds and picks victims: machines of other clusters with a lower priority.

use std::collections::BTreeSet;

use super::importance::effective_importance;
use super::infeasible::InfeasibleGangs;
use super::victim_group::{Kind, Order, VictimGroup};
use super::victim_queue::{Domains, Search, VictimQueue};
use crate::allocate::{Outcome, Spread, trim};
use crate::base::hash::{KeyedMap, Map, Set};
use crate::base::index::{ClassIx, ClusterIx, ProfileIx, Slot, ValueIx};
use crate::demand::Row;
use crate::model::policy::Policy;
use crate::model::resource_vector::{DimensionSet, ResourceVector};
use crate::pack::VictimList;
use crate::pass::{Allowance, Domain, Pass};
use crate::state::{PreemptionSet, Protected};

/// What rows that share a victim queue have in common: profile, minimum unit, missing dimensions, whether they
/// are folds, and the priority with which they preempt.
type QueueKey = (ProfileIx, ResourceVector, DimensionSet, bool, i32);

/// The clusters that have a machine of a class whose priority counts as lower, with duplicates.
fn below<'p>(pass: &'p Pass<'_>, class: ClassIx, priority: i32) -> impl Iterator<Item = ClusterIx> + 'p {
    let has_ceiling = pass.budgets.has_ceiling_below(priority);
    let entries = pass
        .fleet
        .membership
        .preemptible
        .of(class)
        .take_while(move |(own, _)| has_ceiling || *own < priority);
    entries
        .filter_map(move |(own, cluster)| (pass.budgets.capped(cluster, own) < priority).then_some(cluster))
}

/// All possible victims of one pass, the lowest priority first.
#[derive(Debug)]
pub(super) struct Victims {
    groups: Vec<VictimGroup>,
    of_class: Map<ClassIx, Vec<usize>>,
    /// By key and, for gangs, by domain. Built on first use.
    queues: KeyedMap<QueueKey, Map<Option<ValueIx>, VictimQueue>>,
    pub(super) infeasible: InfeasibleGangs,
    /// The machines that would be victims without their protections.
    pub(super) protected: Map<ClassIx, Vec<Protected>>,
    /// The number of groups and machines examined.
    pub(super) examined: usize,
}

impl Victims {
    /// Finds every machine that one of these rows might preempt. It scans only the clusters that have a
    /// matching machine of lower priority.
    pub(super) fn of<'r>(pass: &Pass<'_>, rows: impl Iterator<Item = &'r Row>, reported: &[bool]) -> Self {
        let fleet = pass.fleet;
        let priorities: Set<(ProfileIx, i32)> = rows.map(|row| (row.profile, pass.preemptor(row))).collect();
        let mut highest: Map<ClassIx, i32> = Map::default();
        for (profile, priority) in priorities {
            let has_victims = |class: &&ClassIx| {
                pass.budgets.has_ceiling_below(priority) || below(pass, **class, priority).next().is_some()
            };
            for class in pass.matching.classes(profile).iter().filter(has_victims) {
                highest.entry(*class).and_modify(|other| *other = priority.max(*other)).or_insert(priority);
            }
        }
        let preemptible = highest.iter().flat_map(|(class, priority)| below(pass, *class, *priority));
        let mut groups: Vec<VictimGroup> = Vec::new();
        let mut protected: Map<ClassIx, Vec<Protected>> = Map::default();
        for cluster in preemptible.collect::<BTreeSet<_>>() {
            let (mut by_kind, mut by_info) = (KeyedMap::default(), Map::default());
            for member in fleet.membership.of(cluster) {
                // Few machines of a cluster differ in these properties, so the kind is computed once for each
                // combination.
                let group =
                    by_info.entry((member.class, member.info, member.claim.get())).or_insert_with(|| {
                        let highest = *highest.get(&member.class)?;
                        let kind = Kind::of(pass, member, cluster, reported[cluster.at()])
                            .filter(|kind| kind.priority < highest)?;
                        if !kind.protections.is_empty() {
                            let Kind { protections, priority, .. } = kind;
                            protected.entry(kind.class).or_default().push(Protected {
                                protections,
                                priority,
                                cluster,
                            });
                            return None;
                        }
                        Some(*by_kind.entry(kind).or_insert_with(|| {
                            groups.push(VictimGroup { kind, slots: Vec::new(), next: 0 });
                            groups.len() - 1
                        }))
                    });
                group.iter().for_each(|group| groups[*group].slots.push(member.slot));
            }
        }
        // A group may combine machines of several attributions, so it needs sorting.
        groups.iter_mut().for_each(|group| group.slots.sort_by_key(|slot| fleet.rank(*slot)));
        groups.sort_by_key(|group| group.kind.priority);
        let mut of_class: Map<ClassIx, Vec<usize>> = Map::default();
        for (at, group) in groups.iter().enumerate() {
            of_class.entry(group.kind.class).or_default().push(at);
        }
        for machines in protected.values_mut() {
            machines.sort_unstable_by_key(|one| one.order(pass.symbols));
        }
        Self {
            groups,
            of_class,
            protected,
            queues: KeyedMap::default(),
            infeasible: InfeasibleGangs::default(),
            examined: 0,
        }
    }

    /// Resets all cursors, which is needed after victims were given back.
    pub(super) fn rewind(&mut self) {
        self.groups.iter_mut().for_each(|group| group.next = 0);
        self.queues.clear();
    }

    /// Picks victims for a plain row, even if they do not cover its deficit.
    #[allow(clippy::too_many_arguments, reason = "a search names what it must respect")]
    pub(super) fn pick_plain(
        &mut self,
        pass: &Pass<'_>,
        row: &Row,
        outcome: &Outcome,
        deficit: ResourceVector,
        taken: &PreemptionSet,
        policy: &Policy,
    ) -> Pick {
        let spread = (!pass.matching.spread(row.profile).is_empty()).then(|| {
            let mut spread = Spread::of(pass, row, outcome.claimed());
            let earlier = outcome.victims().iter().filter(|slot| taken.for_floors.contains(*slot));
            outcome
                .drains()
                .iter()
                .chain(earlier)
                .for_each(|slot| spread.add(pass, pass.fleet.class(*slot), true));
            spread
        });
        self.pick(pass, row, None, spread, Pick::new(deficit, pass.allowance(row)), taken, policy)
    }

    /// Picks victims in order until they cover the deficit, then drops the redundant ones.
    #[allow(clippy::too_many_arguments, reason = "a search names what it must respect")]
    pub(super) fn pick(
        &mut self,
        pass: &Pass<'_>,
        row: &Row,
        domain: Option<Domain>,
        mut spread: Option<Spread>,
        mut pick: Pick,
        taken: &PreemptionSet,
        policy: &Policy,
    ) -> Pick {
        let deficit = pick.left.clone();
        if deficit.is_zero() {
            return pick;
        }
        let dimensions = deficit.positive().collect();
        let queue_key =
            (row.profile, row.min_unit.clone(), dimensions, row.gangs.is_some(), pass.preemptor(row));
        let mut queues = match self.queues.remove(&queue_key) {
            Some(queues) => queues,
            None => self.build_queues(pass, row, &deficit, policy),
        };
        if let Some(queue) = queues.get_mut(&domain.map(|domain| domain.value)) {
            let mut search = Search::new(pass, (row, &mut pick.allowance), taken, &mut self.groups);
            while !pick.left.is_zero() {
                let Some((slot, class)) = search.next(queue, spread.as_ref(), &pick.left) else { break };
                pick.left.subtract(&row.usable_capacity(pass.fleet.classes.capacity(class)));
                if let Some(spread) = &mut spread {
                    spread.add(pass, class, true);
                }
                pick.slots.push(slot);
            }
            self.examined += search.examined;
            search.finish(queue);
        }
        self.queues.insert(queue_key, queues);
        // Dropping a victim could break a spread, so rows with one keep all of theirs.
        if pick.left.is_zero() && spread.is_none() {
            for slot in trim::surplus(pass, row, &deficit, &mut pick.slots) {
                pick.allowance.give_back(pass, slot);
            }
        }
        pick
    }

    /// Builds the victim queues of a row, by domain. They include its own cluster, because other rows share
    /// them.
    fn build_queues(
        &mut self,
        pass: &Pass<'_>,
        row: &Row,
        deficit: &ResourceVector,
        policy: &Policy,
    ) -> Map<Option<ValueIx>, VictimQueue> {
        let preemptor = pass.preemptor(row);
        let classes = &pass.fleet.classes;
        let (same, spread) = (pass.matching.same(row.profile), pass.matching.spread(row.profile));
        let mut found: Map<Option<ValueIx>, Vec<(Order, Domains, usize)>> = Map::default();
        for class in pass.matching.classes(row.profile) {
            let Some(groups) = self.of_class.get(class) else { continue };
            if !pass.suits(row, *class) || !row.usable_capacity(classes.capacity(*class)).reduces(deficit) {
                continue;
            }
            let domain = same.and_then(|key| classes.domain(*class, key));
            if same.is_some() && domain.is_none() {
                continue;
            }
            let domains: Domains = spread.iter().map(|rule| classes.domain(*class, rule.key)).collect();
            for at in groups {
                let kind = self.groups[*at].kind;
                if kind.priority < preemptor {
                    found.entry(domain).or_default().push((
                        kind.order(preemptor, policy),
                        domains.clone(),
                        *at,
                    ));
                }
            }
        }
        self.examined += found.values().map(Vec::len).sum::<usize>();
        let queue = |found: Vec<_>| VictimQueue::new(found, &self.groups, |slot| pass.fleet.rank(slot));
        found.into_iter().map(|(domain, found)| (domain, queue(found))).collect()
    }

    /// The victims of some classes for a preemptor in `cluster`, the least harmful first.
    pub(super) fn by_harm(
        &mut self,
        is_wanted: impl Fn(ClassIx) -> bool,
        cluster: ClusterIx,
        priority: i32,
        taken: &PreemptionSet,
        policy: &Policy,
    ) -> Vec<VictimList<'_>> {
        let mut found: Vec<(Order, usize)> = Vec::new();
        for (at, VictimGroup { kind, slots, next }) in self.groups.iter_mut().enumerate() {
            if kind.priority < priority && kind.cluster != cluster && is_wanted(kind.class) {
                *next += slots[*next..].iter().take_while(|slot| taken.has(**slot)).count();
                found.extend((*next < slots.len()).then(|| (kind.order(priority, policy), at)));
            }
        }
        self.examined += found.len();
        found.sort_unstable();
        let ranked = found.chunk_by(|a, b| a.0 == b.0).zip(1..);
        let groups = ranked.flat_map(|(equals, harm)| equals.iter().map(move |(_, at)| (harm, *at)));
        let group = |(harm, at): (usize, usize)| {
            let group = &self.groups[at];
            (group.kind.class, harm, &group.slots[group.next..])
        };
        groups.map(group).collect()
    }

    /// Records picked machines as victims.
    pub(super) fn take(&self, pass: &Pass<'_>, slots: &[Slot], taken: &mut PreemptionSet) {
        let priority = |slot: &Slot| {
            effective_importance(pass, *slot, pass.claimant(*slot))
                .map_or(0, |importance| importance.priority)
        };
        taken.victims.extend(slots.iter().map(|slot| (*slot, priority(slot))));
    }
}

/// Victims in the order picked, and the deficit and the allowance that remain.
pub(super) struct Pick {
    pub(super) slots: Vec<Slot>,
    pub(super) left: ResourceVector,
    pub(super) allowance: Allowance,
}

impl Pick {
    pub(super) fn new(deficit: ResourceVector, allowance: Allowance) -> Self {
        Self { slots: Vec::new(), left: deficit, allowance }
    }
}
