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
    /// Room for sorting: whether the stamp names a Need of today, and the rank.
    keyed: Vec<(bool, u32, &'a Member)>,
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
        keyed: &mut Vec<(bool, u32, &'a Member)>,
        listed: &mut Vec<&'a Member>,
    ) -> Self {
        let (rosters, is_open) = (&view.fleet.rosters, view.book.open_to(view.turn));
        for member in rosters.of(view.row.cluster) {
            if is_open(member) && has(view.matches, member.class) {
                let terms = rosters.terms(member);
                if terms.creditable
                    && !terms.creating
                    && floor.is_none_or(|floor| view.fleet.capacity_of(member).covers(floor))
                {
                    let same = keyed.last().filter(|(.., last)| last.stamp == member.stamp);
                    let is_named =
                        same.map_or_else(|| view.book.names(member.stamp), |(is_named, ..)| *is_named);
                    keyed.push((is_named, view.fleet.rank(member.slot), member));
                }
            }
        }
        keyed.sort_by_key(|(is_named, rank, member)| (*is_named, &rosters.terms(member).keep, *rank));
        let orphans = listed.len()..listed.len() + keyed.partition_point(|(is_named, ..)| !is_named);
        listed.extend(keyed.drain(..).map(|(.., member)| member));
        Self { floor, siblings: orphans.end..listed.len(), orphans }
    }
}
