//! Runs preemption for the rows that allocation left unmet.
//!
//! A row first counts on machines that are already draining, and then picks victims. A plain row takes what
//! it can get; a gang takes all or nothing. Clusters below their floor go first, in a round of their own.

use super::victims::Victims;
use super::{checks, drains, gang, units};
use crate::allocate::Outcome;
use crate::demand::Row;
use crate::model::policy::Policy;
use crate::model::resource_vector::ResourceVector;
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
    let unmet: Vec<usize> = (0..outcomes.len()).filter(|at| outcomes[*at].is_unmet(packer)).collect();
    let is_short = |at: &usize| pass.budgets.is_below_floor(pass.rows[*at].cluster);
    let short: Vec<usize> = unmet.iter().copied().filter(is_short).collect();
    // From here on, claims only mark the draining machines that some row counts on.
    pass.serve_nobody();
    for (rows, floors_only) in
        [(&short, true), (&unmet, false)].into_iter().filter(|(rows, _)| !rows.is_empty())
    {
        pass.budgets.floors_only = floors_only;
        let mut victims = Victims::of(pass, rows.iter().map(|at| pass.rows[*at]), reported);
        for at in rows.iter().copied() {
            let (row, outcome) = (pass.rows[at], &mut outcomes[at]);
            if outcome.is_packed {
                if outcome.is_unmet(packer) {
                    units::preempt(pass, packer, (outcomes, at), (&mut victims, &mut taken), policy);
                }
                continue;
            }
            let deficit = match !floors_only && short.binary_search(&at).is_ok() {
                true => outcome.preemption_mut().unresolved.take().unwrap_or_default(),
                false => outcome.residual.clone(),
            };
            preempt_for(pass, (row, outcome), deficit, (&mut victims, &mut taken), policy);
        }
        pass.count_examined(victims.examined);
        taken.protected = victims.protected;
        if floors_only {
            taken.for_floors.extend(taken.victims.keys());
        }
    }
    if cfg!(debug_assertions) {
        checks::check(pass, outcomes, &taken);
    }
    taken
}

/// Preempts for a row without units.
fn preempt_for(
    pass: &mut Pass<'_>,
    (row, outcome): (&Row, &mut Outcome),
    mut deficit: ResourceVector,
    (victims, taken): (&mut Victims, &mut PreemptionSet),
    policy: &Policy,
) {
    let mut allowance = pass.allowance(row);
    let drains = drains::count_on(pass, row, outcome, (&mut deficit, &mut allowance));
    if !drains.is_empty() {
        outcome.preemption_mut().drains.extend(drains);
    }
    pass.commit(allowance, (!deficit.is_zero()).then_some(outcome.request.ix));
    if deficit.is_zero() {
        return;
    }
    if outcome.choice.is_some() {
        return gang::preempt(pass, row, outcome, deficit, victims, taken, policy);
    }
    let pick = victims.pick_plain(pass, row, outcome, deficit, taken, policy);
    victims.take(pass, &pick.slots, taken);
    pass.commit(pick.allowance, (!pick.left.is_zero()).then_some(outcome.request.ix));
    let preemption = outcome.preemption_mut();
    preemption.victims.extend(pick.slots);
    preemption.unresolved = (!pick.left.is_zero()).then_some(pick.left);
}
