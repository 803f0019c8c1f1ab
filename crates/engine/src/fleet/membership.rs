//! Rosters: the machines that each cluster has or gets, in one list that tells all that credit asks about them.
//!
//! A roster is sorted by stamp. The machines of one stamp are its *line*: bound ones in keep order, then those being created.

use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

use bigfleet_types::placement::NodeReport;
use smallvec::SmallVec;

use super::ids::Ids;
use super::member_info::{AllTerms, Terms};
use super::preemptible::Tenants;
use super::record::Record;
use crate::base::buffers::emptied;
use crate::base::hash::Map;
use crate::base::index::{ClassIx, ClusterIx, Slot, StampIx, TermsIx};
use crate::base::prefetch;
use crate::base::sorted::merge_tail;
use crate::model::attribution::Owner;
use crate::model::class::Classes;
use crate::model::place::Places;
use crate::model::step::Turn;

/// A machine on a roster.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    pub(crate) slot: Slot,
    pub(crate) class: ClassIx,
    pub(crate) stamp: StampIx,
    pub(crate) terms: TermsIx,
    /// In which turn it is claimed. The one thing of the fleet that Phase 1 writes: it has to move with the member.
    pub(crate) claim: Cell<Turn>,
}

/// A machine came to the roster of a cluster or left it. One that changed does both.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shift {
    pub(crate) cluster: ClusterIx,
    pub(crate) slot: Slot,
    pub(crate) class: ClassIx,
    pub(crate) stamp: StampIx,
    /// The claim on one that left; `None`: it came.
    pub(crate) left: Option<Turn>,
}

/// The machines of one cluster, as of the last settling.
#[derive(Debug, Default)]
struct Roster {
    members: Vec<Member>,
    /// Those whose clock of excess runs.
    excess: Vec<Slot>,
}

/// All rosters.
#[derive(Debug, Default)]
pub(crate) struct Rosters {
    by_cluster: Vec<Roster>,
    terms: AllTerms,
    pub(crate) tenants: Tenants,
    /// By stamp: how many machines of any cluster bear it. Most gangs have none.
    stamped: Vec<u32>,
    /// Who came or went since the last settling. Perhaps repeatedly.
    moved: Vec<(Owner, Slot)>,
}

/// What rosters are made from. Records and ranks are by [`Slot`].
pub(crate) struct Sources<'s> {
    pub(crate) records: &'s [Record],
    pub(crate) ranks: &'s [u32],
    pub(crate) places: &'s Places,
    pub(crate) classes: &'s Classes,
    pub(crate) ids: &'s Ids,
    pub(crate) reports: &'s Reports,
}

impl Rosters {
    /// The machines that are bound to a cluster or being created for it.
    pub(crate) fn of(&self, cluster: ClusterIx) -> &[Member] {
        self.by_cluster.get(cluster.at()).map_or(&[], |roster| &roster.members)
    }

    /// Those of them with a stamp.
    pub(crate) fn line(&self, cluster: ClusterIx, stamp: StampIx) -> &[Member] {
        let members = self.of(cluster);
        &members[line(members, stamp)]
    }

    pub(crate) fn terms(&self, member: &Member) -> &Terms {
        self.terms.get(member.terms)
    }

    /// Whether some machine is stamped, or created, for a Need of this fingerprint and group, whatever its cluster.
    pub(crate) fn is_stamped(&self, stamp: StampIx) -> bool {
        self.stamped.get(stamp.at()).is_some_and(|machines| *machines > 0)
    }

    /// The machines of a cluster whose clock of excess runs.
    pub(crate) fn excess(&self, cluster: ClusterIx) -> &[Slot] {
        self.by_cluster.get(cluster.at()).map_or(&[], |roster| &roster.excess)
    }

    /// The same, for who starts and stops the clocks. `None`: the cluster never had a machine.
    pub(crate) fn excess_mut(&mut self, cluster: ClusterIx) -> Option<&mut Vec<Slot>> {
        self.by_cluster.get_mut(cluster.at()).map(|roster| &mut roster.excess)
    }

    /// Prefetches where the roster of a cluster is.
    pub(crate) fn fetch(&self, cluster: ClusterIx) {
        self.by_cluster.get(cluster.at()).into_iter().for_each(prefetch::fetch);
    }

    /// Takes every claim off.
    pub(crate) fn unclaim_all(&self) {
        let members = self.by_cluster.iter().flat_map(|roster| &roster.members);
        members.for_each(|member| member.claim.set(Turn::NOBODY));
    }

    /// Notes that a machine came to an owner or left it. Its record says which.
    pub(crate) fn touch(&mut self, owner: Owner, slot: Slot) {
        self.moved.push((owner, slot));
    }

    /// Brings the rosters that were touched up to date, and tells what shifted, in ascending order of clusters.
    pub(crate) fn settle(&mut self, from: &Sources<'_>, mut shifted: impl FnMut(Shift)) {
        let mut moved = std::mem::take(&mut self.moved);
        moved.sort_unstable();
        moved.dedup();
        let by_cluster: Vec<_> = moved.chunk_by(|(a, _), (b, _)| a.cluster == b.cluster).collect();
        for (at, moved) in by_cluster.iter().enumerate() {
            self.fetch_for(&by_cluster[at..], from);
            let mut roster = std::mem::take(self.roster_mut(moved[0].0.cluster));
            self.settle_one(&mut roster, moved, from, &mut shifted);
            *self.roster_mut(moved[0].0.cluster) = roster;
        }
        self.moved = emptied(moved);
    }

    /// Prefetches for the clusters that follow the first: the nearer, the deeper.
    fn fetch_for(&self, by_cluster: &[&[(Owner, Slot)]], from: &Sources<'_>) {
        let moved = |ahead: usize| by_cluster.get(ahead).into_iter().copied().flatten().take(prefetch::MANY);
        for (owner, slot) in moved(2) {
            prefetch::fetch(&from.records[slot.at()]);
            prefetch::fetch(&from.ranks[slot.at()]);
            self.fetch(owner.cluster);
        }
        for record in moved(1).map(|(_, slot)| &from.records[slot.at()]) {
            prefetch::fetch(from.classes.get(record.class));
            self.tenants.fetch(record.class);
        }
        if let Some((owner, _)) = moved(1).next() {
            prefetch::fetch_all(self.excess(owner.cluster));
        }
    }

    fn roster_mut(&mut self, cluster: ClusterIx) -> &mut Roster {
        if cluster.at() >= self.by_cluster.len() {
            self.by_cluster.resize_with(cluster.at() + 1, Roster::default);
        }
        &mut self.by_cluster[cluster.at()]
    }

    /// `moved`: of one cluster, in ascending order.
    fn settle_one(
        &mut self,
        roster: &mut Roster,
        moved: &[(Owner, Slot)],
        from: &Sources<'_>,
        shifted: &mut impl FnMut(Shift),
    ) {
        let (Roster { members, excess }, cluster) = (roster, moved[0].0.cluster);
        let mut slots: SmallVec<[Slot; 16]> = moved.iter().map(|(_, slot)| *slot).collect();
        slots.sort_unstable();
        slots
            .iter()
            .take(prefetch::MANY)
            .for_each(|slot| self.tenants.fetch_list(from.records[slot.at()].class));
        prefetch::read_all(members, |member| member.slot.at());

        // All leave, and those that are still there come again.
        excess.retain(|slot| slots.binary_search(slot).is_err());
        let lines = line(members, moved[0].0.stamp).start..line(members, moved[moved.len() - 1].0.stamp).end;
        for member in members.extract_if(lines, |member| slots.binary_search(&member.slot).is_ok()) {
            self.count(cluster, &member, Some(member.claim.get()), shifted);
        }
        let stayed = members.len();
        if members.capacity() < stayed + moved.len() {
            // With room for the next purchases. Twice as much would be fresh memory for thousands of clusters in one decision.
            members.reserve_exact(moved.len() + (stayed + moved.len()) / 4);
        }
        let report = from.reports.get(&cluster);
        for (owner, slot) in moved {
            let record = &from.records[slot.at()];
            let Some(place) =
                from.places.get(record.place).filter(|_| record.owner == *owner && !record.is_pooled())
            else {
                continue;
            };
            let usage = report.and_then(|report| report.nodes.get(from.ids.text(*slot)).copied());
            let terms = self.terms.number(*place, usage, record.class, from.classes);
            let claim = Cell::new(Turn::NOBODY);
            let member = Member { slot: *slot, class: record.class, stamp: owner.stamp, terms, claim };
            self.count(cluster, &member, None, shifted);
            members.push(member);
            excess.extend(record.since().map(|_| *slot));
        }
        let keep = |member: &Member| (self.terms(member).creating, &self.terms(member).keep);
        merge_tail(members, stayed, |a, b| {
            let by_id = || from.ranks[a.slot.at()].cmp(&from.ranks[b.slot.at()]);
            a.stamp.cmp(&b.stamp).then_with(|| keep(a).cmp(&keep(b))).then_with(by_id)
        });
    }

    /// Counts a machine that came or, with this claim on it, left.
    fn count(
        &mut self,
        cluster: ClusterIx,
        member: &Member,
        left: Option<Turn>,
        shifted: &mut impl FnMut(Shift),
    ) {
        let Member { slot, class, stamp, .. } = *member;
        let change = if left.is_some() { -1 } else { 1 };
        if stamp.at() >= self.stamped.len() {
            self.stamped.resize(stamp.at() + 1, 0);
        }
        self.stamped[stamp.at()] = self.stamped[stamp.at()].saturating_add_signed(change);
        if let Some(stake) = self.terms(member).preemptible {
            self.tenants.count(class, stake.priority, cluster, change);
        }
        shifted(Shift { cluster, slot, class, stamp, left });
    }
}

/// Where the machines with a stamp are, or would be.
fn line(members: &[Member], stamp: StampIx) -> Range<usize> {
    members.partition_point(|member| member.stamp < stamp)
        ..members.partition_point(|member| member.stamp <= stamp)
}

/// The last report of every cluster that has one.
pub(crate) type Reports = Map<ClusterIx, Arc<NodeReport>>;
