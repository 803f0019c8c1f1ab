//! Post-conditions of allocation, checked in debug builds. They cost time in proportion to the outcomes.

use std::cmp::Reverse;

use bigfleet_types::MachineState;

use super::outcome::Outcome;
use crate::base::sorted::are_distinct;
use crate::pass::Pass;

/// Panics in debug builds if the outcomes are inconsistent with each other or with the claims.
pub(super) fn check(pass: &Pass<'_>, outcomes: &[Outcome]) {
    debug_assert_eq!(pass.rows.len(), outcomes.len(), "every row of the pass has one outcome");
    debug_assert!(
        pass.budgets.has_policy() || pass.rows.is_sorted_by_key(|row| row.precedence),
        "rows are served in precedence order"
    );
    debug_assert!(
        pass.rows.iter().filter(|row| !row.precedence.0).is_sorted_by_key(|row| Reverse(pass.priority(row))),
        "rows are served by the priority that counts between clusters"
    );
    debug_assert!(are_distinct(outcomes.iter().flat_map(Outcome::claimed)), "no machine serves two rows");
    for (row, outcome) in pass.rows.iter().zip(outcomes) {
        for slot in &outcome.acquired {
            debug_assert!(
                matches!(pass.fleet.state(*slot), MachineState::Idle | MachineState::Speculative)
                    && pass.fleet.eligibility(*slot).acquirable,
                "only free machines are acquired"
            );
            debug_assert!(
                pass.matching.matches(row.profile, pass.fleet.class(*slot)),
                "an acquired machine meets the row's requirements"
            );
        }
        // The leader of a packed gang claims the joining machines of all its rows.
        debug_assert!(
            outcome.is_packed
                || outcome.claimed().all(|slot| pass.claiming_row(slot) == Some(outcome.request.ix)),
            "a row holds the claim on each of its machines"
        );
    }
}
