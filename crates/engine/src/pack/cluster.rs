//! The packing state of one cluster during a pass.

use bigfleet_types::pool;
use smallvec::SmallVec;

use super::bin::Bin;
use super::cache::PlanCache;
use super::job::Job;
use super::kept::KeptLoads;
use super::offer::Offers;
use super::pools::{PoolTag, PoolTags};
use super::shared_supply::SharedSupply;
use super::tier::Tier;
use crate::base::hash::{KeyedMap, Map, Set};
use crate::base::index::{AttributionIx, ClusterIx, RowIx, Slot};
use crate::demand::Mode;
use crate::fleet::Member;
use crate::model::decision::Packing;
use crate::model::step::{Round, RowHandle};
use crate::pass::Pass;
use crate::state::ClusterState;

/// The packing of one cluster.
pub(super) struct Cluster<'a> {
    pub(super) offers: Offers<'a>,
    /// Its rows with units, in execution order.
    pub(super) jobs: Vec<Job<'a>>,
    /// The job number of each row handle.
    pub(super) numbers: Map<u32, usize>,
    /// By leader: the jobs that are packed together.
    pub(super) members: Vec<SmallVec<usize, 2>>,
    /// Its creditable, unreported machines, by id.
    pub(super) joining: Vec<&'a Member>,
    /// The attributions of the rows that may still need their joining machines: plain rows, and rows that are
    /// not packed yet.
    pub(super) unserved: Set<AttributionIx>,
    /// The attributions of replacement rows, apart from headroom.
    pub(super) replacements: Set<AttributionIx>,
    /// Joining machines that the later row they were acquired for does not need.
    pub(super) surplus: Set<Slot>,
    pub(super) bins: Vec<Bin>,
    /// Whether some job has looked for machines beyond those that were planned for it.
    pub(super) has_searched: bool,
    /// The pools of the joining machines, if some row has one.
    pools: Map<AttributionIx, PoolTag>,
}

impl<'a> Cluster<'a> {
    pub(super) fn new(
        pass: &mut Pass<'a>,
        (shared_supply, kept): (&mut SharedSupply, &[Packing]),
        state: &ClusterState,
        cluster: ClusterIx,
    ) -> Self {
        let (fleet, demand) = (pass.fleet, pass.demand);
        let handles =
            state.steps.iter().filter(|step| step.round() == Round::Second).filter_map(|step| step.row());
        let row_states = handles.map(|at| (RowHandle { cluster, at }, &state.row_states[at as usize]));
        // Most rows of a cluster have no pending pod.
        let row_states: Vec<_> =
            row_states.filter(|(_, row_state)| row_state.mode != Mode::NoUnits).collect();
        let packed = row_states.iter().copied().filter(|(_, row_state)| row_state.mode.is_packed());
        let demands = packed.clone().filter_map(|(_, row_state)| demand.row(row_state.ix)?.units.as_deref());
        let node_cost = pass.budgets.rules(cluster).map(|rules| rules.node_cost).unwrap_or_default();
        let mut offers = Offers::new(demands, fleet.reports.get(&cluster).map(|report| &**report), node_cost);
        let offers_id = shared_supply.plan_cache.offers(offers.inputs());

        let mut jobs = Vec::with_capacity(packed.clone().count());
        let (mut members, mut leaders) =
            (Vec::<SmallVec<_, _>>::with_capacity(jobs.capacity()), KeyedMap::default());
        let mut tags = PoolTags::default();
        for (handle, row_state) in packed {
            let Some(mut job) =
                Job::new(pass, (shared_supply, &mut offers, offers_id), handle, row_state.ix, jobs.len())
            else {
                continue;
            };
            job.pool = tags.of(job.row.need.group.as_str());
            // The rows of one gang may be in several pools.
            let (_, group) = pool::split(job.row.need.group.as_str());
            let key = pass.matching.same(row_state.profile).filter(|_| !job.demand.atomic);
            if job.is_gang() && !group.is_empty() {
                job.leader =
                    *leaders.entry((group, key, row_state.mode == Mode::Replacement)).or_insert(job.leader);
            }
            if !job.is_gang() && !job.is_replacement() {
                job.kept = KeptLoads::of(pass, kept, job.row);
            }
            members.push(SmallVec::new());
            members[job.leader].push(jobs.len());
            jobs.push(job);
        }
        let is_joining = |member: &&Member| {
            let info = fleet.membership.info(member);
            info.creditable && info.node_use.is_none()
        };
        let mut joining: Vec<&Member> = fleet.membership.of(cluster).iter().filter(is_joining).collect();
        joining.sort_unstable_by_key(|member| fleet.rank(member.slot));
        pass.count_examined(fleet.membership.of(cluster).len());
        let replacements = jobs.iter().filter(|job| job.is_replacement() && !job.demand.headroom);
        let replacements = replacements.map(|job| job.row.attribution).collect();
        let (symbols, has_pools) = (pass.symbols, jobs.iter().any(|job| job.pool != PoolTag::default()));
        let report = fleet.reports.get(&cluster).map(|report| &**report);
        let pool = |member: &&Member| {
            (member.attribution, tags.of_machine(symbols.group(member.attribution), report))
        };
        let cluster = Self {
            pools: joining.iter().take_while(|_| has_pools).map(pool).collect(),
            offers,
            numbers: jobs.iter().enumerate().map(|(number, job)| (job.handle.at, number)).collect(),
            jobs,
            members,
            joining,
            unserved: row_states.iter().map(|(_, row_state)| row_state.attribution).collect(),
            replacements,
            surplus: Set::default(),
            bins: Vec::new(),
            has_searched: false,
        };
        Self { surplus: cluster.find_surplus(&mut shared_supply.plan_cache), ..cluster }
    }

    /// The rows that a job packs and whose pods still wait.
    pub(super) fn unmet(&self, leader: usize) -> impl Iterator<Item = RowIx> {
        let jobs = self.members[leader].iter().map(|job| &self.jobs[*job]);
        jobs.filter(|job| !job.is_served() && !job.is_replacement()).map(|job| job.ix)
    }

    /// Whether every pod is on a joining machine, whatever the other clusters and the free machines are.
    pub(super) fn is_self_contained(&self) -> bool {
        !self.has_searched
            && self.jobs.iter().all(|job| job.is_served() && !job.is_gang() && !job.is_replacement())
            && self.bins.iter().all(|bin| bin.tier == Tier::Joining)
    }

    pub(super) fn pool_of(&self, member: &Member) -> PoolTag {
        self.pools.get(&member.attribution).copied().unwrap_or_default()
    }

    /// The joining machine of a slot.
    pub(super) fn member(&self, pass: &Pass<'_>, slot: Slot) -> Option<&'a Member> {
        let at =
            self.joining.binary_search_by_key(&pass.fleet.rank(slot), |member| pass.fleet.rank(member.slot));
        at.ok().map(|at| self.joining[at])
    }

    /// The joining machines that the row they were acquired for does not need, even if it gets room on no
    /// other.
    fn find_surplus(&self, plan_cache: &mut PlanCache) -> Set<Slot> {
        let mut surplus = Set::default();
        let mut by_attribution: Map<AttributionIx, Vec<&Member>> = Map::default();
        for member in self.joining.iter().filter(|_| self.jobs.len() > 1) {
            by_attribution.entry(member.attribution).or_default().push(member);
        }
        for job in self.jobs.iter().skip(1).filter(|job| !job.is_gang() && !job.is_replacement()) {
            let Some(own_machines) = by_attribution.get(&job.row.attribution) else { continue };
            if !job.kept.loads.is_empty() {
                let mut left = job.left.clone();
                job.kept.subtract_from(&mut left);
                if !job.catalog.is_any_possible(&left) {
                    let needed: Set<Slot> = job.kept.loads.iter().map(|(slot, ..)| *slot).collect();
                    surplus.extend(
                        own_machines.iter().map(|member| member.slot).filter(|slot| !needed.contains(slot)),
                    );
                }
                continue;
            }
            let mut joining = vec![0; job.catalog.kind_count()];
            own_machines
                .iter()
                .filter_map(|member| job.kind(member.class))
                .for_each(|kind| joining[kind] += 1);
            let mut needed = plan_cache.plan(&job.catalog, &joining, &job.left).used(joining.len());
            for member in own_machines {
                match job.kind(member.class).filter(|kind| needed[*kind] > 0) {
                    Some(kind) => needed[kind] -= 1,
                    None => drop(surplus.insert(member.slot)),
                }
            }
        }
        surplus
    }
}
