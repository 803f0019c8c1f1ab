//! The machines that rows of a profile may have besides their own, in keep order. They are listed when the first such row
//! asks. What an earlier turn claims stays claimed, so the list serves all turns that follow.

use std::ops::Range;

use super::credit::{Part, View};
use crate::bits::has;
use crate::intern::{ClusterIx, Map};
use crate::lanes::Lanes;
use crate::matching::ProfileIx;
use crate::roster::Member;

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
