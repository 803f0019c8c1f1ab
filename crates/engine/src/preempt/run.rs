//! Runs preemption for the rows that allocation left unmet.
//!
//! A row first counts on machines that are already draining, and then picks victims. A plain row takes what
//! it can get; a gang takes all or nothing.

use super::victims::Victims;
use super::{checks, drains, gang, units};
use crate::allocate::Outcome;
use crate::model::policy::Policy;
use crate::pack::Packer;
use crate::pass::Pass;
use crate::state::PreemptionSet;

/// Preempts for every unmet row, in precedence order. `reported` says by cluster whether it has reported its
/// demand.
pub(crate) fn run<'a>(
    pass: &mut Pass<'a>,
    packer: &mut Packer<'a>,
    outcomes: &mut [Outcome],
    reported: &[bool],
    policy: &Policy,
) -> PreemptionSet {
    let mut taken = PreemptionSet::default();
    let is_unmet = |outcome: &Outcome| match outcome.is_packed {
        true => packer.is_unmet(outcome.request.handle),
        false => !outcome.residual.is_zero(),
    };
    let unmet: Vec<usize> = (0..outcomes.len()).filter(|at| is_unmet(&outcomes[*at])).collect();
    let mut victims = Victims::of(pass, unmet.iter().map(|at| pass.rows[*at]), reported);
    // From here on, claims only mark the draining machines that some row counts on.
    pass.serve_nobody();
    for at in unmet {
        if outcomes[at].is_packed {
            units::preempt(pass, packer, (outcomes, at), (&mut victims, &mut taken), policy);
            continue;
        }
        let (row, outcome) = (pass.rows[at], &mut outcomes[at]);
        let mut deficit = outcome.residual.clone();
        let drains = drains::count_on(pass, row, outcome, &mut deficit);
        if !drains.is_empty() {
            outcome.preemption_mut().drains = drains;
        }
        if deficit.is_zero() {
            continue;
        }
        if outcome.choice.is_some() {
            gang::preempt(pass, row, outcome, deficit, &mut victims, &mut taken, policy);
        } else {
            let pick = victims.pick_plain(pass, row, outcome, deficit, &taken, policy);
            victims.take(pass, &pick.slots, &mut taken);
            let preemption = outcome.preemption_mut();
            preemption.victims = pick.slots;
            preemption.unresolved = (!pick.left.is_zero()).then_some(pick.left);
        }
    }
    pass.count_examined(victims.examined);
    if cfg!(debug_assertions) {
        checks::check(pass, outcomes, &taken);
    }
    taken
}
