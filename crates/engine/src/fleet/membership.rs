//! Cluster membership: for each cluster, one list of the machines that are bound to it or being created for
//! it.
//!
//! The list holds everything that credit reads. It is sorted by attribution, and within one attribution has
//! the bound machines in keep order and then those being created.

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
use crate::base::sorted::merge_tail;
use crate::model::attribution::Owner;
use crate::model::class::Classes;
use crate::model::place::Places;
use crate::model::step::Step;

/// A machine in a cluster's list.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    pub(crate) slot: Slot,
    pub(crate) class: ClassIx,
    pub(crate) attribution: AttributionIx,
    pub(crate) info: MemberInfoIx,
    /// The step that claims it. This is the only fleet data that allocation writes; it is stored here so that
    /// it moves with the member.
    pub(crate) claim: Cell<Step>,
}

/// A machine joined or left a cluster. A modified machine does both.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MembershipChange {
    pub(crate) cluster: ClusterIx,
    pub(crate) slot: Slot,
    pub(crate) class: ClassIx,
    pub(crate) attribution: AttributionIx,
    /// For a machine that left, the claim on it; `None` if it joined.
    pub(crate) left: Option<Step>,
}

/// The machines of one cluster, as of the last settle.
#[derive(Debug, Default)]
struct ClusterMachines {
    members: Vec<Member>,
    /// The members whose excess timer is running.
    excess: Vec<Slot>,
}

/// The machines of all clusters. Changes are queued by [`Self::touch`] and applied by [`Self::settle`].
#[derive(Debug, Default)]
pub(crate) struct Membership {
    by_cluster: Vec<ClusterMachines>,
    info: MemberInfoTable,
    pub(crate) preemptible: PreemptibleIndex,
    /// By attribution: the number of machines that have it, in any cluster. Most gangs have none.
    attribution_counts: Vec<u32>,
    /// The machines that joined or left since the last settle, with duplicates.
    moved: Vec<(Owner, Slot)>,
}

/// The tables from which members are built. `records` and `ranks` are by [`Slot`].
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

    /// The machines of a cluster with one attribution.
    pub(crate) fn attributed_to(&self, cluster: ClusterIx, attribution: AttributionIx) -> &[Member] {
        let members = self.of(cluster);
        &members[attribution_range(members, attribution)]
    }

    pub(crate) fn info(&self, member: &Member) -> &MemberInfo {
        self.info.get(member.info)
    }

    /// Whether a machine in any cluster has this attribution.
    pub(crate) fn is_attributed(&self, attribution: AttributionIx) -> bool {
        self.attribution_counts.get(attribution.at()).is_some_and(|machines| *machines > 0)
    }

    /// The machines of a cluster whose excess timer is running.
    pub(crate) fn excess(&self, cluster: ClusterIx) -> &[Slot] {
        self.by_cluster.get(cluster.at()).map_or(&[], |machines| &machines.excess)
    }

    /// The same list for modification; `None` if the cluster never had a machine.
    pub(crate) fn excess_mut(&mut self, cluster: ClusterIx) -> Option<&mut Vec<Slot>> {
        self.by_cluster.get_mut(cluster.at()).map(|machines| &mut machines.excess)
    }

    /// Removes all claims.
    pub(crate) fn unclaim_all(&self) {
        let members = self.by_cluster.iter().flat_map(|machines| &machines.members);
        members.for_each(|member| member.claim.set(Step::NOBODY));
    }

    /// Queues a machine that joined or left an owner. Its record tells which.
    pub(crate) fn touch(&mut self, owner: Owner, slot: Slot) {
        self.moved.push((owner, slot));
    }

    /// Updates the touched clusters, and calls `on_change` for each change in ascending order of clusters.
    pub(crate) fn settle(&mut self, from: &Sources<'_>, mut on_change: impl FnMut(MembershipChange)) {
        let mut moved = std::mem::take(&mut self.moved);
        moved.sort_unstable();
        moved.dedup();
        for moved in moved.chunk_by(|(a, _), (b, _)| a.cluster == b.cluster) {
            let mut machines = std::mem::take(self.machines_mut(moved[0].0.cluster));
            self.settle_one(&mut machines, moved, from, &mut on_change);
            *self.machines_mut(moved[0].0.cluster) = machines;
        }
        self.moved = recycled(moved);
    }

    fn machines_mut(&mut self, cluster: ClusterIx) -> &mut ClusterMachines {
        if cluster.at() >= self.by_cluster.len() {
            self.by_cluster.resize_with(cluster.at() + 1, ClusterMachines::default);
        }
        &mut self.by_cluster[cluster.at()]
    }

    /// `moved` must be of one cluster and sorted.
    fn settle_one(
        &mut self,
        machines: &mut ClusterMachines,
        moved: &[(Owner, Slot)],
        from: &Sources<'_>,
        on_change: &mut impl FnMut(MembershipChange),
    ) {
        let (ClusterMachines { members, excess }, cluster) = (machines, moved[0].0.cluster);
        let mut slots: SmallVec<Slot, 16> = moved.iter().map(|(_, slot)| *slot).collect();
        slots.sort_unstable();

        // Remove all touched machines, then add again those that are still members.
        excess.retain(|slot| slots.binary_search(slot).is_err());
        let range = attribution_range(members, moved[0].0.attribution).start
            ..attribution_range(members, moved[moved.len() - 1].0.attribution).end;
        for member in members.extract_if(range, |member| slots.binary_search(&member.slot).is_ok()) {
            self.count(cluster, &member, Some(member.claim.get()), on_change);
        }
        let stayed = members.len();
        if members.capacity() < stayed + moved.len() {
            // Grow by a quarter. Doubling would touch fresh memory for thousands of clusters in one decision.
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

    /// Updates the counters for a machine that joined, or that `left` with a claim on it.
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

/// The range of the members with an attribution. If there are none, it is empty and starts where they would
/// be.
fn attribution_range(members: &[Member], attribution: AttributionIx) -> Range<usize> {
    members.partition_point(|member| member.attribution < attribution)
        ..members.partition_point(|member| member.attribution <= attribution)
}

/// The last report of every cluster that has one.
pub(crate) type Reports = Map<ClusterIx, Arc<NodeReport>>;
