//! Phase 1: every Need, in precedence order, is credited with machines that it has and acquires what it lacks.
//!
//! Needs of equal precedence take two rounds, so that none takes a machine that serves an equal.
//!
//! Credit is the matter of one cluster, so clusters are walked one after the other (`walk.rs`). What touches machines that all
//! of them share is put on an agenda and done afterwards, in the order of all turns of the fleet.

use super::outcome::{Allocation, Outcome};
use super::priority_queue::{self, Item};
use super::satisfied_gangs::SatisfiedGangs;
use super::serve::serve;
use super::units;
use super::walk::Walker;
use crate::base::hash::Set;
use crate::base::index::ClusterIx;
use crate::base::prefetch;
use crate::model::step::{Round, RowHandle, Step};
use crate::pack::Packer;
use crate::pass::Pass;
use crate::state::{AcquisitionRequest, ClusterState};

/// The parts of the incremental state that allocation reads and updates.
pub(crate) struct Carried<'s> {
    pub(crate) cluster_states: &'s mut [ClusterState],
    pub(crate) satisfied_gangs: &'s mut SatisfiedGangs,
    pub(crate) unowned_dependents: &'s mut Set<RowHandle>,
    pub(crate) requests: &'s mut Vec<AcquisitionRequest>,
}

/// Runs the phase: walks some clusters, and serves their bids and those that the ledger kept. `record_all`: the outcomes of rows that
/// credit covers are wanted, too.
pub(crate) fn run<'a>(
    pass: &mut Pass<'a>,
    packer: &mut Packer<'a>,
    Carried { cluster_states, satisfied_gangs, unowned_dependents, requests }: Carried<'_>,
    clusters: &[ClusterIx],
    record_all: bool,
) -> Allocation {
    let (pending, queues, allocation, candidates, credit) = Default::default();
    let mut walker = Walker {
        pass,
        satisfied_gangs,
        unowned_dependents,
        record_all,
        packer,
        pending,
        queues,
        allocation,
        candidates,
        credit,
    };
    for (at, cluster) in clusters.iter().enumerate() {
        prefetch_for(walker.pass, cluster_states, &clusters[at..]);
        prefetch::touch(walker.pass.fleet.membership.of(*cluster), |member| member.slot.at());
        walker.walk(*cluster, &mut cluster_states[cluster.at()], None);
    }
    for request in requests.drain(..) {
        let state = &cluster_states[request.handle.cluster.at()];
        if state.repeats_request(request.handle.at)
            && let Some(row) = walker.pass.demand.row(request.ix)
        {
            let time = priority_queue::time(
                walker.pass.symbols,
                state,
                row,
                Step::of(request.handle.at, Round::Second),
            );
            walker.pending.push(time, Item::RepeatedRequest(request));
        }
    }
    walker.allocation.outcomes.reserve(walker.pending.len());
    while let Some(item) = walker.pending.pop() {
        match item {
            Item::Resume(cluster, step) => {
                walker.walk(cluster, &mut cluster_states[cluster.at()], Some(step))
            }
            Item::Request(request, choice) => {
                walker.allocation.outcomes.extend(serve(walker.pass, &mut walker.queues, request, choice))
            }
            Item::RepeatedRequest(request)
                if cluster_states[request.handle.cluster.at()].repeats_request(request.handle.at) =>
            {
                walker.allocation.rows += 1;
                walker.allocation.outcomes.extend(serve(walker.pass, &mut walker.queues, request, None));
            }
            Item::RepeatedRequest(_) => {}
        }
    }
    let Walker { mut allocation, candidates, .. } = walker;
    pass.count_examined(candidates.examined);
    units::finish(pass, packer, cluster_states, &mut allocation);
    satisfied_gangs.refresh_candidates(pass, &mut allocation);
    allocation
}

/// Keeps for the next pass the rows that credit does not cover. A plain one bids for the same again; a gang chooses anew by what
/// is free, and with its domain what its neighbours find. A row with units is packed again.
pub(crate) fn keep_open(
    outcomes: Vec<Outcome>,
    Carried { cluster_states, requests, .. }: Carried<'_>,
    dirty: &mut Vec<ClusterIx>,
) {
    for Outcome { handle, ix, mut credited, local, shortage, choice, is_packed, .. } in
        outcomes.into_iter().filter(|outcome| outcome.is_open() || outcome.is_packed)
    {
        if choice.is_some() || is_packed {
            dirty.push(handle.cluster);
        } else {
            cluster_states[handle.cluster.at()].row_states[handle.at as usize].repeats_request = true;
            credited.truncate(local);
            requests.push(AcquisitionRequest { handle, ix, credited, shortage });
        }
    }
}

/// Prefetches for the clusters that follow the first: the nearer, the deeper.
fn prefetch_for(pass: &Pass<'_>, cluster_states: &[ClusterState], clusters: &[ClusterIx]) {
    if let Some(cluster) = clusters.get(3) {
        prefetch::value(&cluster_states[cluster.at()]);
        pass.fleet.membership.prefetch(*cluster);
    }
    if let Some(cluster) = clusters.get(2) {
        cluster_states[cluster.at()].prefetch();
    }
    if let Some(cluster) = clusters.get(1) {
        let state = &cluster_states[cluster.at()];
        for (row_state, entry) in state.row_states.iter().zip(&state.cached_demands) {
            let trigger = row_state.triggers[0].max(row_state.triggers[1]);
            if state
                .changes
                .invalidates(trigger, row_state.attribution, || pass.matching.bits(row_state.profile))
            {
                pass.demand.prefetch(row_state.ix);
                prefetch::value(&entry.bounds);
            }
        }
    }
}
