//! What gangs that credit covers are told of what is free: the only thing about them that other clusters change.
//!
//! A gang is told the best covered domains as they were in its turn. These are among the best by what is free, which are the same
//! for all gangs that want the same at the same time, and those where it has a claim on something. The former are in a
//! bulletin (`decision/bulletin.rs`), so that news of them needs no look at any gang.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::UnixNanos;
use hashbrown::hash_map::Entry;
use smallvec::SmallVec;

use super::gang::{self, Choice, Offers};
use super::outcome::{Allocation, Outcome};
use crate::base::bits::has;
use crate::base::hash::{KeyedMap, KeyedSet, Map, Set};
use crate::base::index::{
    AttributionIx, ClassIx, ClusterIx, KeyIx, ProfileIx, RowIx, SharedListIx, Slot, ValueIx,
};
use crate::base::prefetch::{self, Batch};
use crate::demand::{Precedence, Row, compare_neighbours};
use crate::model::resource_vector::ResourceVector;
use crate::model::step::{Round, RowHandle};
use crate::model::symbols::Symbols;
use crate::pass::{BestDomains, Coverage, Domain, DomainCapacityIndex, GangShape, Pass};

/// What gangs have in common that see the same of what is free.
#[derive(Debug, PartialEq, Eq, Hash)]
struct GroupKey {
    profile: ProfileIx,
    precedence: Precedence,
    /// In which they were settled.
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

/// What may be new to a served gang.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Staleness {
    /// Anything: it took a turn that changed it, or the bulletin does not hold for all of its want.
    All,
    /// What is free in some of its own domains.
    Own,
}

/// The served gangs of one want.
#[derive(Debug)]
struct GangGroup {
    handles: Set<RowHandle>,
    shared_list: SharedListIx,
    /// What that names: the best domains by what is free when their round begins. `None`: the audience is new.
    published: Option<BestDomains>,
    /// Others were the best when the round ended, so the bulletin may not hold for all.
    is_split: bool,
}

/// A served gang.
#[derive(Debug)]
struct SatisfiedGang {
    group_key: Arc<GroupKey>,
    ix: RowIx,
    arrival: UnixNanos,
    domain: ValueIx,
    /// The domains where it had a claim on something, as they were covered with what is free there.
    own: SmallVec<[Coverage; 6]>,
    /// What it had a claim on in each.
    credit: Box<[ResourceVector]>,
}

/// A free machine, and all that tells when a row acquired it.
type Acquired = (Slot, ClusterIx, AttributionIx, UnixNanos, bool);

/// Domains of which something else is free at some time, as the gangs of a profile see them.
type Domains = Set<(ProfileIx, ValueIx)>;

/// After how many acquirers, and with the eyes of which want.
type ReplayPoint = (usize, Arc<GroupKey>);

/// All served gangs.
#[derive(Debug, Default)]
pub(crate) struct SatisfiedGangs {
    by_handle: Map<RowHandle, Box<SatisfiedGang>>,
    groups: KeyedMap<Arc<GroupKey>, GangGroup>,
    /// Bulletins that no audience has any more.
    vacant: Vec<SharedListIx>,
    /// Who has a claim on something in a domain that does not cover it: what is free there adds to that.
    by_domain: Map<(ProfileIx, ValueIx), Set<RowHandle>>,
    /// Those of this pass to which anything may be new. Perhaps repeatedly.
    fresh: Vec<RowHandle>,
    /// What was acquired in the pass before, of what some listener could use.
    acquired: KeyedSet<Acquired>,
}

impl SatisfiedGangs {
    /// A gang was settled by credit in a domain. `offers`: what it had a claim on.
    pub(super) fn insert(
        &mut self,
        handle: RowHandle,
        (ix, row): (RowIx, &Row),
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
        let gang = SatisfiedGang {
            group_key,
            ix,
            arrival: row.arrival,
            domain: domain.value,
            own,
            credit: credit.cloned().collect(),
        };
        self.by_handle.insert(handle, Box::new(gang));
        self.fresh.push(handle);
    }

    /// That of a want, which may be a new one.
    fn group(&mut self, group_key: Arc<GroupKey>) -> &mut GangGroup {
        let next = SharedListIx::new(self.groups.len());
        self.groups.entry(group_key).or_insert_with(|| GangGroup {
            handles: Set::default(),
            shared_list: self.vacant.pop().unwrap_or(next),
            published: None,
            is_split: false,
        })
    }

    /// The row of a seat is no served gang, if it ever was.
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

    /// Adds to what was found the gangs that may hear something else than before, with what that is. Call it when all rows of the
    /// pass have acquired what they acquire.
    pub(super) fn refresh_candidates(
        &mut self,
        pass: &mut Pass<'_>,
        Allocation { outcomes, choices, published, .. }: &mut Allocation,
    ) {
        let (acquirers, touched) = self.diff_acquisitions(pass, outcomes);
        let domains = self.domains_of(pass, &touched);
        let mut replay = Replay { pass, outcomes, done: acquirers.len(), acquirers };
        self.publish(&mut replay, &touched, published);
        choices.reserve(self.fresh.len());
        let mut stale: Vec<_> = self.fresh.drain(..).map(|handle| (handle, Staleness::All)).collect();
        let there = domains.iter().filter_map(|domain| self.by_domain.get(domain)).flatten();
        stale.extend(there.map(|handle| (*handle, Staleness::Own)));
        stale.sort_unstable();
        stale.dedup_by_key(|(handle, _)| *handle);

        for ((before, group_key), equals) in self.by_time(&replay, &stale) {
            replay.inspect(before, &group_key, |symbols, index| {
                let (best, group) = (index.best_covered(&group_key.aggregate), &self.groups[&group_key]);
                let shared_list = (group.published.as_ref() == Some(&best)).then_some(group.shared_list);
                for some in equals.chunks(prefetch::BATCH) {
                    self.prefetch(some).iter().for_each(|gang| prefetch::slice(&gang.credit));
                    for (handle, staleness) in some {
                        let is_new = |value| {
                            *staleness == Staleness::All || domains.contains(&(group_key.profile, value))
                        };
                        if let Some(gang) = self.by_handle.get_mut(handle)
                            && (gang.update_own(index, is_new) || *staleness == Staleness::All)
                        {
                            choices.push((*handle, gang.choice(symbols, &best, shared_list)));
                        }
                    }
                }
            });
        }
        replay.go_to(replay.acquirers.len());
    }

    /// Some listeners by what they see, the earliest first.
    fn by_time(
        &self,
        replay: &Replay<'_, '_>,
        stale: &[(RowHandle, Staleness)],
    ) -> Vec<(ReplayPoint, Vec<(RowHandle, Staleness)>)> {
        // Equal wants are one value in memory. Which of them comes first makes no difference.
        let mut groups = BTreeMap::new();
        for some in stale.chunks(prefetch::BATCH) {
            for ((handle, staleness), gang) in some.iter().zip(self.prefetch(some)) {
                let before = replay.count(|row| gang.follows(row, *handle, replay.pass));
                let group = groups.entry((before, Arc::as_ptr(&gang.group_key)));
                group
                    .or_insert_with(|| ((before, gang.group_key.clone()), Vec::new()))
                    .1
                    .push((*handle, *staleness));
            }
        }
        groups.into_values().collect()
    }

    /// Prefetches some listeners.
    fn prefetch(&self, some: &[(RowHandle, Staleness)]) -> Batch<&SatisfiedGang> {
        let gangs: Batch<&SatisfiedGang> = some.iter().map(|(handle, _)| &*self.by_handle[handle]).collect();
        gangs.iter().for_each(|gang| prefetch::value(*gang));
        gangs
    }

    /// Those of some classes.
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

    /// Brings bulletins up to date, and notes the gangs that have to be told one by one. `touched`: the classes of which something else
    /// is free at some time.
    fn publish(
        &mut self,
        replay: &mut Replay<'_, '_>,
        touched: &Set<ClassIx>,
        published: &mut Vec<(SharedListIx, BestDomains)>,
    ) {
        // What is free only shrinks in a pass: best domains that are the same before and after a round were so all along.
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
            let start = replay.count(|row| (row.precedence, Round::Second) < when);
            let end = replay.count(|row| (row.precedence, Round::Second) <= when);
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

    /// Of what some listener could use: the positions of the rows that acquired any, and the classes of which something free came,
    /// went or is in other hands than in the pass before.
    fn diff_acquisitions(&mut self, pass: &mut Pass<'_>, outcomes: &[Outcome]) -> (Vec<usize>, Set<ClassIx>) {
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
            for slot in outcome.shared().filter(|slot| has(&wanted, fleet.class(**slot))) {
                acquired.insert((*slot, row.cluster, row.attribution, row.arrival, row.gangs.is_some()));
                acquirers.push(at);
            }
        }
        acquirers.dedup();
        let reassigned = acquired.symmetric_difference(&self.acquired).map(|(slot, ..)| fleet.class(*slot));
        let moved = fleet.changes.pools.iter().map(|pool| fleet.class_of(*pool));
        let touched = reassigned.chain(moved).filter(|class| has(&wanted, *class)).collect();
        self.acquired = acquired;
        (acquirers, touched)
    }
}

impl SatisfiedGang {
    /// Whether its turn comes after a row acquired, which is always in the second round.
    fn follows(&self, acquirer: &Row, handle: RowHandle, pass: &Pass<'_>) -> bool {
        let rank = |cluster| pass.symbols.rank(cluster);
        let order = acquirer.precedence.cmp(&self.group_key.precedence).then_with(|| {
            let times = (Round::Second, acquirer.arrival).cmp(&(self.group_key.round, self.arrival));
            times.then_with(|| rank(acquirer.cluster).cmp(&rank(handle.cluster)))
        });
        let is_behind = |own| compare_neighbours(acquirer, own).is_lt();
        order.is_lt() || order.is_eq() && pass.demand.row(self.ix).is_some_and(is_behind)
    }

    /// Takes in what is free where it has a claim on something and that may be new. Says whether any is covered otherwise.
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

    /// What it is told when these are the best domains by what is free. `shared_list`: one that names them.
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

/// The acquisitions of a pass, to be undone and done again.
struct Replay<'p, 'a> {
    pass: &'p mut Pass<'a>,
    outcomes: &'p [Outcome],
    /// The positions of the rows whose acquisitions matter to some listener.
    acquirers: Vec<usize>,
    /// So many of them have what they acquired.
    done: usize,
}

impl Replay<'_, '_> {
    /// How many acquirers come before some time.
    fn count(&self, is_before: impl Fn(&Row) -> bool) -> usize {
        self.acquirers.partition_point(|at| is_before(self.pass.rows[*at]))
    }

    /// Goes to the time at which so many had acquired.
    fn go_to(&mut self, done: usize) {
        for at in &self.acquirers[done.min(self.done)..done.max(self.done)] {
            self.pass.serve(self.outcomes[*at].ix);
            for slot in self.outcomes[*at].shared() {
                if done < self.done { self.pass.unclaim(*slot) } else { self.pass.claim(*slot) }
            }
        }
        self.done = done;
    }

    /// Shows what was free for a want at that time.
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
