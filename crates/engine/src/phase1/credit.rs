//! What a row is credited with in one turn: machines that its cluster has or gets anyway, in five parts, each in keep order.

use smallvec::SmallVec;

use super::leeway::Gap;
use super::stock::Stock;
use crate::bits::has;
use crate::class::CapacityIx;
use crate::demand::Row;
use crate::fleet::Fleet;
use crate::lanes::Lanes;
use crate::ledger::Book;
use crate::pass::Domain;
use crate::roster::Member;
use crate::turn::Turn;

/// A part of credit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    /// Bound machines stamped for this Need.
    OwnBound,
    /// Bound machines of the cluster whose stamp names no Need of today.
    Orphans,
    /// Machines being created for this Need. After the orphans, so that none of those looks like excess because of
    /// a machine that is not here yet.
    OwnCreating,
    /// Bound machines stamped for another Need of the cluster. After the purchases, which would otherwise be
    /// dropped for a neighbour's machine and bought again by the neighbour.
    Siblings,
    /// Machines being created for nobody known.
    CreatingForAnyone,
}

impl Part {
    pub(super) const ALL: [Self; 5] =
        [Self::OwnBound, Self::Orphans, Self::OwnCreating, Self::Siblings, Self::CreatingForAnyone];
}

/// The machines of a cluster as a row sees them in one turn.
#[derive(Clone, Copy)]
pub(super) struct View<'a, 't> {
    pub(super) fleet: &'a Fleet,
    pub(super) book: &'t Book,
    pub(super) row: &'a Row,
    pub(super) turn: Turn,
    /// The machines with the row's stamp.
    pub(super) line: &'a [Member],
    /// The classes that match the row, 64 in a word.
    pub(super) matches: &'t [u64],
}

impl<'a> View<'a, '_> {
    /// Shows the machines of a part that the row may be credited with, in keep order, as long as `goes_on` says so. A machine
    /// of its own serves a Need even when it is smaller than the largest pod of today.
    pub(super) fn each(
        &self,
        part: Part,
        stock: &mut Stock<'a>,
        mut goes_on: impl FnMut(&'a Member) -> bool,
    ) {
        let is_open = self.book.open_to(self.turn);
        if let Part::OwnBound | Part::OwnCreating = part {
            let rosters = &self.fleet.rosters;
            let creating = self.line.iter().rev().take_while(|member| rosters.terms(member).creating).count();
            let (bound, creating) = self.line.split_at(self.line.len() - creating);
            for member in if part == Part::OwnBound { bound } else { creating } {
                stock.looked_at += 1;
                let serves =
                    is_open(member) && has(self.matches, member.class) && rosters.terms(member).creditable;
                if serves && !goes_on(member) {
                    return;
                }
            }
            return;
        }
        let (members, are_large) = stock.of(self, part);
        let serves = |member: &Member| {
            is_open(member) && member.stamp != self.row.stamp && (are_large || self.is_large(member))
        };
        let last = members.iter().position(|member| serves(member) && !goes_on(member));
        stock.looked_at += last.map_or(members.len(), |last| last + 1);
    }

    pub(super) fn capacity(&self, member: &Member) -> &'a Lanes {
        self.fleet.classes.amounts(self.fleet.rosters.terms(member).capacity)
    }

    /// Whether a machine is as large as the row's largest pod.
    pub(super) fn is_large(&self, member: &Member) -> bool {
        self.capacity(member).covers(&self.row.min_unit)
    }
}

/// What a row has picked so far. Nothing of it is claimed yet.
#[derive(Default)]
pub(super) struct Credit<'a> {
    pub(super) gap: Gap,
    /// In the order picked.
    pub(super) picks: Vec<&'a Member>,
    /// One of these is as large as the largest pod, or any is.
    pub(super) floor_met: bool,
    /// What machines of the last few capacities are worth to the row, and whether they are large.
    worths: SmallVec<[(CapacityIx, Lanes, bool); 4]>,
}

impl<'a> Credit<'a> {
    /// Begins anew for a row.
    pub(super) fn reset(&mut self, row: &Row) {
        self.gap.reset(&row.aggregate);
        self.picks.clear();
        self.worths.clear();
        self.floor_met = row.min_unit.is_zero();
    }

    /// Picks a machine if it lessens what is missing.
    #[inline]
    pub(super) fn offer(&mut self, view: &View<'a, '_>, member: &'a Member) {
        let capacity = view.fleet.rosters.terms(member).capacity;
        let known = self.worths.iter().position(|(known, ..)| *known == capacity);
        let at = known.unwrap_or_else(|| self.appraise(view, capacity));
        let (_, worth, is_large) = &self.worths[at];
        if self.gap.take(worth.amounts()) {
            self.floor_met |= is_large;
            self.picks.push(member);
        }
    }

    fn appraise(&mut self, view: &View<'a, '_>, ix: CapacityIx) -> usize {
        let capacity = view.fleet.classes.amounts(ix);
        self.worths.truncate(self.worths.inline_size() - 1);
        self.worths.push((ix, view.row.worth(capacity).into_owned(), capacity.covers(&view.row.min_unit)));
        self.worths.len() - 1
    }

    /// Picks from parts, for a gang inside its domain, until the row is covered.
    pub(super) fn pick(
        &mut self,
        view: &View<'a, '_>,
        stock: &mut Stock<'a>,
        parts: &[Part],
        domain: Option<Domain>,
    ) {
        for part in parts {
            if self.gap.is_closed() {
                return;
            }
            view.each(*part, stock, |member| {
                if domain.is_none_or(|domain| domain.has(&view.fleet.classes, member.class)) {
                    self.offer(view, member);
                }
                !self.gap.is_closed()
            });
        }
    }
}
