//! Turns the packer's results for rows with units into claims and outcomes.

use super::outcome::Allocation;
use super::walk;
use crate::model::step::{Round, RowHandle, Step};
use crate::pack::{Machines, Packer};
use crate::pass::Pass;
use crate::state::{Claim, ClusterState};

/// Completes the outcomes of all rows with units, and lists the unclaimed machines of their clusters.
pub(super) fn finish<'a>(
    pass: &mut Pass<'a>,
    packer: &mut Packer<'a>,
    cluster_states: &mut [ClusterState],
    allocation: &mut Allocation,
) {
    packer.finish(pass, |pass, at, Machines { joining, shared, acquired, drains }, more| {
        let outcome = &mut allocation.outcomes[at];
        let RowHandle { cluster, at: handle } = outcome.request.handle;
        let state = &mut cluster_states[cluster.at()];
        for member in more {
            state.lose(member.claim.replace(Step::of(handle, Round::Second)));
            // Later steps saw the machine as available. If the row's step takes it in the next pass, the claim stays the
            // same, and nothing else would invalidate them.
            state.changes.removed(member.class);
            state.row_states[handle as usize].held[Round::Second as usize] += 1;
            pass.claims.set(member.slot, Claim::of(outcome.request.ix));
        }
        (outcome.local, outcome.request.credited, outcome.acquired) = (joining.len(), joining, acquired);
        outcome.request.credited.extend(shared);
        if !drains.is_empty() {
            outcome.preemption_mut().drains = drains;
        }
    });
    for cluster in packer.clusters() {
        walk::list_unclaimed(pass.fleet, cluster, &cluster_states[cluster.at()], &mut allocation.unclaimed);
    }
}
