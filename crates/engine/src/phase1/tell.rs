//! What gangs that credit covers are told of what is free: the only thing about them that other clusters change.
//!
//! A gang is told the best covered domains as they were in its turn. These are among the best by what is free, which are the same
//! for all gangs that want the same at the same time, and those where it has a claim on something.

use std::sync::Arc;

use bigfleet_types::{Precedence, UnixNanos};
use smallvec::SmallVec;

use super::Outcome;
use super::gang::{self, Best, Choice, Offers, Told};
use super::terrain::{self, Terrain, Wish};
use crate::bits::has;
use crate::class::ClassIx;
use crate::demand::{Row, RowIx, compare_neighbours};
use crate::intern::{ClusterIx, KeyIx, Map, Set, StampIx, ValueIx};
use crate::lanes::Lanes;
use crate::matching::ProfileIx;
use crate::pass::{Domain, Pass};
use crate::pools::Slot;
use crate::turn::{Round, Seat};

/// What gangs have in common that see the same of what is free.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Want {
    profile: ProfileIx,
    precedence: Precedence,
    key: KeyIx,
    min_unit: Lanes,
    aggregate: Lanes,
}

/// A served gang.
#[derive(Debug)]
struct Listener {
    ix: RowIx,
    arrival: UnixNanos,
    /// In which it was settled.
    round: Round,
    domain: ValueIx,
    /// The domains where it had a claim on something, as they were covered with what is free there.
    own: SmallVec<[Told; 6]>,
    /// What it had a claim on in each.
    had: Box<[Lanes]>,
    /// The best domains by what is free, as it heard of them last; `None`: it was told nothing yet.
    heard: Option<Best>,
}

/// A free machine, and all that tells when a row acquired it.
type Acquired = (Slot, ClusterIx, StampIx, UnixNanos, bool);

/// All served gangs.
#[derive(Debug, Default)]
pub(crate) struct Listeners {
    audiences: Map<Arc<Want>, Map<Seat, Listener>>,
    wants: Map<Seat, Arc<Want>>,
    /// Those of this pass that are not as they were. They are in no audience yet.
    fresh: Vec<(Arc<Want>, Seat, Listener)>,
    /// What was acquired in the pass before, of what some listener could use.
    acquired: Set<Acquired>,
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
        let want =
            Want { profile: row.profile, precedence: row.precedence, key: domain.key, min_unit, aggregate };
        let want = match self.audiences.get_key_value(&want) {
            Some((_, audience))
                if audience.get(&seat).is_some_and(|known| known.is(round, domain, offers)) =>
            {
                return;
            }
            Some((known, _)) => known.clone(),
            None => self.audiences.entry(Arc::new(want)).insert(Map::default()).key().clone(),
        };
        self.remove(seat);
        let own = offers.iter().map(|(value, _)| Told { value: *value, per_mille: 0 }).collect();
        let had = offers.iter().map(|(_, offer)| offer.total.clone()).collect();
        let listener =
            Listener { ix, arrival: row.arrival, round, domain: domain.value, own, had, heard: None };
        self.fresh.push((want, seat, listener));
    }

    /// The row of a seat is no served gang, if it ever was.
    pub(crate) fn remove(&mut self, seat: Seat) {
        if let Some(want) = self.wants.remove(&seat)
            && let Some(audience) = self.audiences.get_mut(&want)
        {
            audience.remove(&seat);
            if audience.is_empty() {
                self.audiences.remove(&want);
            }
        }
    }

    /// Adds to `told` the gangs that may hear something else than before, with what that is. Call it when all rows of the pass, whose
    /// outcomes these are, have acquired what they acquire.
    pub(super) fn tell(&mut self, pass: &mut Pass<'_>, outcomes: &[Outcome], told: &mut Vec<(Seat, Choice)>) {
        let (acquirers, touched) = self.review(pass, outcomes);
        let classes = &pass.fleet.classes;
        let keys: Set<KeyIx> = self.audiences.keys().map(|want| want.key).collect();
        let domains =
            keys.iter().flat_map(|key| touched.iter().filter_map(|class| classes.domain(*class, *key)));
        let domains: Set<ValueIx> = domains.collect();

        self.fresh.sort_by_cached_key(|(want, ..)| (want.profile, want.aggregate.clone()));
        let is_concerned =
            |want: &Want| touched.iter().any(|class| pass.matching.matches(want.profile, *class));
        let known = self.audiences.iter_mut().filter(|(want, _)| is_concerned(want));
        let known = known.flat_map(|(want, all)| all.iter_mut().map(move |(seat, one)| (want, *seat, one)));
        let fresh = self.fresh.iter_mut().map(|(want, seat, listener)| (&*want, *seat, listener));
        // By how many of the acquirers come before them.
        let mut behind: Vec<Vec<_>> = (0..=acquirers.len()).map(|_| Vec::new()).collect();
        for (want, seat, listener) in known.chain(fresh) {
            let before = acquirers.partition_point(|at| listener.follows(pass.rows[*at], want, seat, pass));
            behind[before].push((want, seat, listener));
        }

        // The acquisitions happen once more, from the first that somebody comes before.
        let first = behind.iter().position(|some| !some.is_empty()).unwrap_or(acquirers.len());
        acquirers[first..].iter().flat_map(|at| &outcomes[*at].acquired).for_each(|slot| pass.unclaim(*slot));
        for (before, listeners) in behind.iter_mut().enumerate().skip(first) {
            for equals in listeners.chunk_by_mut(|a, b| a.0 == b.0) {
                let want = equals[0].0;
                let wish =
                    Wish { profile: want.profile, min_unit: &want.min_unit, aggregate: &want.aggregate };
                let (sight, mut terrain) = terrain::borrow(pass, wish, want.key);
                let best = terrain.best_covered(&want.aggregate);
                for (_, seat, listener) in equals {
                    if listener.hears_news(&best, &domains, &terrain, &want.aggregate) {
                        let domain = Some(Domain { key: want.key, value: listener.domain });
                        let candidates = gang::tell(pass.symbols, &best, &listener.own);
                        told.push((*seat, Choice { domain, satisfiable: true, candidates }));
                    }
                }
                terrain::give_back(pass, sight, terrain);
            }
            if let Some(outcome) = acquirers.get(before).map(|at| &outcomes[*at]) {
                pass.serve(outcome.ix);
                outcome.acquired.iter().for_each(|slot| pass.claim(*slot));
            }
        }
        for (want, seat, listener) in std::mem::take(&mut self.fresh) {
            self.wants.insert(seat, want.clone());
            self.audiences.entry(want).or_default().insert(seat, listener);
        }
    }

    /// Of what some listener could use: the positions of the rows that acquired any, and the classes of which something free came,
    /// went or is in other hands than in the pass before.
    fn review(&mut self, pass: &mut Pass<'_>, outcomes: &[Outcome]) -> (Vec<usize>, Set<ClassIx>) {
        let fleet = pass.fleet;
        let wants = self.audiences.keys().chain(self.fresh.iter().map(|(want, ..)| want));
        let mut wanted = vec![0; fleet.classes.len().div_ceil(64)];
        for profile in wants.map(|want| want.profile).collect::<Set<_>>() {
            wanted
                .iter_mut()
                .zip(pass.matching.look(profile, &fleet.classes))
                .for_each(|(all, bits)| *all |= bits);
        }
        let (mut acquirers, mut acquired) = (Vec::new(), Set::default());
        for (at, (row, outcome)) in pass.rows.iter().zip(outcomes).enumerate() {
            for slot in outcome.acquired.iter().filter(|slot| has(&wanted, fleet.class(**slot))) {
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
    /// Whether it is what such a turn makes of its gang.
    fn is(&self, round: Round, domain: Domain, offers: &Offers) -> bool {
        let had = self.own.iter().map(|told| &told.value).zip(&self.had);
        (self.round, self.domain) == (round, domain.value)
            && had.eq(offers.iter().map(|(value, offer)| (value, &offer.total)))
    }

    /// Whether its turn comes after a row acquired, which is always in the second round.
    fn follows(&self, acquirer: &Row, want: &Want, seat: Seat, pass: &Pass<'_>) -> bool {
        let rank = |cluster| pass.symbols.rank(cluster);
        let order = acquirer.precedence.cmp(&want.precedence).then_with(|| {
            let times = (Round::Second, acquirer.arrival).cmp(&(self.round, self.arrival));
            times.then_with(|| rank(acquirer.cluster).cmp(&rank(seat.cluster)))
        });
        let is_behind = |own| compare_neighbours(acquirer, own).is_lt();
        order.is_lt() || order.is_eq() && pass.demand.row(self.ix).is_some_and(is_behind)
    }

    /// Takes in the best domains, and what is free in those of its own that were `touched`. Says whether any of it is new.
    fn hears_news(
        &mut self,
        best: &Best,
        touched: &Set<ValueIx>,
        terrain: &Terrain,
        aggregate: &Lanes,
    ) -> bool {
        let mut is_new = self.heard.as_ref() != Some(best);
        for (told, had) in self.own.iter_mut().zip(&self.had) {
            if self.heard.is_none() || touched.contains(&told.value) {
                let mut total = had.clone();
                terrain.free(told.value).into_iter().for_each(|free| total.add(&free.total));
                let per_mille = total.per_mille(aggregate);
                is_new |= std::mem::replace(&mut told.per_mille, per_mille) != per_mille;
            }
        }
        if is_new {
            self.heard = Some(best.clone());
        }
        is_new
    }
}
