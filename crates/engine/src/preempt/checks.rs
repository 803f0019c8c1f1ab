//! Post-conditions of preemption, checked in debug builds. They cost time in proportion to the outcomes.

use bigfleet_types::MachineState;

use crate::allocate::Outcome;
use crate::base::sorted::are_distinct;
use crate::pass::Pass;
use crate::state::PreemptionSet;

/// Panics in debug builds if a victim may not be preempted by its row.
pub(super) fn check(pass: &Pass<'_>, outcomes: &[Outcome], taken: &PreemptionSet) {
    debug_assert!(are_distinct(outcomes.iter().flat_map(Outcome::victims)), "no machine is preempted twice");
    for (row, outcome) in pass.rows.iter().zip(outcomes) {
        for slot in outcome.victims() {
            debug_assert!(
                taken.for_floors.contains(slot)
                    || taken.victims.get(slot).is_some_and(|priority| *priority < pass.priority(row)),
                "a victim's priority is lower than its preemptor's"
            );
            debug_assert!(
                pass.fleet.cluster(*slot).is_some_and(|cluster| cluster != row.cluster),
                "a victim is bound to another cluster"
            );
            debug_assert!(
                pass.fleet.state(*slot) == MachineState::Configured
                    && pass.fleet.eligibility(*slot).preemptible,
                "a victim is Configured and preemptible"
            );
            debug_assert!(!taken.reserved.contains(slot), "a reserved machine is not preempted");
        }
    }
}
