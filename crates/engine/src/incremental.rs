//! All state that is carried from one decision to the next, and its invalidation.
//!
//! A cluster's credit depends only on that cluster, so its claims persist. A decision walks only the *dirty*
//! clusters: those where a machine changed, a row's demand left its `DemandBounds`, or a gang or a row with
//! units competes for free machines. Within a dirty cluster it runs only the steps that the cluster's
//! `ChangeSet` invalidates.
//!
//! A full decision is the same code after [`IncrementalState::reset`], with every cluster dirty.

use crate::allocate::{Carried, SatisfiedGangs};
use crate::base::bits::has;
use crate::base::hash::{Map, Set};
use crate::base::index::{AttributionIx, ClusterIx, RowIx};
use crate::demand::{Demand, FreeFitCache, Plan, Row, Tables, compare_neighbours};
use crate::fleet::{Fleet, MembershipChange};
use crate::model::attribution::Owner;
use crate::model::decision::Verdicts;
use crate::model::matching::Matching;
use crate::model::policy::Policy;
use crate::model::step::RowHandle;
use crate::model::symbols::Symbols;
use crate::pack::PlanCache;
use crate::pass::SupplyCache;
use crate::reclaim::{Candidates, Excess, Holds};
use crate::report::verdict;
use crate::state::{
    AcquisitionRequest, Claim, Claims, ClusterState, PlannedRow, PreemptionSet, StandingPlans, Trigger,
};

/// Everything that outlives a pass. Each field's type says what invalidates it.
#[derive(Debug, Default)]
pub(crate) struct IncrementalState {
    /// By cluster.
    pub(crate) cluster_states: Vec<ClusterState>,
    /// The clusters that the next decision walks, with duplicates.
    pub(crate) dirty: Vec<ClusterIx>,
    /// The requests of the plain rows that credit did not cover. They are served again in every pass.
    pub(crate) requests: Vec<AcquisitionRequest>,
    /// The rows whose credit may depend on unowned machines. They run again while any such machine exists.
    /// Entries may be stale.
    pub(crate) unowned_dependents: Set<RowHandle>,
    /// Whether there were unowned machines in the last pass.
    had_unowned: bool,
    pub(crate) claims: Claims,
    pub(crate) supply_cache: SupplyCache,
    pub(crate) plan_cache: PlanCache,
    pub(crate) standing: StandingPlans,
    pub(crate) satisfied_gangs: SatisfiedGangs,
    pub(crate) holds: Holds,
    pub(crate) excess: Excess,
    pub(crate) taken: PreemptionSet,
    pub(crate) verdicts: Verdicts,
    free_fit: FreeFitCache,
}

impl IncrementalState {
    /// Invalidates what the changes of a settled fleet affect. Returns the dirty clusters in ascending order.
    pub(crate) fn apply_changes(
        &mut self,
        fleet: &Fleet,
        demand: &mut Demand,
        (templates, symbols, matching): Tables<'_>,
        policy: &Policy,
    ) -> Result<Vec<ClusterIx>, NeedsHosts> {
        let refolds = if fleet.changes.is_everything() || self.free_fit.needs_compaction(demand.len()) {
            self.reset(fleet, symbols, policy);
            self.dirty.iter().map(|cluster| (*cluster, None)).collect()
        } else {
            self.catch_up(fleet, demand, symbols, matching, policy)
        };
        for (cluster, membership_changes) in refolds {
            self.refold(cluster, membership_changes, fleet, demand, (templates, symbols, matching))?;
        }
        let has_unowned = fleet.pools.has_unowned();
        // Also runs once after the last unowned machine is gone, to undo its effect.
        if std::mem::replace(&mut self.had_unowned, has_unowned) || has_unowned {
            for RowHandle { cluster, at } in self.unowned_dependents.drain() {
                self.cluster_states[cluster.at()].row_states[at as usize].triggers = [Trigger::Always; 2];
                self.dirty.push(cluster);
            }
        }
        self.dirty.sort_unstable();
        self.dirty.dedup();
        Ok(std::mem::take(&mut self.dirty))
    }

    /// Drops all cached state and marks every cluster dirty.
    fn reset(&mut self, fleet: &Fleet, symbols: &Symbols, policy: &Policy) {
        // Without any cluster state there are no claims to remove.
        if !std::mem::take(self).cluster_states.is_empty() {
            fleet.membership.unclaim_all();
        }
        self.claims = Claims::none(fleet);
        self.holds.reset(fleet, policy);
        self.dirty.extend((0..symbols.cluster_count()).map(ClusterIx::new));
    }

    /// Applies the change log. Returns the clusters whose gangs may fold differently, each with its
    /// membership changes if those are the only cause.
    fn catch_up<'f>(
        &mut self,
        fleet: &'f Fleet,
        demand: &Demand,
        symbols: &Symbols,
        matching: &mut Matching,
        policy: &Policy,
    ) -> Vec<(ClusterIx, Option<&'f [MembershipChange]>)> {
        let changes = &fleet.changes;
        self.cluster_states.resize_with(symbols.cluster_count(), ClusterState::default);
        self.claims.catch_up(fleet, |pool| self.supply_cache.pool_changed(&fleet.pools, pool));
        self.holds.catch_up(fleet, policy, &changes.idle);
        for Owner { cluster, attribution } in &changes.drains {
            self.cluster_states[cluster.at()].changes.attribution_changed(*attribution);
            self.dirty.push(*cluster);
        }
        self.dirty.extend(&changes.reports);
        if changes.policy {
            self.dirty.extend(self.standing.clusters(symbols));
        }
        changes.membership_changes.iter().for_each(|change| self.apply_membership_change(change));

        let mut refolds = Vec::new();
        // A free machine that holds a whole gang came or went, which affects every cluster with such gangs.
        let sizes = self.free_fit.revalidate(&changes.flipped, fleet, matching);
        if !sizes.is_empty() {
            refolds.extend(demand.with_gangs(&sizes).into_iter().map(|cluster| (cluster, None)));
        }
        for membership_changes in changes.membership_changes.chunk_by(|a, b| a.cluster == b.cluster) {
            let cluster = membership_changes[0].cluster;
            self.dirty.push(cluster);
            // Most machines cannot affect any gang, which can be told without reading the gangs.
            let matters = |change: &MembershipChange| {
                let mut cluster_dependent = self.cluster_states[cluster.at()].cluster_dependent.iter();
                symbols.is_of_gang(change.attribution)
                    || cluster_dependent
                        .any(|profile| has(matching.update(*profile, &fleet.classes), change.class))
            };
            if membership_changes.iter().any(matters)
                && demand.of_cluster(symbols.name(cluster)).is_some_and(|cluster_demand| {
                    !Plan::is_valid(cluster_demand, membership_changes, fleet, matching)
                })
            {
                refolds.push((cluster, Some(membership_changes)));
            }
        }
        refolds
    }

    /// Invalidates the steps that a machine's arrival or departure can affect.
    fn apply_membership_change(&mut self, change: &MembershipChange) {
        let state = &mut self.cluster_states[change.cluster.at()];
        match change.left {
            None => state.changes.added(change.class, change.attribution),
            Some(claim) => {
                state.lose(claim);
                state.changes.removed(change.class);
                self.claims.set(change.slot, Claim::NOBODY);
            }
        }
    }

    /// Folds the demand of a cluster again and updates its rows. `membership_changes` are those since the
    /// last folding; `None` ignores all cached foldings.
    pub(crate) fn refold(
        &mut self,
        cluster: ClusterIx,
        membership_changes: Option<&[MembershipChange]>,
        fleet: &Fleet,
        demand: &mut Demand,
        (templates, symbols, matching): Tables<'_>,
    ) -> Result<(), NeedsHosts> {
        self.cluster_states.resize_with(symbols.cluster_count(), ClusterState::default);
        let name = symbols.name(cluster).clone();
        let mut rows: Vec<RowIx> = Vec::new();
        self.cluster_states[cluster.at()].cluster_dependent.clear();
        if let Some(cluster_demand) = demand.of_cluster(&name) {
            let tables = (templates, &mut *symbols, &mut *matching);
            let plan =
                Plan::of(cluster_demand, membership_changes, fleet, demand, &mut self.free_fit, tables);
            if plan.needs_hosts {
                plan.made.iter().for_each(|row| matching.release(row.profile));
                return Err(NeedsHosts);
            }
            (rows, self.cluster_states[cluster.at()].cluster_dependent) = (plan.rows, plan.cluster_dependent);
            rows.extend(demand.take_plan(&name, plan.foldings, plan.made, matching));
        }
        let state = &self.cluster_states[cluster.at()];
        // Usually only amounts change, and the rows keep their handles and their order.
        let are_same = rows.iter().eq(state.planned.iter().map(|planned| &planned.ix));
        if !are_same || !state.planned.iter().all(|planned| state.is_same_row(planned, demand)) {
            self.replace_rows(cluster, &rows, fleet, demand, symbols);
        }
        self.update_demand(cluster, demand);
        Ok(())
    }

    /// Applies changed amounts to a cluster's rows, and invalidates those that may now take other machines.
    fn update_demand(&mut self, cluster: ClusterIx, demand: &Demand) {
        let ClusterState { planned, cached_demands, row_states, .. } = &mut self.cluster_states[cluster.at()];
        for PlannedRow { ix, at, version } in
            planned.iter_mut().filter(|row| row.version != demand.version(row.ix))
        {
            let Some(row) = demand.row(*ix) else { continue };
            *version = demand.version(*ix);
            if let Some(verdict) = self.verdicts.edit(RowHandle { cluster, at: *at }) {
                verdict::update_demand(verdict, row);
            }
            // Its cluster's plan may have been standing.
            if row.mode().is_packed() {
                self.dirty.push(cluster);
            }
            if !cached_demands[*at as usize].keeps_machines(row) {
                row_states[*at as usize].triggers = [Trigger::Always; 2];
                self.dirty.push(cluster);
            }
        }
    }

    /// Replaces the rows of a cluster. Rows that remain keep their handles and cached results.
    fn replace_rows(
        &mut self,
        cluster: ClusterIx,
        rows: &[RowIx],
        fleet: &Fleet,
        demand: &Demand,
        symbols: &Symbols,
    ) {
        let state = &mut self.cluster_states[cluster.at()];
        let mut known: Map<RowIx, PlannedRow> =
            state.planned.drain(..).map(|planned| (planned.ix, planned)).collect();
        let mut gone: Vec<u32> = Vec::new();
        let mut fresh: Vec<(usize, RowIx, &Row)> = Vec::new();
        for ix in rows {
            let before = known.remove(ix);
            if let Some(same) = before.filter(|planned| state.is_same_row(planned, demand)) {
                state.planned.push(same);
            } else if let Some(row) = demand.row(*ix) {
                gone.extend(before.map(|planned| planned.at));
                fresh.push((state.planned.len(), *ix, row));
                state.planned.push(PlannedRow { ix: *ix, at: u32::MAX, version: demand.version(*ix) });
            }
        }
        gone.extend(known.into_values().map(|planned| planned.at));
        if gone.is_empty() && fresh.is_empty() {
            return;
        }
        // If every row is new, all steps run anyway and no change needs recording.
        state.changes.all_invalid |= fresh.len() == state.planned.len();
        self.dirty.push(cluster);
        self.remove_rows(cluster, gone, fleet);

        let state = &mut self.cluster_states[cluster.at()];
        fresh.sort_unstable_by(|(.., a), (.., b)| compare_neighbours(a, b));
        let mut added = Vec::with_capacity(fresh.len());
        for (place, ix, row) in fresh {
            let at = state.add_row(ix, row);
            state.planned[place].at = at;
            added.push((at, row));
            self.verdicts.replace(RowHandle { cluster, at }, Some(verdict::blank(row, symbols)));
            invalidate_attribution(state, cluster, row.attribution, fleet);
        }
        state.schedule(&added, demand);
    }

    /// Removes some rows of a cluster and releases their claims.
    fn remove_rows(&mut self, cluster: ClusterIx, mut handles: Vec<u32>, fleet: &Fleet) {
        if handles.is_empty() {
            return;
        }
        handles.sort_unstable();
        let state = &mut self.cluster_states[cluster.at()];
        for member in fleet.membership.of(cluster) {
            if member.claim.get().row().is_some_and(|at| handles.binary_search(&at).is_ok()) {
                state.release(member, &mut self.claims);
            }
        }
        for handle in handles.iter().map(|at| RowHandle { cluster, at: *at }) {
            self.verdicts.replace(handle, None);
            self.satisfied_gangs.remove(handle);
            invalidate_attribution(state, cluster, state.row_states[handle.at as usize].attribution, fleet);
        }
        state.remove_rows(&handles);
    }

    /// The parts that allocation uses, and the list of dirty clusters.
    pub(crate) fn for_allocation(&mut self) -> (Carried<'_>, &mut Vec<ClusterIx>) {
        let Self { cluster_states, satisfied_gangs, unowned_dependents, requests, dirty, .. } = self;
        (Carried { cluster_states, satisfied_gangs, unowned_dependents, requests }, dirty)
    }

    /// The parts that reclaim reads.
    pub(crate) fn for_reclaim(&self) -> Candidates<'_> {
        let Self { claims, taken, excess, holds, .. } = self;
        Candidates { claims, taken, excess, holds }
    }
}

/// An unfolded gang needs a single host, and the classes do not distinguish hosts yet. The engine has to
/// rebuild.
pub(crate) struct NeedsHosts;

/// Invalidates the steps that could use the machines of a row that was added or removed, because these
/// machines stop or start being orphans.
fn invalidate_attribution(
    state: &mut ClusterState,
    cluster: ClusterIx,
    attribution: AttributionIx,
    fleet: &Fleet,
) {
    if !state.changes.all_invalid {
        fleet
            .membership
            .attributed_to(cluster, attribution)
            .iter()
            .for_each(|member| state.changes.added(member.class, attribution));
    }
}
