//! What a row is credited with in one turn: machines that its cluster has or gets anyway, in four parts, each in keep order.
//! The last part of credit is shared by all clusters: `unowned.rs`.

use std::ops::Range;

use crate::base::bits::has;
use crate::base::hash::Map;
use crate::base::index::{CapacityIx, ClusterIx, ProfileIx};
use crate::demand::Row;
use crate::fleet::{Fleet, Member};
use crate::model::resource_vector::Lanes;
use crate::model::step::Turn;
use crate::pass::Domain;
use crate::state::{Book, Gap};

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
}

impl Part {
    pub(super) const ALL: [Self; 4] = [Self::OwnBound, Self::Orphans, Self::OwnCreating, Self::Siblings];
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

    /// Whether a machine is as large as the row's largest pod.
    pub(super) fn is_large(&self, member: &Member) -> bool {
        self.fleet.capacity_of(member).covers(&self.row.min_unit)
    }
}

/// From so many machines on equal terms on, dividing takes less time than subtracting.
const LONG_RUN: usize = 6;

/// What machines of the last few capacities are worth to a row, and whether they are as large as its largest pod.
#[derive(Default)]
struct Worths(Vec<(CapacityIx, Lanes, bool)>);

impl Worths {
    const KEPT: usize = 4;

    #[inline]
    fn of(&mut self, view: &View<'_, '_>, member: &Member) -> (&[i64], bool) {
        let ix = view.fleet.rosters.terms(member).capacity;
        let at = self.0.iter().position(|(known, ..)| *known == ix).unwrap_or_else(|| {
            self.0.truncate(Self::KEPT - 1);
            self.0.push((
                ix,
                view.row.worth(view.fleet.capacity_of(member)).into_owned(),
                view.is_large(member),
            ));
            self.0.len() - 1
        });
        (self.0[at].1.amounts(), self.0[at].2)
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
    worths: Worths,
}

impl<'a> Credit<'a> {
    /// Begins anew for a row.
    pub(super) fn reset(&mut self, row: &Row) {
        self.gap.reset(&row.aggregate);
        self.picks.clear();
        self.worths.0.clear();
        self.floor_met = row.min_unit.is_zero();
    }

    /// Picks a machine if it lessens what is missing.
    fn offer(&mut self, view: &View<'a, '_>, member: &'a Member) {
        let (worth, is_large) = self.worths.of(view, member);
        if self.gap.take(worth) {
            self.floor_met |= is_large;
            self.picks.push(member);
        }
    }

    /// Picks those of the row's own bound machines that are `wanted`, until it is covered. Says at how many it looked.
    pub(super) fn pick_own(&mut self, view: &View<'a, '_>, wanted: impl Fn(&Member) -> bool) -> usize {
        let mut left = view.line;
        while let [first, ..] = left
            && !self.gap.is_closed()
        {
            let terms = view.fleet.rosters.terms(first);
            let (worth, is_large) = self.worths.of(view, first);
            let (counts, before) = (terms.creditable && !terms.creating, self.picks.len());
            let run;
            (run, left) = left.split_at(left.iter().take_while(|member| member.terms == first.terms).count());
            let run_of_wanted = run.iter().filter(|member| counts && wanted(member));
            if run.len() < LONG_RUN {
                self.picks.extend(run_of_wanted.take_while(|_| self.gap.take(worth)));
            } else {
                self.picks.extend(run_of_wanted.take(self.gap.room_for(worth)));
                self.gap.take_many(worth, self.picks.len() - before);
            }
            self.floor_met |= is_large && self.picks.len() > before;
        }
        view.line.len() - left.len()
    }

    /// Picks from all parts, for a gang inside its domain, until the row is covered.
    pub(super) fn pick(&mut self, view: &View<'a, '_>, stock: &mut Stock<'a>, domain: Option<Domain>) {
        for part in Part::ALL {
            if self.gap.is_closed() {
                return;
            }
            view.each(part, stock, |member| {
                if domain.is_none_or(|domain| domain.has(&view.fleet.classes, member.class)) {
                    self.offer(view, member);
                }
                !self.gap.is_closed()
            });
        }
    }
}

/// Where the machines for one profile are listed.
struct Shelf<'a> {
    /// Only those as large as this are. Most profiles have one row in a cluster, and few machines of others suit it.
    floor: Option<&'a Lanes>,
    orphans: Range<usize>,
    siblings: Range<usize>,
}

/// The lists of the cluster that is being walked.
#[derive(Default)]
pub(super) struct Stock<'a> {
    cluster: Option<ClusterIx>,
    shelves: Map<ProfileIx, Shelf<'a>>,
    listed: Vec<&'a Member>,
    /// Room for sorting: whether the stamp names a Need of today.
    keyed: Vec<(bool, &'a Member)>,
    /// How often a single machine was looked at.
    pub(super) looked_at: usize,
}

impl<'a> Stock<'a> {
    /// From now on this cluster is walked.
    pub(super) fn turn_to(&mut self, cluster: ClusterIx) {
        if self.cluster.replace(cluster) != Some(cluster) {
            self.clear();
        }
    }

    /// Forgets the lists of the cluster.
    pub(super) fn clear(&mut self) {
        self.shelves.clear();
        self.listed.clear();
    }

    /// The machines of a part that is not the row's own, some of them perhaps claimed by now, and whether all of them are as
    /// large as its largest pod.
    pub(super) fn of(&mut self, view: &View<'a, '_>, part: Part) -> (&[&'a Member], bool) {
        let row = view.row;
        let mut list = |floor| {
            self.looked_at += view.fleet.rosters.of(row.cluster).len();
            Shelf::list(view, floor, &mut self.keyed, &mut self.listed)
        };
        let shelf = self.shelves.entry(row.profile).or_insert_with(|| list(Some(&row.min_unit)));
        if shelf.floor.is_some_and(|floor| !row.min_unit.covers(floor)) {
            *shelf = list(None);
        }
        let are_large = shelf.floor.is_some_and(|floor| floor.covers(&row.min_unit));
        let left = if part == Part::Orphans { &mut shelf.orphans } else { &mut shelf.siblings };
        let is_open = view.book.open_to(view.turn);
        left.start += self.listed[left.clone()].iter().take_while(|member| !is_open(member)).count();
        (&self.listed[left.clone()], are_large)
    }
}

impl<'a> Shelf<'a> {
    /// Appends the machines to `listed`.
    fn list(
        view: &View<'a, '_>,
        floor: Option<&'a Lanes>,
        keyed: &mut Vec<(bool, &'a Member)>,
        listed: &mut Vec<&'a Member>,
    ) -> Self {
        let (rosters, is_open) = (&view.fleet.rosters, view.book.open_to(view.turn));
        // Few match, so that is asked first.
        let matches = view.matches;
        for member in
            rosters.of(view.row.cluster).iter().filter(|member| has(matches, member.class) && is_open(member))
        {
            let terms = rosters.terms(member);
            if terms.creditable
                && !terms.creating
                && terms.is_vacant()
                && !(terms.node_use.is_none() && view.book.is_replacement(member.stamp))
                && floor.is_none_or(|floor| view.fleet.capacity_of(member).covers(floor))
            {
                let same = keyed.last().filter(|(_, last)| last.stamp == member.stamp);
                let is_named = same.map_or_else(|| view.book.names(member.stamp), |(is_named, _)| *is_named);
                view.fleet.fetch_rank(member.slot);
                keyed.push((is_named, member));
            }
        }
        keyed.sort_by(|(a_is_named, a), (b_is_named, b)| {
            let key = |member: &Member| (&rosters.terms(member).keep, view.fleet.rank(member.slot));
            // A line is in keep order already.
            if a.stamp == b.stamp {
                std::ptr::from_ref(*a).cmp(&std::ptr::from_ref(*b))
            } else {
                a_is_named.cmp(b_is_named).then_with(|| key(a).cmp(&key(b)))
            }
        });
        let orphans = listed.len()..listed.len() + keyed.partition_point(|(is_named, ..)| !is_named);
        listed.extend(keyed.drain(..).map(|(.., member)| member));
        Self { floor, siblings: orphans.end..listed.len(), orphans }
    }
}
