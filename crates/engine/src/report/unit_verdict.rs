//! Verdicts and shortfalls of rows with units.

use bigfleet_types::Resources;

use super::verdict::{Finding, machines, preemption, supply_of};
use crate::allocate::Outcome;
use crate::demand::Mode;
use crate::model::decision::{SameVerdict, Shortfall, UnmetReason, Unserved, Verdicts};
use crate::pack::Packed;
use crate::pass::Pass;

/// Writes the verdict of a row and returns its shortfall. Pods that wait for a preempted machine count as
/// served. A replacement row asks for nothing that a pod needs, so it is always satisfied.
pub(crate) fn write(
    verdicts: &mut Verdicts,
    pass: &Pass<'_>,
    outcomes: &[Outcome],
    packed: &Packed,
) -> Option<Shortfall> {
    let (row, outcome) = (pass.rows[packed.outcome], &outcomes[packed.outcome]);
    let is_unmet = !packed.unserved.is_empty() && row.mode() != Mode::Replacement;
    let reasons = || packed.packing.units.iter().filter_map(|unit| unit.reason);
    let reason = if !is_unmet {
        UnmetReason::Unspecified
    } else if reasons().all(|reason| matches!(reason, Unserved::NoMatchingMachine | Unserved::TooLarge)) {
        UnmetReason::NoMatchingSupply
    } else if reasons().any(|reason| reason == Unserved::NoDomain) {
        UnmetReason::TopologyUnsatisfiable
    } else if outcome.victims().is_empty() {
        UnmetReason::PriorityStarved
    } else {
        UnmetReason::PreemptionExhausted
    };
    let finding = Finding {
        residual: if is_unmet { packed.unserved.clone() } else { Resources::EMPTY },
        machines: machines(pass, outcome),
        reason,
        supply: is_unmet.then(|| supply_of(pass, packed.suitable.iter())),
        preemption: preemption(pass, outcome),
        unmet_gangs: 0,
    };
    finding.write(verdicts, outcome.request.handle);

    let same = row.need.profile.same().map(|_| SameVerdict {
        domain: packed.domain.clone(),
        satisfiable: packed.domain.is_some(),
        candidates: Vec::new(),
    });
    if verdicts.get(outcome.request.handle).is_some_and(|known| known.same != same)
        && let Some(verdict) = verdicts.edit(outcome.request.handle)
    {
        verdict.same = same;
    }
    is_unmet.then(|| Shortfall {
        key: packed.packing.key.clone(),
        need: row.need.clone(),
        deficit: packed.unserved.clone(),
        preempted: !outcome.victims().is_empty(),
    })
}
