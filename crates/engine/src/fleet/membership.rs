//! Rosters: the machines that each cluster has or gets, in one list that tells all that credit asks about them.
//!
//! A roster is sorted by stamp. The machines of one stamp are its *line*: bound ones in keep order, then those being created.

use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

use bigfleet_types::placement::NodeReport;
use smallvec::SmallVec;

use super::ids::Ids;
use super::member_info::{MemberInfo, MemberInfoTable};
use super::preemptible::PreemptibleIndex;
use super::record::Record;
use crate::base::buffers::recycled;
use crate::base::hash::Map;
use crate::base::index::{AttributionIx, ClassIx, ClusterIx, MemberInfoIx, Slot};
use crate::base::prefetch;
use crate::base::sorted::merge_tail;
use crate::model::attribution::Owner;
use crate::model::class::Classes;
use crate::model::place::Places;
use crate::model::step::Step;

/// A machine on a roster.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    pub(crate) slot: Slot,
    pub(crate) class: ClassIx,
    pub(crate) attribution: AttributionIx,
    pub(crate) info: MemberInfoIx,
    /// In which turn it is claimed. The one thing of the fleet that Phase 1 writes: it has to move with the member.
    pub(crate) claim: Cell<Step>,
}

/// A machine came to the roster of a cluster or left it. One that changed does both.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MembershipChange {
    pub(crate) cluster: ClusterIx,
    pub(crate) slot: Slot,
    pub(crate) class: ClassIx,
    pub(crate) attribution: AttributionIx,
    /// The claim on one that left; `None`: it came.
    pub(crate) left: Option<Step>,
}

/// The machines of one cluster, as of the last settling.
#[derive(Debug, Default)]
struct ClusterMachines {
    members: Vec<Member>,
    /// Those whose clock of excess runs.
    excess: Vec<Slot>,
}

/// All rosters.
#[derive(Debug, Default)]
pub(crate) struct Membership {
    by_cluster: Vec<ClusterMachines>,
    info: MemberInfoTable,
    pub(crate) preemptible: PreemptibleIndex,
    /// By stamp: how many machines of any cluster bear it. Most gangs have none.
    attribution_counts: Vec<u32>,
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

impl Membership {
    /// The machines that are bound to a cluster or being created for it.
    pub(crate) fn of(&self, cluster: ClusterIx) -> &[Member] {
        self.by_cluster.get(cluster.at()).map_or(&[], |machines| &machines.members)
    }

    /// Those of them with a stamp.
    pub(crate) fn attributed_to(&self, cluster: ClusterIx, attribution: AttributionIx) -> &[Member] {
        let members = self.of(cluster);
        &members[attribution_range(members, attribution)]
    }

    pub(crate) fn info(&self, member: &Member) -> &MemberInfo {
        self.info.get(member.info)
    }

    /// Whether some machine is stamped, or created, for a Need of this fingerprint and group, whatever its cluster.
    pub(crate) fn is_attributed(&self, attribution: AttributionIx) -> bool {
        self.attribution_counts.get(attribution.at()).is_some_and(|machines| *machines > 0)
    }

    /// The machines of a cluster whose clock of excess runs.
    pub(crate) fn excess(&self, cluster: ClusterIx) -> &[Slot] {
        self.by_cluster.get(cluster.at()).map_or(&[], |machines| &machines.excess)
    }

    /// The same, for who starts and stops the clocks. `None`: the cluster never had a machine.
    pub(crate) fn excess_mut(&mut self, cluster: ClusterIx) -> Option<&mut Vec<Slot>> {
        self.by_cluster.get_mut(cluster.at()).map(|machines| &mut machines.excess)
    }

    /// Prefetches where the roster of a cluster is.
    pub(crate) fn prefetch(&self, cluster: ClusterIx) {
        self.by_cluster.get(cluster.at()).into_iter().for_each(prefetch::value);
    }

    /// Takes every claim off.
    pub(crate) fn unclaim_all(&self) {
        let members = self.by_cluster.iter().flat_map(|machines| &machines.members);
        members.for_each(|member| member.claim.set(Step::NOBODY));
    }

    /// Notes that a machine came to an owner or left it. Its record says which.
    pub(crate) fn touch(&mut self, owner: Owner, slot: Slot) {
        self.moved.push((owner, slot));
    }

    /// Brings the rosters that were touched up to date, and tells what shifted, in ascending order of clusters.
    pub(crate) fn settle(&mut self, from: &Sources<'_>, mut on_change: impl FnMut(MembershipChange)) {
        let mut moved = std::mem::take(&mut self.moved);
        moved.sort_unstable();
        moved.dedup();
        let by_cluster: Vec<_> = moved.chunk_by(|(a, _), (b, _)| a.cluster == b.cluster).collect();
        for (at, moved) in by_cluster.iter().enumerate() {
            self.prefetch_for(&by_cluster[at..], from);
            let mut machines = std::mem::take(self.machines_mut(moved[0].0.cluster));
            self.settle_one(&mut machines, moved, from, &mut on_change);
            *self.machines_mut(moved[0].0.cluster) = machines;
        }
        self.moved = recycled(moved);
    }

    /// Prefetches for the clusters that follow the first: the nearer, the deeper.
    fn prefetch_for(&self, by_cluster: &[&[(Owner, Slot)]], from: &Sources<'_>) {
        let moved =
            |distance: usize| by_cluster.get(distance).into_iter().copied().flatten().take(prefetch::BATCH);
        for (owner, slot) in moved(2) {
            prefetch::value(&from.records[slot.at()]);
            prefetch::value(&from.ranks[slot.at()]);
            self.prefetch(owner.cluster);
        }
        for record in moved(1).map(|(_, slot)| &from.records[slot.at()]) {
            prefetch::value(from.classes.get(record.class));
            self.preemptible.prefetch(record.class);
        }
        if let Some((owner, _)) = moved(1).next() {
            prefetch::slice(self.excess(owner.cluster));
        }
    }

    fn machines_mut(&mut self, cluster: ClusterIx) -> &mut ClusterMachines {
        if cluster.at() >= self.by_cluster.len() {
            self.by_cluster.resize_with(cluster.at() + 1, ClusterMachines::default);
        }
        &mut self.by_cluster[cluster.at()]
    }

    /// `moved`: of one cluster, in ascending order.
    fn settle_one(
        &mut self,
        machines: &mut ClusterMachines,
        moved: &[(Owner, Slot)],
        from: &Sources<'_>,
        on_change: &mut impl FnMut(MembershipChange),
    ) {
        let (ClusterMachines { members, excess }, cluster) = (machines, moved[0].0.cluster);
        let mut slots: SmallVec<[Slot; 16]> = moved.iter().map(|(_, slot)| *slot).collect();
        slots.sort_unstable();
        slots
            .iter()
            .take(prefetch::BATCH)
            .for_each(|slot| self.preemptible.prefetch_list(from.records[slot.at()].class));
        prefetch::touch(members, |member| member.slot.at());

        // All leave, and those that are still there come again.
        excess.retain(|slot| slots.binary_search(slot).is_err());
        let range = attribution_range(members, moved[0].0.attribution).start
            ..attribution_range(members, moved[moved.len() - 1].0.attribution).end;
        for member in members.extract_if(range, |member| slots.binary_search(&member.slot).is_ok()) {
            self.count(cluster, &member, Some(member.claim.get()), on_change);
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
            let info = self.info.number(*place, usage, record.class, from.classes);
            let claim = Cell::new(Step::NOBODY);
            let member =
                Member { slot: *slot, class: record.class, attribution: owner.attribution, info, claim };
            self.count(cluster, &member, None, on_change);
            members.push(member);
            excess.extend(record.since().map(|_| *slot));
        }
        let keep = |member: &Member| (self.info(member).creating, &self.info(member).keep);
        merge_tail(members, stayed, |a, b| {
            let by_id = || from.ranks[a.slot.at()].cmp(&from.ranks[b.slot.at()]);
            a.attribution.cmp(&b.attribution).then_with(|| keep(a).cmp(&keep(b))).then_with(by_id)
        });
    }

    /// Counts a machine that came or, with this claim on it, left.
    fn count(
        &mut self,
        cluster: ClusterIx,
        member: &Member,
        left: Option<Step>,
        on_change: &mut impl FnMut(MembershipChange),
    ) {
        let Member { slot, class, attribution, .. } = *member;
        let delta = if left.is_some() { -1 } else { 1 };
        if attribution.at() >= self.attribution_counts.len() {
            self.attribution_counts.resize(attribution.at() + 1, 0);
        }
        self.attribution_counts[attribution.at()] =
            self.attribution_counts[attribution.at()].saturating_add_signed(delta);
        if let Some(importance) = self.info(member).preemptible {
            self.preemptible.count(class, importance.priority, cluster, delta);
        }
        on_change(MembershipChange { cluster, slot, class, attribution, left });
    }
}

/// Where the machines with a stamp are, or would be.
fn attribution_range(members: &[Member], attribution: AttributionIx) -> Range<usize> {
    members.partition_point(|member| member.attribution < attribution)
        ..members.partition_point(|member| member.attribution <= attribution)
}

/// The last report of every cluster that has one.
pub(crate) type Reports = Map<ClusterIx, Arc<NodeReport>>;
