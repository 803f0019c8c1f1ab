//! Offers.

use std::cmp::Reverse;

use smallvec::SmallVec;

use super::view::Tier;
use crate::base::index::ValueIx;
use crate::model::decision::SameVerdict;
use crate::model::resource_vector::ResourceVector;

/// How many candidates are told.
pub(crate) const MAX_CANDIDATES: usize = SameVerdict::CANDIDATES;

/// The best covered values, at most [`MAX_CANDIDATES`]; of equally covered ones those whose texts come first.
pub(crate) type BestDomains = SmallVec<[Coverage; MAX_CANDIDATES]>;

/// A value that was considered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Coverage {
    pub(crate) value: ValueIx,
    /// The share of the scarcest lane, in thousandths and rounded down: 1000 if, and only if, the whole gang fits.
    pub(crate) per_mille: u16,
}

/// What one value offers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Offer {
    pub(crate) count: u64,
    pub(crate) total: ResourceVector,
    pub(crate) credit: ResourceVector,
    pub(crate) own: ResourceVector,
    /// Credit and Idle machines.
    existing: ResourceVector,
    /// The credit that no other live Need is stamped on, and of how many machines.
    uncontested: ResourceVector,
    uncontested_count: u64,
}

/// The greater the better. The satisfiable compare by credit, own, near and least over-commitment; the others by
/// total, credit and own; then all by number of machines. What credit covers compares by what is unspoken of it, from
/// near on: neither slack may move the gang, nor what its siblings bind and release because of it.
pub(crate) type Rank = (bool, [i128; 3], Reverse<i128>, u64);

impl Offer {
    pub(crate) fn rank(&self, deficit: &ResourceVector) -> Rank {
        let share = |vector: &ResourceVector| vector.coverage(deficit, true);
        let served = self.credit.covers(deficit);
        let count = if served { self.uncontested_count } else { self.count };
        if self.total.covers(deficit) {
            let (existing, commitment) =
                if served { (&self.uncontested, &self.uncontested) } else { (&self.existing, &self.total) };
            let shares = [share(&self.credit), share(&self.own), share(existing)];
            (true, shares, Reverse(commitment.coverage(deficit, false)), count)
        } else {
            (false, [share(&self.total), share(&self.credit), share(&self.own)], Reverse(0), count)
        }
    }

    pub(crate) fn add(&mut self, kind: OfferKind, capacity: &ResourceVector, machines: u32) {
        let usable = capacity.times(i64::from(machines));
        self.count += u64::from(machines);
        self.total.add(&usable);
        if matches!(kind, OfferKind::Own | OfferKind::Orphan | OfferKind::Siblings) {
            self.credit.add(&usable);
        }
        if kind == OfferKind::Own {
            self.own.add(&usable);
        }
        if matches!(kind, OfferKind::Own | OfferKind::Orphan) {
            self.uncontested.add(&usable);
            self.uncontested_count += u64::from(machines);
        }
        if matches!(kind, OfferKind::Own | OfferKind::Orphan | OfferKind::Siblings | OfferKind::Idle) {
            self.existing.add(&usable);
        }
    }

    /// Adds machines that are for the taking.
    pub(crate) fn add_free(&mut self, capacity: &ResourceVector, machines: u32, tier: Tier) {
        if machines > 0 {
            let kind = match tier {
                Tier::Unowned => OfferKind::Orphan,
                Tier::Idle => OfferKind::Idle,
                Tier::Speculative => OfferKind::Speculative,
            };
            self.add(kind, capacity, machines);
        }
    }

    /// Adds what is free.
    pub(crate) fn join(&mut self, free: &Self) {
        self.count += free.count;
        self.total.add(&free.total);
        self.existing.add(&free.existing);
        self.credit.add(&free.credit);
        self.uncontested.add(&free.uncontested);
        self.uncontested_count += free.uncontested_count;
    }
}

/// What kind of offer a machine is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OfferKind {
    Own,
    /// Credit that is stamped for no Need of today, or for whom is not known.
    Orphan,
    /// Credit that is stamped for another Need.
    Siblings,
    Idle,
    Speculative,
    /// Ordered by an earlier pass and on its way.
    OwnDrain,
}
