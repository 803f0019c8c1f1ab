//! The packer: the entry points that allocation, preemption and reporting call.
//!
//! Each row is packed at its place in the fleet-wide order: first as in the kept packings (`kept.rs`), then into the
//! room left on machines that earlier rows of its cluster took, then into further machines tier by tier (`tiers.rs`),
//! chosen by cost (`planner.rs`). Preemption adds victims for the rest. Plans with unchanged inputs are reused
//! (`cache.rs`).

use super::attempt::Attempt;
use super::bin::Bin;
use super::cache::PlanCache;
use super::cluster::Cluster;
use super::kept::IdleHolds;
use super::result::{Footprint, Machines, Packed};
use super::shared_supply::SharedSupply;
use super::source::{Availability, Source};
use super::tier::Tier;
use crate::base::hash::Map;
use crate::base::index::{ClassIx, ClusterIx, Slot};
use crate::fleet::Member;
use crate::model::decision::Packing;
use crate::model::step::{Round, RowHandle, Step};
use crate::pass::Pass;
use crate::state::{ClusterState, PreemptionSet};

/// The packings of one pass.
pub(crate) struct Packer<'a> {
    clusters: Map<ClusterIx, Cluster<'a>>,
    shared_supply: SharedSupply,
    kept: &'a [Packing],
    /// `None` until the first row is packed.
    idle_holds: Option<IdleHolds>,
}

/// Preemptible machines of one class: the class, their 1-based rank by harm, and the machines by id.
pub(crate) type VictimList<'v> = (ClassIx, usize, &'v [Slot]);

/// A machine that preemption takes for a row.
pub(crate) struct Preempted {
    /// The index of the row's outcome.
    pub(crate) outcome: usize,
    pub(crate) slot: Slot,
    /// If false, the machine is only reserved for a gang that preempts others.
    pub(crate) is_victim: bool,
}

impl<'a> Packer<'a> {
    /// `plan_cache` comes from the previous pass. `kept` are the packings to continue, sorted by key.
    pub(crate) fn new(plan_cache: PlanCache, kept: &'a [Packing]) -> Self {
        Self {
            clusters: Map::default(),
            shared_supply: SharedSupply::new(plan_cache),
            kept,
            idle_holds: None,
        }
    }

    /// Ends the pass and returns the cache for the next one.
    pub(crate) fn into_cache(mut self) -> PlanCache {
        self.shared_supply.plan_cache.end_pass();
        self.shared_supply.plan_cache
    }

    /// Forgets all packings, for [`Pass::restart`].
    pub(crate) fn restart(&mut self) {
        *self = Self::new(std::mem::take(&mut self.shared_supply.plan_cache), self.kept);
    }

    /// Makes machines available whose claims were released.
    pub(crate) fn rewind(&mut self) {
        self.shared_supply.rewind();
    }

    /// The row that packs the gang of a packed row, or that row itself.
    pub(crate) fn leader(&self, handle: RowHandle) -> RowHandle {
        let cluster = &self.clusters[&handle.cluster];
        cluster.jobs[cluster.jobs[cluster.numbers[&handle.at]].leader].handle
    }

    /// Packs a row, and its whole gang if it is the leader. Claims pooled machines itself, and returns the
    /// cluster's own machines for the step to claim. `outcome` is the index of the row's outcome.
    pub(crate) fn pack(
        &mut self,
        pass: &mut Pass<'a>,
        state: &ClusterState,
        handle: RowHandle,
        outcome: usize,
    ) -> Vec<&'a Member> {
        let cluster = self.clusters.entry(handle.cluster).or_insert_with(|| {
            Cluster::new(pass, (&mut self.shared_supply, self.kept), state, handle.cluster)
        });
        let number = cluster.numbers[&handle.at];
        cluster.jobs[number].outcome = outcome;
        let (jobs, before) = (cluster.members[number].clone(), cluster.bins.len());
        if jobs.is_empty() {
            return Vec::new();
        }
        let holds = self.idle_holds.get_or_insert_with(|| IdleHolds::of(pass, self.kept));
        if holds.before_packing(pass, cluster.jobs[number].row, jobs.iter().map(|job| cluster.jobs[*job].ix))
        {
            self.shared_supply.rewind();
        }
        let (taken, is_open) = (&PreemptionSet::default(), state.open_to(Step::of(handle.at, Round::Second)));
        let (supply, mut credited, mut claimed) = (&mut self.shared_supply, Vec::new(), before);
        let allowance = if cluster.jobs[number].is_gang() {
            cluster.pack_whole(Availability { pass, taken }, supply, &jobs, is_open, None)
        } else {
            let allowance = cluster.pack_as_kept(Availability { pass, taken }, supply, number, is_open);
            claim(pass, cluster, before, &mut credited);
            claimed = cluster.bins.len();
            cluster.pack_rest(Availability { pass, taken }, supply, number, (is_open, allowance))
        };
        pass.commit(allowance, cluster.unmet(number));
        for job in &jobs {
            cluster.unserved.remove(&cluster.jobs[*job].row.attribution);
        }
        claim(pass, cluster, claimed, &mut credited);
        credited
    }

    /// Whether some row of a cluster was packed.
    pub(crate) fn has(&self, cluster: ClusterIx) -> bool {
        self.clusters.contains_key(&cluster)
    }

    /// The clusters with a packed row, in no particular order.
    pub(crate) fn clusters(&self) -> impl Iterator<Item = ClusterIx> {
        self.clusters.keys().copied()
    }

    /// The clusters whose plan stands: the next pass would repeat it unless the cluster itself changes. `packed` are the
    /// results of this pass.
    pub(crate) fn standing(&self, pass: &Pass<'_>, packed: &[Packed]) -> impl Iterator<Item = ClusterIx> {
        let is_as_kept = move |cluster: &&[Packed]| {
            let name = &cluster[0].packing.key.cluster;
            let kept = self.kept[self.kept.partition_point(|one| one.key.cluster < *name)..].iter();
            kept.take_while(|one| one.key.cluster == *name).eq(cluster.iter().map(|one| &one.packing))
        };
        let by_cluster = packed.chunk_by(|a, b| a.packing.key.cluster == b.packing.key.cluster);
        let unchanged = by_cluster.filter(is_as_kept).map(|cluster| pass.rows[cluster[0].outcome].cluster);
        unchanged.filter(|cluster| self.clusters[cluster].is_self_contained())
    }

    /// Ends allocation. Calls `ended` for every row with the index of its outcome, its machines, and the
    /// cluster's machines that its step still has to claim.
    pub(crate) fn finish(
        &mut self,
        pass: &mut Pass<'a>,
        mut ended: impl FnMut(&mut Pass<'a>, usize, Machines, Vec<&'a Member>),
    ) {
        self.idle_holds.take().into_iter().for_each(|holds| holds.release(pass));
        self.shared_supply.rewind();
        // Clusters compete for the slots that they spread over.
        let mut clusters = Vec::from_iter(&mut self.clusters);
        clusters.sort_unstable_by_key(|(ix, _)| pass.symbols.rank(**ix));
        for (_, cluster) in clusters {
            cluster.absorb(pass);
            if !pass.budgets.floors_only {
                cluster.spread_spot(pass);
            }
            for (job, machines) in cluster.jobs.iter().zip(cluster.machines()) {
                let claimer = Step::of(cluster.jobs[job.leader].handle.at, Round::Second);
                let members = machines.joining.iter().filter_map(|slot| cluster.member(pass, *slot));
                let more = members.filter(|member| member.claim.get() != claimer).collect();
                ended(pass, job.outcome, machines, more);
            }
        }
    }

    /// Whether a row that is not a replacement has pods without a machine.
    pub(crate) fn has_unserved_pods(&self, handle: RowHandle) -> bool {
        let cluster = &self.clusters[&handle.cluster];
        let job = &cluster.jobs[cluster.numbers[&handle.at]];
        !job.is_replacement() && !job.is_served()
    }

    /// Whether a row has unserved pods that a victim could hold, and may preempt for them.
    pub(crate) fn is_unmet(&self, handle: RowHandle) -> bool {
        let cluster = &self.clusters[&handle.cluster];
        let job = &cluster.jobs[cluster.numbers[&handle.at]];
        !job.is_replacement() && job.catalog.is_any_possible(&job.left)
    }

    /// The priority with which a row preempts: the lowest in the gang that it leads, or its own. `None` if an
    /// earlier row preempts for it.
    pub(crate) fn preemptor(&self, pass: &Pass<'_>, handle: RowHandle) -> Option<i32> {
        let cluster = self.clusters.get(&handle.cluster)?;
        let jobs = cluster.members[*cluster.numbers.get(&handle.at)?].iter().map(|job| &cluster.jobs[*job]);
        // An empty node has the lowest priority, and taking it displaces nobody.
        jobs.map(|job| if job.demand.never_preempts { i32::MIN + 1 } else { pass.preemptor(job.row) }).min()
    }

    /// Returns a test for whether a class holds an unserved pod of a row or its gang.
    pub(crate) fn is_useful(&self, handle: RowHandle) -> impl Fn(ClassIx) -> bool {
        let cluster = &self.clusters[&handle.cluster];
        let jobs = cluster.members[cluster.numbers[&handle.at]].iter().map(|job| &cluster.jobs[*job]);
        move |class| jobs.clone().any(|job| job.kind(class).is_some_and(|kind| job.is_helped_by(kind)))
    }

    /// Packs a row's unserved pods into victims; a gang is packed whole or not at all. Claims nothing.
    pub(crate) fn preempt(
        &mut self,
        pass: &mut Pass<'a>,
        taken: &PreemptionSet,
        handle: RowHandle,
        victims: &[VictimList<'_>],
    ) -> Vec<Preempted> {
        let Some(cluster) = self.clusters.get_mut(&handle.cluster) else { return Vec::new() };
        let (availability, number, before) =
            (Availability { pass, taken }, cluster.numbers[&handle.at], cluster.bins.len());
        let sources: Vec<Source<'_>> = victims
            .iter()
            .map(|(class, harm, slots)| Source::new(*class, Tier::Victim, *harm, (*slots).into()))
            .collect();
        let allowance = if cluster.jobs[number].is_gang() {
            let jobs = cluster.members[number].clone();
            let is_open = |member: &Member| !pass.is_claimed(member.slot);
            cluster.pack_whole(availability, &mut self.shared_supply, &jobs, is_open, Some(sources))
        } else {
            let allowance = pass.allowance(cluster.jobs[number].row);
            let mut attempt =
                Attempt { sources, inherited: before, may_wait: true, allowance, ..Attempt::default() };
            attempt.bins = std::mem::take(&mut cluster.bins);
            let (job, mut left) = (&cluster.jobs[number], cluster.jobs[number].left.clone());
            attempt.share(number, job, &mut left);
            cluster.jobs[number].left = attempt.preempt(
                availability,
                (&mut cluster.offers, &mut self.shared_supply.plan_cache),
                (number, job),
                &left,
            );
            cluster.bins = attempt.bins;
            attempt.allowance
        };
        pass.commit(allowance, cluster.unmet(number));
        let preempted = |bin: &Bin| Preempted {
            outcome: cluster.jobs[bin.owner].outcome,
            slot: bin.slot,
            is_victim: bin.tier == Tier::Victim,
        };
        cluster.bins[before..].iter().map(preempted).collect()
    }

    /// The footprint of a row; `None` if it has no units.
    pub(crate) fn footprint(&self, handle: RowHandle) -> Option<Footprint> {
        let cluster = self.clusters.get(&handle.cluster)?;
        let number = *cluster.numbers.get(&handle.at)?;
        let (job, bins) = (&cluster.jobs[number], cluster.bins.iter());
        let holders =
            job.classes().filter(|(_, kind)| (0..job.left.len()).any(|unit| job.catalog.holds(*kind, unit)));
        Some(Footprint {
            machines: bins
                .filter(|bin| bin.loads.iter().any(|load| load.job == number))
                .map(|bin| bin.slot)
                .collect(),
            classes: holders.map(|(class, kind)| (class, job.is_helped_by(kind))).collect(),
        })
    }

    /// The results of all rows with units, sorted by key.
    pub(crate) fn results(&self, pass: &Pass<'_>) -> Vec<Packed> {
        let mut clusters: Vec<_> = self.clusters.iter().collect();
        clusters.sort_unstable_by_key(|(ix, _)| pass.symbols.rank(**ix));
        let mut all = Vec::with_capacity(clusters.iter().map(|(_, cluster)| cluster.jobs.len()).sum());
        for (_, cluster) in clusters {
            let first = all.len();
            all.extend(cluster.results(pass));
            all[first..].sort_unstable_by(|a: &Packed, b| a.packing.key.cmp(&b.packing.key));
        }
        debug_assert!(all.is_sorted_by_key(|packed| &packed.packing.key));
        all
    }
}

/// Claims the pooled machines of the bins from `first` on, and adds the cluster's own to `credited`.
fn claim<'a>(pass: &mut Pass<'a>, cluster: &Cluster<'a>, first: usize, credited: &mut Vec<&'a Member>) {
    for bin in &cluster.bins[first..] {
        match bin.tier {
            Tier::Joining | Tier::Borrowed => credited.extend(cluster.member(pass, bin.slot)),
            tier => {
                match tier {
                    Tier::Draining => pass.serve_nobody(),
                    _ => pass.serve(cluster.jobs[bin.owner].ix),
                }
                let pool = pass.fleet.pool(bin.slot);
                pass.claim_in(bin.slot, pool);
                // Advance the pool's cursor, so that later rows do not scan this machine again.
                pass.head(pool);
            }
        }
    }
}
