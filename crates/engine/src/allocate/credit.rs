//! Credit: the machines that a row's cluster already has or is getting, and that count towards the row.
//!
//! They are taken in four parts, each in keep order. A fifth part is shared by all clusters (`unowned.rs`).

use std::ops::Range;

use crate::base::bits::has;
use crate::base::hash::Map;
use crate::base::index::{CapacityIx, ClusterIx, ProfileIx};
use crate::demand::Row;
use crate::fleet::{Fleet, Member};
use crate::model::resource_vector::ResourceVector;
use crate::model::step::Step;
use crate::pass::Domain;
use crate::state::{ClusterState, Deficit};

/// The parts of credit, in the order of use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    /// Bound machines attributed to this Need.
    OwnBound,
    /// Bound machines of the cluster whose attribution names no current Need.
    Orphans,
    /// Machines being created for this Need. They follow the orphans, so that no running machine becomes
    /// excess because of one that does not exist yet.
    OwnCreating,
    /// Bound machines attributed to another Need of the cluster. They follow the row's purchases, which would
    /// otherwise be dropped for a sibling's machine and bought again by the sibling.
    Siblings,
}

impl Part {
    pub(super) const ALL: [Self; 4] = [Self::OwnBound, Self::Orphans, Self::OwnCreating, Self::Siblings];
}

/// The machines of a cluster as one step of a row sees them.
#[derive(Clone, Copy)]
pub(super) struct View<'a, 't> {
    pub(super) fleet: &'a Fleet,
    pub(super) state: &'t ClusterState,
    pub(super) row: &'a Row,
    pub(super) step: Step,
    /// The machines with the row's attribution.
    pub(super) own_machines: &'a [Member],
    /// The dense bit set of the classes that match the row.
    pub(super) matches: &'t [u64],
}

impl<'a> View<'a, '_> {
    /// Visits the creditable machines of a part in keep order, until `visit` returns false. A row's own
    /// machines count even if they are smaller than its current minimum unit.
    pub(super) fn each(
        &self,
        part: Part,
        candidates: &mut CreditCandidates<'a>,
        mut visit: impl FnMut(&'a Member) -> bool,
    ) {
        let is_open = self.state.open_to(self.step);
        if let Part::OwnBound | Part::OwnCreating = part {
            let membership = &self.fleet.membership;
            let creating =
                self.own_machines.iter().rev().take_while(|member| membership.info(member).creating).count();
            let (bound, creating) = self.own_machines.split_at(self.own_machines.len() - creating);
            for member in if part == Part::OwnBound { bound } else { creating } {
                candidates.examined += 1;
                let serves =
                    is_open(member) && has(self.matches, member.class) && membership.info(member).creditable;
                if serves && !visit(member) {
                    return;
                }
            }
            return;
        }
        let (members, are_large) = candidates.of(self, part);
        let serves = |member: &Member| {
            is_open(member)
                && member.attribution != self.row.attribution
                && (are_large || self.is_large(member))
        };
        let last = members.iter().position(|member| serves(member) && !visit(member));
        candidates.examined += last.map_or(members.len(), |last| last + 1);
    }

    /// Whether a machine covers the row's minimum unit.
    pub(super) fn is_large(&self, member: &Member) -> bool {
        self.fleet.capacity_of(member).covers(&self.row.min_unit)
    }
}

/// Caches, for the last capacity, the usable capacity and whether it covers the minimum unit. Cleared for each
/// step.
#[derive(Default)]
struct UsableCache(Option<(CapacityIx, ResourceVector, bool)>);

impl UsableCache {
    #[inline]
    fn of(&mut self, view: &View<'_, '_>, member: &Member) -> (&[i64], bool) {
        let ix = view.fleet.membership.info(member).capacity;
        self.0.take_if(|(known, ..)| *known != ix);
        let (_, usable, is_large) = self.0.get_or_insert_with(|| {
            (ix, view.row.usable_capacity(view.fleet.capacity_of(member)).into_owned(), view.is_large(member))
        });
        (usable.amounts(), *is_large)
    }
}

/// The machines that a row has picked in one step. None of them is claimed yet.
#[derive(Default)]
pub(super) struct Credit<'a> {
    pub(super) deficit: Deficit,
    /// In the order picked.
    pub(super) picks: Vec<&'a Member>,
    /// A picked machine covers the minimum unit, or the row has none.
    pub(super) min_unit_met: bool,
    usable_cache: UsableCache,
}

impl<'a> Credit<'a> {
    /// Starts over for a row.
    pub(super) fn reset(&mut self, row: &Row) {
        self.deficit.reset(&row.aggregate);
        self.picks.clear();
        self.usable_cache = UsableCache::default();
        self.min_unit_met = row.min_unit.is_zero();
    }

    /// Picks a machine if it reduces the deficit.
    fn offer(&mut self, view: &View<'a, '_>, member: &'a Member) {
        let (usable, is_large) = self.usable_cache.of(view, member);
        if self.deficit.take(usable) {
            self.min_unit_met |= is_large;
            self.picks.push(member);
        }
    }

    /// Picks the row's own bound machines that are `wanted`, until the row is covered. Returns the number
    /// examined.
    pub(super) fn pick_own(&mut self, view: &View<'a, '_>, wanted: impl Fn(&Member) -> bool) -> usize {
        let mut left = view.own_machines;
        while let [first, ..] = left
            && !self.deficit.is_closed()
        {
            let info = view.fleet.membership.info(first);
            let (usable, is_large) = self.usable_cache.of(view, first);
            let (counts, before) = (info.creditable && !info.creating, self.picks.len());
            let run;
            (run, left) = left.split_at(left.iter().take_while(|member| member.info == first.info).count());
            let run_of_wanted = run.iter().filter(|member| counts && wanted(member));
            self.picks.extend(run_of_wanted.take_while(|_| self.deficit.take(usable)));
            self.min_unit_met |= is_large && self.picks.len() > before;
        }
        view.own_machines.len() - left.len()
    }

    /// Picks from all parts until the row is covered. A gang picks only within its domain.
    pub(super) fn pick(
        &mut self,
        view: &View<'a, '_>,
        candidates: &mut CreditCandidates<'a>,
        domain: Option<Domain>,
    ) {
        for part in Part::ALL {
            if self.deficit.is_closed() {
                return;
            }
            view.each(part, candidates, |member| {
                if domain.is_none_or(|domain| domain.has(&view.fleet.classes, member.class)) {
                    self.offer(view, member);
                }
                !self.deficit.is_closed()
            });
        }
    }
}

/// The ranges of `listed` that hold the candidates of one profile.
struct CandidateList<'a> {
    /// If set, only machines that cover this are listed. Most profiles have one row in a cluster, and few
    /// machines of other rows suit it.
    min_unit: Option<&'a ResourceVector>,
    orphans: Range<usize>,
    siblings: Range<usize>,
}

/// Caches the orphans and siblings that match each profile, in keep order, for the cluster being walked.
///
/// A claim of an earlier step stays for the rest of the walk, so a list serves all later steps. It is cleared
/// when the cluster changes or a row releases its own machines.
#[derive(Default)]
pub(super) struct CreditCandidates<'a> {
    cluster: Option<ClusterIx>,
    by_profile: Map<ProfileIx, CandidateList<'a>>,
    listed: Vec<&'a Member>,
    /// A sort buffer. The flag says whether the machine's attribution names a current row.
    keyed: Vec<(bool, &'a Member)>,
    /// The number of times that a single machine was examined.
    pub(super) examined: usize,
}

impl<'a> CreditCandidates<'a> {
    /// Clears the lists unless they are for this cluster.
    pub(super) fn start_cluster(&mut self, cluster: ClusterIx) {
        if self.cluster.replace(cluster) != Some(cluster) {
            self.clear();
        }
    }

    /// Clears the lists.
    pub(super) fn clear(&mut self) {
        self.by_profile.clear();
        self.listed.clear();
    }

    /// The orphans or siblings for a row, some of which may be claimed by now, and whether all of them cover
    /// its minimum unit.
    pub(super) fn of(&mut self, view: &View<'a, '_>, part: Part) -> (&[&'a Member], bool) {
        let row = view.row;
        let mut list = |min_unit| {
            self.examined += view.fleet.membership.of(row.cluster).len();
            CandidateList::list(view, min_unit, &mut self.keyed, &mut self.listed)
        };
        let entry = self.by_profile.entry(row.profile).or_insert_with(|| list(Some(&row.min_unit)));
        if entry.min_unit.is_some_and(|min_unit| !row.min_unit.covers(min_unit)) {
            *entry = list(None);
        }
        let are_large = entry.min_unit.is_some_and(|min_unit| min_unit.covers(&row.min_unit));
        let left = if part == Part::Orphans { &mut entry.orphans } else { &mut entry.siblings };
        let is_open = view.state.open_to(view.step);
        left.start += self.listed[left.clone()].iter().take_while(|member| !is_open(member)).count();
        (&self.listed[left.clone()], are_large)
    }
}

impl<'a> CandidateList<'a> {
    /// Appends the candidates to `listed`.
    fn list(
        view: &View<'a, '_>,
        min_unit: Option<&'a ResourceVector>,
        keyed: &mut Vec<(bool, &'a Member)>,
        listed: &mut Vec<&'a Member>,
    ) -> Self {
        let (membership, is_open) = (&view.fleet.membership, view.state.open_to(view.step));
        // Few machines match, so that is tested first.
        let matches = view.matches;
        for member in membership
            .of(view.row.cluster)
            .iter()
            .filter(|member| has(matches, member.class) && is_open(member))
        {
            let info = membership.info(member);
            if info.creditable
                && !info.creating
                && info.is_vacant()
                && !(info.node_use.is_none() && view.state.is_replacement(member.attribution))
                && min_unit.is_none_or(|min_unit| view.fleet.capacity_of(member).covers(min_unit))
            {
                let same = keyed.last().filter(|(_, last)| last.attribution == member.attribution);
                let is_named =
                    same.map_or_else(|| view.state.names(member.attribution), |(is_named, _)| *is_named);
                keyed.push((is_named, member));
            }
        }
        keyed.sort_by(|(a_is_named, a), (b_is_named, b)| {
            let key = |member: &Member| (&membership.info(member).keep, view.fleet.rank(member.slot));
            // Members with one attribution are already stored in keep order.
            if a.attribution == b.attribution {
                std::ptr::from_ref(*a).cmp(&std::ptr::from_ref(*b))
            } else {
                a_is_named.cmp(b_is_named).then_with(|| key(a).cmp(&key(b)))
            }
        });
        let orphans = listed.len()..listed.len() + keyed.partition_point(|(is_named, ..)| !is_named);
        listed.extend(keyed.drain(..).map(|(.., member)| member));
        Self { min_unit, siblings: orphans.end..listed.len(), orphans }
    }
}
