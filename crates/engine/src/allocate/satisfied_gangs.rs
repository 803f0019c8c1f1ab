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
use super::outcome::{Found, Outcome};
use crate::base::bits::has;
use crate::base::hash::{KeyedMap, KeyedSet, Map, Set};
use crate::base::index::{BulletinIx, ClassIx, ClusterIx, KeyIx, ProfileIx, RowIx, Slot, StampIx, ValueIx};
use crate::base::prefetch::{self, Batch};
use crate::demand::{Precedence, Row, compare_neighbours};
use crate::model::resource_vector::Lanes;
use crate::model::step::{Round, Seat};
use crate::model::symbols::Symbols;
use crate::pass::{Best, Domain, Pass, Terrain, Told, Wish};

/// What gangs have in common that see the same of what is free.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Want {
    profile: ProfileIx,
    precedence: Precedence,
    /// In which they were settled.
    round: Round,
    key: KeyIx,
    min_unit: Lanes,
    aggregate: Lanes,
}

impl Want {
    fn when(&self) -> (Precedence, Round) {
        (self.precedence, self.round)
    }
}

/// What may be new to a served gang.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum News {
    /// Anything: it took a turn that changed it, or the bulletin does not hold for all of its want.
    All,
    /// What is free in some of its own domains.
    Own,
}

/// The served gangs of one want.
#[derive(Debug)]
struct Audience {
    seats: Set<Seat>,
    bulletin: BulletinIx,
    /// What that names: the best domains by what is free when their round begins. `None`: the audience is new.
    posted: Option<Best>,
    /// Others were the best when the round ended, so the bulletin may not hold for all.
    is_split: bool,
}

/// A served gang.
#[derive(Debug)]
struct Listener {
    want: Arc<Want>,
    ix: RowIx,
    arrival: UnixNanos,
    domain: ValueIx,
    /// The domains where it had a claim on something, as they were covered with what is free there.
    own: SmallVec<[Told; 6]>,
    /// What it had a claim on in each.
    had: Box<[Lanes]>,
}

/// A free machine, and all that tells when a row acquired it.
type Acquired = (Slot, ClusterIx, StampIx, UnixNanos, bool);

/// Domains of which something else is free at some time, as the gangs of a profile see them.
type Domains = Set<(ProfileIx, ValueIx)>;

/// After how many acquirers, and with the eyes of which want.
type Moment = (usize, Arc<Want>);

/// All served gangs.
#[derive(Debug, Default)]
pub(crate) struct Listeners {
    by_seat: Map<Seat, Box<Listener>>,
    audiences: KeyedMap<Arc<Want>, Audience>,
    /// Bulletins that no audience has any more.
    vacant: Vec<BulletinIx>,
    /// Who has a claim on something in a domain that does not cover it: what is free there adds to that.
    by_domain: Map<(ProfileIx, ValueIx), Set<Seat>>,
    /// Those of this pass to which anything may be new. Perhaps repeatedly.
    fresh: Vec<Seat>,
    /// What was acquired in the pass before, of what some listener could use.
    acquired: KeyedSet<Acquired>,
}

impl Listeners {
    /// A gang was settled by credit in a domain. `offers`: what it had a claim on.
    pub(super) fn enter(
        &mut self,
        seat: Seat,
        (ix, row): (RowIx, &Row),
        round: Round,
        domain: Domain,
        offers: &Offers,
    ) {
        let (min_unit, aggregate) = (row.min_unit.clone(), row.aggregate.clone());
        let want = Want {
            profile: row.profile,
            precedence: row.precedence,
            round,
            key: domain.key,
            min_unit,
            aggregate,
        };
        let had = offers.iter().map(|(_, offer)| &offer.total);
        let covers = |had: &Lanes| had.covers(&row.aggregate);
        if let Some(known) = self.by_seat.get_mut(&seat)
            && *known.want == want
            && known.own.iter().map(|told| &told.value).eq(offers.iter().map(|(value, _)| value))
            && known.had.iter().map(covers).eq(had.clone().map(covers))
        {
            if known.domain != domain.value || !known.had.iter().eq(had.clone()) {
                known.domain = domain.value;
                known.had.iter_mut().zip(had).for_each(|(known, had)| known.clone_from(had));
                self.fresh.push(seat);
            }
            return;
        }
        self.remove(seat);
        let want =
            self.audiences.get_key_value(&want).map_or_else(|| Arc::new(want), |(known, _)| known.clone());
        self.audience(want.clone()).seats.insert(seat);
        for (value, _) in offers.iter().filter(|(_, offer)| !covers(&offer.total)) {
            self.by_domain.entry((row.profile, *value)).or_default().insert(seat);
        }
        let own = offers.iter().map(|(value, _)| Told { value: *value, per_mille: 0 }).collect();
        let listener = Listener {
            want,
            ix,
            arrival: row.arrival,
            domain: domain.value,
            own,
            had: had.cloned().collect(),
        };
        self.by_seat.insert(seat, Box::new(listener));
        self.fresh.push(seat);
    }

    /// That of a want, which may be a new one.
    fn audience(&mut self, want: Arc<Want>) -> &mut Audience {
        let next = BulletinIx::new(self.audiences.len());
        self.audiences.entry(want).or_insert_with(|| Audience {
            seats: Set::default(),
            bulletin: self.vacant.pop().unwrap_or(next),
            posted: None,
            is_split: false,
        })
    }

    /// The row of a seat is no served gang, if it ever was.
    pub(crate) fn remove(&mut self, seat: Seat) {
        let Some(listener) = self.by_seat.remove(&seat) else { return };
        for told in &listener.own {
            if let Entry::Occupied(mut seats) = self.by_domain.entry((listener.want.profile, told.value))
                && seats.get_mut().remove(&seat)
                && seats.get().is_empty()
            {
                seats.remove();
            }
        }
        if let Some(audience) = self.audiences.get_mut(&listener.want) {
            audience.seats.remove(&seat);
            if audience.seats.is_empty() {
                self.vacant.push(audience.bulletin);
                self.audiences.remove(&listener.want);
            }
        }
    }

    /// Adds to what was found the gangs that may hear something else than before, with what that is. Call it when all rows of the
    /// pass have acquired what they acquire.
    pub(super) fn tell(&mut self, pass: &mut Pass<'_>, Found { outcomes, told, posted, .. }: &mut Found) {
        let (acquirers, touched) = self.review(pass, outcomes);
        let domains = self.domains_of(pass, &touched);
        let mut replay = Replay { pass, outcomes, done: acquirers.len(), acquirers };
        self.post(&mut replay, &touched, posted);
        told.reserve(self.fresh.len());
        let mut asked: Vec<_> = self.fresh.drain(..).map(|seat| (seat, News::All)).collect();
        let there = domains.iter().filter_map(|domain| self.by_domain.get(domain)).flatten();
        asked.extend(there.map(|seat| (*seat, News::Own)));
        asked.sort_unstable();
        asked.dedup_by_key(|(seat, _)| *seat);

        for ((before, want), equals) in self.by_time(&replay, &asked) {
            replay.look(before, &want, |symbols, terrain| {
                let (best, audience) = (terrain.best_covered(&want.aggregate), &self.audiences[&want]);
                let bulletin = (audience.posted.as_ref() == Some(&best)).then_some(audience.bulletin);
                for some in equals.chunks(prefetch::MANY) {
                    self.fetch(some).iter().for_each(|listener| prefetch::fetch_all(&listener.had));
                    for (seat, news) in some {
                        let is_new = |value| *news == News::All || domains.contains(&(want.profile, value));
                        if let Some(listener) = self.by_seat.get_mut(seat)
                            && (listener.look_at_own(terrain, is_new) || *news == News::All)
                        {
                            told.push((*seat, listener.choice(symbols, &best, bulletin)));
                        }
                    }
                }
            });
        }
        replay.go_to(replay.acquirers.len());
    }

    /// Some listeners by what they see, the earliest first.
    fn by_time(&self, replay: &Replay<'_, '_>, asked: &[(Seat, News)]) -> Vec<(Moment, Vec<(Seat, News)>)> {
        // Equal wants are one value in memory. Which of them comes first makes no difference.
        let mut groups = BTreeMap::new();
        for some in asked.chunks(prefetch::MANY) {
            for ((seat, news), listener) in some.iter().zip(self.fetch(some)) {
                let before = replay.count(|row| listener.follows(row, *seat, replay.pass));
                let group = groups.entry((before, Arc::as_ptr(&listener.want)));
                group.or_insert_with(|| ((before, listener.want.clone()), Vec::new())).1.push((*seat, *news));
            }
        }
        groups.into_values().collect()
    }

    /// Prefetches some listeners.
    fn fetch(&self, some: &[(Seat, News)]) -> Batch<&Listener> {
        let listeners: Batch<&Listener> = some.iter().map(|(seat, _)| &*self.by_seat[seat]).collect();
        listeners.iter().for_each(|listener| prefetch::fetch(*listener));
        listeners
    }

    /// Those of some classes.
    fn domains_of(&self, Pass { fleet, matching, .. }: &Pass<'_>, touched: &Set<ClassIx>) -> Domains {
        let mut domains = Domains::default();
        for (profile, key) in self.audiences.keys().map(|want| (want.profile, want.key)).collect::<Set<_>>() {
            let classes = touched.iter().filter(|class| matching.matches(profile, **class));
            domains.extend(classes.filter_map(|class| Some((profile, fleet.classes.domain(*class, key)?))));
        }
        domains
    }

    /// Brings bulletins up to date, and notes the gangs that have to be told one by one. `touched`: the classes of which something else
    /// is free at some time.
    fn post(
        &mut self,
        replay: &mut Replay<'_, '_>,
        touched: &Set<ClassIx>,
        posted: &mut Vec<(BulletinIx, Best)>,
    ) {
        // What is free only shrinks in a pass: best domains that are the same before and after a round were so all along.
        let is_touched =
            |want: &Want| touched.iter().any(|class| replay.pass.matching.matches(want.profile, *class));
        let mut audiences: Vec<_> = self
            .audiences
            .iter_mut()
            .filter(|(want, audience)| audience.posted.is_none() || is_touched(want))
            .collect();
        audiences.sort_unstable_by_key(|(want, _)| want.when());
        for equals in audiences.chunk_by_mut(|a, b| a.0.when() == b.0.when()) {
            let when = equals[0].0.when();
            let start = replay.count(|row| (row.precedence, Round::Second) < when);
            let end = replay.count(|row| (row.precedence, Round::Second) <= when);
            let mut best = |before, want: &Want| {
                replay.look(before, want, |_, terrain| terrain.best_covered(&want.aggregate))
            };
            let at_start: Vec<Best> = equals.iter().map(|(want, _)| best(start, want)).collect();
            for ((want, audience), at_start) in equals.iter_mut().zip(at_start) {
                let is_split = best(end, want) != at_start;
                if std::mem::replace(&mut audience.is_split, is_split) || is_split {
                    self.fresh.extend(&audience.seats);
                }
                if audience.posted.replace(at_start.clone()).as_ref() != Some(&at_start) {
                    posted.push((audience.bulletin, at_start));
                }
            }
        }
    }

    /// Of what some listener could use: the positions of the rows that acquired any, and the classes of which something free came,
    /// went or is in other hands than in the pass before.
    fn review(&mut self, pass: &mut Pass<'_>, outcomes: &[Outcome]) -> (Vec<usize>, Set<ClassIx>) {
        let fleet = pass.fleet;
        let mut wanted = vec![0; fleet.classes.len().div_ceil(64)];
        for profile in self.audiences.keys().map(|want| want.profile).collect::<Set<_>>() {
            wanted
                .iter_mut()
                .zip(pass.matching.look(profile, &fleet.classes))
                .for_each(|(all, bits)| *all |= bits);
        }
        let (mut acquirers, mut acquired) = (Vec::new(), KeyedSet::default());
        for (at, (row, outcome)) in pass.rows.iter().zip(outcomes).enumerate() {
            for slot in outcome.shared().filter(|slot| has(&wanted, fleet.class(**slot))) {
                acquired.insert((*slot, row.cluster, row.stamp, row.arrival, row.gangs.is_some()));
                acquirers.push(at);
            }
        }
        acquirers.dedup();
        let other_hands = acquired.symmetric_difference(&self.acquired).map(|(slot, ..)| fleet.class(*slot));
        let moved = fleet.changes.pools.iter().map(|pool| fleet.class_of(*pool));
        let touched = other_hands.chain(moved).filter(|class| has(&wanted, *class)).collect();
        self.acquired = acquired;
        (acquirers, touched)
    }
}

impl Listener {
    /// Whether its turn comes after a row acquired, which is always in the second round.
    fn follows(&self, acquirer: &Row, seat: Seat, pass: &Pass<'_>) -> bool {
        let rank = |cluster| pass.symbols.rank(cluster);
        let order = acquirer.precedence.cmp(&self.want.precedence).then_with(|| {
            let times = (Round::Second, acquirer.arrival).cmp(&(self.want.round, self.arrival));
            times.then_with(|| rank(acquirer.cluster).cmp(&rank(seat.cluster)))
        });
        let is_behind = |own| compare_neighbours(acquirer, own).is_lt();
        order.is_lt() || order.is_eq() && pass.demand.row(self.ix).is_some_and(is_behind)
    }

    /// Takes in what is free where it has a claim on something and that may be new. Says whether any is covered otherwise.
    fn look_at_own(&mut self, terrain: &Terrain, is_new: impl Fn(ValueIx) -> bool) -> bool {
        let mut differs = false;
        for (told, had) in self.own.iter_mut().zip(&self.had).filter(|(told, _)| is_new(told.value)) {
            let mut total = had.clone();
            if !had.covers(&self.want.aggregate)
                && let Some(free) = terrain.free(told.value)
            {
                total.add(&free.total);
            }
            let per_mille = total.per_mille(&self.want.aggregate);
            differs |= std::mem::replace(&mut told.per_mille, per_mille) != per_mille;
        }
        differs
    }

    /// What it is told when these are the best domains by what is free. `bulletin`: one that names them.
    fn choice(&self, symbols: &Symbols, best: &[Told], bulletin: Option<BulletinIx>) -> Choice {
        let free = if bulletin.is_some() { &[] } else { best };
        let domain = Some(Domain { key: self.want.key, value: self.domain });
        Choice { domain, satisfiable: true, candidates: gang::tell(symbols, free, &self.own), bulletin }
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
    fn look<T>(&mut self, done: usize, want: &Want, see: impl FnOnce(&Symbols, &mut Terrain) -> T) -> T {
        self.go_to(done);
        let wish = Wish { profile: want.profile, min_unit: &want.min_unit, aggregate: &want.aggregate };
        let (terrain, supply) = self.pass.domain_capacity(wish, want.key);
        see(supply.symbols, terrain)
    }
}
