//! Offers.

use std::cmp::Reverse;

use smallvec::SmallVec;

use super::view::Tier;
use crate::base::index::ValueIx;
use crate::model::decision::SameVerdict;
use crate::model::resource_vector::Lanes;

/// How many candidates are told.
pub(crate) const TOLD: usize = SameVerdict::CANDIDATES;

/// The best covered values, at most [`TOLD`]; of equally covered ones those whose texts come first.
pub(crate) type Best = SmallVec<[Told; TOLD]>;

/// A value that was considered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Told {
    pub(crate) value: ValueIx,
    /// The share of the scarcest lane, in thousandths and rounded down: 1000 if, and only if, the whole gang fits.
    pub(crate) per_mille: u16,
}

/// What one value offers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Offer {
    pub(crate) count: u64,
    pub(crate) total: Lanes,
    pub(crate) credit: Lanes,
    pub(crate) own: Lanes,
    /// Credit and Idle machines.
    near: Lanes,
    /// The credit that no other live Need is stamped on, and of how many machines.
    unspoken: Lanes,
    unspoken_count: u64,
}

/// The greater the better. The satisfiable compare by credit, own, near and least over-commitment; the others by
/// total, credit and own; then all by number of machines. What credit covers compares by what is unspoken of it, from
/// near on: neither slack may move the gang, nor what its siblings bind and release because of it.
pub(crate) type Rank = (bool, [i128; 3], Reverse<i128>, u64);

impl Offer {
    pub(crate) fn rank(&self, deficit: &Lanes) -> Rank {
        let share = |lanes: &Lanes| lanes.coverage(deficit, true);
        let served = self.credit.covers(deficit);
        let count = if served { self.unspoken_count } else { self.count };
        if self.total.covers(deficit) {
            let (near, commitment) =
                if served { (&self.unspoken, &self.unspoken) } else { (&self.near, &self.total) };
            let shares = [share(&self.credit), share(&self.own), share(near)];
            (true, shares, Reverse(commitment.coverage(deficit, false)), count)
        } else {
            (false, [share(&self.total), share(&self.credit), share(&self.own)], Reverse(0), count)
        }
    }

    pub(crate) fn add(&mut self, kind: Kind, capacity: &Lanes, machines: u32) {
        let worth = capacity.times(i64::from(machines));
        self.count += u64::from(machines);
        self.total.add(&worth);
        if matches!(kind, Kind::Own | Kind::Nobodys | Kind::Siblings) {
            self.credit.add(&worth);
        }
        if kind == Kind::Own {
            self.own.add(&worth);
        }
        if matches!(kind, Kind::Own | Kind::Nobodys) {
            self.unspoken.add(&worth);
            self.unspoken_count += u64::from(machines);
        }
        if matches!(kind, Kind::Own | Kind::Nobodys | Kind::Siblings | Kind::Idle) {
            self.near.add(&worth);
        }
    }

    /// Adds machines that are for the taking.
    pub(crate) fn add_free(&mut self, capacity: &Lanes, machines: u32, tier: Tier) {
        if machines > 0 {
            let kind = match tier {
                Tier::Unowned => Kind::Nobodys,
                Tier::Idle => Kind::Idle,
                Tier::Speculative => Kind::Speculative,
            };
            self.add(kind, capacity, machines);
        }
    }

    /// Adds what is free.
    pub(crate) fn join(&mut self, free: &Self) {
        self.count += free.count;
        self.total.add(&free.total);
        self.near.add(&free.near);
        self.credit.add(&free.credit);
        self.unspoken.add(&free.unspoken);
        self.unspoken_count += free.unspoken_count;
    }
}

/// What kind of offer a machine is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Own,
    /// Credit that is stamped for no Need of today, or for whom is not known.
    Nobodys,
    /// Credit that is stamped for another Need.
    Siblings,
    Idle,
    Speculative,
    /// Ordered by an earlier pass and on its way.
    OwnDrain,
}
