//! Chooses the topology domain of a gang. The choice is made once per pass; credit and acquisition stay
//! within it.

use std::cmp::Reverse;

use smallvec::SmallVec;

use super::credit::{CreditCandidates, Part, View};
use super::limited_gang;
use crate::base::bits::has;
use crate::base::index::{CapacityIx, ClassIx, KeyIx, SharedListIx, ValueIx};
use crate::demand::Row;
use crate::model::decision::merge_best;
use crate::model::symbols::Symbols;
use crate::pass::{BestDomains, Coverage, Domain, GangShape, Offer, OfferKind, Pass};

/// The domain chosen for a gang.
#[derive(Debug, Clone)]
pub(crate) struct Choice {
    /// `None` if no domain has a useful machine.
    pub(crate) domain: Option<Domain>,
    pub(crate) satisfiable: bool,
    pub(crate) candidates: BestDomains,
    /// If set, `candidates` lists only the domains where the gang has credit, and this shared list has the
    /// rest.
    pub(crate) shared_list: Option<SharedListIx>,
}

/// The domains where a gang has credit or pending drains, in ascending order of `ValueIx`.
pub(super) type Offers = SmallVec<(ValueIx, Offer), 6>;

impl Choice {
    /// The choice of a gang that requests nothing and so needs no domain.
    pub(crate) fn nothing_wanted() -> Self {
        Self { domain: None, satisfiable: true, candidates: BestDomains::new(), shared_list: None }
    }
}

/// Counts the machines that help a gang, by domain, kind and capacity.
#[derive(Default)]
struct DomainCounts(SmallVec<(ValueIx, OfferKind, CapacityIx, u32), 64>);

impl DomainCounts {
    fn add(
        &mut self,
        view: &View<'_, '_>,
        key: KeyIx,
        kind: OfferKind,
        (class, capacity): (ClassIx, CapacityIx),
        machines: u32,
    ) {
        let Some(value) = view.fleet.classes.domain(class, key) else { return };
        // Equal machines are mostly adjacent. A missed match only adds an entry, which `offers` sums up.
        match self
            .0
            .iter_mut()
            .rev()
            .take(8)
            .find(|known| (known.0, known.1, known.2) == (value, kind, capacity))
        {
            Some((.., number)) => *number += machines,
            None => self.0.push((value, kind, capacity, machines)),
        }
    }

    fn add_part<'a>(
        &mut self,
        view: &View<'a, '_>,
        candidates: &mut CreditCandidates<'a>,
        key: KeyIx,
        part: Part,
    ) {
        let kind = match part {
            Part::OwnBound | Part::OwnCreating => OfferKind::Own,
            Part::Orphans => OfferKind::Orphan,
            Part::Siblings => OfferKind::Siblings,
        };
        view.each(part, candidates, |member| {
            self.add(view, key, kind, (member.class, view.fleet.membership.info(member).capacity), 1);
            true
        });
    }

    fn offers(&mut self, view: &View<'_, '_>) -> Offers {
        let classes = &view.fleet.classes;
        self.0.retain(|(_, _, capacity, _)| classes.amounts(*capacity).reduces(&view.row.aggregate));
        self.0.sort_unstable_by_key(|(value, ..)| *value);
        let offers = self.0.chunk_by(|a, b| a.0 == b.0).map(|inside| {
            let mut offer = Offer::default();
            inside.iter().for_each(|(_, kind, capacity, machines)| {
                offer.add(*kind, classes.amounts(*capacity), *machines)
            });
            (inside[0].0, offer)
        });
        offers.collect()
    }
}

/// Whether the gang's own bound machines cover it in one domain.
pub(super) fn own_suffice<'a>(
    view: &View<'a, '_>,
    candidates: &mut CreditCandidates<'a>,
    key: KeyIx,
) -> bool {
    let mut counts = DomainCounts::default();
    counts.add_part(view, candidates, key, Part::OwnBound);
    counts.offers(view).iter().any(|(_, offer)| offer.own.covers(&view.row.aggregate))
}

/// The gang's available credit and its own pending drains, by domain.
pub(super) fn claims_on<'a>(
    view: &View<'a, '_>,
    candidates: &mut CreditCandidates<'a>,
    key: KeyIx,
) -> Offers {
    let (View { fleet, row, .. }, mut counts) = (view, DomainCounts::default());
    Part::ALL.into_iter().for_each(|part| counts.add_part(view, candidates, key, part));
    for ix in fleet.pools.draining_for(row.owner()) {
        let class = fleet.class_of(ix);
        if has(view.matches, class) && fleet.classes.capacity(class).covers(&row.min_unit) {
            counts.add(
                view,
                key,
                OfferKind::OwnDrain,
                (class, fleet.classes.get(class).capacity),
                fleet.pools.size(ix),
            );
        }
    }
    counts.offers(view)
}

/// The best domain in which credit covers a gang. It beats every uncovered domain, whatever is free there.
pub(super) fn served_in(symbols: &Symbols, offers: &Offers, row: &Row, key: KeyIx) -> Option<Domain> {
    let served = offers.iter().filter(|(_, offer)| offer.credit.covers(&row.aggregate));
    let rank =
        |(value, offer): &(ValueIx, Offer)| (offer.rank(&row.aggregate), Reverse(symbols.value_text(*value)));
    served.max_by(|a, b| rank(a).cmp(&rank(b))).map(|(value, _)| Domain { key, value: *value })
}

/// Whether the credit of its cluster covers a gang in a domain.
pub(super) fn is_served(offers: &Offers, row: &Row, domain: Domain) -> bool {
    offers.iter().any(|(value, offer)| *value == domain.value && offer.credit.covers(&row.aggregate))
}

/// Whether a gang has more of its own machines in a domain than in any other. If it is covered there,
/// additional credit cannot move it.
pub(super) fn is_own_domain(offers: &Offers, row: &Row, domain: Domain) -> bool {
    let own = |here: bool| {
        let offers =
            offers.iter().filter(|(value, offer)| (*value == domain.value) == here && !offer.own.is_zero());
        offers.map(|(_, offer)| offer.own.coverage(&row.aggregate, true)).max().unwrap_or(0)
    };
    own(true) > own(false)
}

/// Chooses the domain of a gang from its credit and the machines that are free now.
pub(super) fn choose(pass: &mut Pass<'_>, mut offers: Offers, row: &Row, key: KeyIx) -> Choice {
    let (deficit, symbols) = (&row.aggregate, pass.symbols);
    let credit = pass.budgets.has_policy().then(|| offers.clone());
    let (index, _) = pass.domain_capacity(GangShape::of(row), key);
    for (value, offer) in &mut offers {
        index.free(*value).into_iter().for_each(|free| offer.join(free));
    }
    let coverage = |(value, offer): &(ValueIx, Offer)| Coverage {
        value: *value,
        per_mille: offer.total.per_mille(deficit),
    };
    let candidates = merge_candidates(
        symbols,
        &index.best_covered(deficit),
        &offers.iter().map(coverage).collect::<BestDomains>(),
    );

    let is_ours = |value| offers.binary_search_by_key(&value, |(value, _)| *value).is_ok();
    let ours = offers.iter().map(|(value, offer)| (offer.rank(deficit), *value));
    let all = ours.chain(index.best(deficit, is_ours));
    let best = all.max_by_key(|(rank, value)| (*rank, Reverse(symbols.value_text(*value))));

    let satisfiable = best.is_some_and(|((satisfiable, ..), _)| satisfiable);
    let mut domain = best.map(|(_, value)| Domain { key, value });
    if let Some((credit, best)) = credit.zip(domain).filter(|_| satisfiable) {
        let missing = |value| {
            let mut missing = deficit.clone();
            credit
                .iter()
                .filter(|(at, _)| *at == value)
                .for_each(|(_, offer)| missing.subtract(&offer.total));
            missing
        };
        domain = limited_gang::other_domain(pass, row, best, missing).or(domain);
    }
    Choice { domain, satisfiable, candidates, shared_list: None }
}

/// Merges the best domains by `free` capacity with those where the gang has credit. Credit only adds to free
/// capacity, so no other domain can be among the best.
pub(super) fn merge_candidates(symbols: &Symbols, free: &[Coverage], ours: &[Coverage]) -> BestDomains {
    let name = |coverage: &Coverage| symbols.value_text(coverage.value);
    let precedes = |a: &Coverage, b: &Coverage| {
        b.per_mille.cmp(&a.per_mille).then_with(|| name(a).cmp(&name(b))).is_lt()
    };
    merge_best(free, ours, |a, b| a.value == b.value, precedes)
}
