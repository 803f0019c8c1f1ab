//! Preemption for rows with units: the packer chooses among the victims by whole pods.

use bigfleet_types::MachineState;

use super::victims::Victims;
use crate::allocate::Outcome;
use crate::model::policy::Policy;
use crate::pack::{Packer, Preempted};
use crate::pass::Pass;
use crate::state::Taken;

/// Preempts for the row at a place among the outcomes, and for its gang.
pub(super) fn preempt<'a>(
    pass: &mut Pass<'a>,
    packer: &mut Packer<'a>,
    (outcomes, at): (&mut [Outcome], usize),
    (victims, taken): (&mut Victims, &mut Taken),
    policy: &Policy,
) {
    let seat = outcomes[at].seat;
    let Some(priority) = packer.preemptor(seat) else { return };
    let groups = victims.by_harm(packer.wants(seat), seat.cluster, priority, taken, policy);
    for Preempted { outcome, slot, is_victim } in packer.preempt(pass, taken, seat, &groups) {
        let relief = outcomes[outcome].relief_mut();
        if is_victim {
            victims.take(pass, &[slot], taken);
            relief.victims.push(slot);
        } else {
            // Other rows count on draining machines by their claims.
            if pass.fleet.state(slot) == MachineState::Draining {
                pass.claim(slot);
            }
            taken.reserved.insert(slot);
            relief.reserved.push(slot);
        }
    }
}
