//! What a row is credited with in one turn: machines that its cluster has or gets anyway, in four parts, each in keep order.
//! The last part of credit is shared by all clusters: `unowned.rs`.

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
    pub(super) state: &'t ClusterState,
    pub(super) row: &'a Row,
    pub(super) step: Step,
    /// The machines with the row's stamp.
    pub(super) own_machines: &'a [Member],
    /// The classes that match the row, 64 in a word.
    pub(super) matches: &'t [u64],
}

impl<'a> View<'a, '_> {
    /// Shows the machines of a part that the row may be credited with, in keep order, as long as `visit` says so. A machine
    /// of its own serves a Need even when it is smaller than the largest pod of today.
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

    /// Whether a machine is as large as the row's largest pod.
    pub(super) fn is_large(&self, member: &Member) -> bool {
        self.fleet.capacity_of(member).covers(&self.row.min_unit)
    }
}

/// From so many machines on equal terms on, dividing takes less time than subtracting.
const LONG_RUN: usize = 6;

/// What machines of the last few capacities are worth to a row, and whether they are as large as its largest pod.
#[derive(Default)]
struct UsableCache(Vec<(CapacityIx, ResourceVector, bool)>);

impl UsableCache {
    const KEPT: usize = 4;

    #[inline]
    fn of(&mut self, view: &View<'_, '_>, member: &Member) -> (&[i64], bool) {
        let ix = view.fleet.membership.info(member).capacity;
        let at = self.0.iter().position(|(known, ..)| *known == ix).unwrap_or_else(|| {
            self.0.truncate(Self::KEPT - 1);
            self.0.push((
                ix,
                view.row.usable_capacity(view.fleet.capacity_of(member)).into_owned(),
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
    pub(super) deficit: Deficit,
    /// In the order picked.
    pub(super) picks: Vec<&'a Member>,
    /// One of these is as large as the largest pod, or any is.
    pub(super) min_unit_met: bool,
    usable_cache: UsableCache,
}

impl<'a> Credit<'a> {
    /// Begins anew for a row.
    pub(super) fn reset(&mut self, row: &Row) {
        self.deficit.reset(&row.aggregate);
        self.picks.clear();
        self.usable_cache.0.clear();
        self.min_unit_met = row.min_unit.is_zero();
    }

    /// Picks a machine if it lessens what is missing.
    fn offer(&mut self, view: &View<'a, '_>, member: &'a Member) {
        let (usable, is_large) = self.usable_cache.of(view, member);
        if self.deficit.take(usable) {
            self.min_unit_met |= is_large;
            self.picks.push(member);
        }
    }

    /// Picks those of the row's own bound machines that are `wanted`, until it is covered. Says at how many it looked.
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
            if run.len() < LONG_RUN {
                self.picks.extend(run_of_wanted.take_while(|_| self.deficit.take(usable)));
            } else {
                self.picks.extend(run_of_wanted.take(self.deficit.room_for(usable)));
                self.deficit.take_many(usable, self.picks.len() - before);
            }
            self.min_unit_met |= is_large && self.picks.len() > before;
        }
        view.own_machines.len() - left.len()
    }

    /// Picks from all parts, for a gang inside its domain, until the row is covered.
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

/// Where the machines for one profile are listed.
struct CandidateList<'a> {
    /// Only those as large as this are. Most profiles have one row in a cluster, and few machines of others suit it.
    min_unit: Option<&'a ResourceVector>,
    orphans: Range<usize>,
    siblings: Range<usize>,
}

/// The lists of the cluster that is being walked.
#[derive(Default)]
pub(super) struct CreditCandidates<'a> {
    cluster: Option<ClusterIx>,
    by_profile: Map<ProfileIx, CandidateList<'a>>,
    listed: Vec<&'a Member>,
    /// Room for sorting: whether the stamp names a Need of today.
    keyed: Vec<(bool, &'a Member)>,
    /// How often a single machine was looked at.
    pub(super) examined: usize,
}

impl<'a> CreditCandidates<'a> {
    /// From now on this cluster is walked.
    pub(super) fn start_cluster(&mut self, cluster: ClusterIx) {
        if self.cluster.replace(cluster) != Some(cluster) {
            self.clear();
        }
    }

    /// Forgets the lists of the cluster.
    pub(super) fn clear(&mut self) {
        self.by_profile.clear();
        self.listed.clear();
    }

    /// The machines of a part that is not the row's own, some of them perhaps claimed by now, and whether all of them are as
    /// large as its largest pod.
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
    /// Appends the machines to `listed`.
    fn list(
        view: &View<'a, '_>,
        min_unit: Option<&'a ResourceVector>,
        keyed: &mut Vec<(bool, &'a Member)>,
        listed: &mut Vec<&'a Member>,
    ) -> Self {
        let (membership, is_open) = (&view.fleet.membership, view.state.open_to(view.step));
        // Few match, so that is asked first.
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
                view.fleet.prefetch_rank(member.slot);
                keyed.push((is_named, member));
            }
        }
        keyed.sort_by(|(a_is_named, a), (b_is_named, b)| {
            let key = |member: &Member| (&membership.info(member).keep, view.fleet.rank(member.slot));
            // A line is in keep order already.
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
