//! Finds the rule or protection that keeps machines from each unmet row.

use std::collections::BTreeMap;

use bigfleet_types::NeedKey;

use crate::allocate::Outcome;
use crate::demand::{Mode, Row};
use crate::fleet_policy::Restraint;
use crate::pack::Packer;
use crate::pass::Pass;
use crate::state::PreemptionSet;

/// `outcomes` is parallel to `pass.rows`.
pub(crate) fn of(
    pass: &Pass<'_>,
    packer: &Packer<'_>,
    outcomes: &[Outcome],
    taken: &PreemptionSet,
) -> BTreeMap<NeedKey, Restraint> {
    let may_restrain = pass.budgets.may_restrain() || !taken.protected.is_empty();
    let rows = pass.rows.iter().zip(outcomes).take_while(|_| may_restrain);
    let unmet = rows.filter(|(_, outcome)| match outcome.is_packed {
        true => packer.has_unserved_pods(outcome.request.handle),
        false => outcome.unresolved().is_some(),
    });
    let restraint = |(row, outcome): (&&Row, &Outcome)| {
        let refused = pass.budgets.restraint(row, outcome.request.ix);
        // Without a machine to refuse, a reached limit is still named, so that the shard borrows none for the row.
        let restraint = refused
            .or_else(|| pass.budgets.reached_limit(row))
            .or_else(|| protection(pass, packer, (row, outcome), taken))
            .or_else(|| ceiling(pass, row).filter(|_| outcome.is_unmet(packer)))?;
        Some((row.key(pass.symbols), restraint))
    };
    unmet.filter_map(restraint).collect()
}

/// For each row that asks for a replacement, the limit that leaves no room for one.
pub(crate) fn of_replacements(pass: &Pass<'_>) -> BTreeMap<NeedKey, Restraint> {
    let rows = pass.rows.iter().take_while(|_| pass.budgets.has_policy());
    rows.filter(|row| row.mode() == Mode::Replacement && !row.is_headroom())
        .filter_map(|row| Some((row.key(pass.symbols), pass.budgets.replacement_limit(row.cluster)?)))
        .collect()
}

/// The weakest protection of a machine that the row could otherwise have preempted.
fn protection(
    pass: &Pass<'_>,
    packer: &Packer<'_>,
    (row, outcome): (&Row, &Outcome),
    taken: &PreemptionSet,
) -> Option<Restraint> {
    let handle = outcome.request.handle;
    let priority = if outcome.is_packed { packer.preemptor(pass, handle)? } else { pass.priority(row) };
    let helps =
        |class| if outcome.is_packed { packer.is_useful(handle)(class) } else { pass.suits(row, class) };
    let of_classes =
        taken.protected.iter().filter(|(class, _)| helps(**class)).filter_map(|(_, machines)| {
            machines.iter().find(|one| one.priority < priority && one.cluster != row.cluster)
        });
    let weakest = of_classes.min_by_key(|one| one.order(pass.symbols))?;
    Some(Restraint::Protected {
        cluster: pass.symbols.name(weakest.cluster).clone(),
        protections: weakest.protections,
    })
}

/// The ceiling, if the row's own priority would have found more victims.
fn ceiling(pass: &Pass<'_>, row: &Row) -> Option<Restraint> {
    let (capped, own) = (pass.priority(row), row.need.profile.priority());
    let classes = pass.matching.classes(row.profile).iter().take_while(|_| capped < own);
    let mut machines = classes.flat_map(|class| pass.fleet.membership.preemptible.of(*class));
    machines
        .any(|(priority, cluster)| {
            cluster != row.cluster && (capped..own).contains(&pass.budgets.capped(cluster, priority))
        })
        .then_some(Restraint::PriorityCeiling(capped))
}
