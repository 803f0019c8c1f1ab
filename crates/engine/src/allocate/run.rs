//! Runs allocation: walks the dirty clusters, then serves the requests for shared machines in fleet-wide
//! order.

use super::floors::{self, Reservations};
use super::outcome::{Allocation, Outcome};
use super::priority_queue::{self, Item};
use super::satisfied_gangs::SatisfiedGangs;
use super::serve::serve;
use super::walk::Walker;
use super::{checks, units};
use crate::base::hash::Set;
use crate::base::index::ClusterIx;
use crate::model::step::{Round, RowHandle, Step};
use crate::pack::Packer;
use crate::pass::Pass;
use crate::state::{AcquisitionRequest, ClusterState, Trigger};

/// The parts of the incremental state that allocation reads and updates.
pub(crate) struct Carried<'s> {
    pub(crate) cluster_states: &'s mut [ClusterState],
    pub(crate) satisfied_gangs: &'s mut SatisfiedGangs,
    pub(crate) unowned_dependents: &'s mut Set<RowHandle>,
    pub(crate) requests: &'s mut Vec<AcquisitionRequest>,
}

impl Carried<'_> {
    fn again(&mut self) -> Carried<'_> {
        let Self { cluster_states, satisfied_gangs, unowned_dependents, requests } = self;
        Carried { cluster_states, satisfied_gangs, unowned_dependents, requests }
    }
}

/// Walks the dirty `clusters`, and serves their requests together with those carried over. With `record_all`,
/// rows that credit covers get an outcome too.
pub(crate) fn run<'a>(
    pass: &mut Pass<'a>,
    packer: &mut Packer<'a>,
    mut carried: Carried<'_>,
    clusters: &[ClusterIx],
    record_all: bool,
) -> Allocation {
    let mut allocation = Allocation::default();
    allocate(pass, packer, carried.again(), (clusters, record_all), Reservations::default(), &mut allocation);
    if !floors::are_short(pass, packer, &allocation.outcomes) {
        return allocation;
    }
    let mut clusters = clusters.to_vec();
    for floors_only in [true, false] {
        let reservations = if floors_only {
            Reservations::default()
        } else {
            Reservations::of(packer, &allocation.outcomes)
        };
        // The changes of satisfied rows are reported only once, so they stay in the allocation.
        keep_open(std::mem::take(&mut allocation.outcomes), carried.again(), &Set::default(), &mut clusters);
        allocation.unclaimed = Default::default();
        clusters.sort_unstable();
        clusters.dedup();
        if record_all {
            let rows = carried.cluster_states.iter_mut().flat_map(|state| &mut state.row_states);
            rows.for_each(|row| row.triggers = [Trigger::Always; 2]);
        }
        pass.restart();
        packer.restart();
        pass.budgets.floors_only = floors_only;
        allocate(pass, packer, carried.again(), (&clusters, record_all), reservations, &mut allocation);
    }
    allocation
}

/// Runs allocation once.
fn allocate<'a>(
    pass: &mut Pass<'a>,
    packer: &mut Packer<'a>,
    Carried { cluster_states, satisfied_gangs, unowned_dependents, requests }: Carried<'_>,
    (clusters, record_all): (&[ClusterIx], bool),
    mut reservations: Reservations,
    result: &mut Allocation,
) {
    reservations.claim(pass);
    let ((pending, queues, candidates, credit), allocation) = (Default::default(), std::mem::take(result));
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
    for cluster in clusters {
        walker.walk(*cluster, &mut cluster_states[cluster.at()], None);
    }
    // Requests of the previous pass compete again, unless their rows have just run a step.
    for request in requests.drain(..) {
        let state = &cluster_states[request.handle.cluster.at()];
        if state.repeats_request(request.handle.at)
            && let Some(row) = walker.pass.demand.row(request.ix)
        {
            let time =
                priority_queue::time(walker.pass, state, row, Step::of(request.handle.at, Round::Second));
            walker.pending.push(time, Item::RepeatedRequest(request));
        }
    }
    walker.allocation.outcomes.reserve(walker.pending.len());
    // A resumed walk may queue more work, none of which sorts before it.
    while let Some(item) = walker.pending.pop() {
        item.row().into_iter().for_each(|row| reservations.release(walker.pass, walker.packer, row));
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
    reservations.release_all(pass, packer);
    pass.count_examined(candidates.examined);
    units::finish(pass, packer, cluster_states, &mut allocation);
    satisfied_gangs.refresh_candidates(pass, cluster_states, &mut allocation);
    if cfg!(debug_assertions) {
        checks::check(pass, &allocation.outcomes);
    }
    *result = allocation;
}

/// Carries the rows that credit does not cover over to the next pass. A plain row repeats its request. A gang
/// or a row with units makes its cluster dirty, because its result depends on the free machines and affects
/// the other rows there. Rows with units do not if their cluster's plan is `standing`.
pub(crate) fn keep_open(
    outcomes: Vec<Outcome>,
    Carried { cluster_states, requests, .. }: Carried<'_>,
    standing: &Set<ClusterIx>,
    dirty: &mut Vec<ClusterIx>,
) {
    for Outcome { mut request, local, choice, is_packed, .. } in
        outcomes.into_iter().filter(|outcome| outcome.is_open() || outcome.is_packed)
    {
        let handle = request.handle;
        if is_packed && standing.contains(&handle.cluster) {
            continue;
        }
        if choice.is_some() || is_packed {
            dirty.push(handle.cluster);
        } else {
            cluster_states[handle.cluster.at()].row_states[handle.at as usize].repeats_request = true;
            request.credited.truncate(local);
            requests.push(request);
        }
    }
}
