//! Keeps the candidate domains of satisfied gangs up to date.
//!
//! A gang that credit covers does not depend on free machines, but its verdict lists the best covered domains
//! as of its step. These come from the domains where it has credit, and from the best domains by free
//! capacity. The latter are the same for a whole group of equal gangs and are stored once, so a change to
//! them touches no single gang.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::UnixNanos;
use hashbrown::hash_map::Entry;
use smallvec::SmallVec;

use super::gang::{self, Choice, Offers};
use super::outcome::{Allocation, Outcome};
use super::priority_queue::{Time, exceeded_ceiling, time};
use crate::base::bits::has;
use crate::base::hash::{KeyedMap, KeyedSet, Map, Set};
use crate::base::index::{AttributionIx, ClassIx, ClusterIx, KeyIx, ProfileIx, SharedListIx, Slot, ValueIx};
use crate::demand::{Precedence, Row};
use crate::model::resource_vector::ResourceVector;
use crate::model::step::{Round, RowHandle, Step};
use crate::model::symbols::Symbols;
use crate::pass::{BestDomains, Coverage, Domain, DomainCapacityIndex, GangShape, Pass};
use crate::state::ClusterState;

/// The properties that make gangs see the same free capacity.
#[derive(Debug, PartialEq, Eq, Hash)]
struct GroupKey {
    profile: ProfileIx,
    precedence: Precedence,
    /// The round in which they were satisfied.
    round: Round,
    key: KeyIx,
    min_unit: ResourceVector,
    aggregate: ResourceVector,
}

impl GroupKey {
    fn when(&self) -> (Precedence, Round) {
        (self.precedence, self.round)
    }
}

/// How much of a satisfied gang's candidate list may be out of date.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Staleness {
    /// All of it: its step changed its result, or the shared list does not hold for its whole group.
    All,
    /// Only the free capacity in some domains where it has credit.
    Own,
}

/// The satisfied gangs with one [`GroupKey`].
#[derive(Debug)]
struct GangGroup {
    handles: Set<RowHandle>,
    shared_list: SharedListIx,
    /// The contents of the shared list: the best domains by free capacity at the start of their round. `None`
    /// for a new group.
    published: Option<BestDomains>,
    /// The best domains changed during the round, so the shared list may not hold for every gang.
    is_split: bool,
}

/// A gang that credit covers.
#[derive(Debug)]
struct SatisfiedGang {
    group_key: Arc<GroupKey>,
    domain: ValueIx,
    /// The domains where it has credit, with their coverage including free capacity.
    own: SmallVec<Coverage, 6>,
    /// Its credit in each of these domains.
    credit: Box<[ResourceVector]>,
}

/// An acquired machine, and the properties of its row that determine when it was acquired. The precedence and the arrival
/// are those of the row's [`Time`], because a cost limit or a ceiling moves a row without changing its key.
type Acquired = (Slot, ClusterIx, AttributionIx, Precedence, UnixNanos, bool);

/// The time of a row that acquired machines, and the position of its outcome.
type Acquirer = (Time, usize);

/// The domains whose free capacity changed at some point of the pass, by profile.
type Domains = Set<(ProfileIx, ValueIx)>;

/// A replay position (the number of acquiring rows applied) and a gang group.
type ReplayPoint = (usize, Arc<GroupKey>);

/// Caches the candidate domains of all satisfied gangs.
///
/// A gang's entry is replaced when its step runs, and recomputed when free capacity changes in a domain where
/// it has credit. A group's shared list is recomputed when a matching pool changes or one of its machines
/// goes to another row.
#[derive(Debug, Default)]
pub(crate) struct SatisfiedGangs {
    by_handle: Map<RowHandle, Box<SatisfiedGang>>,
    groups: KeyedMap<Arc<GroupKey>, GangGroup>,
    /// Unused indices of shared lists.
    vacant: Vec<SharedListIx>,
    /// The gangs that have credit in a domain but are not covered there, so that its free capacity affects
    /// them.
    by_domain: Map<(ProfileIx, ValueIx), Set<RowHandle>>,
    /// The gangs whose whole list has to be recomputed in this pass, with duplicates.
    fresh: Vec<RowHandle>,
    /// The acquisitions of the previous pass that match some satisfied gang.
    acquired: KeyedSet<Acquired>,
    /// The rows of the clusters that were above their ceiling in the previous pass.
    above_ceiling: Vec<RowHandle>,
}

impl SatisfiedGangs {
    /// Records that credit covers a gang in a domain. `offers` is its credit by domain.
    pub(super) fn insert(
        &mut self,
        handle: RowHandle,
        row: &Row,
        round: Round,
        domain: Domain,
        offers: &Offers,
    ) {
        let (min_unit, aggregate) = (row.min_unit.clone(), row.aggregate.clone());
        let group_key = GroupKey {
            profile: row.profile,
            precedence: row.precedence,
            round,
            key: domain.key,
            min_unit,
            aggregate,
        };
        let credit = offers.iter().map(|(_, offer)| &offer.total);
        let covers = |credit: &ResourceVector| credit.covers(&row.aggregate);
        // Fast path: the gang stays in its group and in the same entries of `by_domain`.
        if let Some(known) = self.by_handle.get_mut(&handle)
            && *known.group_key == group_key
            && known.own.iter().map(|coverage| &coverage.value).eq(offers.iter().map(|(value, _)| value))
            && known.credit.iter().map(covers).eq(credit.clone().map(covers))
        {
            if known.domain != domain.value || !known.credit.iter().eq(credit.clone()) {
                known.domain = domain.value;
                known.credit.iter_mut().zip(credit).for_each(|(known, credit)| known.clone_from(credit));
                self.fresh.push(handle);
            }
            return;
        }
        self.remove(handle);
        let group_key = self
            .groups
            .get_key_value(&group_key)
            .map_or_else(|| Arc::new(group_key), |(known, _)| known.clone());
        self.group(group_key.clone()).handles.insert(handle);
        for (value, _) in offers.iter().filter(|(_, offer)| !covers(&offer.total)) {
            self.by_domain.entry((row.profile, *value)).or_default().insert(handle);
        }
        let own = offers.iter().map(|(value, _)| Coverage { value: *value, per_mille: 0 }).collect();
        let gang = SatisfiedGang { group_key, domain: domain.value, own, credit: credit.cloned().collect() };
        self.by_handle.insert(handle, Box::new(gang));
        self.fresh.push(handle);
    }

    /// The group with a key, which is created if needed.
    fn group(&mut self, group_key: Arc<GroupKey>) -> &mut GangGroup {
        let next = SharedListIx::new(self.groups.len());
        self.groups.entry(group_key).or_insert_with(|| GangGroup {
            handles: Set::default(),
            shared_list: self.vacant.pop().unwrap_or(next),
            published: None,
            is_split: false,
        })
    }

    /// Removes a row, if it is a satisfied gang.
    pub(crate) fn remove(&mut self, handle: RowHandle) {
        let Some(gang) = self.by_handle.remove(&handle) else { return };
        for coverage in &gang.own {
            if let Entry::Occupied(mut handles) =
                self.by_domain.entry((gang.group_key.profile, coverage.value))
                && handles.get_mut().remove(&handle)
                && handles.get().is_empty()
            {
                handles.remove();
            }
        }
        if let Some(group) = self.groups.get_mut(&gang.group_key) {
            group.handles.remove(&handle);
            if group.handles.is_empty() {
                self.vacant.push(group.shared_list);
                self.groups.remove(&gang.group_key);
            }
        }
    }

    /// Adds the changed candidate lists to the allocation. Call it after all rows of the pass have acquired
    /// their machines.
    pub(super) fn refresh_candidates(
        &mut self,
        pass: &mut Pass<'_>,
        states: &[ClusterState],
        Allocation { outcomes, choices, published, .. }: &mut Allocation,
    ) {
        let (acquirers, touched) = self.diff_acquisitions(pass, states, outcomes);
        let domains = self.domains_of(pass, &touched);
        self.invalidate_above_ceiling(pass, states);
        let mut replay = Replay { pass, outcomes, done: acquirers.len(), acquirers };
        self.publish(&mut replay, &touched, published);
        choices.reserve(self.fresh.len());
        let mut stale: Vec<_> = self.fresh.drain(..).map(|handle| (handle, Staleness::All)).collect();
        let there = domains.iter().filter_map(|domain| self.by_domain.get(domain)).flatten();
        stale.extend(there.map(|handle| (*handle, Staleness::Own)));
        // `All` sorts first, so it is the entry that survives for a gang listed twice.
        stale.sort_unstable();
        stale.dedup_by_key(|(handle, _)| *handle);

        for ((before, group_key), equals) in self.by_time(&replay, states, &stale) {
            replay.inspect(before, &group_key, |symbols, index| {
                self.refresh_group(symbols, index, &group_key, &equals, &domains, choices);
            });
        }
        // Restore all claims for the phases that follow.
        replay.go_to(replay.acquirers.len());
    }

    /// Marks the gangs of the clusters that are above their ceiling, or were in the previous pass. Such a gang's time may
    /// be outside its group's round, and may change although its step does not run.
    fn invalidate_above_ceiling(&mut self, pass: &Pass<'_>, states: &[ClusterState]) {
        let before = std::mem::take(&mut self.above_ceiling);
        if self.groups.is_empty() {
            return;
        }
        for (cluster, state) in (0..).map(ClusterIx::new).zip(states) {
            if exceeded_ceiling(pass, state, cluster).is_some() {
                self.above_ceiling.extend(state.planned.iter().map(|row| RowHandle { cluster, at: row.at }));
            }
        }
        let rows = before.iter().chain(&self.above_ceiling);
        self.fresh.extend(rows.filter(|handle| self.by_handle.contains_key(*handle)));
    }

    /// Groups stale gangs by replay point, the earliest first.
    fn by_time(
        &self,
        replay: &Replay<'_, '_>,
        states: &[ClusterState],
        stale: &[(RowHandle, Staleness)],
    ) -> Vec<(ReplayPoint, Vec<(RowHandle, Staleness)>)> {
        // Equal keys share one allocation. Their order by address does not affect the result.
        let mut groups = BTreeMap::new();
        for (handle, staleness) in stale {
            let (gang, state) = (&self.by_handle[handle], &states[handle.cluster.at()]);
            let Some(row) = replay.pass.demand.row(state.row_states[handle.at as usize].ix) else { continue };
            let own = time(replay.pass, state, row, Step::of(handle.at, gang.group_key.round));
            let before = replay.count(|acquired| acquired < own);
            let group = groups.entry((before, Arc::as_ptr(&gang.group_key)));
            group
                .or_insert_with(|| ((before, gang.group_key.clone()), Vec::new()))
                .1
                .push((*handle, *staleness));
        }
        groups.into_values().collect()
    }

    /// The domains of the `touched` classes.
    fn domains_of(&self, Pass { fleet, matching, .. }: &Pass<'_>, touched: &Set<ClassIx>) -> Domains {
        let mut domains = Domains::default();
        for (profile, key) in
            self.groups.keys().map(|group_key| (group_key.profile, group_key.key)).collect::<Set<_>>()
        {
            let classes = touched.iter().filter(|class| matching.matches(profile, **class));
            domains.extend(classes.filter_map(|class| Some((profile, fleet.classes.domain(*class, key)?))));
        }
        domains
    }

    /// Updates the shared lists, and marks the gangs that have to be updated one by one. `touched` are the
    /// classes whose free machines changed.
    fn publish(
        &mut self,
        replay: &mut Replay<'_, '_>,
        touched: &Set<ClassIx>,
        published: &mut Vec<(SharedListIx, BestDomains)>,
    ) {
        // Free capacity only shrinks during a pass, so a list that is equal before and after a round held
        // throughout it.
        let is_touched = |group_key: &GroupKey| {
            touched.iter().any(|class| replay.pass.matching.matches(group_key.profile, *class))
        };
        let mut groups: Vec<_> = self
            .groups
            .iter_mut()
            .filter(|(group_key, group)| group.published.is_none() || is_touched(group_key))
            .collect();
        groups.sort_unstable_by_key(|(group_key, _)| group_key.when());
        for equals in groups.chunk_by_mut(|a, b| a.0.when() == b.0.when()) {
            let when = equals[0].0.when();
            let start = replay.count(|(precedence, round, ..)| (precedence, round) < when);
            let end = replay.count(|(precedence, round, ..)| (precedence, round) <= when);
            let mut best = |before, group_key: &GroupKey| {
                replay.inspect(before, group_key, |_, index| index.best_covered(&group_key.aggregate))
            };
            let at_start: Vec<BestDomains> =
                equals.iter().map(|(group_key, _)| best(start, group_key)).collect();
            for ((group_key, group), at_start) in equals.iter_mut().zip(at_start) {
                let is_split = best(end, group_key) != at_start;
                if std::mem::replace(&mut group.is_split, is_split) || is_split {
                    self.fresh.extend(&group.handles);
                }
                if group.published.replace(at_start.clone()).as_ref() != Some(&at_start) {
                    published.push((group.shared_list, at_start));
                }
            }
        }
    }

    /// Compares the acquisitions with those of the previous pass, for the classes that match a satisfied
    /// gang. Returns the acquiring rows, and the classes whose free machines changed or went to another row.
    fn diff_acquisitions(
        &mut self,
        pass: &mut Pass<'_>,
        states: &[ClusterState],
        outcomes: &[Outcome],
    ) -> (Vec<Acquirer>, Set<ClassIx>) {
        let fleet = pass.fleet;
        let mut wanted = vec![0; fleet.classes.len().div_ceil(64)];
        for profile in self.groups.keys().map(|group_key| group_key.profile).collect::<Set<_>>() {
            wanted
                .iter_mut()
                .zip(pass.matching.update(profile, &fleet.classes))
                .for_each(|(all, bits)| *all |= bits);
        }
        let (mut acquirers, mut acquired) = (Vec::new(), KeyedSet::default());
        for (at, (row, outcome)) in pass.rows.iter().zip(outcomes).enumerate() {
            let mut slots = outcome.shared().filter(|slot| has(&wanted, fleet.class(**slot))).peekable();
            if slots.peek().is_some() {
                let step = Step::of(outcome.request.handle.at, Round::Second);
                let when @ (precedence, _, arrival, ..) = time(pass, &states[row.cluster.at()], row, step);
                let is_fold = row.gangs.is_some();
                acquired.extend(
                    slots.map(|slot| (*slot, row.cluster, row.attribution, precedence, arrival, is_fold)),
                );
                acquirers.push((when, at));
            }
        }
        debug_assert!(acquirers.is_sorted(), "rows acquire in the fleet-wide order");
        let reassigned = acquired.symmetric_difference(&self.acquired).map(|(slot, ..)| fleet.class(*slot));
        let moved = fleet.changes.pools.iter().map(|pool| fleet.class_of(*pool));
        let touched = reassigned.chain(moved).filter(|class| has(&wanted, *class)).collect();
        self.acquired = acquired;
        (acquirers, touched)
    }

    /// Recomputes some stale gangs of one group from `index`, and appends those that changed to `choices`.
    fn refresh_group(
        &mut self,
        symbols: &Symbols,
        index: &mut DomainCapacityIndex,
        key: &GroupKey,
        stale: &[(RowHandle, Staleness)],
        changed: &Domains,
        choices: &mut Vec<(RowHandle, Choice)>,
    ) {
        let (best, group) = (index.best_covered(&key.aggregate), &self.groups[key]);
        let shared_list = (group.published.as_ref() == Some(&best)).then_some(group.shared_list);
        for (handle, staleness) in stale {
            let is_new = |value| *staleness == Staleness::All || changed.contains(&(key.profile, value));
            if let Some(gang) = self.by_handle.get_mut(handle)
                && (gang.update_own(index, is_new) || *staleness == Staleness::All)
            {
                choices.push((*handle, gang.choice(symbols, &best, shared_list)));
            }
        }
    }
}

impl SatisfiedGang {
    /// Updates the coverage of its own domains for which `is_new` holds. Returns whether any changed.
    fn update_own(&mut self, index: &DomainCapacityIndex, is_new: impl Fn(ValueIx) -> bool) -> bool {
        let mut differs = false;
        for (coverage, credit) in
            self.own.iter_mut().zip(&self.credit).filter(|(coverage, _)| is_new(coverage.value))
        {
            let mut total = credit.clone();
            if !credit.covers(&self.group_key.aggregate)
                && let Some(free) = index.free(coverage.value)
            {
                total.add(&free.total);
            }
            let per_mille = total.per_mille(&self.group_key.aggregate);
            differs |= std::mem::replace(&mut coverage.per_mille, per_mille) != per_mille;
        }
        differs
    }

    /// Its choice, given the best domains by free capacity. `shared_list` is a list with exactly these, if
    /// there is one.
    fn choice(&self, symbols: &Symbols, best: &[Coverage], shared_list: Option<SharedListIx>) -> Choice {
        let free = if shared_list.is_some() { &[] } else { best };
        let domain = Some(Domain { key: self.group_key.key, value: self.domain });
        Choice {
            domain,
            satisfiable: true,
            candidates: gang::merge_candidates(symbols, free, &self.own),
            shared_list,
        }
    }
}

/// Undoes and redoes the acquisitions of a pass, to see the free capacity as of an earlier step.
struct Replay<'p, 'a> {
    pass: &'p mut Pass<'a>,
    outcomes: &'p [Outcome],
    /// The rows whose acquisitions affect a satisfied gang, the earliest first.
    acquirers: Vec<Acquirer>,
    /// The number of these rows whose acquisitions are currently applied.
    done: usize,
}

impl Replay<'_, '_> {
    /// The number of acquiring rows for whose time `is_before` holds.
    fn count(&self, is_before: impl Fn(Time) -> bool) -> usize {
        self.acquirers.partition_point(|(when, _)| is_before(*when))
    }

    /// Moves to the point where `done` rows have acquired.
    fn go_to(&mut self, done: usize) {
        for (_, at) in &self.acquirers[done.min(self.done)..done.max(self.done)] {
            self.pass.serve(self.outcomes[*at].request.ix);
            for slot in self.outcomes[*at].shared() {
                if done < self.done { self.pass.unclaim(*slot) } else { self.pass.claim(*slot) }
            }
        }
        self.done = done;
    }

    /// Calls `read` with a group's free capacity at that point.
    fn inspect<T>(
        &mut self,
        done: usize,
        group_key: &GroupKey,
        read: impl FnOnce(&Symbols, &mut DomainCapacityIndex) -> T,
    ) -> T {
        self.go_to(done);
        let shape = GangShape {
            profile: group_key.profile,
            min_unit: &group_key.min_unit,
            aggregate: &group_key.aggregate,
        };
        let (index, supply) = self.pass.domain_capacity(shape, group_key.key);
        read(supply.symbols, index)
    }
}
