//! Preemption for rows with units: the packer chooses among the victims by whole pods.

use bigfleet_types::MachineState;

use super::victims::Victims;
use crate::allocate::Outcome;
use crate::model::policy::Policy;
use crate::pack::{Packer, Preempted};
use crate::pass::Pass;
use crate::state::PreemptionSet;

/// Preempts for the row with outcome index `at`, and for its gang.
pub(super) fn preempt<'a>(
    pass: &mut Pass<'a>,
    packer: &mut Packer<'a>,
    (outcomes, at): (&mut [Outcome], usize),
    (victims, taken): (&mut Victims, &mut PreemptionSet),
    policy: &Policy,
) {
    let handle = outcomes[at].request.handle;
    let Some(priority) = packer.preemptor(pass, handle) else { return };
    let groups = victims.by_harm(packer.is_useful(handle), handle.cluster, priority, taken, policy);
    for Preempted { outcome, slot, is_victim } in packer.preempt(pass, taken, handle, &groups) {
        let preemption = outcomes[outcome].preemption_mut();
        if is_victim {
            victims.take(pass, &[slot], taken);
            preemption.victims.push(slot);
        } else {
            // Other rows test the claims to see which draining machines are available.
            if pass.fleet.state(slot) == MachineState::Draining {
                pass.claim(slot);
            }
            taken.reserved.insert(slot);
            preemption.reserved.push(slot);
        }
    }
}
