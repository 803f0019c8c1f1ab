//! Builds the actions of allocation and preemption from the outcomes of a pass.

use std::time::Duration;

use bigfleet_types::MachineState;

use crate::allocate::Outcome;
use crate::base::index::Slot;
use crate::demand::Row;
use crate::model::decision::{Action, ActionKind};
use crate::pass::Pass;
use crate::preempt;
use crate::state::PreemptionSet;

/// All Bootstrap and Provision actions, then all Preempt actions. `outcomes` is parallel to `pass.rows`.
pub(crate) fn of(pass: &Pass<'_>, outcomes: &[Outcome], taken: &PreemptionSet) -> Vec<Action> {
    let mut actions = Vec::with_capacity(outcomes.iter().map(|outcome| outcome.acquired.len()).sum());
    pass.rows.iter().zip(outcomes).for_each(|(row, outcome)| acquisitions(pass, row, outcome, &mut actions));
    let preemptors = pass.rows.iter().zip(outcomes).filter(|(_, outcome)| !outcome.victims().is_empty());
    preemptors.for_each(|(row, outcome)| preemptions(pass, row, outcome, taken, &mut actions));
    actions
}

/// Appends one action for each machine that a row acquired.
fn acquisitions(pass: &Pass<'_>, row: &Row, outcome: &Outcome, actions: &mut Vec<Action>) {
    let action = |slot: &Slot| {
        let kind = match pass.fleet.state(*slot) {
            MachineState::Idle => ActionKind::Bootstrap,
            _ => ActionKind::Provision,
        };
        Action {
            kind,
            machine: pass.fleet.ids.id(*slot),
            cluster: Some(pass.symbols.name(row.cluster).clone()),
            need: Some(row.need.clone()),
            need_key: Some(row.key(pass.symbols)),
            grace: Duration::ZERO,
            preemptor_priority: 0,
        }
    };
    actions.extend(outcome.acquired.iter().map(action));
}

/// Appends one action for each victim of a row.
fn preemptions(
    pass: &Pass<'_>,
    row: &Row,
    outcome: &Outcome,
    taken: &PreemptionSet,
    actions: &mut Vec<Action>,
) {
    let preemptor = pass.priority(row);
    let action = |slot: &Slot| {
        Some(Action {
            kind: ActionKind::Preempt,
            machine: pass.fleet.ids.id(*slot),
            cluster: pass.fleet.cluster(*slot).map(|cluster| pass.symbols.name(cluster).clone()),
            need: Some(row.need.clone()),
            need_key: Some(row.key(pass.symbols)),
            grace: preempt::grace(preemptor, *taken.victims.get(slot)?),
            preemptor_priority: preemptor,
        })
    };
    actions.extend(outcome.victims().iter().filter_map(action));
}
