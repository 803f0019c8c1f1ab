//! The capacity that a topology domain offers a gang, and how domains are ranked.

use std::cmp::Reverse;

use smallvec::SmallVec;

use super::view::Tier;
use crate::base::index::ValueIx;
use crate::model::decision::SameVerdict;
use crate::model::resource_vector::ResourceVector;

/// The maximum number of candidate domains in a verdict.
pub(super) const MAX_CANDIDATES: usize = SameVerdict::CANDIDATES;

/// The best covered domains, at most `MAX_CANDIDATES`. Names break ties.
pub(crate) type BestDomains = SmallVec<Coverage, MAX_CANDIDATES>;

/// How well one domain covers a gang.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Coverage {
    pub(crate) value: ValueIx,
    /// The covered share of the scarcest resource in thousandths, rounded down. It is 1000 exactly when the
    /// whole gang fits.
    pub(crate) per_mille: u16,
}

/// The capacity that one domain offers a gang, split by where it comes from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Offer {
    pub(crate) count: u64,
    pub(crate) total: ResourceVector,
    pub(crate) credit: ResourceVector,
    pub(crate) own: ResourceVector,
    /// Credit and Idle machines: everything that needs no purchase.
    existing: ResourceVector,
    /// The credit that is not attributed to another current Need, and below its number of machines.
    uncontested: ResourceVector,
    uncontested_count: u64,
}

/// The rank of a domain; greater is better.
///
/// Domains that hold the gang come first, and compare by credit, own machines, existing machines and least
/// over-commitment. The others compare by total, credit and own machines. The number of machines breaks ties.
/// Where credit covers the gang, only uncontested credit counts from the third criterion on, so that neither
/// free machines nor the purchases of sibling Needs can move the gang. For the same reason, only uncontested
/// machines break a tie between domains that have credit but cannot hold it.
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
            let count = if share(&self.credit) == 0 { self.count } else { self.uncontested_count };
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

    /// Adds shared machines of a tier.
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

    /// Adds an offer that consists of shared machines.
    pub(crate) fn join(&mut self, free: &Self) {
        self.count += free.count;
        self.total.add(&free.total);
        self.existing.add(&free.existing);
        self.credit.add(&free.credit);
        self.uncontested.add(&free.uncontested);
        self.uncontested_count += free.uncontested_count;
    }
}

/// Where a machine in an offer comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OfferKind {
    Own,
    /// Credit that is attributed to no current Need.
    Orphan,
    /// Credit that is attributed to another Need.
    Siblings,
    Idle,
    Speculative,
    /// Preempted for this gang in an earlier pass, and still draining.
    OwnDrain,
}
